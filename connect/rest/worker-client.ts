// adapter: one request to the REST API of an Ottla or Kafka Connect worker, for the command line and the
// console.
import { fetchWith, type HttpAccess } from "../../base/real/http-client.ts";

export interface WorkerTarget {
  readonly url: string;
  readonly access: HttpAccess;
}

export interface WorkerRequest {
  readonly method: string;
  /** Names in it come from `pathSegment`. */
  readonly path: string;
  readonly body?: unknown;
  /** Also ends the reading of the response. */
  readonly signal: AbortSignal;
  readonly ifMatch?: string | undefined;
  readonly redirect?: "error";
  readonly bytesMax?: number;
}

export interface WorkerResponse {
  readonly ok: boolean;
  readonly status: number;
  readonly text: string;
  readonly etag: string | null;
}

/** A name as one segment of a path. Null for those that a URL would resolve to another route. */
export function pathSegment(name: string): string | null {
  return /^\.{0,2}$/.test(name) ? null : encodeURIComponent(name.toWellFormed());
}

/** Rejects if no complete response arrives, or if it is larger than `bytesMax`. */
export async function callWorker(
  { url, access }: WorkerTarget,
  { path, body, ifMatch, bytesMax = Number.POSITIVE_INFINITY, ...request }: WorkerRequest,
): Promise<WorkerResponse> {
  const address = new URL(new URL(url).origin + new URL(url).pathname.replace(/\/+$/, "") + path);
  const response = await fetchWith(access, address, {
    ...request,
    headers: { "content-type": "application/json", ...(ifMatch !== undefined && { "if-match": ifMatch }) },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of response.body ?? []) {
    size += chunk.length;
    if (size > bytesMax) throw new RangeError(`the response has more than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  const text = new TextDecoder().decode(Buffer.concat(chunks));
  return { ok: response.ok, status: response.status, text, etag: response.headers.get("etag") };
}

/** The worker's reason for a refusal. */
export function refusalOf({ text }: WorkerResponse): string {
  try {
    const { message } = JSON.parse(text) as { message?: unknown };
    return typeof message === "string" ? message : text;
  } catch {
    // A proxy or another server responded.
    return text;
  }
}
