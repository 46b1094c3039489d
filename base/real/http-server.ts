// adapter: the HTTP server behind the broker's monitoring port, Connect's REST API and Streams' queries. It
// listens, enforces limits and turns away requests from foreign web pages. Its users supply the routes and
// the format of errors. Every server is created in `listenHttp` and every request passes `refusalOf`, so
// whatever concerns the transport or the caller's identity belongs in those two functions.
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { isAllowedHost, isAllowedOrigin, isLoopback } from "../host-check.ts";

/** A request that the server does not accept. `status` is the HTTP status to respond with. */
export class HttpRefusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.name = "HttpRefusal";
    this.status = status;
  }
}

export interface HttpListenerOptions {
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
  /** True if no request changes anything. Otherwise other origins may only send GET and HEAD. */
  readonly isReadOnly?: boolean;
  /** A client that asks before it sends a larger body is not invited to send it. See also `readBody`. */
  readonly bodyBytesMax: number;
  /** Unlimited by default. */
  readonly connectionsMax?: number;
  /** How long a client may take to send a request. This and the next two default to Node's values. */
  readonly receiveTimeoutMs?: number;
  readonly keepAliveMs?: number;
  readonly headerBytesMax?: number;
  /** If it throws or rejects, the connection is closed. */
  readonly handle: (request: IncomingMessage, response: ServerResponse) => void | Promise<void>;
  /** Responds to a request that failed the host or origin check. */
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

/** If it cannot listen, it rejects with Node's error, whose `code` is EADDRINUSE or similar. */
export async function listenHttp(options: HttpListenerOptions): Promise<HttpListener> {
  const server = createLimitedServer(options);
  let isLocal = true;
  const serve = async (request: IncomingMessage, response: ServerResponse, asksFirst: boolean) => {
    try {
      const refusal = refusalOf(request, options, isLocal);
      if (refusal !== null) return options.refuse(refusal, response);
      if (asksFirst && declaredBytes(request) <= options.bodyBytesMax) response.writeContinue();
      await options.handle(request, response);
    } catch {
      response.destroy();
    }
  };
  server.on("request", (request, response) => void serve(request, response, false));
  // Without this listener, Node would answer every `Expect: 100-continue` by asking for the body.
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

function refusalOf(
  { method, headers }: IncomingMessage,
  { host, ownHosts = [], allowedHosts = [], isReadOnly = false }: HttpListenerOptions,
  isLocal: boolean,
): HttpRefusal | null {
  const checksHost = isLocal || allowedHosts.length > 0;
  if (checksHost && !isAllowedHost(headers.host, [host, ...ownHosts, ...allowedHosts]))
    return new HttpRefusal(403, `The host ${headers.host} is not allowed.`);
  const mayChange = !isReadOnly && method !== "GET" && method !== "HEAD";
  if (mayChange && !isAllowedOrigin(headers.origin, headers.host, allowedHosts))
    return new HttpRefusal(403, `The origin ${headers.origin} may not make changes.`);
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
