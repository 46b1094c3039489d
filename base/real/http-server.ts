// adapter: the HTTP server behind the monitoring port, Connect's REST API, Streams' queries and the console.
// It listens, enforces limits, turns away requests from foreign web pages, and adds TLS and logins. Its users
// supply the routes and the format of errors. No request reaches a route without passing `admit`.
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tooManyGuesses } from "../guess-gate.ts";
import { isAllowedHost, isAllowedOrigin, isLoopback } from "../host-check.ts";
import type { ClientTls, ServerTls } from "../ports/tls.ts";
import type { HttpCaller, HttpLogins } from "./http-logins.ts";
import { earlierResponsesSent, httpTurn } from "./http-turns.ts";

/** A request that the server does not accept. `status` is the HTTP status to respond with. */
export class HttpRefusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.name = "HttpRefusal";
    this.status = status;
  }
}

/** The Host or Origin header is not allowed. Servers add the name of the setting that would allow it. */
export class ForeignSiteRefusal extends HttpRefusal {}

export interface HttpSecurity {
  readonly tls?: ServerTls | null;
  /** Without them, anyone who can connect may do everything. */
  readonly logins?: HttpLogins | null;
  /** Called for a failed handshake and for wrong credentials, but not for a request that has none. */
  readonly onFailure?: (remote: string, reason: string) => void;
}

export interface HttpListenerOptions extends HttpSecurity {
  /** An IPv6 address may be in brackets. */
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  /** Names under which the server advertises itself. Like `host`, they are always allowed. */
  readonly ownHosts?: readonly string[];
  /**
   * Further names that the user allows, such as a reverse proxy's. The Host header is always checked on
   * loopback. On other interfaces the server cannot know all its names, so it checks only if this is set.
   */
  readonly allowedHosts?: readonly string[];
  /** Checks the Host header on every interface, even without `allowedHosts`. */
  readonly alwaysChecksHost?: boolean;
  /** True if no request changes anything. Otherwise other origins may only send GET and HEAD. */
  readonly isReadOnly?: boolean;
  /** True if `handle` checks `caller.mayWrite`, because the method does not show whether a request writes. */
  readonly checksWritersItself?: boolean;
  /** A client that sends `Expect: 100-continue` for a larger body is refused at once. See also `readBody`. */
  readonly bodyBytesMax: number | ((request: IncomingMessage) => number);
  /** Unlimited by default. */
  readonly connectionsMax?: number;
  /** How long a client may take to send a request. This and the next two default to Node's values. */
  readonly receiveTimeoutMs?: number;
  readonly keepAliveMs?: number;
  readonly headerBytesMax?: number;
  /** Health checks. GET and HEAD for these paths need no login, and work without TLS on the same port. */
  readonly openPaths?: readonly string[];
  /** Despite `tls`, all requests without TLS reach `handle`, which decides what they may do. */
  readonly allowsPlain?: boolean;
  /** If it throws or rejects, the connection is closed. `caller` is null if no login was needed. */
  readonly handle: (
    request: IncomingMessage,
    response: ServerResponse,
    caller: HttpCaller | null,
  ) => void | Promise<void>;
  /** Responds to a request that was not admitted. */
  readonly refuse: (refusal: HttpRefusal, response: ServerResponse) => void;
  /** Called after closing a connection that exceeded `connectionsMax`. */
  readonly onDropped?: () => void;
}

export interface HttpListener {
  /** The bound port. */
  readonly port: number;
  /** True if only this machine can connect. */
  readonly isLocal: boolean;
  /** Stops listening and closes all connections, including those with a request in progress. */
  close(): Promise<void>;
}

const httpHandshakeMs = 10_000;

const peerSubjects = new WeakMap<object, string>();

/** The subject of the verified certificate with which a request's socket was opened, or null. */
export function peerSubjectOf(socket: IncomingMessage["socket"]): string | null {
  return peerSubjects.get(socket) ?? null;
}

/** The IP address of a socket's other end, without the prefix that IPv6 sockets give to IPv4 addresses. */
export function peerHostOf(socket: IncomingMessage["socket"]): string {
  return (socket.remoteAddress ?? "").replace(/^::ffff:(?=\d+\.)/, "");
}

/** For processes that call each other, and use the same certificates on both ends. */
export function serverTlsOf(
  { source, protocols, cipherSuites }: ClientTls,
  clientAuth: ServerTls["clientAuth"],
): ServerTls {
  return { source, protocols, cipherSuites, clientAuth, handshakeTimeoutMs: httpHandshakeMs };
}

/** If it cannot listen, it rejects with Node's error, whose `code` is EADDRINUSE or similar. */
export async function listenHttp(options: HttpListenerOptions): Promise<HttpListener> {
  const server = createLimitedServer(options);
  const { tls, onFailure } = options;
  const closeHandshakes = tls
    ? (await import("./http-tls.ts")).addTls(server, tls, onFailure, peerSubjects)
    : null;
  let isLocal = true;
  const serve = async (request: IncomingMessage, response: ServerResponse, expectsContinue: boolean) => {
    try {
      if (!(await earlierResponsesSent(request, response))) return;
      const caller = await admit(request, options, isLocal);
      // A health check must not wait behind expensive requests.
      if (!isOpen(request, options)) await httpTurn();
      // A login can take seconds, and a handler would wait in vain for the end of a closed connection.
      if (request.socket.destroyed) return;
      if (caller instanceof HttpRefusal) {
        if (caller.status === 401) response.setHeader("www-authenticate", options.logins!.challenges);
        return options.refuse(caller, response);
      }
      const { bodyBytesMax: limit } = options;
      if (expectsContinue && declaredBytes(request) <= (typeof limit === "number" ? limit : limit(request)))
        response.writeContinue();
      await options.handle(request, response, caller);
    } catch {
      response.destroy();
    }
  };
  server.on("request", (request, response) => void serve(request, response, false));
  // Without this listener, Node would respond to every `Expect: 100-continue` by asking for the body.
  server.on("checkContinue", (request, response) => void serve(request, response, true));
  await new Promise<void>((resolve, reject) => {
    // The listener stays, so that a later error such as a failed accept does not end the process.
    server.on("error", reject);
    server.listen({ host: options.host.replace(/^\[|\]$/g, ""), port: options.port }, resolve);
  });
  const { address, port } = server.address() as AddressInfo;
  isLocal = isLoopback(address);
  const close = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
      closeHandshakes?.();
    });
  return { port, isLocal, close };
}

function createLimitedServer(options: HttpListenerOptions): Server {
  const { connectionsMax, receiveTimeoutMs, keepAliveMs, headerBytesMax, onDropped } = options;
  // An import would also load the module's lazy exports (fetch and WebSockets), which take megabytes.
  const server = process.getBuiltinModule("node:http").createServer({
    ...(headerBytesMax !== undefined && { maxHeaderSize: headerBytesMax }),
    ...(keepAliveMs !== undefined && { keepAliveTimeout: keepAliveMs }),
    ...(receiveTimeoutMs !== undefined && {
      headersTimeout: receiveTimeoutMs,
      requestTimeout: receiveTimeoutMs,
      connectionsCheckingInterval: Math.ceil(receiveTimeoutMs / 2),
    }),
  });
  if (connectionsMax !== undefined) server.maxConnections = connectionsMax;
  if (onDropped !== undefined) server.on("drop", () => onDropped());
  return server;
}

function isOpen({ method, url = "" }: IncomingMessage, { openPaths = [] }: HttpListenerOptions): boolean {
  return (method === "GET" || method === "HEAD") && openPaths.includes(url.split("?", 1)[0]!);
}

/** Returns the caller, which is null if no login is needed, or the reason to refuse the request. */
async function admit(
  request: IncomingMessage,
  options: HttpListenerOptions,
  isLocal: boolean,
): Promise<HttpCaller | HttpRefusal | null> {
  const foreign = foreignSiteRefusal(request, options, isLocal);
  if (foreign !== null) return foreign;
  const { tls, logins, isReadOnly = false } = options;
  const { method, headers, socket } = request;
  const reads = method === "GET" || method === "HEAD";
  if (isOpen(request, options)) return null;
  if (tls && !("encrypted" in socket) && !options.allowsPlain)
    return new HttpRefusal(400, "This port requires TLS; use https://.");
  if (!logins) return null;
  if (headers.authorization === undefined) return new HttpRefusal(401, "A login is required.");
  const caller = await logins.identify(headers.authorization, socket.remoteAddress ?? "");
  if (caller === "busy") return new HttpRefusal(429, tooManyGuesses);
  if (caller === null) {
    options.onFailure?.(socket.remoteAddress ?? "", "its user name, password or token is wrong");
    return new HttpRefusal(401, "The user name, password or token is wrong.");
  }
  if (reads || isReadOnly || options.checksWritersItself || caller.mayWrite) return caller;
  return new HttpRefusal(403, `The user ${caller.name} may only read.`);
}

function foreignSiteRefusal(
  { method, headers }: IncomingMessage,
  { host, ownHosts = [], allowedHosts = [], alwaysChecksHost, isReadOnly = false }: HttpListenerOptions,
  isLocal: boolean,
): HttpRefusal | null {
  const checksHost = isLocal || alwaysChecksHost || allowedHosts.length > 0;
  if (checksHost && !isAllowedHost(headers.host, [host, ...ownHosts, ...allowedHosts]))
    return new ForeignSiteRefusal(403, `The host ${headers.host} is not allowed.`);
  const mayChange = !isReadOnly && method !== "GET" && method !== "HEAD";
  if (mayChange && !isAllowedOrigin(headers.origin, headers.host, allowedHosts))
    return new ForeignSiteRefusal(403, `The origin ${headers.origin} may not make changes.`);
  return null;
}

const declaredBytes = ({ headers }: IncomingMessage): number => Number(headers["content-length"] ?? 0);

/**
 * Reads a request's body. Throws HttpRefusal 413 as soon as it is known to exceed `bytesMax`, and leaves the
 * rest unread. `onChunk` is called before each chunk is kept, and may throw to stop reading.
 */
export async function readBody(
  request: IncomingMessage,
  bytesMax: number,
  onChunk?: (bytes: number) => void,
): Promise<Buffer> {
  const tooLarge = () => new HttpRefusal(413, `The body may have at most ${bytesMax} bytes.`);
  if (declaredBytes(request) > bytesMax) throw tooLarge();
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    // A chunked body does not declare its length.
    bytes += chunk.length;
    if (bytes > bytesMax) throw tooLarge();
    onChunk?.(chunk.length);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
