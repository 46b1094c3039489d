// adapter: the HTTP server for monitoring: /livez, /readyz, /healthz, /metrics, and /timeline as JSON or as
// server-sent events. Nothing can be changed through it.
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { isAllowedHost, isLoopback } from "../../base/host-check.ts";
import { limits } from "../../base/limits.ts";
import type { Address } from "../../base/ports/network.ts";
import { type StreamTiming, streamTiming, type TimelineSource, TimelineStreams } from "./timeline-stream.ts";

export interface HttpServerOptions {
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  /** Host names besides `host`. They are checked on loopback, and elsewhere only if there are any. */
  readonly allowedHosts?: readonly string[];
  /** The node's advertised host names, which are always allowed. */
  readonly ownHosts?: readonly string[];
  /** The reasons why the node is not ready to serve; empty when it is. */
  readonly notReady: () => readonly string[];
  /** Trouble that needs an operator although the node serves, such as a full disk. */
  readonly warnings?: () => readonly string[];
  /** Default: limits.httpConnectionsMax. */
  readonly connectionsMax?: number;
  /** Returns the metrics in Prometheus' text format. */
  readonly metrics: () => Promise<string>;
  readonly timeline: TimelineSource;
  /** Called when a connection over the limit was closed. */
  readonly onRefused?: (limit: number) => void;
  readonly streamTiming?: StreamTiming;
}

export interface HttpServer {
  /** Has the real port when `port` was 0. */
  readonly address: Address;
  close(): Promise<void>;
}

interface RequestHandlers extends HttpServerOptions {
  readonly streams: TimelineStreams;
  /** Whether the server is bound to a loopback address. */
  readonly isLocal: boolean;
}

interface HttpResponse {
  status: number;
  type: string;
  body: string;
}

// An import would also load what the module provides on demand (fetch and WebSockets), which takes megabytes.
const { createServer } = process.getBuiltinModule("node:http");
const text = "text/plain; charset=utf-8";
const json = "application/json";
const requestTimeoutMs = 10_000;
const headerBytesMax = 8 * 1024;

/** Rejects with an Error whose `code` is EADDRINUSE or similar when it cannot listen. */
export function startHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const server = createServer({ maxHeaderSize: headerBytesMax, requestTimeout: requestTimeoutMs });
  server.headersTimeout = requestTimeoutMs;
  server.keepAliveTimeout = requestTimeoutMs;
  server.maxConnections = options.connectionsMax ?? limits.httpConnectionsMax;
  server.on("drop", () => options.onRefused?.(server.maxConnections));
  const streams = new TimelineStreams(options.timeline, options.streamTiming ?? streamTiming);
  let isLocal = true;
  server.on("listening", () => {
    isLocal = isLoopback((server.address() as AddressInfo).address);
  });
  server.on(
    "request",
    (request, response) => void respond({ ...options, streams, isLocal }, request, response),
  );
  return listen(server, options);
}

function listen(server: Server, { host, port }: Address): Promise<HttpServer> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port }, () => {
      server.off("error", reject);
      server.on("error", () => {});
      const bound = server.address();
      const real = typeof bound === "object" && bound !== null ? bound.port : port;
      resolve({ address: { host, port: real }, close: () => close(server) });
    });
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

async function respond(
  options: RequestHandlers,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  let result: HttpResponse | number;
  try {
    result = await routeRequest(options, request);
  } catch (error) {
    result = { status: 500, type: text, body: `${error instanceof Error ? error.message : error}\n` };
  }
  if (typeof result === "number") {
    options.streams.open(request, response, result);
    return;
  }
  // Closing the connection avoids waiting for the rest of a request body.
  const headers = { "content-type": result.type, "cache-control": "no-store" };
  const closing = request.method === "GET" ? {} : { connection: "close" };
  response.writeHead(result.status, { ...headers, ...closing }).end(result.body);
}

/** Returns a number when the timeline is to be streamed from that sequence number on. */
async function routeRequest(
  options: RequestHandlers,
  request: IncomingMessage,
): Promise<HttpResponse | number> {
  const { host, isLocal, allowedHosts = [], ownHosts = [] } = options;
  const isChecked = isLocal || allowedHosts.length > 0;
  if (isChecked && !isAllowedHost(request.headers.host, [host, ...ownHosts, ...allowedHosts])) {
    const body = "this host name is not allowed; if it is yours, add it to ottla.http.allowed.hosts\n";
    return { status: 403, type: text, body };
  }
  if (request.method !== "GET") return { status: 405, type: text, body: "only GET is answered here\n" };
  const url = URL.parse(request.url ?? "/", "http://node");
  if (url === null) return { status: 400, type: text, body: `${request.url} is not a path\n` };
  switch (url.pathname) {
    case "/livez":
      return { status: 200, type: text, body: "ok\n" };
    case "/readyz":
      return readiness(options, request, { failsOnWarning: false });
    case "/healthz":
      return readiness(options, request, { failsOnWarning: true });
    case "/metrics":
      return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", body: await options.metrics() };
    case "/timeline":
    case "/timeline/stream": {
      const isStream = url.pathname !== "/timeline" || accepts(request, "text/event-stream");
      return timeline(options, url.searchParams.get("from") ?? "0", isStream);
    }
    default: {
      const paths = "/livez, /readyz, /healthz, /metrics, /timeline and /timeline/stream";
      const body = `${url.pathname} is not here; ${paths} are\n`;
      return { status: 404, type: text, body };
    }
  }
}

/**
 * A warning does not fail /readyz: Kubernetes would take the node out of its services, where consumers and
 * the administrator who has to free space still need it.
 */
function readiness(
  options: HttpServerOptions,
  request: IncomingMessage,
  { failsOnWarning }: { failsOnWarning: boolean },
): HttpResponse {
  const reasons = options.notReady();
  const warnings = options.warnings?.() ?? [];
  const ready = reasons.length === 0;
  const status = !ready || (failsOnWarning && warnings.length > 0) ? 503 : 200;
  if (accepts(request, json)) {
    return {
      status,
      type: json,
      body: `${JSON.stringify({ ready, reasons, ...(warnings.length > 0 && { warnings }) })}\n`,
    };
  }
  const state = warnings.length > 0 ? "ready, but degraded" : "ready";
  const lines = [...(ready ? [state] : reasons), ...warnings];
  return { status, type: text, body: lines.map((line) => `${line}\n`).join("") };
}

function accepts({ headers }: IncomingMessage, type: string): boolean {
  return headers.accept?.includes(type) === true;
}

function timeline(
  { timeline: source, streams }: RequestHandlers,
  from: string,
  isStream: boolean,
): HttpResponse | number {
  if (!/^\d{1,15}$/.test(from)) {
    return {
      status: 400,
      type: text,
      body: `from is "${from.slice(0, 40)}"; it must be a sequence number\n`,
    };
  }
  if (isStream && streams.isFull)
    return { status: 503, type: text, body: "too many read the timeline already; ask again later\n" };
  if (isStream) return Number(from);
  const { node, incarnation, nowMs, first, next } = source;
  const events = source.since(Number(from));
  const dropped = Math.max(0, next - Number(from)) - events.length;
  const body = { node, incarnation, nowMs, first, next, dropped, events };
  return { status: 200, type: json, body: `${JSON.stringify(body)}\n` };
}
