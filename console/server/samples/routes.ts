// adapter: the API of the samples pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function samplesRoutes(_context: ConsoleContext) {
  return new Hono();
}
