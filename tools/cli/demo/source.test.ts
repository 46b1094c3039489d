// test: how the demo reads different files.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { csvFiles, type InputFile, jsonFiles } from "../../../test/support/commands/input-files.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { eventTime, readSource } from "./source.ts";

const folder = suiteFolder();

function written(name: string, content: string | Uint8Array): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

const rows = (row: (at: number) => string, count = 11_000): string =>
  Array.from({ length: count }, (_, at) => row(at)).join("\n");

describe("demo --input", () => {
  it.each([...csvFiles, ...jsonFiles].filter(({ options = [] }) => options.length === 0))(
    "$name",
    async ({ name, content, values, says = [] }: InputFile) => {
      // The files are too short for the demo. The error shows how many records it found, or which line is
      // wrong.
      const refused = expect(readSource(written(name, content), 0)).rejects;
      const line = says.find((text) => text.startsWith("line "))?.split(":")[0];
      await refused.toThrow(line ?? `has ${values.length} records; the demo needs at least 11,000`);
    },
  );

  it("keeps values, keys and times", async () => {
    const text = `id;date\n${rows((at) => `${at};2025-05-01 10:00`)}`;
    const { records, isPart } = await readSource(written("dates.csv", `\ufeff${text}`), 5);
    const timestamp = Date.parse("2025-05-01T10:00Z");
    expect(records[1]).toEqual({
      number: 1,
      key: "1",
      value: '{"id":"1","date":"2025-05-01 10:00"}',
      timestamp,
    });
    expect([records.length, isPart]).toEqual([11_000, false]);
  });

  it("takes no day for another one", async () => {
    const { records } = await readSource(
      written("dots.csv", `id,date\n${rows((at) => `${at},01.05.2025`)}`),
      7,
    );
    expect(records[0]!.timestamp).toBe(7);
  });

  it("reads no further than it goes, whatever follows", async () => {
    const path = written("long.jsonl", `${rows((at) => `{"id":${at}}`, 100_001)}\n{"cut`);
    const { records, isPart } = await readSource(path, 0);
    expect([records.length, isPart]).toEqual([100_000, true]);
  });
});

it("event times are those that have one meaning", () => {
  const day = Date.parse("2025-05-01T00:00Z");
  const cases: [string, number | null][] = [
    ["2025-05-01", day],
    ["2025/05/01 00:00", day],
    ["2025-05-01T02:00:00+02:00", day],
    [String(day), day],
    [String(day / 1_000), day],
    ["01.05.2025", null],
    ["05/01/2025", null],
    ["20250501", null],
    ["7", null],
    ["", null],
  ];
  for (const [text, ms] of cases) expect([text, eventTime(text)]).toEqual([text, ms]);
});
