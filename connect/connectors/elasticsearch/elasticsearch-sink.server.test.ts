// test: elasticsearch-sink against OpenSearch.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startHttp } from "../../../test/connect/servers/http.ts";
import {
  missingOpensearch,
  type SearchServer,
  startOpensearch,
} from "../../../test/connect/servers/opensearch.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Decimal } from "../../data/schema.ts";
import { configTexts, requireOptions } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { tryOut } from "../../try-out.ts";
import { elasticsearchSink } from "./elasticsearch-sink.ts";

const lenient = { "behavior.on.malformed.documents": "ignore", "drop.invalid.message": true };

describe("elasticsearch-sink", skipWhen(missingOpensearch), () => {
  let server: SearchServer;
  const write = (topic: string, records: Partial<SinkRecord>[], more: object = {}) =>
    tryOut(elasticsearchSink, {
      options: { "connection.url": server.url, "behavior.on.null.values": "delete", ...more },
      records: records.map((record) => ({ topic, ...record })),
    });
  const documents = async (index: string) => Object.fromEntries(await server.documents(index));

  beforeAll(async () => {
    server = await startOpensearch();
  }, 200_000);

  afterAll(() => server?.[Symbol.asyncDispose]());

  it("writes and deletes documents, and rejects only the bad records", async () => {
    const { rejected } = await write("People", [
      { key: "a", value: { age: 1 } },
      { key: "wrong type", value: { age: "x" } },
      { key: "", value: { age: 2 } },
      { key: "k".repeat(513), value: { age: 2 } },
      { key: "text", value: "plain" },
      { key: "metadata", value: { _id: 1 } },
      { key: "b", value: { age: 3 } },
      { key: "a", value: null },
      { key: "never there", value: null },
    ]);
    expect(await documents("people")).toEqual({ b: { age: 3 } });
    expect(rejected.map(({ record }) => record.offset).toSorted()).toEqual([1, 2, 3, 4, 5]);
  });

  it.each([
    ["a write block", { settings: { "index.blocks.write": true } }, "cluster_block_exception"],
    ["a full disk", { settings: { "index.blocks.read_only_allow_delete": true } }, "cluster_block_exception"],
    ["a missing pipeline", { settings: { "index.default_pipeline": "gone" } }, "pipeline with id [gone]"],
    ["a full mapping", { settings: { "index.mapping.total_fields.limit": 1 } }, "Limit of total fields"],
  ])("does not take %s for a bad record", async (name, body, reason) => {
    const index = name.replaceAll(" ", "-");
    await server.request("PUT", `/${index}`, body);
    await expect(write(index, [{ key: "1", value: { a: 1, b: 2 } }], lenient)).rejects.toThrow(reason);
  });

  it("does not take a closed index, or an alias without a write index, for a bad record", async () => {
    for (const index of ["one", "two"]) await server.request("PUT", `/${index}`, { aliases: { both: {} } });
    await expect(write("both", [{ key: "1", value: { a: 1 } }], lenient)).rejects.toThrow("no write index");
    await server.request("POST", "/one/_close");
    await expect(write("one", [{ key: "1", value: { a: 1 } }], lenient)).rejects.toThrow("index_closed");
  });

  it("keeps every digit, and refuses an upsert that would round", async () => {
    const value = { id: 2n ** 63n - 1n, price: Decimal.parse("0.12345678901234567891") };
    await write("exact", [{ key: 2n ** 60n, value: { ...value, raw: Buffer.from([255]) } }]);
    expect(await documents("exact")).toEqual({ [String(2n ** 60n)]: { ...value, raw: "/w==" } });
    const { rejected } = await write("exact", [{ key: "b", value }], { "write.method": "upsert" });
    expect(rejected).toMatchObject([{ reason: expect.stringContaining('"price"') }]);
  });

  it("merges the fields of two upserts in one request", async () => {
    await write(
      "merged",
      [
        { key: "1", value: { a: 1 } },
        { key: "1", value: { b: 2 } },
      ],
      { "write.method": "upsert" },
    );
    expect(await documents("merged")).toEqual({ 1: { a: 1, b: 2 } });
  });

  it("never replaces a value with the placeholder of an unchanged TOAST value", async () => {
    const update = { key: "1", value: { n: 1, text: "__debezium_unavailable_value" } };
    const upsert = { ...lenient, "write.method": "upsert" };
    await write("toast", [{ key: "1", value: { n: 0, text: "long" } }]);
    const strict = { "unavailable.value.on.insert": "fail" };
    await expect(write("toast", [update], { ...lenient, ...strict })).rejects.toThrow('value for "text"');
    const fields = [
      { field: "n", schema: { type: "int32" } },
      { field: "text", schema: { type: "string", default: "" } },
    ] as const;
    await write("toast", [update, { ...update, valueSchema: { type: "struct", fields } }], upsert);
    const orphan = { ...update, key: "2" };
    await write("toast", [orphan, { key: "2", value: null }], upsert);
    await expect(write("toast", [orphan], { ...upsert, ...strict })).rejects.toThrow(
      "unavailable.value.on.insert=omit",
    );
    await write("toast", [orphan], { ...upsert, "unavailable.value.on.insert": "omit" });
    expect(await documents("toast")).toEqual({ 1: { n: 1, text: "long" }, 2: { n: 1 } });
    await write("toast-log", [update], { "key.ignore": true });
    expect(Object.values(await documents("toast-log"))).toEqual([update.value]);
  });

  it("keeps the value of a placeholder by default, and flags a document that has none", async () => {
    const text = "__debezium_unavailable_value";
    await write("kept", [{ key: "1", value: { n: 0, text: "old" }, offset: 500 }]);
    const changes = [
      { n: 1, text: "long", roles: { admin: true } },
      { n: 2, text, roles: { user: true } },
    ].map((value) => ({ key: "1", value }));
    expect((await write("kept", changes)).warnings).toEqual([]);
    const { warnings } = await write(
      "kept",
      [3, 4].map((n) => ({ key: "2", value: { n, text } })),
    );
    expect(warnings).toEqual([expect.stringContaining("Snapshot the source table")]);
    expect(await documents("kept")).toEqual({
      1: { n: 2, text: "long", roles: { user: true } },
      2: { n: 4 },
    });
  });

  it("by default keeps the document if a tombstone can be skipped as a bad record", async () => {
    const records = [{ n: 1 }, null].map((value) => ({ topic: "spared", key: "a", value }));
    const { rejected } = await tryOut(elasticsearchSink, {
      options: { "connection.url": server.url },
      records,
    });
    expect([rejected.length, await documents("spared")]).toEqual([1, { a: { n: 1 } }]);
  });

  it("appends each record to a data stream once, with its time", async () => {
    await server.request("PUT", "/_index_template/logs", { index_patterns: ["logs-*-*"], data_stream: {} });
    const stream = {
      "data.stream.type": "LOGS",
      "data.stream.dataset": "shop",
      "data.stream.timestamp.field": "at",
      "behavior.on.null.values": "ignore",
    };
    const values = [
      { n: 0 },
      { n: 1, at: "2026-01-17" },
      { n: 2, "@timestamp": "2026-01-18" },
      { at: "soon" },
    ];
    const records = values.map((value) => ({ key: "same", value, timestamp: 1_000 }));
    for (const given of [records, records, [{ value: { n: 3 }, timestamp: 2_000 }]]) {
      const { rejected, warnings } = await write("Web", given, stream);
      expect([rejected.length, warnings]).toEqual([given === records ? 1 : 0, []]);
    }
    const stored = Object.values(await documents("logs-shop-web")) as { "@timestamp": string }[];
    expect(stored.map((it) => it["@timestamp"]).sort()).toEqual([
      "1970-01-01T00:00:01.000Z",
      "1970-01-01T00:00:02.000Z",
      "2026-01-17",
      "2026-01-18",
    ]);
    const { warnings } = await write("web", records.slice(0, 1), { ...stream, "data.stream.type": "other" });
    expect(warnings).toEqual([expect.stringContaining("other-shop-web is an index")]);
    await expect(write("web", records, { ...stream, "write.method": "upsert" })).rejects.toThrow(
      "no upserts",
    );
  });

  it("sends an API key in either form, and quotes no invalid one", async () => {
    await using other = await startHttp(() => ({ body: { items: [{ index: { status: 201 } }] } }));
    const send = (key: string) =>
      write("a", [{ key: "1", value: { a: 1 } }], { "connection.url": other.url, "connection.api.key": key });
    for (const key of ["id:key", btoa("id:key")]) await send(key);
    expect(other.requests.map(({ headers }) => headers.authorization)).toEqual(
      Array(2).fill("ApiKey aWQ6a2V5"),
    );
    await expect(send("top\nsecret")).rejects.toThrow(/^set either a valid connection.api.key or [\w.]+$/);
  });

  it("applies a tombstone between two upserts again when they are replayed", async () => {
    const records = [{ old: 1 }, null, { new: 2 }].map((value) => ({ key: "1", value }));
    for (let pass = 0; pass < 2; pass++) {
      await write("replayed", records, { "write.method": "upsert" });
      expect(await documents("replayed")).toEqual({ 1: { new: 2 } });
    }
  });

  it("uses the base64 text of a key of bytes as the id", async () => {
    await write("bytes", [{ key: Buffer.from("key"), value: { a: 1 } }]);
    expect(await documents("bytes")).toEqual({ a2V5: { a: 1 } });
  });

  it.each([1, 2_000])("follows a topic whose offsets start again, with batch.size=%i", async (size) => {
    const index = `recreated-${size}`;
    await write(
      index,
      ["a", "b", "c"].map((key) => ({ key, value: { n: 0 }, offset: key === "c" ? 3 : 500 })),
    );
    const again = [
      { key: "a", value: { n: 1 } },
      { key: "c", value: { n: 1 } },
      { key: "a", value: { n: 2 } },
      { key: "c", value: { n: 2 } },
      { key: "b", value: null },
    ];
    await write(index, again, { "batch.size": size });
    expect(await documents(index)).toEqual({ a: { n: 2 }, c: { n: 2 } });
  });

  it.each([
    ["insert", { n: 1 }],
    ["upsert", { n: 1, tag: 1 }],
  ])("replays a keyless %s, and keeps it beside another record with its offset", async (method, replayed) => {
    const more = { ...lenient, "write.method": method };
    const records = [0, 1].map(() => ({ value: { n: 1 }, timestamp: 1_000 }));
    const stamped = `${method}+0+0`;
    const plain = `${method}+0+1`;
    await server.request("PUT", `/${method}/_doc/${encodeURIComponent(plain)}`, { n: 0, tag: 1 });
    for (let pass = 0; pass < 2; pass++) await write(method, records, more);
    await server.request("POST", `/${method}/_update/${encodeURIComponent(stamped)}`, { doc: { tag: 1 } });
    await write(method, records, more);
    const later = [{ value: { n: 2 }, timestamp: 1_001 }];
    for (let pass = 0; pass < 2; pass++)
      expect((await write(method, later, more)).warnings).toEqual([expect.stringContaining("recreated")]);
    expect(await documents(method)).toEqual({
      [stamped]: replayed,
      [plain]: replayed,
      [`${stamped}+1001`]: { n: 2 },
    });
  });

  it("reports the bulks that are stored, and continues there after a failure", async () => {
    await using flaky = await startHttp(() =>
      flaky.requests.length === 4 ? { status: 503 } : { body: { items: [{ index: { status: 201 } }] } },
    );
    const config = configTexts({ "connection.url": flaky.url, "batch.size": 1 });
    const context = {
      options: requireOptions(elasticsearchSink.options, config),
      signal: new AbortController().signal,
    };
    const writer = await elasticsearchSink.definition.open!(context as never);
    const records = [0, 1, 2, 3].map((offset) => {
      const origin = { topic: "a", partition: 0, offset };
      return { ...origin, origin, key: "a", value: { offset }, valueSchema: null, headers: [] } as never;
    });
    await expect(writer.write(records)).rejects.toThrow("503");
    expect(writer.safe!("a", 0)).toBe(2);
    await writer.write(records);
    expect(flaky.requests.map(({ body }) => /"offset":(\d)/.exec(body)![1]).join("")).toBe("012323");
  });

  it("flags two topics that differ only in case, unless index.name merges them", async () => {
    const records = ["Twin", "twin"].map((topic) => ({ topic, key: topic, value: { n: 1 } }));
    expect((await write("twin", records)).warnings).toEqual([expect.stringContaining("have the same index")]);
    expect((await write("twin", records, { "index.name": "twins" })).warnings).toEqual([]);
    expect(await documents("twins")).toEqual({ Twin: { n: 1 }, twin: { n: 1 } });
  });

  it("leaves a newer document alone if the task can no longer commit", async () => {
    await write("fenced", [{ key: "a", value: { n: 2 }, offset: 2 }]);
    const options = requireOptions(elasticsearchSink.options, configTexts({ "connection.url": server.url }));
    const context = {
      options,
      signal: new AbortController().signal,
      commit: async () => {},
      noteOf: () => "",
    };
    const writer = await elasticsearchSink.definition.open!(context as never);
    const origin = { topic: "fenced", partition: 0, offset: 1 };
    const record = { ...origin, origin, key: "a", value: { n: 1 }, valueSchema: null, headers: [] };
    await expect(writer.write([record as never])).rejects.toThrow("may have lost its partitions");
    expect(await documents("fenced")).toEqual({ a: { n: 2 } });
  });

  it("skips older versions from external.version.header, beyond 2^53 too", async () => {
    const records = [2n ** 60n + 1n, 2n ** 60n, "soon"].map((value, n) => ({
      key: "a",
      value: { n },
      headers: [{ key: "v", value, schema: null }],
    }));
    const { rejected } = await write("versioned", records, { "external.version.header": "v" });
    expect(await documents("versioned")).toEqual({ a: { n: 0 } });
    expect(rejected).toMatchObject([{ record: { offset: 2 } }]);
  });

  it("splits a request that is too large for a proxy", async () => {
    await using proxy = await startHttp(async ({ body }) => {
      if (body.length > 400) return { status: 413 };
      const init = { method: "POST", body, headers: { "content-type": "application/x-ndjson" } };
      return { body: await (await fetch(`${server.url}/_bulk`, init)).text() };
    });
    const records = [100, 100, 500, 100].map((length, key) => ({ key, value: { text: "x".repeat(length) } }));
    const { rejected } = await write("split", records, { "connection.url": proxy.url });
    expect(Object.keys(await documents("split"))).toEqual(["0", "1", "3"]);
    expect(rejected).toMatchObject([{ record: { key: 2 } }]);
  });

  it.each([{ body: "<html>Please log in</html>" }, { body: { errors: false, items: [] } }, { status: 401 }])(
    "fails on the response %j",
    async (reply) => {
      await using other = await startHttp(() => reply);
      const more = { ...lenient, "connection.url": other.url };
      await expect(write("a", [{ key: "1", value: { a: 1 } }], more)).rejects.toThrow(`${other.url}/...`);
    },
  );
});
