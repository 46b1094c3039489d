// adapter: the API of the cluster pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";

export function clusterRoutes(_context: ConsoleContext) {
  return new Hono();
}
