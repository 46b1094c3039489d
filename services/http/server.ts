// adapter: the HTTP server for monitoring: /livez, /readyz, /healthz, /metrics, and /timeline as JSON or as
// server-sent events. Nothing can be changed through it.
import type { IncomingMessage, ServerResponse } from "node:http";
import { limits } from "../../base/limits.ts";
import type { Address } from "../../base/ports/network.ts";
import { ForeignSiteRefusal, type HttpSecurity, listenHttp } from "../../base/real/http-server.ts";
import { type StreamTiming, streamTiming, type TimelineSource, TimelineStreams } from "./timeline-stream.ts";

export interface HttpServerOptions {
  readonly security?: HttpSecurity;
  /** If true, a server beyond loopback answers only health checks. */
  readonly needsLogin?: boolean;
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  /** Host names besides `host`. They are checked on loopback, and elsewhere only if there are any. */
  readonly allowedHosts?: readonly string[];
  /** The node's advertised host names, which are always allowed. */
  readonly ownHosts?: readonly string[];
  /** The reasons why the node is not ready to serve; empty when it is. */
  readonly notReady: () => readonly string[];
  /** Problems that need an operator's attention although the node is serving, such as a full disk. */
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
  /** True if only this machine can connect. */
  readonly isLocal: boolean;
  close(): Promise<void>;
}

interface RequestHandlers extends HttpServerOptions {
  readonly streams: TimelineStreams;
  readonly isLocked: boolean;
}

interface HttpResponse {
  status: number;
  type: string;
  body: string;
}

const text = "text/plain; charset=utf-8";
const json = "application/json";
const healthPaths = ["/livez", "/readyz", "/healthz"];
const requestTimeoutMs = 10_000;
const headerBytesMax = 8 * 1024;

export const lockedReason =
  "/metrics and /timeline show topic names, so a secured node serves them beyond loopback only with a " +
  "login; set ottla.http.password.file or ottla.http.token.file, or else ottla.http.allow.anonymous=true";

/** Rejects with an Error whose `code` is EADDRINUSE or similar when it cannot listen. */
export async function startHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const { host, allowedHosts = [], ownHosts = [], connectionsMax = limits.httpConnectionsMax } = options;
  const streams = new TimelineStreams(options.timeline, options.streamTiming ?? streamTiming);
  const handlers = { ...options, streams, isLocked: options.needsLogin === true };
  const { port, isLocal, close } = await listenHttp({
    ...options.security,
    openPaths: healthPaths,
    host,
    port: options.port,
    ownHosts,
    allowedHosts,
    isReadOnly: true,
    bodyBytesMax: 0,
    connectionsMax,
    receiveTimeoutMs: requestTimeoutMs,
    keepAliveMs: requestTimeoutMs,
    headerBytesMax,
    handle: (request, response) => respond(handlers, request, response),
    refuse: (refusal, response) => {
      const ofHost = "this host name is not allowed; if it is yours, add it to ottla.http.allowed.hosts";
      const reason = refusal instanceof ForeignSiteRefusal ? ofHost : refusal.message;
      send(response, { status: refusal.status, type: text, body: `${reason}\n` });
    },
    onDropped: () => options.onRefused?.(connectionsMax),
  });
  if (isLocal) handlers.isLocked = false;
  return { address: { host, port }, isLocal, close };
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
  if (typeof result === "number") options.streams.open(request, response, result);
  else send(response, result);
}

function send(response: ServerResponse, { status, type, body }: HttpResponse): void {
  // Closing the connection avoids waiting for the rest of a request body.
  const closing = response.req.method === "GET" ? {} : { connection: "close" };
  response.writeHead(status, { "content-type": type, "cache-control": "no-store", ...closing }).end(body);
}

/** Returns a number when the timeline is to be streamed from that sequence number on. */
async function routeRequest(
  options: RequestHandlers,
  request: IncomingMessage,
): Promise<HttpResponse | number> {
  if (request.method !== "GET") return { status: 405, type: text, body: "only GET is supported\n" };
  const url = URL.parse(request.url ?? "/", "http://node");
  if (url === null) return { status: 400, type: text, body: `${request.url} is not a path\n` };
  if (options.isLocked && !healthPaths.includes(url.pathname))
    return { status: 403, type: text, body: `${lockedReason}\n` };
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
      const body = `${url.pathname} was not found; the paths are ${paths}\n`;
      return { status: 404, type: text, body };
    }
  }
}

/**
 * A warning does not fail /readyz: Kubernetes would take the node out of its services, where consumers and
 * the administrator who has to free space still need it. Nor does it fail /livez, since a restart repairs no
 * disk and no other broker, and a node may be unable to start on a disk on which it still serves reads.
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
    return { status: 503, type: text, body: "the timeline has too many readers; try again later\n" };
  if (isStream) return Number(from);
  const { node, incarnation, nowMs, first, next } = source;
  const events = source.since(Number(from));
  const dropped = Math.max(0, next - Number(from)) - events.length;
  const body = { node, incarnation, nowMs, first, next, dropped, events };
  return { status: 200, type: json, body: `${JSON.stringify(body)}\n` };
}
