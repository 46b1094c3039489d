// test: the records that folder-source makes of a file, with its own options and with spooldir's.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { PolledSource } from "../../../test/connect/file-tasks.ts";
import { temporaryFolder } from "../../../test/support/folders.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { Decimal, decimalName, timestampName } from "../../data/schema.ts";
import { spooldirDefaults } from "./folder-options.ts";
import { folderSource } from "./folder-source.ts";

function sourceOf(name: string, content: string | Uint8Array, options = {}): PolledSource {
  const folder = temporaryFolder();
  writeFileSync(join(folder, name), content);
  return new PolledSource(folderSource, { "input.path": folder, "file.minimum.age.ms": 0, ...options });
}

const values = (...given: Parameters<typeof sourceOf>): Promise<unknown[]> => sourceOf(...given).poll();
async function flagsOf(source: PolledSource): Promise<string> {
  source.toleratesErrors = true;
  await source.poll();
  return source.raised.map(({ problem }) => problem).join();
}

const defaultsOf = (kind: string) =>
  spooldirDefaults[`com.github.jcustenborder.kafka.connect.spooldir.SpoolDir${kind}SourceConnector`];

test("long ids and decimals keep their digits, in the value and in the key", async () => {
  const line = '{"id":1234567890123456789,"amount":0.12345678901234567890123}';
  const source = sourceOf("a.jsonl", line, { "key.fields": "id,amount" });
  expect(jsonFormText((await source.poll())[0])).toBe(line);
  expect(source.records).toMatchObject([
    {
      key: "1234567890123456789-0.12345678901234567890123",
      headers: { "file.name": "a.jsonl", "file.line": "1" },
    },
  ]);
});

test("any column name is a field, but no name may appear twice", async () => {
  const [row] = await values("a.csv", "__proto__;constructor\n1;2\n");
  expect(jsonFormText(row)).toBe('{"__proto__":"1","constructor":"2"}');
  expect(await flagsOf(sourceOf("a.csv", "id,id\n1,2\n"))).toContain('columns 1 and 2 are both named "id"');
});

test("text in another encoding is refused until file.charset names it", async () => {
  const bytes = Buffer.from("M\xfcller\n", "latin1");
  await expect(values("a.txt", bytes)).rejects.toThrow(/a\.txt, line 1: .*file\.charset=windows-1252/);
  expect(await values("a.txt", bytes, { "file.charset": "windows-1252" })).toEqual(["Müller"]);
});

test.each([
  [{ "csv.first.row.as.header": false }, "1,Anna\n", { column01: "1", column02: "Anna" }],
  [{ "csv.skip.lines": 2 }, 'A "title", and\r\n\r\nid;name\r\n1;Anna\r\n', { id: "1", name: "Anna" }],
  [{ "csv.quote.char": 39, "csv.separator.char": 44 }, "a,b\n'x,''y',\"\n", { a: "x,'y", b: '"' }],
  [{ "csv.ignore.quotations": true }, 'a,b\n"x,y"\n', { a: '"x', b: 'y"' }],
  [{ "csv.null.field.indicator": "EMPTY_SEPARATORS" }, 'a,b,c\n1,,""\n', { a: "1", b: null, c: "" }],
  [{ "csv.null.field.indicator": "EMPTY_QUOTES" }, 'a,b,c\n1,,""\n', { a: "1", b: "", c: null }],
  [{ "csv.null.field.indicator": "BOTH" }, 'a,b,c\n1,,""\n', { a: "1", b: null, c: null }],
])("CSV is read with %j", async (options, content, row) => {
  expect(await values("a.csv", content, options)).toEqual([row]);
});

test("skipped lines count in the line numbers of errors", async () => {
  await expect(values("a.csv", "title\r\nid\r\n1,2\r\n", { "csv.skip.lines": 1 })).rejects.toThrow("line 3");
});

test("a spooldir class decides the format, whatever the file's name", async () => {
  expect(await values("a.txt", "name,city\nAnna,Berlin\n", defaultsOf("Csv"))).toEqual([
    { name: "Anna", city: "Berlin" },
  ]);
  const lines = sourceOf("a.csv", "id,name\n", defaultsOf("LineDelimited"));
  expect(await lines.poll()).toEqual(["id,name"]);
  expect(lines.records[0]?.headers).toMatchObject({ "file.name.without.extension": "a", "file.offset": 1 });
});

const struct = (fieldSchemas: unknown): string => JSON.stringify({ type: "STRUCT", fieldSchemas });
const typed = {
  ...defaultsOf("Csv"),
  "key.schema": struct({ id: { type: "INT64" } }),
  "value.schema": struct({
    id: { type: "INT64" },
    price: { type: "BYTES", name: decimalName, parameters: { scale: "2" }, isOptional: true },
    at: { type: "INT64", name: timestampName },
  }),
  "parser.timestamp.timezone": "Europe/Vienna",
  "timestamp.mode": "FIELD",
  "timestamp.field": "at",
};

test("value.schema names the columns of a file without a header, and gives them types", async () => {
  const source = sourceOf(
    "a.csv",
    "9223372036854775807,1.5,2024-01-31 13:00:00\n2,,2024-07-01T14:00:00\n",
    typed,
  );
  await source.poll();
  const at = new Date("2024-01-31T12:00:00Z");
  expect(source.records).toMatchObject([
    { key: { id: 2n ** 63n - 1n }, value: { price: Decimal.parse("1.50"), at }, timestamp: at },
    { key: { id: 2 }, value: { price: null, at: new Date("2024-07-01T12:00:00Z") } },
  ]);
});

test("a value that does not fit its type is one bad record, and is not rounded", async () => {
  const content = "1,1.005,2024-01-31 13:00:00\n2.5,1,2024-01-31 13:00:00\n3,1,2024-01-31 13:00:00\n";
  const source = sourceOf("a.csv", content, typed);
  await expect(source.poll()).rejects.toThrow('a.csv, line 1: the field "price": "1.005" has');
  source.toleratesErrors = true;
  expect(await source.poll()).toMatchObject([{ id: 3 }]);
});

test("columns without a header have the schema's order, even if numbers name them", async () => {
  const fields = ["city", "2025", "2024"].map((name) => `"${name}" : {"type":"STRING","doc":"\\"1\\":"}`);
  const options = { ...defaultsOf("Csv"), "value.schema": `{"type":"STRUCT","fieldSchemas":{${fields}}}` };
  expect(await values("a.csv", "Oslo,10,20\n", options)).toEqual([{ city: "Oslo", 2025: "10", 2024: "20" }]);
});

test("a value.schema without fields is refused, because it would empty every row", () => {
  const schema = '{"type":"STRUCT","fields":[{"field":"id","type":"string"}]}';
  expect(() => sourceOf("a.csv", "", { "value.schema": schema })).toThrow("fieldSchemas");
  expect(() => sourceOf("a.csv", "", { "key.schema": struct({}) })).not.toThrow();
});

test.each([
  ["a.csv", "ID\n1\n", { "key.fields": "id" }],
  ["a.jsonl", '{"ID":1}\n', { "key.fields": "id,part" }],
  ["a.csv", "order,ID\n1,1\n1,2\n", { "key.fields": "order,id" }],
  ["a.csv", "ID\n1\n", { "schema.generation.enabled": true, "schema.generation.key.fields": "id" }],
])("a misspelled key field is flagged: %s with %j and %j", async (name, content, options) => {
  const rows = content.split("\n").length - (name === "a.csv" ? 2 : 1);
  // DELETE would leave no other copy, so the file is held back at that row.
  for (const policy of ["MOVE", "DELETE"]) {
    const source = sourceOf(name, content, { ...options, "cleanup.policy": policy });
    expect(await flagsOf(source)).toMatch(/no field "id".*key\.fields/);
    expect(source.records).toHaveLength(policy === "MOVE" ? rows : rows - 1);
  }
});

test.each([
  ["a.jsonl", '{"id":1}\n{"id":1}\n{"id":1,"part":2}\n', ["1-", "1-", "1-2"]],
  ["a.csv", "id,part\n1,\n1,\n", ["1-", "1-"]],
  ["a.csv", "id\n1\n2\n", ["1-", "2-"]],
])("a part of the key is optional: %s with %j", async (name, content, keys) => {
  const source = sourceOf(name, content, { "key.fields": "id,part" });
  await source.poll();
  expect(source.records.map(({ key }) => key)).toEqual(keys);
});

test("a field that is not a column causes a warning", async () => {
  const options = { "value.schema": struct({ id: { type: "STRING", isOptional: true } }) };
  const source = sourceOf("a.csv", "ID,name\n1,Anna\n", options);
  await source.poll();
  expect([...source.warnings]).toEqual([expect.stringContaining('has no column "id"')]);
});

test("a date pattern has to match the whole text, so no offset or fraction is dropped", async () => {
  const schema = { "value.schema": struct({ at: { type: "INT64", name: timestampName } }) };
  const content = "at\n2024-01-31T13:00:00+02:00\n";
  await expect(values("a.csv", content, schema)).rejects.toThrow("matches none of");
  const formats = { "parser.timestamp.date.formats": "yyyy-MM-dd,yyyy-MM-dd'T'HH:mm:ssXXX" };
  expect(await values("a.csv", content, { ...schema, ...formats })).toEqual([
    { at: new Date("2024-01-31T11:00:00Z") },
  ]);
});

const timed = (options: Record<string, unknown>) => ({
  "value.schema": struct({ at: { type: "INT64", name: timestampName } }),
  ...Object.fromEntries(Object.entries(options).map(([name, value]) => [`parser.timestamp.${name}`, value])),
});

test("a date is read by the format that it fits, or is a bad record", async () => {
  const content = "at\n2024-01-31\n31-01-2024\n0000-00-00\n2024-31-01\n";
  const source = sourceOf("a.csv", content, timed({ "date.formats": "yyyy-MM-dd,dd-MM-yyyy" }));
  source.toleratesErrors = true;
  expect(await source.poll()).toEqual(Array(2).fill({ at: new Date("2024-01-31") }));
});

test.each([
  ["01/02/2024", { "date.formats": "dd/MM/yyyy,MM/dd/yyyy" }, "2024-02-01", "date.formats", "2024-02-01"],
  ["01/02/65", { "date.formats": "dd/MM/yy" }, "2065-02-01", "two.digit.year.start", "1965-02-01"],
  ["2024-10-27 02:30:00", { timezone: "CET" }, "2024-10-27T01:30Z", "repeated.hour", "2024-10-27T01:30Z"],
  [1706659200, {}, 1706659200, "unit", "2024-01-31"],
])("%s is flagged until an option says what it means", async (at, options, guessed, name, time) => {
  const source = sourceOf("a.jsonl", JSON.stringify({ at }), timed(options));
  expect(await source.poll()).toEqual([{ at: new Date(guessed) }]);
  const settled = sourceOf(
    "a.jsonl",
    JSON.stringify({ at }),
    timed({ ...options, [name]: source.raised[0]!.set![1] }),
  );
  expect([await settled.poll(), settled.raised]).toEqual([[{ at: new Date(time) }], []]);
});

test("parser.timestamp.repeated.hour=fail stops the task", async () => {
  const options = timed({ timezone: "CET", "repeated.hour": "fail" });
  await expect(values("a.csv", "at\n2024-10-27 02:30:00\n", options)).rejects.toThrow("occurs twice");
});

test("a file is held back if its records would expire, and the file would be deleted", async () => {
  const options = {
    ...timed({}),
    "timestamp.mode": "FIELD",
    "timestamp.field": "at",
    "cleanup.policy": "DELETE",
  };
  const source = sourceOf("a.jsonl", '{"at":1706659200}', options);
  expect([await flagsOf(source), source.records]).toEqual([expect.stringContaining("unit=seconds"), []]);
});

test("a ragged row is one bad record", async () => {
  const source = sourceOf("a.csv", "a,b\n1,2,3\n4,5\n6\n7,8\n");
  source.toleratesErrors = true;
  expect(await source.poll()).toMatchObject([{ a: "4" }, { a: "7" }]);
  expect(source.warnings.size).toBe(2);
});

test.each([
  ['a,b\n1,"2\n3,4\n', "never closed"],
  ['a,b\n1,"2\n3,4\n5",6\n', "line 2: it has 3 cells"],
  ["title\na,b\n1,2\n", "no row fits"],
])("%j is an invalid file even if errors are tolerated", async (content, problem) => {
  expect(await flagsOf(sourceOf("a.csv", content))).toContain(problem);
});

test("schema generation gives string columns and a struct key", async () => {
  const options = { "schema.generation.enabled": true, "schema.generation.key.fields": "id" };
  const source = sourceOf("a.csv", "id,name\n1,Anna\n", options);
  await source.poll();
  const fields = ["id", "name"].map((field) => ({ field, schema: { type: "string", optional: true } }));
  expect(source.records).toMatchObject([{ key: { id: "1" }, valueSchema: { fields } }]);
});

test("an option that would change the rows and is not implemented is refused", () => {
  expect(() => sourceOf("a.csv", "", { "csv.escape.char": 92 })).toThrow(
    "csv.escape.char cannot be honoured",
  );
  expect(() => sourceOf("a.csv", "", { "value.schema": struct({ tags: { type: "ARRAY" } }) })).toThrow(
    '"tags"',
  );
});
