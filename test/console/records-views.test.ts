// test: the views of a record change nothing silently, and neither do the times around them.
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { JsonText, pathWith, type Span, stepsOf, textAt } from "../../base/json-text.ts";
import { timeOf } from "../../client/core.ts";
import { parsePath, someAtPath } from "../../registry/tools/json-path.ts";
import { cellsOf, fieldsOf, suggestionsOf, titleOf } from "../../tools/console/pages/records/fields.ts";
import { type Folds, linesOf, usualFolds } from "../../tools/console/pages/records/json-lines.ts";
import { excerptsOf, marksIn, soughtIn } from "../../tools/console/pages/records/marks.ts";
import { blank, draftOf, parametersOf, queryOf } from "../../tools/console/pages/records/query.ts";
import { hexDump, lineOf, viewsOf } from "../../tools/console/pages/records/views.ts";
import { moment } from "../../tools/console/pages/ui/amounts.ts";
import type { Condition } from "../../tools/console/server/records/filter.ts";

/** The lines of the JSON view as text. A fold or gap is the number of what it hides. */
function shown(text: string, marks: Span[] = [], folds: Folds = usualFolds): string[] {
  const json = new JsonText(text);
  return linesOf(json, marks, folds, 1_000).lines.map(({ kind, entry, hasComma, hidden }) => {
    const comma = hasComma ? "," : "";
    const key = entry.key ? `${json.slice(entry.key)}:` : "";
    if (kind === "close") return text[entry.to - 1] + comma;
    if (kind === "value") return key + json.slice(entry) + comma;
    return kind === "gap"
      ? `<${hidden}>`
      : key + (kind === "open" ? text[entry.from] : `<${hidden}>${comma}`);
  });
}

const names = fc.oneof(fc.constantFrom("a", "b", "*", "$", "0", "a.b", '"', "\\", "é"), fc.string());
const { written } = fc.letrec<{ written: string }>((tie) => ({
  written: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom("1.10", "9007199254740993", "-0E+2", "null", '"\\u00e9\\/"', '"]},\\\\"'),
    fc.string().map((text) => JSON.stringify(text)),
    fc.array(tie("written"), { maxLength: 3 }).map((items) => `[${items}]`),
    fc
      .array(fc.tuple(names, tie("written")), { maxLength: 3 })
      .map((pairs) => `{${pairs.map(([name, value]) => `${JSON.stringify(name)}:${value}`)}}`),
  ),
}));

test("the JSON view has every token as it is written, and each line's path leads to it", () => {
  fc.assert(
    fc.property(written, (text) => {
      expect(shown(text).join("")).toBe(text);
      const spaced = JSON.stringify(JSON.parse(text), null, "\t");
      expect(shown(`\uFEFF${spaced}\n`).join("")).toBe(JSON.stringify(JSON.parse(text)));
      const json = new JsonText(text);
      for (const { path, entry } of linesOf(json, [], usualFolds, 1_000).lines.slice(1, -1)) {
        const found = [...json.at(stepsOf(path)!)].map((one) => json.slice(one));
        expect(found).toContain(json.slice(entry));
        const bytes = Buffer.from(text);
        const searched: string[] = [];
        someAtPath(
          bytes,
          parsePath(path)!,
          (from, to) => searched.push(bytes.toString("utf8", from, to)) < 0,
        );
        expect(searched).toEqual(found);
      }
    }),
  );
});

const marked = (text: string, ...conditions: Partial<Condition>[]): string[] =>
  marksIn(
    text,
    soughtIn(
      conditions.map((one) => ({ ...blank, ...one })),
      "value",
    ),
  ).map(({ from, to }) => text.slice(from, to));

test("a large or deep value has few lines, and those lead to the match", () => {
  const items = Array.from({ length: 20_000 }, (_, at) => ({ n: { at } }));
  const text = JSON.stringify({ items });
  const lines = shown(text, marksIn(text, [{ ...blank, text: "15000" }]));
  expect(lines.slice(-9).join("")).toBe('<14999>{"n":{"at":15000}},<4999>]}');
  expect(shown(text, [], { ...usualFolds, areOpen: false })).toEqual(["{", '"items":<20000>', "}"]);
  const deep = `${"[".repeat(200_000)}7${"]".repeat(200_000)}`;
  expect(viewsOf(Buffer.from(deep)).names[0]).toBe("json");
  expect(shown(deep)).toHaveLength(17);
  expect(shown(deep, marksIn(deep, [{ ...blank, text: "7" }]))).toHaveLength(1_000);
  const long = `${"🍵".repeat(50_000)}tea${"🍵".repeat(50_000)}`;
  const excerpts = excerptsOf(
    long,
    { from: 0, to: long.length },
    marksIn(long, [{ ...blank, text: "ea" }]),
    5,
  );
  expect(excerpts.map(({ from, to }) => long.slice(from, to).replace(/🍵+/gu, "…"))).toEqual(["…", "…tea…"]);
});

test("a mark is where a condition holds", () => {
  const text = '{"a":"Tea (x)","b":[1.0,20,"t\\u0065a"],"c":"tea"}';
  expect(marked(text, { text: "tea" })).toEqual(["tea"]);
  expect(marked(text, { text: "TEA", ignoresCase: true }, { text: "a (" })).toEqual(["Tea (", "tea"]);
  expect(marked(text, { text: "tea", isNot: true }, { field: "key", text: "tea" })).toEqual([]);
  expect(marked(text, { text: "54 65", isHex: true })).toEqual(["Te"]);
  const inList = { field: "json", name: "b[*]" } as const;
  expect(marked(text, { ...inList, text: "tea" })).toEqual(['"t\\u0065a"']);
  expect(marked(text, { ...inList, operator: "equals", text: "1" })).toEqual(["1.0"]);
  expect(marked(text, { ...inList, operator: "greater", text: "3" })).toEqual(["20"]);
  expect(marked(text, { field: "json", name: "c", operator: "exists" })).toEqual(['"c"']);
  expect(marked(text, { operator: "matches", text: "(?i)t[a-z]+" })).toEqual(["Tea", "tea"]);
  for (const slow of ["(a+)+b", "a*a*a*a*a*b", `${"a?".repeat(60)}${"a".repeat(60)}b`, "((a|a)?){40}b"])
    expect(marked("a".repeat(100_000), { operator: "matches", text: slow })).toEqual([]);
});

function rowOf(text: string) {
  const bytes = Buffer.from(text);
  const value = { size: bytes.length, base64: bytes.toString("base64", 0, 2_048) };
  return { partition: 0, offset: 0, timestamp: 0, key: null, value };
}

test("a field is missing only if the whole value lacks it", () => {
  const fields = fieldsOf('[["value","id"],["value",".id"],["value","a["],["value","z"],["header","h"]]');
  expect(fields.map(titleOf)).toEqual([".id", ".z", "header.h"]);
  expect(cellsOf(rowOf('{"id":1.10,"id":"x"}'), fields)).toEqual([{ json: '1.10, "x"' }, null, undefined]);
  const cut = rowOf(`{"id":1,"a b":[{"c":2}],"pad":"${"x".repeat(3_000)}","z":1}`);
  expect(cellsOf(cut, fields)).toEqual([undefined, undefined, undefined]);
  expect(suggestionsOf([cut, rowOf("[warn] x")]).map(titleOf)).toEqual([".id", '["a b"][*].c', ".pad"]);
  expect(textAt(new JsonText('["🍵🍵"]'), pathWith("", 0), 4)).toBe('"🍵…');
});

test("a link keeps its search, also one without the newer options", () => {
  const old = { from: "time", at: "5", where: '[["key","","equals","a",1]]' };
  expect(parametersOf(draftOf(new URLSearchParams(old))!)).toMatchObject(old);
  const conditions = [
    { ...blank, text: "a" },
    { ...blank, isOr: true },
    { ...blank, text: "b", isNot: true },
  ];
  const draft = { ...draftOf(new URLSearchParams())!, conditions, keyDecoder: "int64" as const };
  const given = Object.entries(parametersOf(draft)).filter(([, value]) => value !== null);
  expect(queryOf("t", 1, draftOf(new URLSearchParams(given as [string, string][]))!)).toMatchObject({
    selection: { keyDecoder: "int64", conditions: [{ text: "a" }, { text: "b", isOr: true, isNot: true }] },
  });
});

test("a byte order mark stays, and invalid UTF-8 opens as hex", () => {
  expect(viewsOf(Buffer.from("\uFEFF{}")).texts.text).toBe("\uFEFF{}");
  const binary = Buffer.from([0x61, 0xff]);
  expect(viewsOf(binary)).toMatchObject({ names: ["hex", "text"], isUtf8: false });
  expect(hexDump(binary)).toMatch(/^00000000 {2}61 ff +a\.$/);
});

test("a character at the cut does not make a line binary", () => {
  expect(lineOf(rowOf(`a${"é".repeat(2_000)}`).value)).toMatchObject({ form: "text", isCut: true });
});

test("a time that is shown reads back as the same instant, in every zone", () => {
  try {
    for (const zone of ["UTC", "America/St_Johns", "Africa/Monrovia", "Asia/Kathmandu", "Europe/Prague"]) {
      vi.stubEnv("TZ", zone);
      const times = fc.oneof(fc.integer({ min: 0, max: 2e12 }), fc.maxSafeNat());
      fc.assert(fc.property(times, (ms) => timeOf(moment(ms)) === ms));
    }
    expect(["00:30:00.007", "01:30:00.007"].map((at) => moment(Date.parse(`2025-10-26T${at}Z`)))).toEqual([
      "2025-10-26 02:30:00.007+02:00",
      "2025-10-26 02:30:00.007+01:00",
    ]);
  } finally {
    vi.unstubAllEnvs();
  }
});
