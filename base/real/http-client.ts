// adapter: HTTP requests with Node's fetch, or with its https module where certificates are given: to Ottla's
// own servers, with TLS and a login if they need them, and to schema registries.
import type { HttpClient } from "../ports/http.ts";
import type { ClientTls } from "../ports/tls.ts";
import type { HttpRequest } from "./http-tls.ts";

export interface HttpAccess {
  /** Null means that an https URL is verified with Node's authorities. */
  readonly tls: ClientTls | null;
  /** The Authorization header. */
  readonly authorization: string | null;
}

export const openAccess: HttpAccess = { tls: null, authorization: null };

/** A server has refused a request for lack of TLS, a login or a right. */
export class HttpAccessError extends Error {
  override readonly name = "HttpAccessError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Like `fetch`. With `tls`, it rejects with TlsError if the handshake fails for a lasting reason. */
export async function fetchWith(access: HttpAccess, url: URL, request: HttpRequest): Promise<Response> {
  const { tls, authorization } = access;
  const all = {
    ...request,
    headers: { ...request.headers, ...(authorization !== null && { authorization }) },
  };
  if (tls === null) return await fetch(url, all);
  return await (await import("./http-tls.ts")).fetchOverTls(tls, url, all);
}

/** `address` is host:port, or a URL without a path. */
export function urlAt({ tls }: HttpAccess, address: string, path: string): URL {
  return new URL(
    address.includes("://") ? address + path : `${tls === null ? "http" : "https"}://${address}${path}`,
  );
}

/** Gets a path from a node's monitoring port. Rejects with HttpAccessError if the node refuses the caller. */
export async function getFromNode(
  access: HttpAccess,
  address: string,
  path: string,
  signal: AbortSignal,
): Promise<Response> {
  const response = await fetchWith(access, urlAt(access, address, path), { signal, redirect: "error" });
  if (![400, 401, 403].includes(response.status)) return response;
  const [line = ""] = (await response.text()).split("\n", 1);
  const reason = line.slice(0, 300).replace(/\p{Cc}|\.$/gu, "");
  throw new HttpAccessError(response.status, `${address} answers ${response.status}: ${reason}`);
}

export const realHttpClient: HttpClient = {
  async request({ method, url, headers, body, tls, responseBytesMax, signal }) {
    try {
      const request = { method, headers, ...(body !== null && { body }), redirect: "error", signal } as const;
      const response = await fetchWith({ tls, authorization: null }, new URL(url), request);
      return { status: response.status, body: await boundedText(response, responseBytesMax) };
    } catch (error) {
      // The error of fetch says only "fetch failed".
      const cause = error instanceof TypeError ? (error.cause ?? error) : error;
      const { message, code } = cause as NodeJS.ErrnoException;
      throw new Error(message || code);
    }
  },
};

/** The body of a response, or null if it has more than `bytesMax` bytes. */
export async function boundedText(response: Response, bytesMax: number): Promise<string | null> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body ?? []) {
    bytes += chunk.length;
    if (bytes > bytesMax) return null;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}
