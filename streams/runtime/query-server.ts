// adapter: carries queries between the instances of an application over HTTP. queries/query-protocol.ts
// describes the messages.
import type { IncomingMessage, ServerResponse } from "node:http";
import { finished } from "node:stream/promises";
import { domainToASCII } from "node:url";
import { fetchWith, openAccess, urlAt } from "../../base/real/http-client.ts";
import {
  ForeignSiteRefusal,
  HttpRefusal,
  type HttpSecurity,
  listenHttp,
  readBody,
} from "../../base/real/http-server.ts";
import { StreamsError } from "../errors.ts";
import type { QueryHandler, QueryRequest, QueryResponse } from "../queries/query-protocol.ts";

const requestBytesMax = 4 * 1024 * 1024;
/** The total for all requests in progress. */
const bufferedBytesMax = 64 * 1024 * 1024;
const responseBytesMax = 256 * 1024 * 1024;
const connectionsMax = 4_096;
const receiveTimeoutMs = 10_000;

export interface QueryServerOptions extends HttpSecurity {
  readonly allowedHosts?: readonly string[];
  /** Called if the port is reachable from other machines. If it throws, the port is closed. */
  readonly onExposed?: () => void;
}

/** Resolves once it listens, with a function that stops it. */
export async function serveQueries(
  address: string,
  handler: QueryHandler,
  { onExposed, ...options }: QueryServerOptions = {},
): Promise<() => Promise<void>> {
  const buffered = { bytes: 0 };
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at);
  const { isLocal, close } = await listenHttp({
    ...options,
    host,
    port: Number(address.slice(at + 1)),
    // The other instances send this form of the name in their Host header.
    ownHosts: [domainToASCII(host)],
    isReadOnly: true,
    bodyBytesMax: requestBytesMax,
    connectionsMax,
    receiveTimeoutMs,
    handle: (request, response) => respond(request, response, handler, buffered),
    refuse,
  }).catch((error: Error) => {
    const remedy = error.name === "TlsError" ? "check querySsl" : "choose a free port on this machine";
    throw new StreamsError(
      "STORE_UNAVAILABLE",
      `queryAddress ${address}: ${error.message}; ${remedy}`,
      error,
    );
  });
  try {
    if (!isLocal) onExposed?.();
  } catch (error) {
    await close();
    throw error;
  }
  return close;
}

function refuse(refusal: HttpRefusal, response: ServerResponse): void {
  const { status } = refusal;
  const remedy = refusal instanceof ForeignSiteRefusal ? " If it is yours, add it to queryAllowedHosts." : "";
  const message = refusal.message + remedy;
  response.writeHead(status, { "content-type": "text/plain; charset=utf-8" }).end(`${message}\n`);
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  handler: QueryHandler,
  buffered: { bytes: number },
): Promise<void> {
  if (request.method !== "POST") {
    response.writeHead(404).end("queries use POST\n");
    return;
  }
  const gone = new AbortController();
  response.once("close", () => gone.abort());
  let bytes = 0;
  const reserve = (more: number): void => {
    if (buffered.bytes + more > bufferedBytesMax) throw new HttpRefusal(503, "too many queries at once");
    bytes += more;
    buffered.bytes += more;
  };
  try {
    const query = { path: request.url ?? "", body: await readBody(request, requestBytesMax, reserve) };
    const { status, body } = await handler(query, gone.signal);
    // Drops a caller that does not read its response.
    response.setTimeout(receiveTimeoutMs, () => response.destroy());
    response.writeHead(status, { "content-type": "application/octet-stream" }).end(body);
  } catch (error) {
    if (!(error instanceof HttpRefusal)) throw error;
    // The rest of the body is discarded first, because a sender may not read the response while it writes.
    if (request.headers.expect === undefined) await finished(request.resume());
    refuse(error, response);
  } finally {
    buffered.bytes -= bytes;
  }
}

/**
 * Rejects with `StreamsError` STORE_UNAVAILABLE if there is no response in time, and with INVALID_OPTION if
 * the TLS settings of the two instances do not match.
 */
export async function sendQuery(
  address: string,
  { path, body }: QueryRequest,
  timeoutMs: number,
  access = openAccess,
): Promise<QueryResponse> {
  try {
    const response = await fetchWith(access, urlAt(access, address, path), {
      method: "POST",
      body: Buffer.from(body),
      redirect: "error",
      signal: AbortSignal.timeout(Math.ceil(timeoutMs)),
    });
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of response.body ?? []) {
      bytes += chunk.length;
      if (bytes > responseBytesMax) throw new Error(`its response exceeds ${responseBytesMax} bytes`);
      chunks.push(chunk);
    }
    return { status: response.status, body: Buffer.concat(chunks) };
  } catch (error) {
    const { name, message, cause } = error as Error;
    if (name === "TlsError") {
      const text = `${message}; all instances need querySsl, with certificates that the others trust`;
      throw new StreamsError("INVALID_OPTION", text, error);
    }
    const reason = cause instanceof Error ? cause.message : message;
    throw new StreamsError(
      "STORE_UNAVAILABLE",
      `the instance at ${address} did not respond: ${reason}`,
      error,
    );
  }
}
