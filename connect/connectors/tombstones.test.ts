// test: which tombstones are the only trace of a delete, and the flags of sinks that lose their keys.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { startHttp } from "../../test/connect/servers/http.ts";
import { temporaryFolder } from "../../test/support/folders.ts";
import type { SinkRecord } from "../record.ts";
import { tryOut } from "../try-out.ts";
import { fileSink } from "./files/file-sink.ts";
import { httpSink } from "./http/http-sink.ts";
import { Tombstones } from "./tombstones.ts";

const event = { op: "d", before: { id: 1 }, after: null };
const at = (offset: number, value: unknown, partition = 0): SinkRecord =>
  ({ value, valueSchema: null, origin: { topic: "t", partition, offset } }) as SinkRecord;
const offsetsOf = (deletes: Set<SinkRecord>): number[] => [...deletes].map(({ origin }) => origin.offset);

describe("a tombstone", () => {
  it.each<[string, unknown, number[]]>([
    ["a delete event", event, []],
    ["a delete event as text", JSON.stringify(event), []],
    ["one as bytes with its schema", Buffer.from(JSON.stringify({ schema: {}, payload: event })), []],
    ["a rewritten row", { id: 1, __deleted: "true" }, []],
    ["an insert", { op: "c", before: null, after: { id: 1 } }, [1]],
    ["a row with a column named op", { id: 1, op: "d" }, [1]],
    ["text", "{", [1]],
  ])("after %s", (_name, value, deletes) => {
    expect(offsetsOf(new Tombstones().deletesIn([at(0, value), at(1, null)]))).toEqual(deletes);
  });

  it("follows only the record before it in its partition, even in a later batch that is retried", () => {
    const tombstones = new Tombstones();
    tombstones.deletesIn([at(0, event), at(0, { id: 1 }, 1)]);
    const batch = [at(1, null, 1), at(1, null), at(2, null), at(3, event)];
    for (const _attempt of [1, 2]) expect([...tombstones.deletesIn(batch)]).toEqual([batch[0], batch[2]]);
  });
});

describe("a delete that loses its key", () => {
  const records = [
    { key: "a", value: { id: 1 } },
    { key: "a", value: null },
  ];
  const flagged = [expect.stringContaining("delete.tombstone.handling.mode=rewrite-with-tombstone")];

  it.each([
    [{}, '{"id":1}\nnull\n', flagged],
    [{ "behavior.on.null.values": "write" }, '{"id":1}\nnull\n', []],
    [{ "behavior.on.null.values": "ignore" }, '{"id":1}\n', []],
  ])("in file-sink with %o", async (options, content, flags) => {
    const file = join(temporaryFolder(), "out");
    const { warnings } = await tryOut(fileSink, { options: { file, ...options }, records });
    expect([readFileSync(file, "utf8"), warnings]).toEqual([content, flags]);
  });

  it.each([
    ["/", {}, "/", flagged],
    ["/${key}", {}, "/a", []],
    ["/", { "behavior.on.null.values": "send" }, "/", []],
  ])("in http-sink with the path %s and %o", async (path, options, sentTo, flags) => {
    await using server = await startHttp(({ body }) => ({ status: body === "null" ? 400 : 200 }));
    const tried = await tryOut(httpSink, { options: { "http.url": server.url + path, ...options }, records });
    expect([server.requests[1]?.url.pathname, tried.warnings]).toEqual([sentTo, flags]);
    expect(tried.rejected).toMatchObject([{ reason: expect.stringContaining("behavior.on.null.values") }]);
  });
});
