// test: http-source against listings in either order that grow, shrink and have pages.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { PolledSource } from "../../../test/connect/file-tasks.ts";
import { type Reply, startHttp } from "../../../test/connect/servers/http.ts";
import { readConnectorSettings } from "../../config/connector-settings.ts";
import type { SourceOffset } from "../../connector.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { tryOut } from "../../try-out.ts";
import { knownConnectors } from "../known-connectors.ts";
import { httpSource } from "./http-source.ts";
import { rememberedMax } from "./listing.ts";

interface Listed {
  readonly id: number | string;
  readonly at?: string;
}

/** Each call polls once, from the offset of the call before, and returns the ids. */
function poller(url: string, pointer: string, more: object = {}, start?: SourceOffset) {
  let offset = start;
  const flags: string[] = [];
  const poll = async () => {
    const options = { "http.request.url": url, "http.response.record.offset.pointer": pointer, ...more };
    const source = new PolledSource(httpSource, options, offset);
    const values = await source.poll();
    offset = source.offset;
    flags.push(...source.flags.ids);
    return values.map((value) => (value as Listed).id);
  };
  return Object.assign(poll, { flags });
}

const at = (second: number): string => new Date(second * 1_000).toISOString();
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, n) => from + n);

function page(items: readonly Listed[], url: URL, size: number) {
  const from = Number(url.searchParams.get("from") ?? 0);
  const headers = from + size < items.length ? { link: `</?from=${from + size}>; rel="next"` } : {};
  return { headers, body: items.slice(from, from + size) };
}

describe("a listing", () => {
  it("yields each item once, whatever its order, keys, pages and deletions", async () => {
    let reply = (url: URL) => page([], url, 1);
    await using server = await startHttp(({ url }) => reply(url));
    const shape = fc.record({
      isNewestFirst: fc.boolean(),
      hasNumericIds: fc.boolean(),
      pointer: fc.constantFrom("key=/id", "key=/id,timestamp=/at", "timestamp=/at"),
      size: fc.integer({ min: 2, max: 9 }),
      polls: fc.array(fc.record({ adds: fc.nat(6), deletesNewest: fc.boolean() }), { maxLength: 5 }),
    });
    const property = fc.asyncProperty(
      shape,
      async ({ isNewestFirst, hasNumericIds, pointer, size, polls }) => {
        const items: Listed[] = [];
        reply = (url) => page(isNewestFirst ? items.toReversed() : items, url, size);
        const poll = poller(server.url, pointer);
        let count = 0;
        for (const { adds, deletesNewest } of polls) {
          if (deletesNewest) items.pop();
          const added = range(count, (count += adds)).map((n) => ({
            id: hasNumericIds ? n : `id-${(n * 7) % 31}`,
            at: at(Math.floor(n / 3)),
          }));
          items.push(...added);
          expect((await poll()).toSorted()).toEqual(added.map(({ id }) => id).toSorted());
        }
      },
    );
    await fc.assert(property, { numRuns: 40 });
  });

  it.each([true, false])(
    "that is longer than the offset remembers continues (newest first: %s)",
    async (isNewestFirst) => {
      let count = 2 * rememberedMax + 500;
      await using server = await startHttp(({ url }) => {
        const items = range(0, count).map((id) => ({ id }));
        return page(isNewestFirst ? items.toReversed() : items, url, 700);
      });
      const poll = poller(server.url, "key=/id");
      expect(await poll()).toEqual(range(0, count));
      expect(await poll()).toEqual([]);
      const before = server.requests.length;
      count += 3;
      expect(await poll()).toEqual(range(count - 3, count));
      expect(server.requests.length - before).toBe(isNewestFirst ? 1 : 4);
    },
  );

  it("is read to its end if an updated item makes its first page look newest-first", async () => {
    const items = range(0, 10).map((id) => ({ id, at: at(0) }));
    await using server = await startHttp(({ url }) => page(items, url, 5));
    const poll = poller(server.url, "key=/id,timestamp=/at");
    await poll();
    items[0]!.at = at(1);
    items.push({ id: 10, at: at(2) });
    expect(await poll()).toEqual([0, 10]);
  });

  it("stops if the pointer to the next page finds something other than a URL", async () => {
    await using server = await startHttp(() => ({ body: { items: [{ id: 1 }], next: 2 } }));
    const options = {
      "http.request.url": server.url,
      "http.response.list.pointer": "/items",
      "http.response.next.pointer": "/next",
    };
    await expect(tryOut(httpSource, { options })).rejects.toThrow("http.response.cursor.pointer");
  });

  it("that shrinks below what the offset remembers repeats nothing", async () => {
    let ids = range(0, rememberedMax + 200);
    await using server = await startHttp(() => ({ body: ids.map((id) => ({ id })) }));
    const poll = poller(server.url, "key=/id");
    await poll();
    ids = [...ids.filter((id) => id % 2 === 0), 5_000];
    expect(await poll()).toEqual([5_000]);
    expect(await poll()).toEqual([]);
  });

  it.each([
    { count: 30, isNewestFirst: true },
    { count: rememberedMax + 200, isNewestFirst: true },
    { count: rememberedMax + 200, isNewestFirst: false },
  ])("that is ordered by creation yields an update of an old item: %j", async ({ count, isNewestFirst }) => {
    const items = range(0, count).map((id) => ({ id, at: at(id) }));
    await using server = await startHttp(({ url }) =>
      page(isNewestFirst ? items.toReversed() : items, url, count / 3),
    );
    const poll = poller(server.url, "key=/id,timestamp=/at");
    await poll();
    items[3]!.at = at(5_000);
    expect(await poll()).toEqual([3]);
    expect(await poll()).toEqual([]);
  });

  it("yields an item that appears late", async () => {
    const items = [1, 3].map((id) => ({ id, at: at(id) }));
    await using server = await startHttp(() => ({ body: items }));
    const poll = poller(server.url, "key=/id,timestamp=/at");
    await poll();
    items.splice(1, 0, { id: 2, at: at(2) });
    expect(await poll()).toEqual([2]);
  });

  it("is flagged when a newest-first page does not reach back to known items", async () => {
    const ids = range(8, 18);
    await using server = await startHttp(() => ({ body: ids.map((id) => ({ id })).toReversed() }));
    for (const [key, more, flags] of [
      [3, {}, ["gap:listing"]],
      [3, { "behavior.on.gap": "ignore" }, []],
      [7, {}, []],
    ] as const) {
      const poll = poller(server.url, "key=/id", more, { key });
      expect([await poll(), poll.flags]).toEqual([ids, flags]);
    }
  });

  it("that is short has a gap only if it is declared newest-first", async () => {
    await using server = await startHttp(() => ({ body: [9, 8].map((id) => ({ id, at: at(id) })) }));
    const poll = (more: object) =>
      poller(server.url, "timestamp=/at", { "behavior.on.gap": "fail", ...more }, { timestamp: at(1) })();
    expect(await poll({})).toEqual([8, 9]);
    await expect(poll({ "http.response.list.order.direction": "DESC" })).rejects.toThrow("behavior.on.gap");
  });

  it("yields a change that keeps an old timestamp if the offset has the whole item", async () => {
    const item = { id: 1, at: at(1), state: "pending" };
    await using server = await startHttp(() => ({ body: [item] }));
    const poll = poller(server.url, `${dated},item=/`);
    await poll();
    item.state = "paid";
    expect([await poll(), await poll()]).toEqual([[1], []]);
  });

  it("yields equal items without a key as often as it lists them", async () => {
    const items = [1, 1].map((id) => ({ id, at: at(1) }));
    await using server = await startHttp(() => ({ body: items }));
    const poll = poller(server.url, "timestamp=/at");
    expect([await poll(), await poll()]).toEqual([[1, 1], []]);
    items.push(items[0]!);
    expect(await poll()).toEqual([1]);
  });

  it.each([
    [1_001, 1_001],
    [600, 659],
  ])("yields a second change with the timestamp %i, after a poll at %i", async (second, pollSecond) => {
    let state = "pending";
    let now = pollSecond;
    await using server = await startHttp(() => ({
      headers: { date: new Date(now * 1_000).toUTCString() },
      body: [
        { id: 1, at: at(1), now },
        { id: 2, at: at(second), state },
      ],
    }));
    const poll = poller(server.url, dated);
    expect([await poll(), await poll()]).toEqual([[1, 2], []]);
    state = "paid";
    now += 100;
    expect([await poll(), await poll()]).toEqual([[2], []]);
  });

  it.each([
    ["the last release", { key: 4, timestamp: at(4) }],
    ["the Java connector", { key: "4", timestamp: "1970-01-01T00:00:04Z" }],
  ])("continues from an offset of %s", async (_name, offset) => {
    const items = [3, 4, 5].map((id) => ({ id, at: at(id) }));
    await using server = await startHttp(() => ({ body: items }));
    const poll = poller(server.url, "key=/id,timestamp=/at", {}, offset);
    expect(await poll()).toEqual([5]);
    expect(await poll()).toEqual([]);
  });
});

describe("a request", () => {
  it("has long ids and decimals with all their digits, in the records too", async () => {
    const item = '{"id":1234567890123456789,"price":0.12345678901234567891}';
    await using server = await startHttp(() => ({ body: `\ufeff{"data":[${item}]}` }));
    const options = {
      "http.request.url": server.url,
      "http.request.params": "since=${offset.key}",
      "http.offset.initial": "key=0",
      "http.response.list.pointer": "/data",
      "http.response.record.offset.pointer": "key=/id",
    };
    const { records, offset } = await tryOut(httpSource, { options });
    expect(records.map(({ key, value }) => [key, jsonFormText(value)])).toEqual([
      ["1234567890123456789", item],
    ]);
    await tryOut(httpSource, { options, offset: offset! });
    expect(server.requests.map(({ url }) => url.search)).toEqual(["?since=0", "?since=1234567890123456789"]);
  });

  it("keeps a field of the offset inside its place in the URL and the body", async () => {
    await using server = await startHttp(() => ({ body: [] }));
    const offset = { key: 'a&b="c"#', timestamp: "2026-01-17T09:00:00+01:00" };
    const url = `${server.url}/?key=\${offset.key}&at=\${offset.timestamp}`;
    const body = '{"after":"${offset.key}","ms":${offset.timestamp?datetime.iso?long}}';
    await poller(url, "key=/id", { "http.request.method": "POST", "http.request.body": body }, offset)();
    expect([...server.requests[0]!.url.searchParams.values()]).toEqual([offset.key, offset.timestamp]);
    expect(JSON.parse(server.requests[0]!.body)).toEqual({
      after: offset.key,
      ms: Date.parse(offset.timestamp),
    });
  });

  it("for a page on the same origin has the credentials of the URL", async () => {
    await using server = await startHttp(({ url }) => ({
      body: [{ id: url.search }],
      headers: { link: `<${url.origin}/?page=2>; rel=next` },
    }));
    await poller(`http://app:secret@127.0.0.1:${server.port}`, "key=/id")();
    const basic = `Basic ${btoa("app:secret")}`;
    expect(server.requests.map(({ headers }) => headers.authorization)).toEqual([basic, basic, basic]);
  });

  it("takes its path and query from an offset that follows the host", async () => {
    await using server = await startHttp(() => ({ body: [] }));
    await poller(`${server.url}\${offset.next}`, "next=/next", {}, { next: "/items?after=3" })();
    expect(server.requests[0]!.url.href).toBe(`${server.url}/items?after=3`);
  });

  it("for a page on another origin has no credentials", async () => {
    await using other = await startHttp(() => ({ body: [{ id: 2 }] }));
    await using server = await startHttp(() => ({
      body: [{ id: 1 }],
      headers: { link: `<${other.url}>; rel=next` },
    }));
    const more = { "http.auth.type": "Bearer", "http.auth.password": "a", "http.request.headers": "X-Key:b" };
    expect(await poller(server.url, "key=/id", more)()).toEqual([1, 2]);
    expect(server.requests[0]!.headers).toMatchObject({ authorization: "Bearer a", "x-key": "b" });
    expect(JSON.stringify(other.requests[0]!.headers)).not.toMatch(/authorization|x-key/);
  });

  it("fails on bytes that are not in the response's charset", async () => {
    const body = Buffer.from('[{"id":"é"}]', "latin1");
    await using server = await startHttp(({ url }) => ({
      body,
      headers: url.pathname === "/declared" ? { "content-type": "application/json; charset=iso-8859-1" } : {},
    }));
    expect(await poller(`${server.url}/declared`, "key=/id")()).toEqual(["é"]);
    await expect(poller(server.url, "key=/id")()).rejects.toThrow('not valid "utf-8" text');
  });

  it.each([
    [{}, 60_000],
    [{ "http.timer.interval.millis": "250" }, 250],
    [{ "http.timer.interval.millis": "250", "poll.interval.ms": "10" }, 10],
  ])("is repeated at the interval of %j", (more, intervalMs) => {
    const config = { name: "a", "connector.class": "http-source", "http.request.url": "http://a", ...more };
    const worker = { config: {}, transforms: new Map(), predicates: new Map() };
    const { settings } = readConnectorSettings(knownConnectors.need(config), config, worker as never);
    expect(settings.pollIntervalMs).toBe(intervalMs);
  });
});

const dated = "key=/id,timestamp=/at";
const unit = "http.response.record.timestamp.unit";
const pattern = "http.response.record.timestamp.parser.pattern";
const zone = "http.response.record.timestamp.parser.zone";

describe("a timestamp", () => {
  const ms = Date.UTC(2025, 1, 1, 10);
  async function timestampOf(value: unknown, more: object) {
    await using server = await startHttp(() => ({ body: [{ id: 1, at: value }] }));
    const options = { "http.request.url": server.url, "http.response.record.offset.pointer": dated, ...more };
    const source = new PolledSource(httpSource, options);
    await source.poll();
    return [source.records[0]!.timestamp, ...source.raised];
  }

  it.each([
    [ms, {}, ms],
    [17, {}, undefined],
    [null, {}, undefined],
    ["2100-01-01T00:00:00", {}, undefined],
    [ms / 1_000, { [unit]: "seconds" }, ms],
    [`${ms / 1_000}.250000`, { [unit]: "seconds" }, ms + 250],
    [ms * 1_000, { [unit]: "microseconds" }, ms],
    [ms / 1_000, { [unit]: "none" }, undefined],
    ["2025-02-01T11:00:00+01:00", { [zone]: "Asia/Tokyo" }, ms],
    ["2025-02-01 11:00:00", { [zone]: "Europe/Prague" }, ms],
    ["Sat, 01 Feb 2025 10:00:00 GMT", {}, ms],
    ["Sat Feb 01 10:00:00 +0000 2025", {}, ms],
    ["01/02/2025 10:00", { [pattern]: "dd/MM/yyyy HH:mm" }, ms],
    ["2025-02-01 10:00:00 UTC", { [zone]: "Asia/Tokyo" }, ms],
    [202502011000, { [pattern]: "yyyyMMddHHmm" }, ms],
    ["20250201110000", { [pattern]: "yyyyMMddHHmmss", [zone]: "Europe/Prague" }, ms],
    ["2025-01-02 11:00", { [pattern]: "yyyy-dd-MM HH:mm", [zone]: "Europe/Prague" }, ms],
    [ms, { [pattern]: "yyyy-MM-dd" }, ms],
  ])("%j with %j is %j", async (value, more, expected) => {
    expect(await timestampOf(value, more)).toEqual([expected]);
  });

  it.each([
    [ms / 1_000, {}, { set: [unit, "seconds"] }],
    [ms * 1_000, {}, { set: [unit, "microseconds"] }],
    ["01/02/2025 10:00", {}, { id: "time-format:items" }],
    ["Feb 1, 2025 10:00", {}, { id: "time-format:items" }],
    ["soon", { [pattern]: "dd/MM/yyyy" }, { id: "time-format:items" }],
  ])("%j with %j is flagged, and its item is emitted", async (value, more, flag) => {
    expect(await timestampOf(value, more)).toMatchObject([undefined, flag]);
  });

  it("does not move the offset ahead, even if its unit is only likely", async () => {
    const now = Math.floor(Date.now() / 1_000);
    const body = [now - 5, now + 7_200].map((time, id) => ({ id, at: time }));
    await using server = await startHttp(() => ({ body }));
    const url = `${server.url}/?since=\${offset.timestamp}`;
    const options = { "http.request.url": url, "http.response.record.offset.pointer": dated };
    const source = new PolledSource(httpSource, options, { timestamp: 0 });
    expect([await source.poll(), source.offset]).toMatchObject([body, { timestamp: now - 5 }]);
  });

  it("goes into the next request unless it is no time at all", async () => {
    const body = ["Feb 1, 2025 10:00", "soon", null].map((time, id) => ({ id, at: time }));
    await using server = await startHttp(() => ({ body }));
    const url = `${server.url}/?\${offset.timestamp?datetime.iso?long}`;
    const poll = poller(url, dated, { "http.offset.initial": "timestamp=0" });
    expect([await poll(), await poll(), server.requests[1]!.url.search]).toEqual([[0, 1, 2], [], `?${ms}`]);
  });
});

describe.each(["inclusive", "exclusive"])("a request since an %s timestamp", (kind) => {
  async function serve(items: Listed[]) {
    const server = await startHttp(({ url: { searchParams } }) => {
      const since = searchParams.get("since")!;
      const sorted = items.toSorted((a, b) => a.at!.localeCompare(b.at!));
      const later = sorted.filter((item) => item.at! > since || (kind === "inclusive" && item.at === since));
      return { body: later.slice(0, Number(searchParams.get("limit"))) };
    });
    const more = { "http.request.params": "since=${offset.timestamp}&limit=5" };
    return { server, more, poll: poller(server.url, dated, more) };
  }

  it("is flagged if one timestamp fills a response, and continues with later items", async () => {
    const { server, poll } = await serve(range(0, 9).map((id) => ({ id, at: at(id < 7 ? 1 : id) })));
    await using _server = server;
    expect([await poll(), await poll(), await poll()]).toEqual([range(0, 5), [7, 8], []]);
    expect(poll.flags).toEqual(["hidden-items:listing"]);
  });

  it("gets past responses that are full of items from the future", async () => {
    const items = range(0, 14).map((id) => ({ id, at: at(id === 0 ? 1 : 4e9 + id) }));
    const { server, poll } = await serve(items);
    await using _server = server;
    const drain = async () => [await poll(), await poll(), await poll(), await poll()].flat();
    expect(await drain()).toEqual(range(0, 14));
    items.push({ id: 14, at: at(2) });
    expect([await drain(), poll.flags]).toEqual([[14], []]);
  });

  it("is flagged if its offset is in the future, and continues from there", async () => {
    const { server, more } = await serve([{ id: 1, at: at(4e9 + 5) }]);
    await using _server = server;
    const poll = poller(server.url, dated, more, { key: 0, timestamp: at(4e9) });
    expect([await poll(), poll.flags]).toEqual([[1], ["future-offset:listing"]]);
  });

  it("gets the rest of a timestamp that a response cuts off, and then waits", async () => {
    const items = [1, 2, 3, 4, 4, 4, 5, 5].map((second, id) => ({ id, at: at(second) }));
    const { server, poll } = await serve(items);
    await using _server = server;
    expect([await poll(), await poll(), await poll(), await poll()].flat()).toEqual(range(0, 8));
    items.push({ id: 8, at: at(6) });
    expect(await poll()).toEqual([8]);
  });

  it("is not moved by an item from the future", async () => {
    const items = [1, 4e9].map((second, id) => ({ id, at: at(second) }));
    const { server, poll } = await serve(items);
    await using _server = server;
    expect(await poll()).toEqual([0, 1]);
    items.push({ id: 2, at: at(2) });
    expect([await poll(), await poll()]).toEqual([[2], []]);
  });
});

describe("a listing that changes", () => {
  it.each([1_500, 12_500])("yields updates of %i items behind the page that is read", async (count) => {
    const items = range(0, count).map((id) => ({ id, at: at(id === 20 ? 4e9 : (id * 7) % 5_000) }));
    let afterPage = () => {};
    await using server = await startHttp(({ url }) => {
      const reply = structuredClone(page(items, url, 500));
      afterPage();
      return reply;
    });
    const poll = poller(server.url, dated, { "http.response.list.order.direction": "ASC" });
    expect(await poll()).toHaveLength(count);
    afterPage = () => {
      items[6]!.at = at(6_000);
      items[1_399]!.at = at(6_001);
    };
    expect([await poll(), await poll(), await poll()]).toEqual([[1_399], [6], []]);
  });

  it.each([
    [true, 2],
    [false, 2],
    [false, 600],
  ])("yields items that deletions move to an earlier page (newest first: %s, %i)", async (isNewest, gone) => {
    const all = range(0, 2_000).map((id) => ({ id }));
    const items = isNewest ? all.toReversed() : all;
    await using server = await startHttp(({ url }) => {
      const reply = page(items, url, 500);
      if (items.length === 2_000) items.splice(0, gone);
      return reply;
    });
    const poll = poller(server.url, "key=/id");
    if (gone > 500) await expect(poll()).rejects.toMatchObject({ name: "RetriableError" });
    expect(await poll()).toEqual(range(gone > 500 ? gone : 0, 2_000));
  });

  it("has no gap if all of its items are updated", async () => {
    let second = 0;
    await using server = await startHttp(() => ({
      body: [0, 1].map((id) => ({ id, at: at((second += 9) - id * 10) })),
    }));
    const poll = poller(server.url, dated);
    expect([await poll(), await poll()].flat()).toEqual([1, 0, 1, 0]);
  });

  it("is flagged if too many items are in the future to remember them, and repeats none", async () => {
    const body = range(0, 40_001).map((id) => ({ id, at: (4e9 + id) * 1_000 }));
    await using server = await startHttp(() => ({ body }));
    const options = { "http.request.url": server.url, "http.response.record.offset.pointer": dated };
    const source = new PolledSource(httpSource, options);
    expect([(await source.poll()).length, await source.poll()]).toEqual([body.length, []]);
    expect(source.raised).toMatchObject([{ set: [unit, "none"] }]);
  });

  it("yields a last piece that is dated before the others", async () => {
    const items = range(0, 10_002).map((id) => ({ id, at: at(id % 10_000) }));
    await using server = await startHttp(({ url }) => page(items, url, 5_000));
    expect(await poller(server.url, dated)()).toHaveLength(items.length);
  });

  it("is flagged if it is long and grows at the front, until its order is set", async () => {
    const items = range(0, rememberedMax + 5).map((n) => ({ id: `id-${n}` }));
    await using server = await startHttp(() => ({ body: items }));
    const more: Record<string, string> = {};
    const poll = poller(server.url, "key=/id", more);
    await poll();
    items.push({ id: "last" });
    expect(await poll()).toEqual(["last"]);
    items.unshift({ id: "first" });
    expect([await poll(), poll.flags]).toEqual([[], ["unknown-order:listing"]]);
    more["http.response.list.order.direction"] = "DESC";
    expect(await poll()).toContain("first");
  });
});

describe("paging", () => {
  const items = range(0, 8).map((id) => ({ id }));
  const from = (start: unknown) => items.slice(Number(start), Number(start) + 3);
  const next = (start: unknown) => (Number(start) + 3 < items.length ? String(Number(start) + 3) : "");
  const param = { "http.request.page.param": "p" };
  const numbered = { ...param, "http.request.page.first": 1 };
  const data = { "http.response.list.pointer": "/data" };
  const styles: [string, object, (token: string | null) => Reply][] = [
    [
      "the last item's id, like Stripe",
      {
        ...param,
        ...data,
        "http.response.cursor.pointer": "/data/-1/id",
        "http.response.more.pointer": "/more",
      },
      (id) => ({ body: { data: from(Number(id ?? -1) + 1), more: id !== "5" } }),
    ],
    [
      "a cursor and an empty page on the way, like Slack",
      { ...param, ...data, "http.response.cursor.pointer": "/next" },
      (token) => ({
        body: token === null ? { data: [], next: "0" } : { data: from(token), next: next(token) },
      }),
    ],
    [
      "a cursor that stays at the end",
      { ...param, ...data, "http.response.cursor.pointer": "/next" },
      (token) => ({ body: { data: from(token), next: next(token) || "8" } }),
    ],
    [
      "a cursor from a header into the body",
      {
        "http.request.method": "POST",
        "http.request.body": '{"query":"all"}',
        "http.request.page.body.pointer": "/variables/after",
        "http.response.cursor.header": "X-Next",
      },
      (token) => ({ body: from(token), headers: { "x-next": next(token) } }),
    ],
    ["numbers, like GitHub", numbered, (number) => ({ body: from(3 * (Number(number) - 1)) })],
    ...[{ status: 404 }, { body: {} }].map((end): (typeof styles)[number] => [
      `numbers up to ${JSON.stringify(end)}`,
      { ...numbered, ...data },
      (number) => (Number(number) > 3 ? end : { body: { data: from(3 * (Number(number) - 1)) } }),
    ]),
    ["a last page that repeats", numbered, (number) => ({ body: from(3 * Math.min(Number(number) - 1, 2)) })],
  ];

  it.each(styles)("follows %s, and loses nothing if a poll fails halfway", async (_name, more, reply) => {
    let count = 0;
    await using server = await startHttp(({ url, body }) => {
      if (++count === 2) return { status: 503, headers: { "retry-after": "1" } };
      return reply(body === "" ? url.searchParams.get("p") : (JSON.parse(body).variables?.after ?? null));
    });
    const poll = poller(server.url, "key=/id", more);
    await expect(poll()).rejects.toThrow("503");
    expect([await poll(), await poll()]).toEqual([range(0, 8), []]);
  });

  it("gets through on a server that fails every third request", async () => {
    let count = 0;
    await using server = await startHttp(({ url }) =>
      ++count % 3 === 0 ? { status: 503 } : page(items, url, 2),
    );
    expect(await poller(server.url, "key=/id")()).toEqual(range(0, 8));
  });

  it("follows a cursor that advances on the server", async () => {
    const scrolls: number[] = [];
    await using server = await startHttp(({ url }) => {
      const next = Number(url.searchParams.get("p") ?? scrolls.push(0) - 1);
      return { body: { data: from((scrolls[next]! += 3) - 3), next } };
    });
    const more = { ...param, ...data, "http.response.cursor.pointer": "/next" };
    expect(await poller(server.url, "key=/id", more)()).toEqual(range(0, 8));
  });

  it.each([{ status: 400 }, { body: { error: "busy" } }])("does not take %j for the end", async (reply) => {
    await using server = await startHttp(({ url }) =>
      url.search === "?p=1" ? { body: { data: from(0) } } : reply,
    );
    const poll = poller(server.url, "key=/id", { ...numbered, ...data });
    await expect(poll()).rejects.toThrow("http.response.more.pointer");
  });

  it("fails if the first page is not found", async () => {
    await using server = await startHttp(() => ({ status: 404 }));
    await expect(poller(server.url, "key=/id", numbered)()).rejects.toThrow("404");
  });

  it("is flagged if the server ignores the parameter", async () => {
    await using server = await startHttp(() => ({ body: from(0) }));
    const repeats = "http.response.last.page.repeats";
    const poll = poller(server.url, "key=/id", numbered);
    expect([await poll(), poll.flags]).toEqual([[0, 1, 2], ["repeated-page:listing"]]);
    expect(await poller(server.url, "key=/id", { ...numbered, [repeats]: true })()).toEqual([0, 1, 2]);
  });

  it("needs the number of the first page", async () => {
    await using server = await startHttp(() => ({ body: [] }));
    await expect(poller(server.url, "key=/id", param)()).rejects.toThrow("http.request.page.first");
  });
});
