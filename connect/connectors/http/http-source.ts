// adapter: http-source polls an HTTP server for a JSON listing, follows its pages, and emits each new item.
import { createHash } from "node:crypto";
import {
  type Problems,
  type Source,
  type SourceContext,
  type SourceOffset,
  type SourceRecord,
  source,
} from "../../connector.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { parseJson } from "../../data/json-text.ts";
import { quoted } from "../../data/quoted.ts";
import { getField, isObject } from "../../data/schema.ts";
import { ConfigError, fullMessage } from "../../errors.ts";
import {
  type Direction,
  directionFromPage,
  directionOf,
  fieldText,
  fingerprintLength,
  type Item,
  instantOf,
  rememberedMax,
  SeenItems,
} from "./listing.ts";
import {
  basicAuthorization,
  bodyText,
  failureText,
  type HttpRequest,
  type HttpResponse,
  headersFor,
  parseHeaders,
  parseUrl,
  send,
  shownUrl,
} from "./request.ts";
import { fillTemplate, inBody, inUrl } from "./request-template.ts";
import { type HttpSourceOptions, httpSourceOptions } from "./source-options.ts";

type Context = SourceContext<HttpSourceOptions, SourceOffset>;

/** Stops a server that offers a next page forever. */
const pagesMax = 100_000;
/** An oldest-first listing is emitted in pieces of about this size, so that it need not fit in memory. */
const pieceItems = 10_000;
const timestampMaxMs = 8_640_000_000_000_000n;
const directionOption = "http.response.list.order.direction";

/** Resolves a JSON pointer (RFC 6901). Undefined if there is no such value. */
function valueAt(json: unknown, pointer: string): unknown {
  if (pointer === "" || pointer === "/") return json;
  let at = json;
  for (const part of pointer.slice(1).split("/")) {
    const name = part.replaceAll("~1", "/").replaceAll("~0", "~");
    if (Array.isArray(at)) at = at[Number(name)];
    else at = isObject(at) && Object.hasOwn(at, name) ? getField(at, name) : undefined;
  }
  return at;
}

function pairsOf(text: string, separator: string, option: string): [string, string][] {
  const items = text.split(separator).filter((item) => item.trim() !== "");
  return items.map((item, index) => {
    const at = item.indexOf("=");
    if (at < 0) throw new ConfigError(`item ${index + 1} of ${option} must have the form name=value`, option);
    return [item.slice(0, at).trim(), item.slice(at + 1).trim()];
  });
}

function offsetPointers(options: HttpSourceOptions): [string, string][] {
  return pairsOf(options["http.response.record.offset.pointer"], ",", "http.response.record.offset.pointer");
}

/** Throws ConfigError. */
function firstRequest(options: HttpSourceOptions, newest: SourceOffset, signal: AbortSignal): HttpRequest {
  const initial = pairsOf(options["http.offset.initial"], ",", "http.offset.initial");
  const offset = { ...Object.fromEntries(initial), ...newest };
  const url = parseUrl(
    fillTemplate(options["http.request.url"], offset, "http.request.url", inUrl),
    "http.request.url",
  );
  const parameters = pairsOf(options["http.request.params"], "&", "http.request.params");
  for (const [name] of parameters) url.searchParams.delete(name);
  for (const [name, value] of parameters) {
    url.searchParams.append(name, fillTemplate(value, offset, "http.request.params"));
  }
  const method = options["http.request.method"].toUpperCase();
  const body = fillTemplate(options["http.request.body"], offset, "http.request.body", inBody);
  if (body !== "" && method === "GET") {
    throw new ConfigError("a GET request cannot have a body; set http.request.method", "http.request.body");
  }
  const timeoutMs = options["http.client.read.timeout.millis"];
  return {
    url,
    method,
    headers: headersOf(options, offset),
    signal,
    timeoutMs,
    ...(body === "" ? {} : { body }),
  };
}

function headersOf(options: HttpSourceOptions, offset: SourceOffset): Headers {
  const { "http.auth.type": type, "http.auth.user": user, "http.auth.password": password } = options;
  const items = (options["http.request.headers"] ?? "").split(",").filter((item) => item.trim() !== "");
  const filled = items.map((item) => fillTemplate(item, offset, "http.request.headers"));
  const headers = parseHeaders(filled, "http.request.headers");
  if (!headers.has("accept")) headers.set("accept", "application/json");
  if (type === "None") return headers;
  const missing =
    type === "Basic" ? user === null && "http.auth.user" : password === null && "http.auth.password";
  if (missing) throw new ConfigError(`http.auth.type=${type} needs ${missing}`, missing);
  const value = type === "Basic" ? basicAuthorization(user!, password ?? "") : `Bearer ${password}`;
  const [[name, checked] = ["", ""]] = parseHeaders([`authorization:${value}`], "http.auth.password");
  headers.set(name, checked);
  return headers;
}

function jsonOf(response: HttpResponse): unknown {
  const text = bodyText(response);
  try {
    return parseJson(text);
  } catch (error) {
    throw new Error(`the response of ${shownUrl(response.url)} is not JSON: ${fullMessage(error)}`);
  }
}

function nextUrl({ url, headers }: HttpResponse, json: unknown, { options, warn }: Context): URL | null {
  const pointer = options["http.response.next.pointer"];
  const inJson = pointer === "" ? null : valueAt(json, pointer);
  const link = /<([^<>]+)>\s*;[^<]*\brel="?(?:[^"<;]* )?next\b/.exec(headers.get("link") ?? "")?.[1];
  const next = typeof inJson === "string" && inJson !== "" ? inJson : link;
  if (next === undefined) {
    if (inJson)
      warn(`http.response.next.pointer=${pointer} does not point to a URL, so later pages are not read`);
    return null;
  }
  const target = URL.parse(next, url.href);
  if (target?.protocol === "https:" || target?.protocol === "http:") return target;
  throw new Error(`the link to the page after ${shownUrl(url)} is not an HTTP URL`);
}

const pageName = (url: URL): string => shownUrl(url) + url.search;

/** The elements of each page, requested one page at a time. */
async function* pages(first: HttpRequest, context: Context): AsyncGenerator<readonly unknown[]> {
  const { options, warn } = context;
  const visited = new Set<string>();
  const pointer = options["http.response.list.pointer"];
  for (let url: URL | null = first.url; url !== null && !visited.has(pageName(url)); ) {
    if (visited.add(pageName(url)).size > pagesMax)
      throw new Error(`the listing has more than ${pagesMax} pages`);
    const headers = headersFor(url, first.url, first.headers);
    if (headers !== first.headers) warn(`the next page is on ${url.origin}, which gets no credentials`);
    else if (url.username === "")
      Object.assign(url, { username: first.url.username, password: first.url.password });
    const response = await send({ ...first, url, headers });
    if (response.status === 204 || response.status === 304) return;
    if (!response.isOk) throw new Error(failureText(response));
    const json = jsonOf(response);
    const list = valueAt(json, pointer);
    if (list === undefined) {
      throw new Error(
        `the response of ${shownUrl(url)} has nothing at http.response.list.pointer=${pointer}`,
      );
    }
    yield list === null ? [] : Array.isArray(list) ? list : [list];
    url = nextUrl(response, json, context);
  }
}

const digest = (text: string): string =>
  createHash("sha256").update(text).digest("base64url").slice(0, fingerprintLength);

/** Returns the reason if the element lacks a value or a field of the offset. */
function itemOf(
  element: unknown,
  valuePointer: string,
  pointers: readonly [string, string][],
): Item | string {
  const absent = [valuePointer, ...pointers.map(([, pointer]) => pointer)].find(
    (pointer) => valueAt(element, pointer) === undefined,
  );
  if (absent !== undefined) return `an item has nothing at ${absent}: ${quoted(jsonFormText(element))}`;
  const fields = Object.fromEntries(pointers.map(([name, pointer]) => [name, valueAt(element, pointer)]));
  // Without a key the fields need not be unique, as when two items have the same timestamp.
  const hasKey = (fields.key ?? fields.id ?? null) !== null;
  const identity = hasKey ? Object.values(fields).map(fieldText) : element;
  return { value: valueAt(element, valuePointer), fields, fingerprint: digest(jsonFormText(identity)) };
}

function recordOf({ value, fields }: Item, options: HttpSourceOptions): SourceRecord {
  const topic = options["kafka.topic"] ?? options.topic;
  const ms = (instantOf(fields.timestamp) ?? -1_000_000n) / 1_000_000n;
  return {
    ...(topic === null ? {} : { topic }),
    value,
    ...((fields.key ?? null) === null ? {} : { key: fieldText(fields.key) }),
    ...(ms >= 0n && ms <= timestampMaxMs ? { timestamp: Number(ms) } : {}),
  };
}

async function* read(context: Context): AsyncGenerator<readonly SourceRecord[]> {
  const { options, signal, warn, reject } = context;
  const pointers = offsetPointers(options);
  const configured = options["http.response.list.order.direction"];
  let seen = new SeenItems(context.offset);
  let direction: Direction | null = configured === "IMPLICIT" ? null : configured;
  // By fingerprint, because an item is on two pages if the listing moves between the requests.
  const listed = new Map<string, Item>();
  const takeNew = (): SourceRecord[] => {
    if (direction === null && listed.size > rememberedMax) {
      warn(`the order of the listing is unclear, so new items may be missed; set ${directionOption}`);
    }
    const { fresh, offset } = seen.advance([...listed.values()], direction);
    listed.clear();
    if (offset === null) return [];
    seen = new SeenItems(offset);
    const records = fresh.map((item) => recordOf(item, options));
    return [...records.slice(0, -1), { ...records.at(-1), offset }];
  };
  for await (const elements of pages(firstRequest(options, seen.newest, signal), context)) {
    const items: Item[] = [];
    for (const element of elements) {
      const item = itemOf(element, options["http.response.record.pointer"], pointers);
      if (typeof item === "string") reject(item);
      else items.push(item);
    }
    if (pointers.length === 0) {
      yield items.map((item) => recordOf(item, options));
      continue;
    }
    for (const item of items) listed.set(item.fingerprint, item);
    direction ??= directionFromPage(items.length > 1 ? items : [...listed.values()]);
    const last = items.at(-1);
    if (last === undefined) continue;
    const age = directionOf(items) === direction ? seen.compare(last) : 0;
    // Timestamps can look ordered in a listing that is ordered by creation, where old items get updated.
    const isTrusted = configured === "DESC" || last.fields.timestamp === undefined;
    if (direction === "DESC" && isTrusted && (seen.has(last) || age < 0)) break;
    const isPastOffset = seen.isEmpty || seen.has(last) || age > 0;
    if (direction === "ASC" && listed.size >= pieceItems && isPastOffset) yield takeNew();
  }
  direction ??= directionOf([...listed.values()]);
  const asksSince = [
    options["http.request.url"],
    options["http.request.params"],
    options["http.request.body"],
  ].some((text) => text.includes("${"));
  const overlaps = [...listed.values()].some((item) => seen.has(item) || seen.compare(item) < 0);
  if (direction === "DESC" && !seen.isEmpty && listed.size > 0 && !overlaps && !asksSince) {
    warn("all listed items are new, so older ones may have been missed; poll more often, or list more items");
  }
  const records = takeNew();
  if (records.length > 0) yield records;
}

export const httpSource: Source = source({
  name: "http-source",
  help: "Polls an HTTP server for JSON, and emits each new item.",
  options: httpSourceOptions,
  start: {} as SourceOffset,
  pollIntervalMs: (options) => options["http.timer.interval.millis"],
  check({ options, signal }): Problems {
    try {
      offsetPointers(options);
      firstRequest(options, { timestamp: 0 }, signal);
      return {};
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      return { [error.option ?? "http.request.url"]: error.message };
    }
  },
  read,
});
