// adapter: queries between the instances of an application, over HTTP. An entry is asked for by the number of
// the operator that has it and by the bytes of its key:
//
//   POST /rows/STEP?topology=HASH     the key
//   200 the value    204 no such entry here    409 another version of the application
//   503 the instance still reads its entries
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { StreamsError } from "../errors.ts";

/** What an instance answers. Throws StreamsError STORE_UNAVAILABLE while its entries are being read. */
export interface EntrySource {
  readonly topology: string;
  /** The value in bytes; null: there is no such entry. */
  entryOf(operator: number, key: Uint8Array): Uint8Array | null;
}

const keyBytesMax = 1024 * 1024;
const answerWithinMs = 5_000;

/** Resolves when it listens. Call the returned function to end it. */
export async function serveQueries(address: string, source: EntrySource): Promise<() => Promise<void>> {
  const server = createServer((request, response) => {
    answer(request, response, source).catch(() => response.destroy());
  });
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at).replace(/^\[|\]$/g, "");
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error) => {
      const text = `queryAddress ${address}: ${error.message}; choose a free port of this machine`;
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

async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  source: EntrySource,
): Promise<void> {
  const url = new URL(request.url ?? "", "http://instance");
  const operator = /^\/rows\/(\d+)$/.exec(url.pathname)?.[1];
  if (request.method !== "POST" || operator === undefined) {
    response.writeHead(404).end("POST /rows/STEP\n");
    return;
  }
  if (url.searchParams.get("topology") !== source.topology) {
    response.writeHead(409).end("another version of the application\n");
    return;
  }
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of request) {
    parts.push(part as Buffer);
    bytes += (part as Buffer).length;
    if (bytes <= keyBytesMax) continue;
    response.writeHead(413).end();
    return;
  }
  try {
    const value = source.entryOf(Number(operator), Buffer.concat(parts));
    if (value === null) response.writeHead(204).end();
    else response.writeHead(200, { "content-type": "application/octet-stream" }).end(value);
  } catch (error) {
    const status = error instanceof StreamsError && error.code === "STORE_UNAVAILABLE" ? 503 : 400;
    response.writeHead(status).end(`${(error as Error).message}\n`);
  }
}

/** Null: it has no such entry. Throws StreamsError STORE_UNAVAILABLE if it does not answer. */
export async function askInstance(
  address: string,
  question: { readonly topology: string; readonly operator: number; readonly key: Uint8Array },
): Promise<Uint8Array | null> {
  const { topology, operator, key } = question;
  try {
    const response = await fetch(`http://${address}/rows/${operator}?topology=${topology}`, {
      method: "POST",
      body: Buffer.from(key),
      signal: AbortSignal.timeout(answerWithinMs),
    });
    if (response.status === 204) return null;
    if (response.status === 200) return new Uint8Array(await response.arrayBuffer());
    throw new Error((await response.text()).trim());
  } catch (error) {
    const text = `the instance at ${address} does not answer: ${(error as Error).message}`;
    throw new StreamsError("STORE_UNAVAILABLE", text, error);
  }
}
