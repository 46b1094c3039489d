// adapter: carries queries between the instances of an application over HTTP. queries/query-protocol.ts
// describes the messages.
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { StreamsError } from "../errors.ts";
import type { QueryHandler, QueryRequest, QueryResponse } from "../queries/query-protocol.ts";

const requestBytesMax = 4 * 1024 * 1024;
/** For all requests that are being received or answered. */
const bufferedBytesMax = 64 * 1024 * 1024;
const responseBytesMax = 256 * 1024 * 1024;
const connectionsMax = 4_096;
const receiveWithinMs = 10_000;

/** Resolves once it listens, with a function that stops it. */
export async function serveQueries(address: string, handler: QueryHandler): Promise<() => Promise<void>> {
  const buffered = { bytes: 0 };
  const timeouts = {
    headersTimeout: receiveWithinMs,
    requestTimeout: receiveWithinMs,
    connectionsCheckingInterval: receiveWithinMs / 2,
  };
  const server = createServer(timeouts, (request, response) => {
    respond(request, response, handler, buffered).catch(() => response.destroy());
  });
  server.maxConnections = connectionsMax;
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at).replace(/^\[|\]$/g, "");
  await new Promise<void>((resolve, reject) => {
    // The listener stays: a later error, such as a failed accept, must not end the process.
    server.on("error", (error) => {
      const text = `queryAddress ${address}: ${error.message}; choose a free port on this machine`;
      reject(new StreamsError("STORE_UNAVAILABLE", text, error));
    });
    server.listen(Number(address.slice(at + 1)), host, resolve);
  });
  return () =>
    new Promise((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
    });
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
  const chunks: Buffer[] = [];
  let bytes = 0;
  let refusal: readonly [number, string] | null = null;
  try {
    // A refused body is read to its end and discarded, so that the sender receives the response.
    for await (const chunk of request as AsyncIterable<Buffer>) {
      if (bytes + chunk.length > requestBytesMax)
        refusal ??= [413, `a query may have at most ${requestBytesMax} bytes\n`];
      if (buffered.bytes + chunk.length > bufferedBytesMax) refusal ??= [503, "too many queries at once\n"];
      if (refusal !== null) continue;
      chunks.push(chunk);
      bytes += chunk.length;
      buffered.bytes += chunk.length;
    }
    if (refusal !== null) {
      response.writeHead(refusal[0]).end(refusal[1]);
      return;
    }
    const { status, body } = await handler(
      { path: request.url ?? "", body: Buffer.concat(chunks) },
      gone.signal,
    );
    // Drops a caller that does not read its response.
    response.setTimeout(receiveWithinMs, () => response.destroy());
    response.writeHead(status, { "content-type": "application/octet-stream" }).end(body);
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
