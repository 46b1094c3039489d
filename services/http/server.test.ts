// test: the HTTP server over a real socket.
import { get, type IncomingMessage } from "node:http";
import { connect, type Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import { NodeTimeline } from "../timeline/timeline.ts";
import { type HttpServer, type HttpServerOptions, startHttpServer } from "./server.ts";

const silent = {
  clock: { wallMs: () => 5, monotonicMs: () => 7 } as Clock,
  log: {} as Log,
};

let server: HttpServer | null = null;
afterEach(async () => {
  await server?.close();
  server = null;
});

async function start(options: Partial<HttpServerOptions> = {}): Promise<string> {
  server = await startHttpServer({
    host: "127.0.0.1",
    port: 0,
    notReady: () => [],
    metrics: async () => "a_total 1\n",
    timeline: new NodeTimeline(silent, 3).source("life-1"),
    ...options,
  });
  return `http://127.0.0.1:${server.address.port}`;
}

describe("the HTTP server", () => {
  it("reports that the process runs", async () => {
    const result = await fetch(`${await start()}/livez`);
    expect([result.status, await result.text()]).toEqual([200, "ok\n"]);
  });

  it.each([
    ["127.0.0.1", [], "rebound.example:8080", 403],
    ["127.0.0.1", [], "localhost:8080", 200],
    ["127.0.0.1", [], "10.1.2.3:8080", 200],
    ["127.0.0.1", [], "broker-1:8080", 200],
    ["127.0.0.1", ["proxy.example"], "proxy.example", 200],
    ["0.0.0.0", [], "ottla-0.ottla.svc:8080", 200],
    ["0.0.0.0", ["proxy.example"], "rebound.example", 403],
  ])("on %s with allowed hosts %j, responds to Host %s with %i", async (host, allowedHosts, name, status) => {
    const base = await start({ host, allowedHosts, ownHosts: ["broker-1"] });
    const response = await new Promise<IncomingMessage>((resolve) =>
      get(`${base}/timeline`, { headers: { host: name } }, resolve),
    );
    expect(response.resume().statusCode).toBe(status);
  });

  it("stays ready with a warning, which fails /healthz", async () => {
    const warnings = ["the disk is full"];
    const base = await start({ warnings: () => warnings });
    const ready = await fetch(`${base}/readyz`);
    expect([ready.status, await ready.text()]).toEqual([200, "ready, but degraded\nthe disk is full\n"]);
    const health = await fetch(`${base}/healthz`, { headers: { accept: "application/json" } });
    expect([health.status, await health.json()]).toEqual([503, { ready: true, reasons: [], warnings }]);
    warnings.length = 0;
    expect((await fetch(`${base}/healthz`)).status).toBe(200);
  });

  it("reports whether the node is ready, or why not, as text or JSON", async () => {
    const reasons = ["the broker is fenced"];
    const base = await start({ notReady: () => reasons });
    const plain = await fetch(`${base}/readyz`);
    expect([plain.status, await plain.text()]).toEqual([503, "the broker is fenced\n"]);
    const asJson = await fetch(`${base}/readyz`, { headers: { accept: "application/json" } });
    expect(await asJson.json()).toEqual({ ready: false, reasons });
    reasons.pop();
    expect((await fetch(`${base}/readyz`)).status).toBe(200);
  });

  it("reports refused connections", async () => {
    const refused: number[] = [];
    await start({ onRefused: (limit) => refused.push(limit) });
    const open = (): Promise<Socket> =>
      new Promise((resolve, reject) => {
        const socket = connect(server!.address.port, "127.0.0.1", () => resolve(socket));
        socket.on("error", reject);
      });
    const sockets = await Promise.all(Array.from({ length: limits.httpConnectionsMax + 1 }, open));
    await expect.poll(() => refused).toEqual([limits.httpConnectionsMax]);
    for (const socket of sockets) socket.destroy();
  });

  it("returns metrics, or an error when that fails", async () => {
    const base = await start();
    const result = await fetch(`${base}/metrics`);
    expect(await result.text()).toBe("a_total 1\n");
    expect(result.headers.get("content-type")).toContain("version=0.0.4");
    await server!.close();
    const broken = await start({ metrics: () => Promise.reject(new Error("no metrics today")) });
    const failed = await fetch(`${broken}/metrics`);
    expect([failed.status, await failed.text()]).toEqual([500, "no metrics today\n"]);
  });

  it("returns the timeline from a sequence number on", async () => {
    const timeline = new NodeTimeline(silent, 3);
    for (const peer of [1, 2]) timeline.addOwn("peer-heard", { peer });
    const base = await start({ timeline: timeline.source("life-1") });
    const at = { wallMs: 5, monotonicMs: 7 };
    expect(await (await fetch(`${base}/timeline?from=1`)).json()).toEqual({
      node: 3,
      incarnation: "life-1",
      nowMs: 5,
      first: 0,
      next: 2,
      dropped: 0,
      events: [{ sequence: 1, ...at, kind: "peer-heard", detail: { node: 3, peer: 2 } }],
    });
    expect((await fetch(`${base}/timeline?from=soon`)).status).toBe(400);
  });

  it("refuses everything else", async () => {
    const base = await start();
    expect((await fetch(`${base}/etc/passwd`)).status).toBe(404);
    expect((await fetch(`${base}/livez`, { method: "POST", body: "x" })).status).toBe(405);
    expect((await fetch(`${base}//`)).status).toBe(400);
  });

  it("survives requests that are not HTTP", async () => {
    const base = await start();
    const socket = connect(server!.address.port, "127.0.0.1");
    socket.on("error", () => {}).resume();
    socket.end("\x00\x01garbage\r\n\r\n");
    await new Promise((resolve) => socket.once("close", resolve));
    expect((await fetch(`${base}/livez`)).status).toBe(200);
  });
});
