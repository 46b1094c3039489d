// The bulk API that Elasticsearch and OpenSearch share: a record's operation, and what its result means.
import { hash } from "node:crypto";
import { quoted } from "../../../base/quoted.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { parseJson } from "../../data/json-text.ts";
import { base64, Decimal, isObject, kindOf } from "../../data/schema.ts";
import { DataError } from "../../errors.ts";
import type { SinkRecord } from "../../record.ts";
import { dataStreamOf, withTimestamp } from "./data-streams.ts";
import type { ElasticsearchOptions } from "./options.ts";

const hoisting = "check value.converter, or add HoistField$Value to transforms to give it a field";
const idBytesMax = 512;
const timestampMaxMs = 9e12;
/** How many versions a keyless record reserves. Each update of its document, by anyone, uses one. */
const versionsPerRecord = 1_000_000;

export interface Operation {
  readonly record: SinkRecord;
  readonly action: "index" | "update" | "delete" | "create";
  readonly index: string;
  readonly id: string;
  /** JSON text. Null for a deletion, and for an update that only reads the version. */
  readonly document: string | null;
  /** Keeps a task that has lost its partition from overwriting what its successor wrote. */
  readonly version: bigint | null;
  /** A version from the user's header is meant to skip older ones. */
  readonly versionSource: "offset" | "header" | "timestamp";
  /** A document with the same version is not replaced. */
  readonly isStrict?: boolean;
  /** A field for which the record has only a placeholder, so that an update needs an existing document. */
  readonly lacks: string | undefined;
}

export function ignoresKey({ topic }: SinkRecord, options: ElasticsearchOptions): boolean {
  // A data stream keeps every record, so a key that recurs cannot be its id.
  return (
    dataStreamOf(options) !== null || options["key.ignore"] || options["topic.key.ignore"].includes(topic)
  );
}

/** Throws DataError. */
export function operationOf(
  record: SinkRecord,
  options: ElasticsearchOptions,
  isPlaceholder: (value: unknown) => boolean,
): Operation {
  const { value, origin } = record;
  const usesKey = record.key !== null && !ignoresKey(record, options);
  const id = usesKey ? idOf(record) : `${origin.topic}+${origin.partition}+${origin.offset}`;
  const stream = dataStreamOf(options);
  const index = (stream ?? options["index.name"]).replaceAll("${topic}", () => record.topic.toLowerCase());
  // A document without a key is a copy of one record, and replaces no value.
  const fields = usesKey && isObject(value) ? Object.entries(value) : [];
  const unavailable = fields.find(([, item]) => isPlaceholder(item))?.[0];
  const lacks = options["unavailable.value.on.insert"] === "omit" ? undefined : unavailable;
  const known =
    unavailable === undefined ? value : Object.fromEntries(fields.filter(([, item]) => !isPlaceholder(item)));
  const document = value === null ? null : jsonFormText(known, record.valueSchema);
  if (document?.startsWith("{") === false)
    throw new DataError(`a document must be an object, not ${kindOf(value)}; ${hoisting}`);
  const action = document === null ? "delete" : writeAction(document, lacks !== undefined, options);
  const operation = {
    record,
    action,
    index,
    id,
    document,
    lacks,
    version: null,
    versionSource: "offset",
  } as const;
  if (stream !== null) {
    const stamped = withTimestamp(document!, options["data.stream.timestamp.field"], record.timestamp);
    // The digest tells a replay from another record at the same offset, as in a recreated topic.
    const unique = `${id}+${hash("sha256", stamped, "base64url").slice(0, 11)}`;
    return { ...operation, action: "create", id: unique, document: stamped };
  }
  if (!usesKey) {
    // The version decreases as the timestamp grows. So a replay of this record is accepted, but a later
    // record at the same offset, from a recreated topic, is refused.
    const msLeft = BigInt(Math.max(1, timestampMaxMs - Math.max(0, record.timestamp ?? 0)));
    return { ...operation, version: msLeft * BigInt(versionsPerRecord), versionSource: "timestamp" };
  }
  // The server assigns the versions of upserts, so a delete between them cannot set its own version.
  if (options["write.method"] === "upsert" || action === "update") return operation;
  const own = ownVersion(record, options["external.version.header"]);
  if (own !== null) return { ...operation, version: own, versionSource: "header", isStrict: true };
  return { ...operation, version: BigInt(origin.offset) };
}

/** An update keeps the value behind a placeholder, but cannot check a version. Throws DataError. */
function writeAction(
  document: string,
  hasPlaceholder: boolean,
  options: ElasticsearchOptions,
): "index" | "update" {
  const isUpsert = options["write.method"] === "upsert";
  const keepsValue =
    hasPlaceholder && (options["unavailable.value.on.insert"] ?? options["external.version.header"]) === null;
  if (!isUpsert && !keepsValue) return "index";
  const rounded = longDecimalIn(parseJson(document), "");
  if (rounded === undefined) return "update";
  if (!isUpsert) return "index";
  throw new DataError(`write.method=upsert would round the field ${quoted(rounded)}; cast it to a string`);
}

/** The server merges an update's objects, so one that stands in for a replacement removes them first. */
export function withRemovals(operation: Operation, options: ElasticsearchOptions): Operation[] {
  if (operation.action !== "update" || options["write.method"] === "upsert") return [operation];
  const objects = Object.entries(parseJson(operation.document!) as object).filter(([, it]) => isObject(it));
  const document = JSON.stringify(Object.fromEntries(objects.map(([name]) => [name, null])));
  return objects.length === 0 ? [operation] : [{ ...operation, document }, operation];
}

function idOf({ key, keySchema }: SinkRecord): string {
  const plain = key instanceof Uint8Array ? base64(key) : key;
  const id = typeof plain === "string" ? plain : jsonFormText(plain, keySchema);
  if (id !== "" && Buffer.byteLength(id) <= idBytesMax && id.isWellFormed()) return id;
  throw new DataError(
    `its key ${quoted(id)} cannot be a document's id, which is text of 1 to ${idBytesMax} bytes`,
  );
}

function ownVersion({ headers }: SinkRecord, name: string | null): bigint | null {
  const header = headers.findLast(({ key }) => key === name);
  if (header === undefined) return null;
  const text = String(header.value);
  if (/^\d{1,19}$/.test(text) && BigInt(text) < 2n ** 63n) return BigInt(text);
  throw new DataError(`its header ${name} is ${quoted(text)}, which is not a version number`);
}

/** To merge a document, the server parses it and writes it again, with every fraction as a double. */
function longDecimalIn(json: unknown, path: string): string | undefined {
  if (json instanceof Decimal) return path;
  return Object.entries(Array.isArray(json) || isObject(json) ? json : {})
    .map(([name, item]) => longDecimalIn(item, path === "" ? name : `${path}.${name}`))
    .find((found) => found !== undefined);
}

export function bulkLines({ action, index, id, document, version, isStrict, lacks }: Operation): string {
  const type = isStrict ? "external" : "external_gte";
  const versioning = version === null || action === "update" ? {} : { version, version_type: type };
  const head = `${jsonFormText({ [action]: { _index: index, _id: id, ...versioning } })}\n`;
  if (document === null) return action === "update" ? `${head}{"doc":{}}\n` : head;
  if (action !== "update") return `${head}${document}\n`;
  return `${head}{"doc":${document},"doc_as_upsert":${lacks === undefined}}\n`;
}

export interface BulkError {
  readonly type?: string;
  readonly reason?: string;
  readonly caused_by?: BulkError;
}

export interface BulkItem {
  readonly status: number;
  readonly _index?: string;
  readonly _version?: number;
  readonly error?: BulkError;
}

export type Outcome =
  | { readonly kind: "stored" }
  | { readonly kind: "missing" }
  /** Another record has the id. */
  | { readonly kind: "taken" }
  /** The document is stored, but in an index instead of a data stream. */
  | { readonly kind: "misplaced" }
  | { readonly kind: "outdated"; readonly current: bigint }
  | { readonly kind: "malformed" | "transient" | "refused"; readonly reason: string };

const malformedTypes = [
  "mapper_parsing_exception",
  "document_parsing_exception",
  "strict_dynamic_mapping_exception",
];
/** Most illegal arguments are about the index, such as an alias without a write index. These are not. */
const malformedArgument =
  /immense term|mapper \[.*\] (cannot be changed|of different type)|can't merge a non/;

function reasonOf(error: BulkError | undefined): string {
  if (error === undefined) return "no reason was given";
  const cause = error.caused_by === undefined ? "" : `; ${reasonOf(error.caused_by)}`;
  return `${error.type}: ${error.reason}${cause}`;
}

/** True if the version of a keyless record's document comes from another record. */
function isTaken({ version, versionSource }: Operation, current: number): boolean {
  // A low version was assigned by the server, and says nothing about the record.
  if (versionSource !== "timestamp" || current < versionsPerRecord) return false;
  return Math.abs(current - Number(version)) >= versionsPerRecord / 2;
}

export function outcomeOf(operation: Operation, { status, error, _index, _version }: BulkItem): Outcome {
  if (error?.type === "document_missing_exception") return { kind: "missing" };
  if (isTaken(operation, _version ?? 0)) return { kind: "taken" };
  if (operation.action === "create" && (status === 201 || status === 409))
    return { kind: _index === operation.index && status === 201 ? "misplaced" : "stored" };
  const isGone =
    operation.action === "delete" && (error === undefined || error.type === "index_not_found_exception");
  if ((status >= 200 && status < 300) || (status === 404 && isGone)) return { kind: "stored" };
  const reason = reasonOf(error);
  if (status === 409 && operation.version !== null && operation.action !== "update") {
    if (operation.versionSource === "header") return { kind: "stored" };
    const current = /current version \[(\d+)\]/.exec(reason)?.[1];
    if (current === undefined) return { kind: "refused", reason };
    if (isTaken(operation, Number(current))) return { kind: "taken" };
    return operation.isStrict
      ? { kind: "transient", reason }
      : { kind: "outdated", current: BigInt(current) };
  }
  if (status === 409 || status === 429 || status >= 500) return { kind: "transient", reason };
  const type = error?.type ?? "";
  const isMalformed =
    malformedTypes.includes(type) ||
    (type === "illegal_argument_exception" && malformedArgument.test(reason));
  // A full mapping refuses every new field, however good the document is.
  const isBadRecord = status === 400 && isMalformed && !reason.includes("Limit of total fields");
  return { kind: isBadRecord ? "malformed" : "refused", reason };
}
