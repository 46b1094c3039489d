// Turns what a user has typed or edited into the record to write, and warns if it could break consumers.
import type { PartName } from "../../../../base/formats/decoders.ts";
import { contentOfLine, type RecordContent } from "../../../../base/formats/record-line.ts";
import { readFrame, schemaIdHeaders, schemaKeyOf } from "../../../../proto/schemas/framing.ts";
import { RecordEncoder } from "../../../../registry/tools/record-encoder.ts";
import { flag, optional, refuse, type Shape } from "../input.ts";
import { ProblemError } from "../problem.ts";
import { isMasked } from "./config-records.ts";
import { choiceShape, type SchemaChoice, type TopicSchemas, writable } from "./topic-schemas.ts";

/** "own" is for an edit: the schema, message and framing of the original. */
const schemaShape: Shape<SchemaChoice | "own"> = (value, place) =>
  value === "own" ? value : choiceShape(value, place);

export const draftFields = {
  /** With a schema, the key or value is given as JSON text. */
  keySchema: optional(schemaShape),
  valueSchema: optional(schemaShape),
  /** Writes the record even if there are doubts. */
  isConfirmed: optional(flag),
};

interface Schemas {
  readonly keySchema?: SchemaChoice | "own" | undefined;
  readonly valueSchema?: SchemaChoice | "own" | undefined;
}

export interface Draft {
  readonly record: RecordContent;
  /** Why the record could mislead or stop the topic's consumers. */
  readonly doubts: readonly string[];
}

const parts = ["key", "value"] as const;

/** `line` has the form of `ottla produce --records`. */
export function contentOf(line: object): RecordContent {
  try {
    return contentOfLine(line);
  } catch (error) {
    throw new ProblemError("invalid", `The record cannot be written: ${(error as Error).message}.`);
  }
}

/**
 * `changes` is a line in which every field is optional, and a header may be the index of one of the
 * original's. What it leaves out keeps its bytes.
 */
export function changed(original: RecordContent, changes: Record<string, unknown>): RecordContent {
  if (isMasked(original))
    throw new ProblemError("denied", "A connector's configuration can hold secrets, so it is not copied.");
  const { headers: given = [...original.headers.keys()], ...rest } = changes;
  if (!Array.isArray(given)) refuse("changes.headers", "a list");
  const typed = contentOf({ value: null, ...rest });
  const headers = given.map((header: unknown) =>
    typeof header === "number"
      ? (original.headers[header] ?? refuse("changes.headers", "free of indexes that the record lacks"))
      : contentOf({ value: null, headers: [header] }).headers[0]!,
  );
  if (headers.some(({ keyBytes }) => keyBytes !== undefined)) {
    const remedy = "Rename or remove it with Edit and resend.";
    throw new ProblemError(
      "conflict",
      `A header's name is not UTF-8, so a copy would not be exact. ${remedy}`,
    );
  }
  const partOf = (part: PartName): Uint8Array | null => (part in changes ? typed : original)[part];
  return { key: partOf("key"), value: partOf("value"), headers };
}

/** `isInPlace`: the original is in the topic that is written to. */
export async function draftOf(
  given: RecordContent,
  chosen: Schemas,
  schemas: TopicSchemas,
  original: RecordContent | null,
  isInPlace = false,
): Promise<Draft> {
  let record = given;
  const doubts: string[] = [];
  for (const part of parts) {
    const choice = chosen[`${part}Schema`];
    if (choice === "own") record = await edited(record, part, original, schemas);
    else if (choice !== undefined) record = await encoded(record, part, choice, schemas);
    const doubt = await schemas.doubtAbout(record, part, isInPlace ? original : null);
    if (doubt !== null) doubts.push(doubt);
  }
  return { record, doubts };
}

function jsonOf(record: RecordContent, part: PartName): string {
  const bytes = record[part] ?? refuse(`The ${part}`, "JSON text, since it has a schema");
  const json = Buffer.from(bytes).toString();
  return Buffer.from(json).equals(bytes) ? json : refuse(`The ${part}`, "UTF-8, since it has a schema");
}

function explained<T>(start: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw new ProblemError("invalid", `${start}: ${(error as Error).message}.`);
  }
}

async function encoded(
  record: RecordContent,
  part: PartName,
  choice: SchemaChoice,
  schemas: TopicSchemas,
): Promise<RecordContent> {
  const json = jsonOf(record, part);
  const { key, stored, text } = await schemas.chosen(choice);
  const name = schemaIdHeaders[part];
  if (record.headers.some((header) => header.key === name))
    throw new ProblemError("invalid", `Remove the header ${name}. It would override the chosen schema.`);
  if (choice.message !== undefined && text.type !== "PROTOBUF")
    throw new ProblemError("invalid", `Only Protobuf has messages, but schema ${key} is ${text.type}.`);
  return explained(`The ${part} does not fit schema ${key}`, () => {
    const encoder = new RecordEncoder(text);
    if (!choice.isInHeader) return { ...record, [part]: encoder.encode(key, json, choice.message) };
    // Confluent's serializers put a guid into a header.
    const { header, bytes } = encoder.encodeApart(stored.guid ?? key, json, choice.message);
    return { ...record, [part]: bytes, headers: [...record.headers, { key: name, value: header }] };
  });
}

async function edited(
  record: RecordContent,
  part: PartName,
  original: RecordContent | null,
  schemas: TopicSchemas,
): Promise<RecordContent> {
  const json = jsonOf(record, part);
  if (original === null || !schemaKeyOf(original[part], part, original.headers))
    refuse(`${part}Schema`, `"own" only for a copy of a ${part} that has a schema`);
  const { key, payload } = readFrame(original[part]!, part, original.headers);
  const { text } = writable(await schemas.named(key), key);
  const edit = (): Uint8Array => new RecordEncoder(text).edit(original[part]!, payload, json, part);
  return { ...record, [part]: explained(`The ${part} cannot be written with schema ${key}`, edit) };
}
