// test: event times of a node whose clock differs from that of this process.
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { TimelineReader } from "./timeline-watch.ts";

const server = createServer();
afterEach(() => void server.close());

/** A node whose clock is `ms` behind and that has just recorded an event. */
async function nodeBehind(ms: number, saysTime: boolean): Promise<TimelineReader> {
  server.removeAllListeners("request").on("request", (_, response) => {
    const nowMs = Date.now() - ms;
    const event = { sequence: 0, wallMs: nowMs, monotonicMs: 1, kind: "fenced", detail: { broker: 2 } };
    const page = { node: 1, incarnation: "life-1", first: 0, next: 1, dropped: 0, events: [event] };
    response.end(JSON.stringify(saysTime ? { ...page, nowMs } : page));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return new TimelineReader({ http: `127.0.0.1:${(server.address() as AddressInfo).port}` });
}

describe("the reader of a timeline", () => {
  it("gives events the time of this process's clock", async () => {
    const reader = await nodeBehind(3_600_000, true);
    const sentMs = Date.now();
    const [event] = await reader.read();
    const tookMs = Date.now() - sentMs;
    expect(Math.abs(event!.wallMs - sentMs)).toBeLessThanOrEqual(tookMs + 2);
  });

  it("leaves them as they are where a node of an older release does not say its time", async () => {
    const reader = await nodeBehind(3_600_000, false);
    const [event] = await reader.read();
    expect(Date.now() - event!.wallMs).toBeGreaterThanOrEqual(3_600_000);
  });
});
