// A key, value or header as it is typed, and the request that writes it. A part that was opened from
// a record and not changed is left out of the request, so that it keeps its bytes.
import { indentJson } from "../../../../base/indent-json.ts";
import type { Part, WholeRecord } from "../../server/records/rows.ts";
import type { SchemaChoice } from "../../server/records/topic-schemas.ts";
import { bytesOf } from "./views.ts";

export const forms = {
  schema: "JSON with a schema",
  text: "Text",
  escaped: "Text with escapes",
  hex: "Hex",
  base64: "Base64",
  null: "Null",
};

export type Form = keyof typeof forms;

export interface Typed {
  readonly form: Form;
  readonly text: string;
  /** For the form "schema". */
  readonly schema?: SchemaChoice | "own" | undefined;
  /** What was opened, and the text that it has in this form. */
  readonly opened?: { readonly part: Part | null; readonly text: string | null } | undefined;
}

export interface TypedHeader extends Typed {
  readonly name: string;
  /** Its index and name in the record that was opened. */
  readonly origin?: { readonly index: number; readonly name: string };
}

export interface TypedRecord {
  readonly key: Typed;
  readonly value: Typed;
  readonly headers: readonly TypedHeader[];
}

/** A text area turns a carriage return into a line feed, and hides the others. */
const hidden = /(?![\n\t])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

const escapeUnits = (text: string): string =>
  text.replace(/[\s\S]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);

/** Null if the form cannot show the part exactly. */
function textIn(form: Form, part: Part | null): string | null {
  if (part === null || form === "null") return part === null && form === "null" ? "" : null;
  if (form === "base64") return part.base64;
  if (form === "schema") {
    const json = part.decoded !== undefined && "json" in part.decoded ? part.decoded.json : null;
    return json && indentJson(json, Number.POSITIVE_INFINITY).text.replace(hidden, escapeUnits);
  }
  const bytes = bytesOf(part.base64);
  if (form === "hex") return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    if (form === "text") return text.search(hidden) < 0 ? text : null;
    return text.replaceAll("\\", "\\\\").replaceAll("\r", "\\r").replace(hidden, escapeUnits);
  } catch {
    return null;
  }
}

export function openPart(part: Part | null): Typed {
  const isBinary = part !== null && atob(part.base64).includes("\0");
  for (const form of ["null", "schema", "text", "escaped", "hex"] as const) {
    const text = form === "escaped" && isBinary ? null : textIn(form, part);
    if (text !== null)
      return { form, text, opened: { part, text }, ...(form === "schema" && { schema: "own" }) };
  }
  throw new Error("hex shows any bytes");
}

export function openRecord({ key, value, headers }: WholeRecord): TypedRecord {
  return {
    key: openPart(key),
    value: openPart(value),
    headers: headers.map(({ key: name, value }, index) => ({
      ...openPart(value),
      name,
      origin: { index, name },
    })),
  };
}

const isUnchanged = ({ text, opened }: Typed): boolean => text === opened?.text;

/** An unchanged part is shown again in the new form, where that is possible. Typed text stays as it is. */
export function inForm(typed: Typed, form: Form, schema: SchemaChoice | undefined): Typed {
  if (typed.opened === undefined) return { form, text: typed.text, schema: typed.schema ?? schema };
  const { part } = typed.opened;
  const shown = textIn(form, part);
  const text = shown !== null && (isUnchanged(typed) || typed.form === "null") ? shown : typed.text;
  const isOwn = form === "schema" && shown !== null;
  return { form, text, schema: isOwn ? "own" : schema, opened: { part, text: shown } };
}

/** The part is then encoded again, even if its text stays as it is. A Protobuf record keeps its message. */
export function withSchema(typed: Typed, choice: SchemaChoice): Typed {
  const part = typed.opened?.part ?? null;
  const message = part?.decoded !== undefined && "json" in part.decoded ? part.decoded.message : undefined;
  return { ...typed, schema: { ...choice, message }, opened: { part, text: null } };
}

function unescaped(text: string): string {
  const quoted = text.replace(/\\[\s\S]|["\n\t]/g, (one) =>
    one.length > 1 ? one : JSON.stringify(one).slice(1, -1),
  );
  return JSON.parse(`"${quoted}"`);
}

/** The fields of a record's line. Null if the text is not valid in its form. */
export function fieldsOf(name: "key" | "value", { form, text }: Typed): object | null {
  if (form === "null") return { [name]: null };
  if (form === "text" || form === "schema") return { [name]: text };
  const digits = text.replace(/\s/g, "");
  if (form === "hex" && (digits.length % 2 === 1 || /[^0-9a-f]/i.test(digits))) return null;
  try {
    if (form === "escaped") return { [name]: unescaped(text) };
    const binary =
      form === "hex"
        ? digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)))
        : atob(digits);
    return { [name]: btoa(binary), [`${name}Encoding`]: "base64" };
  } catch {
    return null;
  }
}

interface Request {
  /** The record of a write, or the changes of a copy. */
  readonly line: Record<string, unknown>;
  readonly keySchema?: Typed["schema"];
  readonly valueSchema?: Typed["schema"];
}

/** Null if a part is not valid in its form. */
export function requestOf(record: TypedRecord): Request | null {
  const line: Record<string, unknown> = {};
  const schemas: Record<string, Typed["schema"]> = {};
  for (const name of ["key", "value"] as const) {
    const typed = record[name];
    if (isUnchanged(typed)) continue;
    const fields = fieldsOf(name, typed);
    if (fields === null) return null;
    Object.assign(line, fields);
    if (typed.form === "schema") schemas[`${name}Schema`] = typed.schema;
  }
  const headers = record.headers.map((header) => {
    if (isUnchanged(header) && header.name === header.origin?.name) return header.origin.index;
    const fields = fieldsOf("value", header);
    return fields && { key: header.name, ...fields };
  });
  return headers.includes(null) ? null : { line: { ...line, headers }, ...schemas };
}
