// adapter: the HTTP server of a schema registry, in a broker or on its own. It turns requests into plain
// data, and bounds what callers can make it hold. The code of the registry itself is not loaded here.

import type { IncomingMessage, ServerResponse } from "node:http";
import { limits } from "../../base/limits.ts";
import { openFilesLimit } from "../../base/real/descriptor-pool.ts";
import type { HttpCaller } from "../../base/real/http-logins.ts";
import {
  ForeignSiteRefusal,
  type HttpListener,
  type HttpListenerOptions,
  HttpRefusal,
  listenHttp,
  peerHostOf,
  peerSubjectOf,
  readBody,
} from "../../base/real/http-server.ts";
import { httpTurn } from "../../base/real/http-turns.ts";
import type { RegistryRequest, RegistryResponse } from "../core/exchange.ts";

/** What is known of a request's sender before its body is read. */
export interface RegistryOrigin {
  /** The IP address. */
  readonly host: string;
  readonly isEncrypted: boolean;
  readonly authorization: string | undefined;
  /** The subject of a verified client certificate. */
  readonly certificateSubject: string | null;
  /** Null unless the server has `logins`. */
  readonly caller: HttpCaller | null;
}

export type RegistryHandler = (request: RegistryRequest) => Promise<RegistryResponse>;

export interface RegistryServerOptions
  extends Pick<
    HttpListenerOptions,
    | "host"
    | "port"
    | "ownHosts"
    | "allowedHosts"
    | "tls"
    | "allowsPlain"
    | "logins"
    | "onFailure"
    | "onDropped"
  > {
  /** The setting or flag behind `allowedHosts`, for error messages. */
  readonly allowedHostsName: string;
  /**
   * Called before the body is read. Returns the handler for this sender's request, or the response that
   * refuses it. Lookups use POST, so the handler has to check `caller.mayWrite`.
   */
  admit(origin: RegistryOrigin): Promise<RegistryHandler | RegistryResponse>;
  /** Called if `admit` or a handler rejects. The caller gets a 500 without details. */
  onError(error: unknown): void;
}

/** Fewer under a low limit of open files, most of which are for logs and Kafka connections. */
const connectionsMax = (): number => Math.min(1_024, Math.ceil(openFilesLimit() / 16));
const requestsMax = 4_096;
/** A schema of the largest size still fits if every character of it is escaped with a backslash. */
const bodyBytesMax = 2 * limits.schemaBytesMax + 64 * 1024;
/** For all requests in progress. As strings, a body and its schema can take four times their bytes. */
function heldBytesMax(): number {
  const heapBytes = process.getBuiltinModule("node:v8").getHeapStatistics().heap_size_limit;
  return Math.min(32 * bodyBytesMax, Math.max(bodyBytesMax, heapBytes / 32));
}
/** For the large responses that callers have not read yet. */
const unsentBytesMax = 64 * 1024 * 1024;
const smallResponseBytes = 64 * 1024;
/** What a long list counts as, since it keeps its items until it is sent. */
const listBytes = 4 * 1024 * 1024;
/** How long a caller may leave a large response unread. */
const stallMs = 30_000;

/** An error in the registry's format, for failures outside its core. `code` begins with the HTTP status. */
export function refusalResponse(code: number, message: string): RegistryResponse {
  return {
    status: Number(String(code).slice(0, 3)),
    headers: { "content-type": "application/vnd.schemaregistry.v1+json" },
    body: JSON.stringify({ error_code: code, message }),
  };
}

/** If it cannot listen, it rejects with Node's error, whose `code` is EADDRINUSE or similar. */
export function listenRegistry(options: RegistryServerOptions): Promise<HttpListener> {
  const held = { requests: 0, bytes: 0, unsentBytes: 0 };
  let bytesMax: number | undefined;
  const busy = (): HttpRefusal => new HttpRefusal(503, "Too many requests are in progress; try again.");
  const refuse = (refusal: HttpRefusal, response: ServerResponse): void => {
    const advice = refusal instanceof ForeignSiteRefusal ? ` Add it to ${options.allowedHostsName}.` : "";
    send(response, refusalResponse(refusal.status, refusal.message + advice));
  };
  const handle: HttpListenerOptions["handle"] = async (request, response, caller) => {
    let bytes = 0;
    held.requests++;
    try {
      if (held.requests > requestsMax) throw busy();
      const admitted = await options.admit(originOf(request, caller));
      if (typeof admitted !== "function") return send(response, admitted);
      const body = await readBody(request, bodyBytesMax, (more) => {
        bytesMax ??= heldBytesMax();
        if (held.bytes + more > bytesMax) throw busy();
        bytes += more;
        held.bytes += more;
      });
      const result = await admitted(plainRequest(request, body));
      const size = result.body.length + (result.rest === undefined ? 0 : listBytes);
      // The sender of a change has to learn its outcome. Repeating a POST is safe.
      const mayRefuse = request.method === "GET" || request.method === "POST";
      if (size > smallResponseBytes && !request.socket.destroyed) {
        if (mayRefuse && held.unsentBytes + size > unsentBytesMax && held.unsentBytes > 0) throw busy();
        held.unsentBytes += size;
        response.setTimeout(stallMs).once("close", () => {
          held.unsentBytes -= size;
        });
      }
      if (result.rest === undefined) send(response, result);
      else await sendList(response, result, result.rest);
    } catch (error) {
      if (error instanceof HttpRefusal) return refuse(error, response);
      if (request.socket.destroyed) return;
      options.onError(error);
      if (response.headersSent) response.destroy();
      else send(response, refusalResponse(500, "The registry failed; its log has the reason."));
    } finally {
      held.requests--;
      held.bytes -= bytes;
    }
  };
  return listenHttp({
    ...options,
    checksWritersItself: true,
    bodyBytesMax,
    connectionsMax: connectionsMax(),
    receiveTimeoutMs: 30_000,
    headerBytesMax: 32 * 1024,
    handle,
    refuse,
  });
}

function originOf({ socket, headers }: IncomingMessage, caller: HttpCaller | null): RegistryOrigin {
  return {
    host: peerHostOf(socket),
    isEncrypted: "encrypted" in socket,
    authorization: headers.authorization,
    certificateSubject: peerSubjectOf(socket),
    caller,
  };
}

function plainRequest(
  { method = "GET", url = "/", headers }: IncomingMessage,
  body: Buffer,
): RegistryRequest {
  const mark = url.includes("?") ? url.indexOf("?") : url.length;
  return {
    method,
    path: url.slice(0, mark),
    query: url.slice(mark + 1),
    headers: { "content-type": headers["content-type"], accept: headers.accept },
    body: body.toString(),
  };
}

async function sendList(
  response: ServerResponse,
  { status, headers, body }: RegistryResponse,
  rest: Iterable<string>,
): Promise<void> {
  response.writeHead(status, { ...headers, "x-content-type-options": "nosniff" }).write(body);
  for (const piece of rest) {
    if (response.destroyed || response.req.socket.destroyed) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        response.off("close", done);
        resolve();
      };
      response.once("close", done).write(Buffer.from(piece), done);
    });
    await httpTurn();
  }
  response.end();
}

function send(response: ServerResponse, { status, headers, body }: RegistryResponse): void {
  response
    .writeHead(status, {
      ...headers,
      "content-length": Buffer.byteLength(body),
      "x-content-type-options": "nosniff",
      // Closing the connection avoids waiting for the rest of a body that was refused.
      ...(!response.req.complete && { connection: "close" }),
    })
    .end(body);
}
