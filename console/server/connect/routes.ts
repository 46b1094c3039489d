// adapter: the API of the connect pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function connectRoutes(_context: ConsoleContext) {
  return new Hono();
}
