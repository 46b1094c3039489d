// adapter: the API of the access pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function accessRoutes(_context: ConsoleContext) {
  return new Hono();
}
