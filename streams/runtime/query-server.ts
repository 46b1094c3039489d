// adapter: carries queries between the instances of an application over HTTP. queries/query-protocol.ts
// describes the messages.
import type { IncomingMessage, ServerResponse } from "node:http";
import { finished } from "node:stream/promises";
import { domainToASCII } from "node:url";
import { HttpRefusal, listenHttp, readBody } from "../../base/real/http-server.ts";
import { StreamsError } from "../errors.ts";
import type { QueryHandler, QueryRequest, QueryResponse } from "../queries/query-protocol.ts";

const requestBytesMax = 4 * 1024 * 1024;
/** The total for all requests in progress. */
const bufferedBytesMax = 64 * 1024 * 1024;
const responseBytesMax = 256 * 1024 * 1024;
const connectionsMax = 4_096;
const receiveTimeoutMs = 10_000;

/** Resolves once it listens, with a function that stops it. */
export async function serveQueries(address: string, handler: QueryHandler): Promise<() => Promise<void>> {
  const buffered = { bytes: 0 };
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at);
  try {
    const { close } = await listenHttp({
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
    });
    return close;
  } catch (error) {
    const text = `queryAddress ${address}: ${(error as Error).message}; choose a free port on this machine`;
    throw new StreamsError("STORE_UNAVAILABLE", text, error);
  }
}

function refuse({ status, message }: HttpRefusal, response: ServerResponse): void {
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

/** Rejects with `StreamsError` STORE_UNAVAILABLE if there is no response in time. */
export async function askInstance(
  address: string,
  { path, body }: QueryRequest,
  timeoutMs: number,
): Promise<QueryResponse> {
  try {
    const response = await fetch(`http://${address}${path}`, {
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
    const { message, cause } = error as Error;
    const reason = cause instanceof Error ? cause.message : message;
    throw new StreamsError(
      "STORE_UNAVAILABLE",
      `the instance at ${address} did not respond: ${reason}`,
      error,
    );
  }
}
