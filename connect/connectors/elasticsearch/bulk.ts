// core: the bulk API that Elasticsearch and OpenSearch share: a record's operation, and what its result
// means.
import { jsonFormText } from "../../data/json-form.ts";
import { parseJson } from "../../data/json-text.ts";
import { quoted } from "../../data/quoted.ts";
import { base64, Decimal, isObject, kindOf } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import type { SinkRecord } from "../../record.ts";
import type { ElasticsearchOptions } from "./options.ts";

const idBytesMax = 512;
const timestampMaxMs = 1e15;

export interface Operation {
  readonly record: SinkRecord;
  readonly action: "index" | "update" | "delete";
  readonly index: string;
  readonly id: string;
  /** JSON text. Null for a deletion. */
  readonly document: string | null;
  /** Keeps a task that has lost its partition from overwriting what its successor wrote. */
  readonly version: bigint | null;
  /** A version from the user's header is meant to skip older ones. */
  readonly versionSource: "offset" | "header" | "timestamp";
}

export function ignoresKey({ topic }: SinkRecord, options: ElasticsearchOptions): boolean {
  return options["key.ignore"] || options["topic.key.ignore"].includes(topic);
}

/** Throws DataError. */
export function operationOf(record: SinkRecord, options: ElasticsearchOptions): Operation {
  const { value, origin } = record;
  const usesKey = record.key !== null && !ignoresKey(record, options);
  const id = usesKey ? idOf(record) : `${origin.topic}+${origin.partition}+${origin.offset}`;
  const index = options["index.name"].replaceAll("${topic}", () => record.topic.toLowerCase());
  const action = value === null ? "delete" : options["write.method"] === "upsert" ? "update" : "index";
  const document = value === null ? null : jsonFormText(value, record.valueSchema);
  if (document?.startsWith("{") === false)
    throw new DataError(`a document must be an object, not ${kindOf(value)}`);
  if (action === "update") refuseLongDecimals(parseJson(document!), "");
  // The server assigns the versions of upserts, so a delete between them cannot set its own version.
  const operation = { record, action, index, id, document, version: null, versionSource: "offset" } as const;
  if (options["write.method"] === "upsert") return operation;
  if (!usesKey) {
    // It falls with time, so a replay passes, but a later record at the same offset is refused.
    const version = BigInt(Math.max(0, timestampMaxMs - (record.timestamp ?? 0)));
    return { ...operation, version, versionSource: "timestamp" };
  }
  const own = ownVersion(record, options["external.version.header"]);
  if (own !== null) return { ...operation, version: own, versionSource: "header" };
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

export function bulkLines({ action, index, id, document, version, versionSource }: Operation): string {
  const type = versionSource === "header" ? "external" : "external_gte";
  const versioning = version === null ? {} : { version, version_type: type };
  const head = `${jsonFormText({ [action]: { _index: index, _id: id, ...versioning } })}\n`;
  if (document === null) return head;
  return action === "update" ? `${head}{"doc":${document},"doc_as_upsert":true}\n` : `${head}${document}\n`;
}

export interface BulkError {
  readonly type?: string;
  readonly reason?: string;
  readonly caused_by?: BulkError;
}

export interface BulkItem {
  readonly status: number;
  readonly error?: BulkError;
}

export type Outcome =
  | { readonly kind: "stored" }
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

/** Throws ConfigError. */
export function outcomeOf(operation: Operation, { status, error }: BulkItem): Outcome {
  const isGone =
    operation.action === "delete" && (error === undefined || error.type === "index_not_found_exception");
  if ((status >= 200 && status < 300) || (status === 404 && isGone)) return { kind: "stored" };
  const reason = reasonOf(error);
  if (status === 409 && operation.version !== null) {
    if (operation.versionSource === "header") return { kind: "stored" };
    if (operation.versionSource === "timestamp") {
      const problem = `the document ${operation.id} holds a record from before the topic was recreated`;
      throw new ConfigError(`${problem}; set index.name to a new index, or delete the old one`, "index.name");
    }
    const current = /current version \[(\d+)\]/.exec(reason)?.[1];
    return current === undefined
      ? { kind: "refused", reason }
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
