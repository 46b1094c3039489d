// Requests a page of a listing, and finds the next one by link, cursor or page number.
import { jsonFormText } from "../../data/json-form.ts";
import { parseJson } from "../../data/json-text.ts";
import { getField, isObject } from "../../data/schema.ts";
import { ConfigError, fullMessage } from "../../errors.ts";
import {
  bodyText,
  failureText,
  type HttpRequest,
  type HttpResponse,
  headersFor,
  shownUrl,
} from "./request.ts";
import type { HttpSourceOptions } from "./source-options.ts";
import { fieldText } from "./timestamps.ts";

const paramOption = "http.request.page.param";
const bodyOption = "http.request.page.body.pointer";
const firstOption = "http.request.page.first";
const cursorOption = "http.response.cursor.pointer";
const headerOption = "http.response.cursor.header";
const moreOption = "http.response.more.pointer";
const nextOption = "http.response.next.pointer";

export interface PageRequest extends HttpRequest {
  /** Its cursor or page number. */
  readonly token?: unknown;
}

export interface Page {
  readonly request: PageRequest;
  readonly elements: readonly unknown[];
  readonly next: PageRequest | null;
}

const namesIn = (pointer: string): string[] =>
  pointer
    .split("/")
    .slice(1)
    .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"));

/** Resolves a JSON pointer (RFC 6901), in which -1 is the last element. Undefined if there is no value. */
export function valueAt(json: unknown, pointer: string): unknown {
  let at = json;
  for (const name of pointer === "/" ? [] : namesIn(pointer.replace(/^./, "/"))) {
    if (Array.isArray(at)) at = /^-?\d+$/.test(name) ? at.at(Number(name)) : undefined;
    else at = isObject(at) && Object.hasOwn(at, name) ? getField(at, name) : undefined;
  }
  return at;
}

function withValue(json: unknown, [name, ...rest]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  if (!isObject(json)) throw new ConfigError(`${bodyOption} must point into a JSON object`, bodyOption);
  return { ...json, [name]: withValue(getField(json, name) ?? {}, rest, value) };
}

function withToken(request: HttpRequest, token: unknown, options: HttpSourceOptions): PageRequest {
  const { [paramOption]: name, [bodyOption]: pointer } = options;
  const url = new URL(request.url);
  if (name !== null) url.searchParams.set(name, fieldText(token));
  if (pointer === null) return { ...request, url, token };
  const body = jsonFormText(withValue(parseJson(String(request.body)), namesIn(pointer), token));
  return { ...request, url, token, body };
}

/** Throws ConfigError if the paging options do not fit together. */
export function firstPageRequest(request: HttpRequest, options: HttpSourceOptions): PageRequest {
  const given = (...names: (keyof HttpSourceOptions)[]): string[] =>
    names.filter((name) => (options[name] ?? "") !== "");
  const places = given(paramOption, bodyOption);
  const tokens = given(firstOption, cursorOption, headerOption);
  if (places.length !== tokens.length || given(nextOption).length + tokens.length > 1) {
    const kinds = `${firstOption}, ${cursorOption} or ${headerOption}`;
    const needs = `${paramOption} or ${bodyOption}, and one of ${kinds}`;
    throw new ConfigError(`paging needs either ${nextOption}, or ${needs}`, [...places, ...tokens][0]);
  }
  if (options[bodyOption] !== null && !(options[bodyOption].startsWith("/") && request.body)) {
    throw new ConfigError(`${bodyOption} must be a JSON pointer into http.request.body`, bodyOption);
  }
  return options[firstOption] === null ? request : withToken(request, options[firstOption], options);
}

function linkedRequest(
  first: HttpRequest,
  response: HttpResponse,
  inJson: unknown,
  warn: (text: string) => void,
): HttpRequest | null {
  const link = /<([^<>]+)>\s*;[^<]*\brel="?(?:[^"<;]* )?next\b/.exec(response.headers.get("link") ?? "")?.[1];
  const next = typeof inJson === "string" && inJson !== "" ? inJson : link;
  if (next === undefined && !inJson) return null;
  const url = next === undefined ? null : URL.parse(next, response.url.href);
  if (url?.protocol !== "https:" && url?.protocol !== "http:") {
    const remedy = `check ${nextOption}, or page with ${cursorOption}`;
    throw new ConfigError(`the page after ${shownUrl(response.url)} has no HTTP URL; ${remedy}`, nextOption);
  }
  const headers = headersFor(url, first.url, first.headers);
  if (headers !== first.headers) warn(`the next page is on ${url.origin}, which gets no credentials`);
  else if (url.username === "")
    Object.assign(url, { username: first.url.username, password: first.url.password });
  return { ...first, url, headers };
}

/** `first` is the request for the listing's first page. */
export function pageOf(
  first: HttpRequest,
  request: PageRequest,
  response: HttpResponse,
  { options, warn }: { readonly options: HttpSourceOptions; readonly warn: (text: string) => void },
): Page {
  const end = { request, elements: [], next: null };
  // Without a flag, only a request for the page after the last finds the end of numbered pages.
  const mayBePastEnd =
    options[moreOption] === null && Number(request.token) > (options[firstOption] ?? Infinity);
  const hint = mayBePastEnd ? `. If the listing ends here, set ${moreOption}, or page by links` : "";
  if ([204, 304].includes(response.status) || (mayBePastEnd && response.status === 404)) return end;
  if (!response.isOk) throw new Error(failureText(response) + hint);
  const subject = `the response of ${shownUrl(response.url)}`;
  const text = bodyText(response);
  if (mayBePastEnd && /^\s*\{\s*\}\s*$/.test(text)) return end;
  let json: unknown;
  try {
    json = parseJson(text);
  } catch (error) {
    throw new Error(`${subject} is not JSON: ${fullMessage(error)}`);
  }
  const { "http.response.list.pointer": listAt, [cursorOption]: cursorAt, [headerOption]: header } = options;
  const list = valueAt(json, listAt);
  if (list === undefined)
    throw new Error(`${subject} has nothing at http.response.list.pointer=${listAt}${hint}`);
  const elements = list === null ? [] : Array.isArray(list) ? list : [list];
  const hasMore = options[moreOption] === null ? null : valueAt(json, options[moreOption]);
  let next: PageRequest | null = null;
  if (hasMore === false) return { request, elements, next };
  if (options[firstOption] !== null) {
    if (hasMore || elements.length > 0) next = withToken(first, Number(request.token) + 1, options);
  } else if (cursorAt !== null || header !== null) {
    const cursor = (header === null ? valueAt(json, cursorAt!) : response.headers.get(header)) ?? "";
    const isEnd = cursor === "" || (elements.length === 0 && cursor === request.token);
    if (!isEnd) next = withToken(first, cursor, options);
  } else {
    next = linkedRequest(first, response, options[nextOption] && valueAt(json, options[nextOption]), warn);
  }
  if (options[moreOption] === null || (hasMore === true && next !== null)) return { request, elements, next };
  const problem = hasMore === true ? "has more items, but no next page" : "has neither true nor false there";
  throw new ConfigError(`by ${moreOption}, ${subject} ${problem}; check the paging options`, moreOption);
}
