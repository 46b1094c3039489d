// adapter: the API of the transactions pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function transactionsRoutes(_context: ConsoleContext) {
  return new Hono();
}
