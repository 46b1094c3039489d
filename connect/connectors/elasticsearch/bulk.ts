// The bulk API that Elasticsearch and OpenSearch share: a record's operation, and what its result means.
import { quoted } from "../../../base/quoted.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { parseJson } from "../../data/json-text.ts";
import { base64, Decimal, isObject, kindOf } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import type { SinkRecord } from "../../record.ts";
import type { ElasticsearchOptions } from "./options.ts";

const idBytesMax = 512;
const timestampMaxMs = 9e12;
/** How many versions a keyless record reserves. Each update of its document, by anyone, uses one. */
const versionsPerRecord = 1_000_000;

export interface Operation {
  readonly record: SinkRecord;
  readonly action: "index" | "update" | "delete";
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
  /** A field for which the record has only a placeholder, so that the document must exist already. */
  readonly lacks: string | undefined;
}

export function ignoresKey({ topic }: SinkRecord, options: ElasticsearchOptions): boolean {
  return options["key.ignore"] || options["topic.key.ignore"].includes(topic);
}

export function missingDocumentError(
  { record, lacks }: Pick<Operation, "record" | "lacks">,
  remedy: string,
): Error {
  return new ConfigError(
    `the record ${record.id} has only the placeholder of an unchanged TOAST value for ${quoted(lacks!)}. ` +
      `To continue, ${remedy}, or set unavailable.value.on.insert=omit. REPLICA IDENTITY FULL on the ` +
      "source table prevents this",
  );
}

/** Throws DataError or ConfigError. */
export function operationOf(
  record: SinkRecord,
  options: ElasticsearchOptions,
  isPlaceholder: (value: unknown) => boolean,
): Operation {
  const { value, origin } = record;
  const usesKey = record.key !== null && !ignoresKey(record, options);
  const id = usesKey ? idOf(record) : `${origin.topic}+${origin.partition}+${origin.offset}`;
  const index = options["index.name"].replaceAll("${topic}", () => record.topic.toLowerCase());
  const action = value === null ? "delete" : options["write.method"] === "upsert" ? "update" : "index";
  // A document without a key is a copy of one record, and replaces no value.
  const fields = usesKey && isObject(value) ? Object.entries(value) : [];
  const unavailable = fields.find(([, item]) => isPlaceholder(item))?.[0];
  const lacks = options["unavailable.value.on.insert"] === "fail" ? unavailable : undefined;
  if (lacks !== undefined && action === "index")
    throw missingDocumentError({ record, lacks }, "set write.method=upsert");
  const known =
    unavailable === undefined ? value : Object.fromEntries(fields.filter(([, item]) => !isPlaceholder(item)));
  const document = value === null ? null : jsonFormText(known, record.valueSchema);
  if (document?.startsWith("{") === false)
    throw new DataError(`a document must be an object, not ${kindOf(value)}`);
  if (action === "update") refuseLongDecimals(parseJson(document!), "");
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
  if (!usesKey) {
    // The version decreases as the timestamp grows. So a replay of this record is accepted, but a later
    // record at the same offset, from a recreated topic, is refused.
    const msLeft = BigInt(Math.max(1, timestampMaxMs - Math.max(0, record.timestamp ?? 0)));
    return { ...operation, version: msLeft * BigInt(versionsPerRecord), versionSource: "timestamp" };
  }
  // The server assigns the versions of upserts, so a delete between them cannot set its own version.
  if (options["write.method"] === "upsert") return operation;
  const own = ownVersion(record, options["external.version.header"]);
  if (own !== null) return { ...operation, version: own, versionSource: "header", isStrict: true };
  return { ...operation, version: BigInt(origin.offset) };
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
function refuseLongDecimals(json: unknown, path: string): void {
  if (json instanceof Decimal) {
    throw new DataError(`write.method=upsert would round the field ${quoted(path)}; cast it to a string`);
  }
  if (!Array.isArray(json) && !isObject(json)) return;
  for (const [name, item] of Object.entries(json))
    refuseLongDecimals(item, path === "" ? name : `${path}.${name}`);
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
  readonly _version?: number;
  readonly error?: BulkError;
}

export type Outcome =
  | { readonly kind: "stored" }
  | { readonly kind: "missing" }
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

/** Throws ConfigError if the version of a keyless record's document comes from another record. */
function checkSameRecord({ id, version, versionSource }: Operation, current: number): void {
  // A low version was assigned by the server, and says nothing about the record.
  if (versionSource !== "timestamp" || current < versionsPerRecord) return;
  if (Math.abs(current - Number(version)) < versionsPerRecord / 2) return;
  const problem = `the document ${id} holds a record from before the topic was recreated`;
  throw new ConfigError(`${problem}; set index.name to a new index, or delete the old one`, "index.name");
}

/** Throws ConfigError. */
export function outcomeOf(operation: Operation, { status, error, _version }: BulkItem): Outcome {
  if (error?.type === "document_missing_exception") return { kind: "missing" };
  checkSameRecord(operation, _version ?? 0);
  const isGone =
    operation.action === "delete" && (error === undefined || error.type === "index_not_found_exception");
  if ((status >= 200 && status < 300) || (status === 404 && isGone)) return { kind: "stored" };
  const reason = reasonOf(error);
  if (status === 409 && operation.version !== null && operation.action !== "update") {
    if (operation.versionSource === "header") return { kind: "stored" };
    const current = /current version \[(\d+)\]/.exec(reason)?.[1];
    if (current === undefined) return { kind: "refused", reason };
    checkSameRecord(operation, Number(current));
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
