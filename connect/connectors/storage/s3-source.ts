// s3-source, which turns the lines or Avro records of the objects in S3 into records.
// read-objects.ts explains its offset, in which an Avro record counts as a line.
import type { Readable } from "node:stream";
import { isDeepStrictEqual } from "node:util";
import { quoted } from "../../../base/quoted.ts";
import { type Source, type SourceContext, type SourceRecord, source } from "../../connector.ts";
import { parseJson } from "../../data/json-text.ts";
import type { Data } from "../../data/schema.ts";
import { ConfigError, DataError } from "../../errors.ts";
import { duration, ignored, integer, list, type OptionsOf, text, unsupported } from "../../options.ts";
import { javaPattern } from "../../transforms/java-pattern.ts";
import { charset } from "../files/format-options.ts";
import type { Line } from "../files/line-decoder.ts";
import { avroRecords } from "./avro-files.ts";
import { problemsOf } from "./file-layout.ts";
import { simpleName } from "./file-paths.ts";
import { objectLines } from "./object-lines.ts";
import {
  endSweep,
  fromNameOffset,
  missedCount,
  type ObjectOffset,
  startSweep,
  uploadsMax,
  visit,
} from "./read-objects.ts";
import { S3Bucket } from "./s3-bucket.ts";
import { bucketAddress, checkS3Options, openS3, s3Error, s3Options } from "./s3-client.ts";

const anyFolders = ignored("All objects are read, whatever their folders are called.");
const ownBatches = ignored("One task streams the objects one after the other.");
const hidesLoop = "If it is set, s3-sink does not check whether this source feeds it.";

const options = {
  ...s3Options,
  "topics.dir": text(
    "The prefix of the keys to read. End it with / to exclude folders with longer names.",
    "topics",
  ),
  topic: text("The topic. By default, the folder below topics.dir, as s3-sink names it.", null),
  "topic.regex.list": list(
    "Pairs of TOPIC:REGEX that route objects by their whole key. Others are skipped.",
    [],
  ),
  transforms: list(`Names of the transforms, in order. ${hidesLoop}`, []),
  "producer.override.bootstrap.servers": list(`Another cluster to write to. ${hidesLoop}`, []),
  "file.delim": text("s3-sink's file.delim, used to recognize and skip its key and header files.", "+"),
  "format.class": text("JsonFormat or StringFormat for lines, or AvroFormat.", "JsonFormat"),
  "file.encoding": charset("The encoding of objects without a byte order mark. By default, UTF-8."),
  "file.discovery.starting.timestamp": integer(
    "A new connector skips objects modified before this time, in milliseconds since 1970.",
    0,
  ),
  "poll.interval.ms": duration("Polling interval in milliseconds.", 60_000),
  "upload.duration.max.ms": duration(
    "How long after its modification time an object may appear, unless it is a multipart upload.",
    900_000,
  ),
  mode: ignored("Records are not restored to their original partitions.", "GENERIC"),
  "s3.poll.interval.ms": ignored("Use poll.interval.ms."),
  "behavior.on.error": ignored("Use errors.tolerance.", "fail"),
  "filename.regex": unsupported("Use topic.regex.list to select objects."),
  "directory.delim": unsupported("Folders are separated by slashes.", "/"),
  "file.metadata.headers.enable": ignored("Records have no headers.", "false"),
  "partitioner.class": anyFolders,
  "partition.*": anyFolders,
  "path.format": anyFolders,
  "timestamp.*": anyFolders,
  timezone: anyFolders,
  locale: anyFolders,
  "record.batch.max.size": ownBatches,
  "task.batch.size": ownBatches,
  "bucket.listing.max.objects.threshold": ignored("Listings are streamed, whatever their length."),
  "schema.cache.size": ignored("Schemas are not cached."),
  "format.json.schema.enable": unsupported("Each line is a value, without a schema.", "false"),
  "confluent.*": ignored("The connector needs no license."),
};

type Options = OptionsOf<typeof options>;
type Context = SourceContext<Options, ObjectOffset>;
type Records = SourceRecord<ObjectOffset>[];

/** Which objects are read, where they go, and how. */
interface Selection {
  readonly prefix: string;
  readonly isJson: boolean;
  readonly isAvro: boolean;
  readonly isWanted: (key: string) => boolean;
  /** Null if the object's folder cannot name a topic. */
  readonly topicOf: (key: string) => string | null;
}

function routesOf(given: Options): ((key: string) => string | null) | null {
  const routes = given["topic.regex.list"].map((route) => {
    const at = route.indexOf(":");
    if (at < 1) throw new ConfigError(`${quoted(route)} should be TOPIC:REGEX.`, "topic.regex.list");
    return { topic: route.slice(0, at), pattern: javaPattern(route.slice(at + 1), "topic.regex.list") };
  });
  if (routes.length > 0) return (key) => routes.find(({ pattern }) => pattern.test(key))?.topic ?? null;
  return given.topic ? () => given.topic : null;
}

/** Where Hadoop, Spark and Hive keep files until they copy them to their final keys. */
const stagingFolder = /(?:^|\/)(_temporary(?=\/)|\.spark-staging|\.hive-staging)[^/]*\//;

/** Throws ConfigError. */
function selectionOf(given: Options): Selection {
  checkS3Options(given);
  const format = /^(?:CloudStorage)?(Json|String|Avro)Format$/i.exec(simpleName(given["format.class"]))?.[1];
  if (format === undefined) {
    throw new ConfigError(
      "s3-source reads lines and Avro files. Set format.class to JsonFormat, StringFormat or AvroFormat.",
      "format.class",
    );
  }
  const routed = routesOf(given);
  // The files of keys and headers that s3-sink writes beside those of values.
  const delimiter = RegExp.escape(given["file.delim"]);
  const keysOrHeaders = new RegExp(`(?:${delimiter}\\d+){2}\\.(?:keys|headers)\\.\\w+(?:\\.gz)?$`);
  const folder = given["topics.dir"];
  // For topics that are named after folders, "topics" must not match "topics-old/".
  const prefix = routed !== null || folder === "" || folder.endsWith("/") ? folder : `${folder}/`;
  const ofFolder = (key: string): string | null =>
    /^\/*([\w.-]+)\//.exec(key.slice(prefix.length))?.[1] ?? null;
  const isStaged = (key: string): boolean => {
    const name = stagingFolder.exec(key.slice(prefix.length))?.[1];
    return name !== undefined && !given["topic.regex.list"].some((route) => route.includes(name));
  };
  const isWanted = (key: string): boolean =>
    !keysOrHeaders.test(key) && !isStaged(key) && routed?.(key) !== null;
  return {
    prefix,
    isJson: format.toLowerCase() === "json",
    isAvro: format.toLowerCase() === "avro",
    isWanted,
    topicOf: routed ?? ofFolder,
  };
}

/** Undefined for a blank line. Throws DataError. */
function lineValue({ text: line, isValid }: Line, isJson: boolean): unknown {
  if (!isValid) throw new DataError("has invalid bytes; set file.encoding if the object is not UTF-8");
  if ((isJson ? line.trim() : line) === "") return undefined;
  try {
    return isJson ? parseJson(line) : line;
  } catch (error) {
    throw new DataError(`is not JSON: ${(error as Error).message}`);
  }
}

/** One flag stands for all objects with the same kind of problem, and the warnings name each of them. */
function flagUnread({ warn, flags }: Context, kind: string, problem: string): void {
  warn(problem);
  flags.raise({ id: `unread-objects:${kind}`, problem });
}

/** Yields the rest of the object in `offset.reading`, and returns the offset after it. */
async function* readObject(
  context: Context,
  bucket: S3Bucket,
  { isWanted, topicOf, isJson, isAvro }: Selection,
  { reading, ...finished }: ObjectOffset,
): AsyncGenerator<Records, ObjectOffset> {
  if (reading === undefined) return finished;
  const { key, etag } = reading;
  const name = JSON.stringify(bucket.root + key);
  const topic = topicOf(key);
  const body = isWanted(key) && topic !== null ? await bucket.open(key, etag) : "excluded";
  if (typeof body === "string" || topic === null) {
    if (body === "archived" || (body === "deleted" && reading.lines > 0))
      flagUnread(
        context,
        body,
        `${name} was ${body} after ${reading.lines} lines were read. Upload it again.`,
      );
    else if (body !== "excluded") context.warn(`${name} was ${body} before it was read to the end.`);
    else if (isWanted(key))
      flagUnread(
        context,
        "topic",
        `${name} is not in a folder that can name a topic. Move it, or set topic and reset the offsets.`,
      );
    yield [{ offset: finished }];
    return finished;
  }
  async function* batches(stream: Readable): AsyncGenerator<readonly (Line | Data)[]> {
    // A failed download is retried, whereas invalid content would fail again.
    let failure: Error | null = null;
    const chunks = stream[Symbol.asyncIterator]();
    const next = () =>
      chunks.next().catch((error) => Promise.reject((failure = s3Error(`read ${name}`, error))));
    const bytes = { [Symbol.asyncIterator]: () => ({ next }) };
    try {
      yield* isAvro ? avroRecords(bytes) : objectLines(bytes, context.options["file.encoding"]);
    } catch (error) {
      if (failure !== null) throw failure;
      const problem = `${name} is skipped after ${lines} lines: ${(error as Error).message}`;
      const remedy = "Upload it again or, if a setting is wrong, correct that and reset the offsets";
      flagUnread(context, "invalid", `${problem}. ${remedy}.`);
    } finally {
      stream.destroy();
    }
  }
  let lines = 0;
  for await (const batch of batches(body)) {
    let records: Records = [];
    for (const line of batch) {
      if (++lines <= reading.lines) continue;
      const offset = { ...finished, reading: { key, etag, lines } };
      if ("schema" in line) {
        records.push({ topic, value: line.value, ...(line.schema && { valueSchema: line.schema }), offset });
        continue;
      }
      try {
        const value = lineValue(line, isJson);
        if (value !== undefined) records.push({ topic, value, offset });
      } catch (error) {
        // The lines before it go out first, because rejecting may end the task.
        if (records.length > 0) yield records;
        context.reject(`Line ${lines} of ${name} ${(error as Error).message}`);
        records = [{ offset }];
      }
    }
    if (records.length > 0) yield records;
  }
  yield [{ offset: finished }];
  return finished;
}

async function withSweep(
  context: Context,
  bucket: S3Bucket,
  prefix: string,
  offset: ObjectOffset,
): Promise<ObjectOffset> {
  const { uploads, timeMs } = await bucket.uploads(prefix);
  const horizonMs = timeMs - context.options["upload.duration.max.ms"];
  const slow = (uploads ?? []).filter(({ startedMs }) => startedMs < horizonMs);
  const risk = "A multipart upload that takes longer than upload.duration.max.ms is missed.";
  if (uploads === null) context.warn(`${risk} Grant s3:ListBucketMultipartUploads.`);
  if (slow.length > uploadsMax)
    context.warn(`${risk} Abort the abandoned uploads: there are over ${uploadsMax}.`);
  const keyIds = slow.sort((a, b) => b.startedMs - a.startedMs).map(({ keyId }) => keyId);
  return startSweep(offset, horizonMs, keyIds.slice(0, uploadsMax));
}

async function startingOffset(
  { offset, options: given, warn }: Context,
  bucket: S3Bucket,
): Promise<ObjectOffset> {
  if (offset.object === undefined) return { before: given["file.discovery.starting.timestamp"], ...offset };
  const last = await bucket.find(offset.object);
  if (last === null)
    warn(`${quoted(offset.object)} is gone, so all objects that sort before it count as read.`);
  return fromNameOffset(offset.object, offset.lines ?? 0, last, bucket.nowMs);
}

/**
 * Restarts the count of objects if the settings that select them have changed. Flags a new selection
 * that has old objects that would be skipped.
 */
async function withSelection(
  context: Context,
  bucket: S3Bucket,
  { prefix, isWanted }: Selection,
  offset: ObjectOffset,
): Promise<ObjectOffset> {
  const given = context.options;
  const selected = { routes: given["topic.regex.list"], since: given["file.discovery.starting.timestamp"] };
  if (isDeepStrictEqual(offset.selected, selected)) return offset;
  const { count: _count, sweep, ...rest } = offset;
  const passedMs = sweep?.horizon ?? offset.before ?? 0;
  const oldRoutes = offset.selected?.routes ?? [];
  const routed = oldRoutes.length > 0 ? routesOf({ ...given, "topic.regex.list": [...oldRoutes] }) : null;
  for await (const { key, modifiedMs } of routed === null ? [] : bucket.objects(prefix, undefined)) {
    if (modifiedMs < selected.since || modifiedMs >= passedMs || !isWanted(key) || routed?.(key)) continue;
    const problem = `The changed topic.regex.list selects old objects, such as ${quoted(key)}`;
    flagUnread(context, "routes", `${problem}, which are skipped. Create another connector for them.`);
    break;
  }
  if (sweep === undefined) return { ...rest, selected };
  const { counts: _counts, ...uncounted } = sweep;
  return { ...rest, selected, sweep: uncounted };
}

/** What an offset remembers besides its watermark. */
const listsOf = ({
  recent = {},
  uploads = {},
  sweep,
  reading,
  object,
  count,
  selected,
}: ObjectOffset): string => JSON.stringify([recent, uploads, sweep, reading, object, count, selected]);

/** Yields the unread objects in the rest of the listing, and returns the offset after them. */
async function* finishSweep(
  context: Context,
  bucket: S3Bucket,
  selection: Selection,
  start: ObjectOffset,
): AsyncGenerator<Records, ObjectOffset> {
  let offset = start;
  let hasRead = false;
  for await (const object of bucket.objects(selection.prefix, start.sweep?.after)) {
    const isCounted =
      selection.isWanted(object.key) &&
      object.modifiedMs >= context.options["file.discovery.starting.timestamp"];
    const visited = visit(offset, object, isCounted);
    if (!visited.isUnread) offset = visited.offset;
    else if (selection.isWanted(object.key)) {
      const reading = { key: object.key, etag: object.etag, lines: 0 };
      offset = yield* readObject(context, bucket, selection, { ...visited.offset, reading });
      hasRead = true;
    }
  }
  if (missedCount(offset) > 0) {
    const problem =
      `${missedCount(offset)} objects have appeared with a time before ${offset.before}, up to which all ` +
      "count as read. Raise upload.duration.max.ms. Then upload them again, or stop the connector and set " +
      'its offset to {"before": MILLISECONDS} to read all objects from that time on.';
    flagUnread(context, "late", problem);
  }
  offset = endSweep(offset);
  // An idle connector keeps its watermark instead of storing an offset at every poll.
  if (hasRead || listsOf(offset) !== listsOf(context.offset)) yield [{ offset }];
  return offset;
}

export const s3Source: Source = source({
  name: "s3-source",
  help: "Reads the lines or Avro records of the objects in S3.",
  options,
  start: {} as ObjectOffset,
  check: (context) => problemsOf(() => selectionOf(context.options)),
  partitions: (context) => [
    { bucket: context.options["s3.bucket.name"], folder: context.options["topics.dir"] },
  ],
  feed(given) {
    const reroutes = ["transforms", "topic.regex.list", "producer.override.bootstrap.servers"] as const;
    if (reroutes.some((option) => given[option].length > 0)) return null;
    const server = bucketAddress(given);
    const folder = given["topics.dir"];
    if (given.topic) return { server, table: folder, topic: given.topic };
    return { server, table: `${folder.replace(/[^/]$/, "$&/")}\${table}`, topic: `\${table}` };
  },
  async *read(context) {
    const selection = selectionOf(context.options);
    using s3 = await openS3(context.options, context.signal);
    const bucket = new S3Bucket(s3);
    let offset = await withSelection(context, bucket, selection, await startingOffset(context, bucket));
    offset = yield* readObject(context, bucket, selection, offset);
    if (offset.sweep !== undefined) offset = yield* finishSweep(context, bucket, selection, offset);
    offset = await withSweep(context, bucket, selection.prefix, offset);
    yield* finishSweep(context, bucket, selection, offset);
  },
});
