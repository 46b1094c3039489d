// test: recording in the background does not make a page wait longer for its data.
import { setImmediate } from "node:timers/promises";
import { expect, it, vi } from "vitest";
import type { ConsoleContext } from "../context.ts";
import { Source } from "../source.ts";
import { startRecording } from "./recorder.ts";

it("does not discard a slow load of the topics", async () => {
  const response = Promise.withResolvers<string>();
  const load = vi.fn(() => response.promise);
  const topics = new Source(load);
  const reading = topics.read();
  const closer = new AbortController();
  const part = { topics, record: async () => {}, names: async () => {} };
  startRecording({ closing: closer.signal, shared: () => part } as unknown as ConsoleContext);
  await setImmediate();
  closer.abort();
  response.resolve("orders");
  await reading;
  expect(load).toHaveBeenCalledOnce();
});
