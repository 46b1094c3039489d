// http-source polls an HTTP server for a JSON listing, follows its pages, and emits each new item.
import { createHash } from "node:crypto";
import { quoted } from "../../../base/quoted.ts";
import { basicAuthorization } from "../../../base/text.ts";
import {
  type Problems,
  type Source,
  type SourceContext,
  type SourceOffset,
  type SourceRecord,
  source,
} from "../../connector.ts";
import { dayMs } from "../../data/calendar.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { ConfigError, RetriableError, retriable } from "../../errors.ts";
import { directionOf, fingerprintLength, type Item, positionOf, SeenItems } from "./listing.ts";
import { firstPageRequest, type Page, type PageRequest, pageOf, valueAt } from "./pages.ts";
import { type HttpResponse, itemsIn, parseHeaders, parseUrl, send, shownUrl } from "./request.ts";
import { type Fill, inBody, inUrl, templateFiller } from "./request-template.ts";
import { type HttpSourceOptions, httpSourceOptions } from "./source-options.ts";
import { fieldText, minuteMs, Timestamps, timeStepsMs, unitOption, zoneOption } from "./timestamps.ts";

type Context = SourceContext<HttpSourceOptions, SourceOffset>;

interface ItemPage extends Page {
  readonly items: readonly Item[];
  /** Why the other elements are no items. */
  readonly problems: readonly string[];
}

/** Stops a server that offers a next page forever. */
const pagesMax = 100_000;
/** An oldest-first listing is emitted in pieces of about this size, so that it need not fit in memory. */
const pieceItems = 10_000;
/** Fewer items may be sorted by chance. */
const sortedMin = 10;
/** By default, brokers refuse a record that is dated more than an hour ahead of their own clock. */
const aheadMaxMs = 55 * minuteMs;
const gapOption = "behavior.on.gap";
const repeatsOption = "http.response.last.page.repeats";
const repeatsFlag = "repeated-page:listing";

function pairsOf(text: string, separator: string, option: string): [string, string][] {
  return itemsIn(text, separator).map((item, index) => {
    const at = item.indexOf("=");
    if (at < 0) throw new ConfigError(`item ${index + 1} of ${option} must have the form name=value`, option);
    return [item.slice(0, at).trim(), item.slice(at + 1).trim()];
  });
}

function offsetPointers(options: HttpSourceOptions): [string, string][] {
  return pairsOf(options["http.response.record.offset.pointer"], ",", "http.response.record.offset.pointer");
}

/** Throws ConfigError. */
function firstRequest(options: HttpSourceOptions, newest: SourceOffset, signal: AbortSignal): PageRequest {
  const initial = pairsOf(options["http.offset.initial"], ",", "http.offset.initial");
  const offset = { ...Object.fromEntries(initial), ...newest };
  const fill = templateFiller(offset, new Timestamps(options));
  const url = parseUrl(fill(options["http.request.url"], "http.request.url", inUrl), "http.request.url");
  const parameters = pairsOf(options["http.request.params"], "&", "http.request.params");
  for (const [name] of parameters) url.searchParams.delete(name);
  for (const [name, value] of parameters) url.searchParams.append(name, fill(value, "http.request.params"));
  const method = options["http.request.method"].toUpperCase();
  const body = fill(options["http.request.body"], "http.request.body", inBody);
  if (body !== "" && method === "GET") {
    throw new ConfigError("a GET request cannot have a body; set http.request.method", "http.request.body");
  }
  const timeoutMs = options["http.client.read.timeout.millis"];
  const request = { url, method, headers: headersOf(options, fill), signal, timeoutMs };
  return firstPageRequest(body === "" ? request : { ...request, body }, options);
}

function headersOf(options: HttpSourceOptions, fill: Fill): Headers {
  const { "http.auth.type": type, "http.auth.user": user, "http.auth.password": password } = options;
  const filled = itemsIn(options["http.request.headers"], ",").map((item) =>
    fill(item, "http.request.headers"),
  );
  const headers = parseHeaders(filled, "http.request.headers");
  if (!headers.has("accept")) headers.set("accept", "application/json");
  if (type === "None") return headers;
  const missing =
    type === "Basic" ? user === null && "http.auth.user" : password === null && "http.auth.password";
  if (missing) throw new ConfigError(`http.auth.type=${type} needs ${missing}`, missing);
  const value = type === "Basic" ? basicAuthorization(user!, password ?? "") : `Bearer ${password}`;
  const checked = parseHeaders([`authorization:${value}`], "http.auth.password");
  headers.set("authorization", checked.get("authorization")!);
  return headers;
}

const digest = (text: string): string =>
  createHash("sha256").update(text).digest("base64url").slice(0, fingerprintLength);

const nameOf = ({ url, headers, body }: PageRequest): string =>
  digest(JSON.stringify([url.origin + url.pathname, url.search, [...headers], body]));

class Poll {
  readonly #context: Context;
  readonly #pointers: readonly [string, string][];
  readonly #timestamps: Timestamps;
  readonly #seen: SeenItems;
  /** The fields of the offset that the request contains. */
  readonly #requestFields: ReadonlySet<string>;
  readonly #convertsTime: boolean;

  constructor(context: Context) {
    const { options } = context;
    this.#context = context;
    this.#pointers = offsetPointers(options);
    this.#timestamps = new Timestamps(options);
    this.#seen = new SeenItems(context.offset, this.#timestamps, context.flags);
    const parts = (["url", "params", "headers", "body"] as const).map(
      (part) => options[`http.request.${part}`],
    );
    this.#requestFields = new Set(parts.join().match(/(?<=\$\{\s*offset\.)\w+/g));
    this.#convertsTime = /offset\.timestamp\?[^}]*(?:long|string\[)/.test(parts.join());
  }

  async *records(): AsyncGenerator<readonly SourceRecord[]> {
    const seen = this.#seen;
    const configured = this.#context.options["http.response.list.order.direction"];
    let direction = configured === "IMPLICIT" ? null : configured;
    let isPastOffset = seen.isEmpty;
    // By fingerprint, because an item is on two pages if the listing moves between the requests.
    const listed = new Map<string, Item>();
    const takeNew = (): SourceRecord[] => {
      const { fresh, offset } = seen.advance(
        [...listed.values()],
        direction,
        this.#requestFields.has("timestamp"),
      );
      listed.clear();
      const records = fresh.map((item) => this.#recordOf(item));
      return offset === null ? [] : [...records.slice(0, -1), { ...records.at(-1), offset }];
    };
    for await (const items of this.#pages()) {
      if (this.#pointers.length === 0) {
        yield items.map((item) => this.#recordOf(item));
        continue;
      }
      const isEarly = listed.size < 10 * sortedMin;
      for (const item of items) listed.set(item.fingerprint, item);
      if (isEarly) direction ??= directionOf([...listed.values()], sortedMin);
      const last = items.at(-1);
      if (last === undefined) continue;
      const age = directionOf(items) === direction ? (seen.distance(last) ?? 0n) : 0n;
      // Timestamps can look ordered in a listing that is ordered by creation, where old items get updated.
      const isTrusted = configured === "DESC" || last.fields.timestamp === undefined;
      // A known item that is dated after the offset was in the future, so new ones can follow it.
      const isReached =
        age < 0n || (seen.has(last) && (last.ms === null || (seen.distance(last) ?? 1n) <= 0n));
      if (direction === "DESC" && isTrusted && isReached) break;
      isPastOffset ||= items.some((item) => seen.has(item)) || (age > 0n && this.#requestFields.size > 0);
      if (direction === "ASC" && listed.size >= pieceItems && isPastOffset && !seen.has(last))
        yield takeNew();
    }
    direction ??= directionOf([...listed.values()]);
    // A fixed set of items, all of which were updated, can look newest-first by chance.
    const isRelisted = ({ fields: { key } }: Item): boolean => key !== undefined && key === seen.newest.key;
    const isFeed = direction === "DESC" && listed.size >= sortedMin && !listed.values().some(isRelisted);
    if (configured === "DESC" || isFeed) this.#checkGap([...listed.values()]);
    const records = takeNew();
    if (records.length > 0) yield records;
  }

  #checkGap(items: readonly Item[]): void {
    const seen = this.#seen;
    const { options, flags } = this.#context;
    if (options[gapOption] === "ignore" || this.#requestFields.size > 0 || seen.isEmpty) return;
    const isAdjacent = (item: Item): boolean =>
      seen.isPast(item) && (seen.isOld(item) || seen.hasChanged(item) || seen.distance(item) === 1n);
    if (!items.some((item) => seen.isPast(item)) || items.some(isAdjacent)) return;
    const problem =
      "The listing did not reach back to the last item seen, so items may be missing. List more items or " +
      `set up paging, or accept that with ${gapOption}=ignore.`;
    if (options[gapOption] === "fail") throw new ConfigError(problem, gapOption);
    flags.raise({ id: "gap:listing", problem });
  }

  /** The items of each page, requested one page at a time. */
  async *#pages(): AsyncGenerator<readonly Item[]> {
    const { options, reject, flags } = this.#context;
    let page = await this.#firstPage();
    const first = page.request;
    const visited = new Set<string>();
    const contents = new Set<string>();
    // One repeated page can also mean that the listing has moved by a page.
    for (let count = 1, repeats = 0; repeats < 2; count++) {
      if (count > pagesMax) throw new Error(`the listing has more than ${pagesMax} pages`);
      visited.add(nameOf(page.request));
      contents.add(this.#contentOf(page));
      for (const problem of page.problems) reject(problem);
      if (repeats === 0) yield page.items;
      const { next } = page;
      if (next === null || (next.token === undefined && visited.has(nameOf(next)))) return;
      const before = page;
      page = await this.#get(next, first);
      repeats = next.token !== undefined && contents.has(this.#contentOf(page)) ? repeats + 1 : 0;
      if (repeats > 0) continue;
      flags.clear(repeatsFlag);
      page = { ...page, items: [...(await this.#shifted(before, page, first)), ...page.items] };
    }
    if (contents.size > 1 || options[repeatsOption]) return;
    const problem = `${shownUrl(first.url)} returns its first page for every page. Check the page parameter.`;
    flags.raise({ id: repeatsFlag, problem, set: [repeatsOption, "true"], accepts: true });
  }

  #contentOf({ request, items }: ItemPage): string {
    return items.length === 0 ? nameOf(request) : digest(items.map((item) => item.fingerprint).join());
  }

  /** The items that deletions have moved from `after` to `before` between the two requests. */
  async #shifted(before: ItemPage, after: ItemPage, first: PageRequest): Promise<readonly Item[]> {
    const known = new Set(before.items.map(({ fingerprint }) => fingerprint));
    const isKnown = ({ fingerprint }: Item): boolean => known.has(fingerprint);
    const neighbours = [...before.items.slice(-1), ...after.items.slice(0, 1)];
    if (this.#pointers.length === 0 || known.size === 0 || after.items.some(isKnown)) return [];
    if (neighbours.length === 2 && neighbours.every((item) => this.#seen.isOld(item))) return [];
    // A cursor that stays the same advances on the server, so another request would use up a page.
    if (nameOf(before.request) === nameOf(after.request)) return [];
    const again = await this.#probe(before.request, first);
    const at = again?.items.findLastIndex(isKnown) ?? 0;
    if (at < 0) throw retriable(`${shownUrl(first.url)} moved by more than a page while it was read`);
    return again?.items.slice(at + 1) ?? [];
  }

  /**
   * A request for the items since a timestamp can miss others with the same timestamp. If the server includes
   * that timestamp, they can fill every response. If it does not, they need a request from just before it.
   */
  async #firstPage(): Promise<ItemPage> {
    const seen = this.#seen;
    const page = await this.#get(this.#requestFor(seen.newest));
    if (!this.#requestFields.has("timestamp") || seen.isEmpty) return page;
    const { newest, startMs } = seen;
    const { flags } = this.#context;
    const since = fieldText(newest.timestamp);
    if ((this.#timestamps.ofRecord(newest.timestamp, flags, startMs) ?? 0) > startMs + dayMs) {
      const problem =
        `The offset ${since} is in the future, so earlier items are missed. Move it back, or set ` +
        `${unitOption}=none if items are listed by a future date.`;
      flags.raise({ id: "future-offset:listing", problem });
    }
    if (this.#requestFields.size > 1 || page.items.length === 0) return page;
    const isNew = (item: Item): boolean => !seen.isOld(item);
    const isAhead = (item: Item): boolean => (item.ms ?? 0) > startMs + minuteMs;
    const holdsBack = (item: Item): boolean =>
      isAhead(item) || (item.canResume && nameOf(this.#requestFor(item.fields)) === nameOf(page.request));
    const isFull = (it: ItemPage | null): boolean =>
      it?.next === null && it.items.length > 1 && it.items.every((item) => seen.has(item) && holdsBack(item));
    let { items } = page;
    if (isFull(page)) {
      const later = await this.#itemsAfter(items);
      // A second request rules out that the later items have only just arrived.
      if (!later.some(isNew) || !isFull(await this.#get(page.request))) return page;
      items = [...items, ...later];
      // The offset has yet to reach items that are ahead, so it passes none of them.
      if (page.items.some(isAhead)) return { ...page, items };
    } else {
      if (!items.every((item) => (seen.distance(item) ?? 0n) > 0n)) return page;
      const earlier = await this.#probe(this.#requestNear(newest, -1));
      const tied = earlier?.items.filter((item) => (seen.distance(item) ?? 0n) >= 0n) ?? [];
      if (earlier !== null && (earlier.next !== null || tied.some(isNew))) return { ...earlier, items: tied };
      if (!isFull(earlier) || !items.some(isNew) || tied.some(isAhead)) return page;
    }
    const problem =
      `The items of ${since} fill a whole response, so others with that timestamp may be missing. Request ` +
      "more items at a time or set up paging, and then move the offset back.";
    flags.raise({ id: "hidden-items:listing", problem });
    return { ...page, items };
  }

  /** The items with later timestamps, up to the first response that has a new one. */
  async #itemsAfter(items: readonly Item[]): Promise<readonly Item[]> {
    const last = items.reduce((a, b) => ((a.position ?? 0n) > (b.position ?? 0n) ? a : b));
    const page = await this.#probe(this.#requestNear(last.fields, 1));
    const later = page?.items.filter(({ position }) => (position ?? 0n) > (last.position ?? 0n)) ?? [];
    if (later.length === 0 || !later.every((item) => this.#seen.has(item))) return later;
    return [...later, ...(await this.#itemsAfter(later))];
  }

  #requestFor(fields: SourceOffset): PageRequest {
    return firstRequest(this.#context.options, fields, this.#context.signal);
  }

  /** Moves the timestamp by the smallest step, in the direction of `sign`, that changes the request. */
  #requestNear(fields: SourceOffset, sign: number): PageRequest {
    const own = this.#requestFor(fields);
    const moved = (ms: number): PageRequest =>
      this.#requestFor({ ...fields, timestamp: this.#timestamps.moved(fields.timestamp, sign * ms) });
    return moved(timeStepsMs.find((ms) => nameOf(moved(ms)) !== nameOf(own)) ?? 0);
  }

  /**
   * A failed poll starts again, so on a flaky server a long listing ends only if a page gets a second try.
   * A cursor gets none, because the failed request may have advanced it on the server.
   */
  #send(request: PageRequest, first: PageRequest): Promise<HttpResponse> {
    const isCursor = request.token !== undefined && first.token === undefined;
    return send(request).catch((error: unknown) => {
      const isBrief = error instanceof RetriableError && error.afterMs === null;
      if (!isBrief || isCursor) throw error;
      return send(request);
    });
  }

  /** Null if the server refuses the request, as it does for a link that can be used only once. */
  async #probe(request: PageRequest, first = request): Promise<ItemPage | null> {
    const response = await this.#send(request, first);
    if ([400, 404, 410, 422].includes(response.status)) return null;
    return this.#withItems(pageOf(first, request, response, this.#context));
  }

  async #get(request: PageRequest, first = request): Promise<ItemPage> {
    const response = await this.#send(request, first);
    const nowMs = Date.parse(response.headers.get("date") ?? "") || Date.now();
    this.#seen.startMs = Math.min(this.#seen.startMs, nowMs);
    return this.#withItems(pageOf(first, request, response, this.#context));
  }

  #withItems(page: Page): ItemPage {
    const counts = new Map<string, number>();
    const all = page.elements.map((element) => this.#itemOf(element, counts));
    const problems = all.filter((item) => typeof item === "string");
    return { ...page, items: all.filter((item) => typeof item !== "string"), problems };
  }

  /** Returns the reason if the element lacks a value or a field of the offset. `counts` is per page. */
  #itemOf(element: unknown, counts: Map<string, number>): Item | string {
    const valuePointer = this.#context.options["http.response.record.pointer"];
    const absent = [valuePointer, ...this.#pointers.map(([, pointer]) => pointer)].find(
      (pointer) => valueAt(element, pointer) === undefined,
    );
    if (absent !== undefined) return `an item has nothing at ${absent}: ${quoted(jsonFormText(element))}`;
    const fields = Object.fromEntries(this.#pointers.map(([name, at]) => [name, valueAt(element, at)]));
    // Without a key the fields need not be unique, as when two items have the same timestamp.
    const hasKey = (fields.key ?? fields.id ?? null) !== null;
    const identity = jsonFormText(hasKey ? Object.values(fields).map(fieldText) : element);
    const twins = counts.get(identity) ?? 0;
    if (!hasKey) counts.set(identity, twins + 1);
    const value = valueAt(element, valuePointer);
    return {
      value,
      fields,
      fingerprint: digest(twins === 0 ? identity : `${identity} ${twins}`),
      content: () => digest(jsonFormText(value)),
      position: positionOf(fields, this.#timestamps),
      ms: this.#timestamps.ofRecord(fields.timestamp, this.#context.flags, Date.now()),
      canResume:
        !this.#convertsTime || !("timestamp" in fields) || this.#timestamps.ms(fields.timestamp) !== null,
    };
  }

  #recordOf({ value, fields, ms }: Item): SourceRecord {
    const { options, warn } = this.#context;
    const topic = options["kafka.topic"] ?? options.topic;
    const isAhead = ms !== null && ms > Date.now() + aheadMaxMs;
    if (isAhead) warn(`items that are dated ahead get the current time; for local times, set ${zoneOption}`);
    return {
      ...(topic === null ? {} : { topic }),
      value,
      ...((fields.key ?? null) === null ? {} : { key: fieldText(fields.key) }),
      ...(ms === null || isAhead ? {} : { timestamp: ms }),
    };
  }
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
  read: (context) => new Poll(context).records(),
});
