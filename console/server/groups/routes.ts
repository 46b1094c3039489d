// adapter: the API of the groups pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function groupsRoutes(_context: ConsoleContext) {
  return new Hono();
}
