// adapter: the API of the records pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function recordsRoutes(_context: ConsoleContext) {
  return new Hono();
}
