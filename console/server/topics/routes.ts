// adapter: the API of the topics pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function topicsRoutes(_context: ConsoleContext) {
  return new Hono();
}
