// HTTP requests for connectors. It classifies failures as transient or permanent, and follows a
// redirect only if the request stays the same.
import { quoted } from "../../../base/quoted.ts";
import { basicAuthorization, percentDecoded } from "../../../base/text.ts";
import { ConfigError, fullMessage, RetriableError } from "../../errors.ts";

const transientStatuses = new Set([408, 425, 429, 500, 502, 503, 504]);
const redirectStatuses = new Set([301, 302, 303, 307, 308]);
/** All other headers may hold credentials, so they are not sent to another origin. */
const harmlessHeaders = ["accept", "content-type", "idempotency-key"];
const redirectsMax = 10;
const bodyBytesMax = 256 * 1024 * 1024;
const retryAfterMaxMs = 3_600_000;
const excerptMax = 200;

export interface HttpRequest {
  readonly url: URL;
  readonly method: string;
  readonly headers: Headers;
  readonly body?: string | Uint8Array;
  readonly signal: AbortSignal;
  /** For the whole exchange, including the response body. */
  readonly timeoutMs: number;
  /** The body of a 2xx response is not needed, so failing to read it is no failure. */
  readonly discardsBody?: boolean;
  /** The body holds credentials, so a redirect to another origin is not followed. */
  readonly hasSecretBody?: boolean;
}

export interface HttpResponse {
  /** After redirects. */
  readonly url: URL;
  readonly status: number;
  readonly isOk: boolean;
  readonly headers: Headers;
  readonly body: Buffer;
}

/** Throws ConfigError. The message leaves out the text, which may hold a password. */
export function parseUrl(text: string, option: string): URL {
  const url = URL.parse(text);
  if (url?.protocol === "http:" || url?.protocol === "https:") return url;
  throw new ConfigError(`${option} must be a URL such as https://HOST/PATH`, option);
}

/** The items of an option, without the empty ones. */
export function itemsIn(text: string | null, separator: string): string[] {
  return (text ?? "").split(separator).filter((item) => item.trim() !== "");
}

/** Parses items of the form name:value. Throws ConfigError. */
export function parseHeaders(items: readonly string[], option: string): Headers {
  const headers = new Headers();
  for (const [index, item] of items.entries()) {
    const colon = item.indexOf(":");
    try {
      headers.append(item.slice(0, Math.max(0, colon)).trim(), item.slice(colon + 1));
    } catch {
      throw new ConfigError(`header ${index + 1} in ${option} must have the form name:value`, option);
    }
  }
  return headers;
}

/** For messages, which reach statuses and dead letters. The path of a webhook is its password. */
export function shownUrl(url: URL): string {
  return url.pathname === "/" ? `${url.origin}/` : `${url.origin}/...`;
}

function sharesCredentials(to: URL, from: URL): boolean {
  const isUpgrade = to.protocol === "https:" && to.host === from.host;
  return to.origin === from.origin || isUpgrade;
}

/** The headers that `to` may see of those that were meant for `from`. */
export function headersFor(to: URL, from: URL, headers: Headers): Headers {
  if (sharesCredentials(to, from)) return headers;
  return new Headers([...headers].filter(([name]) => harmlessHeaders.includes(name)));
}

/** Error pages often quote the path and the query. Long parts are also found between escaped separators. */
function withoutPath(text: string, { pathname, search }: URL): string {
  const longParts = (pathname + search).split(/[/?&=]/).filter((part) => part.length >= 8);
  return [search, pathname, ...longParts]
    .flatMap((part) => (part.length > 1 ? [part, percentDecoded(part)] : []))
    .reduce((rest, part) => rest.replaceAll(part, "..."), text);
}

export function failureText({ url, status, headers, body }: HttpResponse): string {
  const summary = `${shownUrl(url)} responded with status ${status}`;
  const target = redirectStatuses.has(status) ? URL.parse(headers.get("location") ?? "", url.href) : null;
  if (target !== null) {
    const remedy = `If it should lead to ${shownUrl(target)}, configure the final URL instead`;
    return `${summary}, a redirect that is not safe to follow. ${remedy}`;
  }
  const text = withoutPath(body.toString("utf8", 0, 65_536), url)
    .replace(/[\s\p{Cc}\p{Cf}]+/gu, " ")
    .trim();
  if (text === "") return summary;
  return `${summary}: ${text.length > excerptMax ? `${text.slice(0, excerptMax)}…` : text}`;
}

/** Throws RetriableError if the server does not respond, or asks for another attempt. */
export async function send(request: HttpRequest): Promise<HttpResponse> {
  const signal = AbortSignal.any([request.signal, AbortSignal.timeout(request.timeoutMs)]);
  let { url, headers } = request;
  for (let redirects = 0; ; redirects++) {
    const response = await exchange({ ...request, url, headers }, signal);
    if (transientStatuses.has(response.status)) {
      throw new RetriableError(failureText(response), { afterMs: retryAfterMs(response.headers) });
    }
    const target = redirectTarget(request.method, response);
    if (target === null || (request.hasSecretBody && !sharesCredentials(target, url))) return response;
    if (redirects === redirectsMax) throw new Error(`${shownUrl(request.url)} redirects in a loop`);
    headers = headersFor(target, url, headers);
    url = target;
  }
}

/** After 301, 302 and 303 a server expects a GET, which would lose the body of any other request. */
function redirectTarget(method: string, { url, status, headers }: HttpResponse): URL | null {
  const location = headers.get("location");
  if (location === null || !redirectStatuses.has(status) || (status < 307 && method !== "GET")) return null;
  const target = URL.parse(location, url.href);
  return target?.protocol === "https:" || target?.protocol === url.protocol ? target : null;
}

async function exchange(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
  const { method, body = null } = request;
  // fetch refuses URLs with credentials.
  const url = new URL(request.url);
  const headers = new Headers(request.headers);
  if (url.username !== "" && !headers.has("authorization")) {
    const login = basicAuthorization(percentDecoded(url.username), percentDecoded(url.password));
    headers.set("authorization", login);
  }
  url.username = "";
  url.password = "";
  // Outside the try, because a request that cannot be built will never succeed.
  const prepared = new Request(url, { method, headers, body, redirect: "manual" });
  try {
    const response = await fetch(prepared, { signal });
    const isDiscarded = response.ok && request.discardsBody === true;
    if (isDiscarded) await response.body?.cancel().catch(() => {});
    const bytes = isDiscarded ? Buffer.alloc(0) : await readBody(response);
    const { status, ok: isOk } = response;
    return { url: request.url, status, isOk, headers: response.headers, body: bytes };
  } catch (error) {
    if (request.signal.aborted) throw error;
    const reason = signal.aborted ? `no response within ${request.timeoutMs} ms` : fullMessage(error);
    throw new RetriableError(`the request to ${url.origin} failed: ${reason}`);
  }
}

async function readBody({ body }: Response): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body ?? []) {
    size += chunk.length;
    if (size > bodyBytesMax) throw new Error(`the response is larger than ${bodyBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Throws if the body is not UTF-8, or not in the charset that the response declares. */
export function bodyText({ url, headers, body }: HttpResponse): string {
  const charset = /charset="?([\w-]+)/i.exec(headers.get("content-type") ?? "")?.[1] ?? "utf-8";
  try {
    return new TextDecoder(charset, { fatal: true }).decode(body);
  } catch {
    throw new Error(`the response of ${shownUrl(url)} is not valid ${quoted(charset)} text`);
  }
}

/** Null leaves the delay to the task's backoff, which keeps "Retry-After: 0" from causing a busy loop. */
function retryAfterMs(headers: Headers): number | null {
  const text = headers.get("retry-after") ?? "";
  const ms = /^[\d.]+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - Date.now();
  return ms > 0 ? Math.min(Math.ceil(ms), retryAfterMaxMs) : null;
}
