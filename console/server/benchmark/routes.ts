// adapter: the API of the benchmark pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function benchmarkRoutes(_context: ConsoleContext) {
  return new Hono();
}
