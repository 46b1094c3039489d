// adapter: the API of the failover pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function failoverRoutes(_context: ConsoleContext) {
  return new Hono();
}
