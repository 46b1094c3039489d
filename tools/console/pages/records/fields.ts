// Fields as columns: how the URL holds them, which to suggest, and what a row's start says of them.
import { isJson, JsonText, pathWith, stepsOf, textAt } from "../../../../base/json-text.ts";
import type { Cell, RecordField } from "../../server/records/field-routes.ts";
import type { Part, Row } from "../../server/records/rows.ts";
import { bytesOf } from "./views.ts";

export const fieldsMax = 20;

export const isUsable = ({ part, name }: RecordField): boolean =>
  name.length <= 1_000 &&
  name.isWellFormed() &&
  (part === "header" || ((part === "key" || part === "value") && stepsOf(name) !== null));

/** No two fields, and none of the usual columns, have the same title. */
export function titleOf({ part, name }: RecordField): string {
  if (part === "header") return `header.${name}`;
  return `${part === "key" ? "key" : ""}${/^[.[]/.test(name) ? "" : "."}${name}`;
}

/** Leaves out what is damaged. */
export function fieldsOf(parameter: string): RecordField[] {
  try {
    const pairs: [RecordField["part"], unknown][] = JSON.parse(parameter);
    const fields = pairs.map(([part, name]) => ({ part, name: String(name) })).filter(isUsable);
    return [...new Map(fields.map((field) => [titleOf(field), field])).values()].slice(0, fieldsMax);
  } catch {
    return [];
  }
}

export const parameterOf = (fields: readonly RecordField[]): string =>
  fields.length === 0 ? "" : JSON.stringify(fields.map(({ part, name }) => [part, name]));

function startOf({ decoded, base64, size }: Part): { text: string; isCut: boolean } {
  if (decoded && "json" in decoded) return { text: decoded.json, isCut: !isJson(decoded.json) };
  const bytes = bytesOf(base64);
  return { text: new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes), isCut: bytes.length < size };
}

/** Undefined for a field of which the row has too little. */
export function cellsOf(row: Row, fields: readonly RecordField[]): (Cell | undefined)[] {
  const jsonOf = (name: "key" | "value"): JsonText | Cell | undefined => {
    const part = row[name];
    if (part === null || !fields.some((field) => field.part === name)) return null;
    const { text, isCut } = startOf(part);
    if (isCut) return undefined;
    if (isJson(text)) return new JsonText(text);
    return part.decoded && "problem" in part.decoded ? { problem: part.decoded.problem } : null;
  };
  const parts = { key: jsonOf("key"), value: jsonOf("value"), header: undefined };
  return fields.map(({ part, name }) => {
    const whole = parts[part];
    if (!(whole instanceof JsonText)) return whole;
    const json = textAt(whole, name, 300);
    return json === null ? null : { json };
  });
}

/** The paths of the plain values in these rows, the most frequent first. */
export function suggestionsOf(rows: readonly Row[]): RecordField[] {
  const found = new Map<string, { field: RecordField; rows: Set<Row> }>();
  for (const part of ["value", "key"] as const)
    for (const row of rows.slice(0, 100)) {
      const json = new JsonText(row[part] ? startOf(row[part]).text : "");
      const pending = /^\uFEFF?\s*(\{\s*"|\[\s*[-\d"[{])/.test(json.text)
        ? [{ entry: json.root, name: "" }]
        : [];
      for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
        const { entry, name } = next;
        if (name.length > 200) continue;
        for (const child of [...json.entries(entry)].reverse())
          pending.push({ entry: child, name: pathWith(name, child.key && json.stepOf(child)) });
        if (json.isContainer(entry)) continue;
        const field = { part, name };
        const known = found.get(titleOf(field)) ?? { field, rows: new Set() };
        found.set(titleOf(field), known);
        known.rows.add(row);
      }
    }
  return [...found.values()].sort((a, b) => b.rows.size - a.rows.size).map(({ field }) => field);
}
