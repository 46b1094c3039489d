// adapter: the API of the topics pages.
import { Hono } from "hono";
import type { ConsoleContext } from "../context.ts";
import { query, text } from "../input.ts";

export function topicsRoutes({ admin }: ConsoleContext) {
  return new Hono().get("/topics/one", query({ name: text() }), async (c) => {
    const [topic] = await admin.describeTopics([c.req.valid("query").name]);
    return c.json({ data: { partitions: topic!.partitions.length }, ageMs: 0, problem: null });
  });
}
