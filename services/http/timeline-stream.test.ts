// test: the timeline as server-sent events over a real socket: past and new events, where a client resumes,
// which clients are disconnected, and how clients learn that they missed events.

import { connect } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import { until } from "../../test/support/until.ts";
import { NodeTimeline } from "../timeline/timeline.ts";
import { type HttpServer, startHttpServer } from "./server.ts";
import type { StreamTiming } from "./timeline-stream.ts";

let server: HttpServer | null = null;
afterEach(async () => {
  await server?.close();
  server = null;
});

const quiet: StreamTiming = { keepaliveMs: 60_000, stallTimeoutMs: 60_000 };

async function start(timing = quiet, incarnation = "life-1") {
  const clock = { wallMs: () => 5, monotonicMs: () => 7, endOfTurn: () => {} } as unknown as Clock;
  const timeline = new NodeTimeline({ clock, log: {} as Log }, 3);
  await server?.close();
  server = await startHttpServer({
    host: "127.0.0.1",
    port: 0,
    streamTiming: timing,
    notReady: () => [],
    metrics: async () => "",
    timeline: timeline.source(incarnation),
  });
  const base = `http://127.0.0.1:${server.address.port}`;
  const note = (...peers: number[]): void => {
    for (const peer of peers) timeline.addOwn("peer-heard", { peer });
  };
  return { base, note, timeline, port: server.address.port };
}

interface Frame {
  event?: string;
  id?: string;
  data?: Record<string, unknown>;
  comment?: boolean;
}

/** Reads the frames of a stream one by one; `next` waits for the next one. */
async function open(url: string, headers: Record<string, string> = { accept: "text/event-stream" }) {
  const response = await fetch(url, { headers });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  const next = async (): Promise<Frame> => {
    for (;;) {
      const end = text.indexOf("\n\n");
      if (end >= 0) {
        const lines = text.slice(0, end).split("\n");
        text = text.slice(end + 2);
        return frameOf(lines);
      }
      const { value, done } = await reader.read();
      if (done) throw new Error("the stream is over");
      text += value;
    }
  };
  return { response, next, cancel: () => reader.cancel() };
}

function frameOf(lines: string[]): Frame {
  const frame: Frame = {};
  for (const line of lines) {
    if (line.startsWith(":")) frame.comment = true;
    const [name, ...rest] = line.split(": ");
    const value = rest.join(": ");
    if (name === "data") frame.data = JSON.parse(value);
    if (name === "id" || name === "event") frame[name] = value;
  }
  return frame;
}

describe("the stream of a timeline", () => {
  it("sends the node, then past events, then new ones", async () => {
    const { base, note } = await start();
    note(1);
    const { response, next, cancel } = await open(`${base}/timeline`);
    expect(response.headers.get("content-type")).toBe("text/event-stream");
    expect(await next()).toEqual({
      event: "node",
      data: { node: 3, incarnation: "life-1", nowMs: 5, first: 0, next: 1 },
    });
    expect(await next()).toMatchObject({ id: "0@life-1", data: { sequence: 0, detail: { peer: 1 } } });
    note(2);
    expect(await next()).toMatchObject({
      id: "1@life-1",
      data: { sequence: 1, wallMs: 5, monotonicMs: 7, kind: "peer-heard", detail: { node: 3, peer: 2 } },
    });
    await cancel();
  });

  it("has a path of its own, and starts at the requested event", async () => {
    const { base, note } = await start();
    note(1, 2, 3);
    const { next, cancel } = await open(`${base}/timeline/stream?from=2`, {});
    expect((await next()).event).toBe("node");
    expect((await next()).id).toBe("2@life-1");
    await cancel();
    expect((await fetch(`${base}/timeline/stream?from=soon`)).status).toBe(400);
  });

  it("continues after the client's last event, or from the start after a restart", async () => {
    const { base, note } = await start();
    note(1, 2, 3);
    const firstAfter = async (id: string, query = ""): Promise<string | undefined> => {
      const { next, cancel } = await open(`${base}/timeline/stream${query}`, { "last-event-id": id });
      await next();
      const { id: found } = await next();
      await cancel();
      return found;
    };
    expect(await firstAfter("1@life-1")).toBe("2@life-1");
    expect(await firstAfter("0", "?from=2")).toBe("1@life-1");
    expect(await firstAfter("1@life-0")).toBe("0@life-1");
    // A higher number than any event has, also with another incarnation's id.
    expect(await firstAfter("99")).toBe("0@life-1");
    expect(await firstAfter("nonsense")).toBe("0@life-1");
  });

  it("reports events that were dropped", async () => {
    const { base, note, timeline } = await start();
    for (let n = 0; n <= limits.timelineEventsMax; n++) note(n);
    const { first } = timeline.events;
    expect(first).toBeGreaterThan(0);
    const { next, cancel } = await open(`${base}/timeline?from=1`);
    await next();
    expect(await next()).toEqual({ event: "dropped", data: { from: 1, to: first } });
    expect((await next()).id).toBe(`${first}@life-1`);
    await cancel();
    const { dropped, events } = (await (await fetch(`${base}/timeline?from=1`)).json()) as {
      dropped: number;
      events: object[];
    };
    expect([dropped, events.length]).toEqual([first - 1, limits.timelineEventsMax + 1 - first]);
  });

  it("reports each gap in the kept events", async () => {
    const { base, timeline } = await start();
    const moved = (): void => timeline.add("leader-moved", { topic: "t", partition: 0 });
    for (let n = 0; n <= limits.timelineEventsMax; n++) {
      if (n === 5) timeline.add("fenced", { broker: 2 });
      else moved();
    }
    const { next, cancel } = await open(`${base}/timeline`);
    await next();
    const frames = [await next(), await next(), await next(), await next()];
    const { sequence } = timeline.events.since(6)[0]!;
    expect(frames).toEqual([
      { event: "dropped", data: { from: 0, to: 5 } },
      { id: "5@life-1", data: expect.objectContaining({ kind: "fenced" }) },
      { event: "dropped", data: { from: 6, to: sequence } },
      { id: `${sequence}@life-1`, data: expect.objectContaining({ kind: "leader-moved" }) },
    ]);
    await cancel();
    const response = await (await fetch(`${base}/timeline`)).json();
    expect(response).toMatchObject({ first: 5, dropped: sequence - 1 });
  });

  it("keeps an idle connection open", async () => {
    const { base } = await start({ keepaliveMs: 5, stallTimeoutMs: 60_000 });
    const { next, cancel } = await open(`${base}/timeline`);
    await next();
    expect(await next()).toEqual({ comment: true });
    await cancel();
  });

  it("disconnects a client that does not read, and buffers nothing for it", async () => {
    const { port, timeline } = await start({ keepaliveMs: 60_000, stallTimeoutMs: 50 });
    const reason = "x".repeat(10_000);
    const socket = connect(port, "127.0.0.1");
    socket.pause();
    socket.on("error", () => {});
    const closed = new Promise((resolve) => socket.once("close", resolve));
    socket.write("GET /timeline/stream HTTP/1.1\r\nHost: localhost\r\n\r\n");
    // 80 MB: more than fits into the buffers of two sockets.
    for (let n = 0; n < 8_000; n++) timeline.addOwn("peer-heard", { reason });
    await until("the client watches", () => timeline.events.watchers === 1, { intervalMs: 5 });
    await until("it is disconnected", () => timeline.events.watchers === 0);
    let bytes = 0;
    socket.on("data", (chunk) => void (bytes += chunk.length));
    socket.resume();
    await closed;
    expect(bytes).toBeGreaterThan(0);
    expect(bytes).toBeLessThan(40_000_000);
  });

  it("limits the number of clients", async () => {
    const { base, timeline } = await start();
    const all = await Promise.all(
      Array.from({ length: limits.timelineStreamsMax }, () => open(`${base}/timeline`)),
    );
    const refused = await fetch(`${base}/timeline/stream`);
    expect([refused.status, await refused.text()]).toEqual([
      503,
      "the timeline has too many readers; try again later\n",
    ]);
    await all[0]!.cancel();
    while (timeline.events.watchers === limits.timelineStreamsMax)
      await new Promise((resolve) => setTimeout(resolve, 5));
    const again = await open(`${base}/timeline`);
    expect((await again.next()).event).toBe("node");
    for (const { cancel } of [...all.slice(1), again]) await cancel();
  });
});
