// test: the preview of a source shows what would be written, and has no side effects.
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { type Source, type SourceContext, source } from "../connector.ts";
import { Decimal } from "../data/schema.ts";
import { type Config, filePath, secret } from "../options.ts";
import { loadWorkerContext } from "../real/worker-context.ts";
import { tryOut } from "../try-out.ts";
import { previewConnector } from "./preview.ts";

async function preview(connector: Source, config: Config = {}, max = 3) {
  const worker = await loadWorkerContext({ "files.allowed": import.meta.dirname });
  const type = { name: "own", className: "own", aliases: [], version: "1", connector };
  const given = { name: "p", "connector.class": "own", topic: "t", ...config };
  return previewConnector(realClientEnv(), { ...worker, types: worker.types.with([type]) }, given, max);
}

it("uses sample, calls no onStored listener, and stops at the last record", async () => {
  const events: string[] = [];
  async function* read(name: string, { onStored }: Pick<SourceContext, "onStored">) {
    onStored(() => events.push("stored"));
    events.push(name);
    yield { value: 1, offset: { at: 1 } };
    events.push("resumed");
  }
  await preview(
    source({ read: (context) => read("read", context), sample: (context) => read("sample", context) }),
    {},
    1,
  );
  expect(events).toEqual(["sample"]);
});

it("leaves the start of a source unchanged, as tryOut does", async () => {
  const start = { at: { line: 0 } };
  const counting = source({
    start,
    async *read({ offset }) {
      yield { value: ++offset.at.line, offset };
    },
  });
  await preview(counting);
  await tryOut(counting);
  expect(start).toEqual({ at: { line: 0 } });
});

it("shows exact values, and the bytes of the configured converter", async () => {
  const value = { id: 2n ** 60n + 1n, price: Decimal.parse("0.10"), bytes: new Uint8Array([255]), drop: 1 };
  const { records } = await preview(
    source({
      async *read() {
        yield { key: new Uint8Array([255]), value };
      },
    }),
    {
      "key.converter": "ByteArrayConverter",
      transforms: "cut",
      "transforms.cut.type": "ReplaceField$Value",
      "transforms.cut.exclude": "drop",
    },
  );
  const exact = '{"id":1152921504606846977,"price":0.10,"bytes":"/w=="}';
  expect(JSON.stringify(records[0]!.steps[0]!.record!.value)).toBe(exact);
  expect(records[0]!.written).toEqual([`t  key (base64) /w==  value ${exact}`]);
});

it("reads all source partitions, and reports bad records, warnings and stalls", async () => {
  const found = await preview(
    source({
      partitions: () => [{ n: 1 }, { n: 2 }],
      async *read({ partition, reject, warn, stalled }) {
        if (partition.n === 1) return reject("line 1 is torn");
        warn("slow");
        yield { value: 2 };
        stalled("the file is gone");
      },
    }),
    { colour: "red" },
  );
  expect(found).toMatchObject({
    records: [{ error: "line 1 is torn" }, { before: { value: 2 } }],
    note: "the file is gone",
    warnings: [expect.stringContaining("colour has no effect"), "slow"],
  });
});

it("hides secrets in records and errors", async () => {
  const quoting = (fails: boolean) =>
    source({
      options: { pin: secret("") },
      async *read({ options: { pin } }) {
        if (fails) throw new Error(`login with ${pin} failed`);
        yield { value: { pin }, offset: { pin } };
      },
    });
  expect(JSON.stringify(await preview(quoting(false), { pin: "open-sesame" }))).not.toContain("sesame");
  await expect(preview(quoting(true), { pin: "open-sesame" })).rejects.toThrow("login with [hidden] failed");
});

it("applies files.allowed to options and to the paths that a source finds", async () => {
  const connector = source({
    options: { file: filePath("", null) },
    async *read({ checkPath }) {
      checkPath("/found");
      yield { value: 1 };
    },
  });
  await expect(preview(connector, { file: "/given" })).rejects.toThrow("file: /given leads outside");
  await expect(preview(connector)).rejects.toThrow("/found leads outside");
});

it("reports a record whose topic name is invalid", async () => {
  const { records } = await preview(
    source({
      async *read() {
        yield { topic: "a b", value: 1, offset: { at: 1 } };
      },
    }),
    {},
    1,
  );
  expect(records).toMatchObject([{ written: [], error: expect.stringContaining('cannot write to "a b"') }]);
});
