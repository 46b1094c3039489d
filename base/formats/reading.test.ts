// test: a file gives the same records, however it is split into chunks.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CsvTable } from "./csv.ts";
import { encodingOf, Recoder } from "./encoding.ts";
import { type FormatOptions, formatOf } from "./format.ts";
import { JsonValues } from "./json.ts";
import { type InputParser, type InputRecord, TextLines } from "./lines.ts";

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Where the file is split. */
const cuts = fc.array(fc.nat(200), { maxLength: 6 });

function* pieces(bytes: Uint8Array, at: readonly number[]): Generator<Uint8Array> {
  const borders = [0, ...at.filter((border) => border < bytes.length).sort((a, b) => a - b), bytes.length];
  for (const [index, border] of borders.slice(1).entries()) yield bytes.subarray(borders[index]!, border);
}

function read(parser: InputParser, text: string, at: readonly number[]): { line: number; value: string }[] {
  const found: { line: number; value: string }[] = [];
  const take = ({ line, value }: InputRecord): void =>
    void found.push({ line, value: Buffer.from(value as string).toString() });
  for (const piece of pieces(bytesOf(text), at)) parser.push(piece, take);
  parser.end(take);
  return found;
}

const textFrom = (...parts: string[]): fc.Arbitrary<string> =>
  fc.array(fc.constantFrom(...parts), { maxLength: 24 }).map((found) => found.join(""));

describe("a file in pieces", () => {
  it("has the lines that it has in one", () => {
    fc.assert(
      fc.property(textFrom("a", "é", "\r", "\n", "\r\n", "\u2028"), cuts, (text, at) => {
        const lines = text.split(/\r\n|\r|\n/).map((value, index) => ({ line: index + 1, value }));
        expect(read(new TextLines(), text, at)).toEqual(lines.filter(({ value }) => value !== ""));
      }),
    );
  });

  it("has the rows that were written, whatever is in the cells", () => {
    const cell = textFrom("a", "1", " ", ",", ";", '"', "\n", "\r\n", "é").map((text) => `x${text}`);
    const rows = fc.array(fc.tuple(cell, cell), { minLength: 1, maxLength: 5 });
    fc.assert(
      fc.property(rows, fc.constantFrom("\n", "\r\n", "\r"), cuts, (cells, end, at) => {
        const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`;
        const text = ["a,b", ...cells.map((row) => row.map(quoted).join(","))].join(end);
        const table = new CsvTable({ delimiter: ",", allowsShortRows: false });
        const values = read(table, text, at).map(({ value }) => JSON.parse(value));
        expect(values).toEqual(cells.map(([a, b]) => ({ a, b })));
      }),
    );
  });

  it("has the elements of a JSON array, however it is laid out", () => {
    const indent = fc.constantFrom(undefined, 1, "\t", "\n", "\r\n");
    fc.assert(
      fc.property(fc.array(fc.jsonValue()), indent, cuts, (values, space, at) => {
        const found = read(new JsonValues(), JSON.stringify(values, null, space), at);
        expect(found.map(({ value }) => value)).toEqual(values.map((value) => JSON.stringify(value)));
      }),
    );
  });

  it("has the text of its encoding, and its faults where they are", () => {
    const text = textFrom("a", "é", "\r\n", "\n", "\u{1f600}");
    fc.assert(
      fc.property(text, cuts, (content, at) => {
        const recoder = new Recoder("utf-16le");
        const recoded = [...pieces(Buffer.from(content, "utf16le"), at)].map((piece) => recoder.push(piece));
        expect(Buffer.concat([...recoded, recoder.push(new Uint8Array(0), true)]).toString()).toBe(content);
      }),
    );
    const recoder = new Recoder("shift_jis");
    recoder.push(bytesOf("a\r"));
    expect(recoder.push(Uint8Array.of(10, 65, 10, 0xff, 10))).toEqual(Uint8Array.of(10, 65, 10));
    expect(() => recoder.push(bytesOf("b"))).toThrow("line 3: it is not valid shift_jis");
  });

  it("has all text before invalid bytes, and nothing else", () => {
    // Half of a surrogate pair, and text after it. The replacement character itself is valid.
    const rest = Buffer.from([0x00, 0xdc, 0x79, 0x00, 0x0a, 0x00]);
    const text = textFrom("a", "\u4e00", "\ufffd", "\ufeff", "\r\n", "\n", "\u{1f600}");
    fc.assert(
      fc.property(text, cuts, (content, at) => {
        const recoder = new Recoder("utf-16le");
        const found: Uint8Array[] = [];
        const push = (): void => {
          const bytes = Buffer.concat([Buffer.from(content, "utf16le"), rest]);
          for (const piece of pieces(bytes, at)) found.push(recoder.push(piece));
          recoder.push(new Uint8Array(0), true);
        };
        expect(push).toThrow(`line ${content.split("\n").length}: it is not valid utf-16le`);
        expect(Buffer.concat(found).toString()).toBe(content);
      }),
    );
  });

  it("has the format that it has in one", () => {
    const wish: FormatOptions = {
      format: null,
      delimiter: null,
      extension: "",
      key: null,
      isText: false,
      isPiped: false,
    };
    const text = textFrom("[", "{", "]", "}", '"', ":", ",", ";", " ", "\n", "id", "1", '{"id":1}', "\t");
    const endings = fc.constantFrom("", "csv", "tsv", "json", "jsonl", "txt");
    const decide = (head: string, isWhole: boolean, wanted: FormatOptions): unknown => {
      try {
        return formatOf({ text: head, isWhole, isLast: isWhole }, wanted);
      } catch (error) {
        return (error as Error).message;
      }
    };
    fc.assert(
      fc.property(text, endings, fc.constantFrom(null, "id"), fc.nat(60), (content, ending, key, end) => {
        const wanted = { ...wish, ending, key };
        const early = decide(content.slice(0, end), false, wanted);
        const whole = decide(content, true, wanted);
        expect(whole).not.toBeNull();
        if (early !== null) expect(early).toEqual(whole);
      }),
      { numRuns: 2_000 },
    );
  });
});

it("byte order marks name the encoding, once they are whole", () => {
  const cases: [number[], boolean, string | null][] = [
    [[0xef, 0xbb], false, null],
    [[0xef, 0xbb, 0xbf], false, "utf-8"],
    [[0xff, 0xfe], false, null],
    [[0xff, 0xfe], true, "utf-16le"],
    [[0xff, 0xfe, 0x61, 0], false, "utf-16le"],
    [[0xfe, 0xff, 0, 0x61], false, "utf-16be"],
    [[0x61, 0x0a], false, "utf-8"],
  ];
  for (const [head, isWhole, name] of cases)
    expect(encodingOf(Uint8Array.from(head), isWhole, null)?.name ?? null).toBe(name);
  expect(() => encodingOf(Uint8Array.of(0xff, 0xfe, 0, 0), false, null)).toThrow("UTF-32");
});
