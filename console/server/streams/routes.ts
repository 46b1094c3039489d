// adapter: the API of the streams pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function streamsRoutes(_context: ConsoleContext) {
  return new Hono();
}
