// elasticsearch-sink writes records as documents to Elasticsearch or OpenSearch.
//
// A document's version is its record's offset. The index can hold a higher version for two reasons: another
// task has taken over the partition, or the offsets have restarted (a replay, a recreated topic, a key
// that moved to another partition). Only the partition's owner can commit, so a commit tells the two apart.
// The owner then writes the document under the version that it already has.

import { createHash, randomUUID } from "node:crypto";
import { quoted } from "../../../base/quoted.ts";
import { knowsRepeats } from "../../../base/repeated-rows.ts";
import { basicAuthorization } from "../../../base/text.ts";
import { type Problems, type Sink, type SinkContext, type SinkWriter, sink } from "../../connector.ts";
import { ConfigError, DataError, fullMessage, orElse, retriable } from "../../errors.ts";
import type { SinkRecord } from "../../record.ts";
import { failureText, type HttpRequest, parseUrl, send, shownUrl } from "../http/request.ts";
import { placeholderTest } from "../jdbc/sink/toast-placeholder.ts";
import { lostDelete, Tombstones } from "../tombstones.ts";
import {
  type BulkItem,
  bulkLines,
  ignoresKey,
  type Operation,
  type Outcome,
  operationOf,
  outcomeOf,
  withRemovals,
} from "./bulk.ts";
import { dataStreamOf } from "./data-streams.ts";
import { type ElasticsearchOptions, elasticsearchOptions } from "./options.ts";

const checkTimeoutMs = 5_000;

/** A GET request for the root of each server. Throws ConfigError. */
function serversOf(options: ElasticsearchOptions, signal: AbortSignal): HttpRequest[] {
  const urls = options["connection.url"].map((url) => parseUrl(url.replace(/\/?$/, "/"), "connection.url"));
  if (urls.length === 0) throw new ConfigError("connection.url contains no server address", "connection.url");
  const needsTls = options["elastic.security.protocol"]?.toUpperCase() === "SSL";
  if (needsTls && urls.some((url) => url.protocol !== "https:")) {
    const message = "with elastic.security.protocol=SSL, connection.url must use https";
    throw new ConfigError(message, "connection.url");
  }
  const headers = new Headers({ "content-type": "application/x-ndjson" });
  const { "connection.username": user, "connection.password": password } = options;
  const key = options["connection.api.key"]?.trim();
  if (key && (user !== null || !/^[\w+/=:-]+$/.test(key)))
    throw new ConfigError(
      "set either a valid connection.api.key or connection.username",
      "connection.api.key",
    );
  if (key) headers.set("authorization", `ApiKey ${key.includes(":") ? btoa(key) : key}`);
  if (user !== null) headers.set("authorization", basicAuthorization(user, password ?? ""));
  const timeoutMs = options["connection.timeout.ms"] + options["read.timeout.ms"];
  return urls.map((url) => ({ url, method: "GET", headers, signal, timeoutMs }));
}

function* inBulks(operations: readonly Operation[], options: ElasticsearchOptions): Generator<Operation[]> {
  const bytesMax = options["bulk.size.bytes"] < 0 ? Number.POSITIVE_INFINITY : options["bulk.size.bytes"];
  let bulk: Operation[] = [];
  let bytes = 0;
  const replaced = new Set<string>();
  for (const operation of operations) {
    const size = Buffer.byteLength(bulkLines(operation));
    // A replacement may have to be sent again with another version, which must happen before an update.
    const mustWait = operation.action === "update" && replaced.has(operation.id);
    if (bulk.length > 0 && (bulk.length >= options["batch.size"] || bytes + size > bytesMax || mustWait)) {
      yield bulk;
      bulk = [];
      bytes = 0;
      replaced.clear();
    }
    if (operation.action === "index") replaced.add(operation.id);
    bulk.push(operation);
    bytes += size;
  }
  if (bulk.length > 0) yield bulk;
}

const placeholderTestOf = (options: ElasticsearchOptions): ((value: unknown) => boolean) =>
  placeholderTest(options["unavailable.value.placeholder"], (bytes) =>
    createHash("md5").update(bytes).digest(),
  );

const partitionName = ({ topic, partition }: { topic: string; partition: number }): string =>
  `${topic}-${partition}`;

class ElasticsearchWriter implements SinkWriter {
  readonly #context: SinkContext<ElasticsearchOptions>;
  readonly #servers: readonly HttpRequest[];
  readonly #isPlaceholder: (value: unknown) => boolean;
  readonly #tombstones = new Tombstones();
  #server = 0;
  /** Where each partition continues in the write that is in progress, also if the write is retried. */
  readonly #writing = new Map<string, number>();
  /** Changes with each ownership check, so that there is something to commit. */
  #token = "";
  /** The topics that this task has been assigned. */
  readonly #topics = new Set<string>();
  /** The indexes that have been flagged as shared, so that a dismissed flag stays away. */
  readonly #shared = new Set<string>();

  constructor(context: SinkContext<ElasticsearchOptions>) {
    this.#context = context;
    this.#servers = serversOf(context.options, context.signal);
    this.#isPlaceholder = placeholderTestOf(context.options);
  }

  startOf(topic: string): null {
    this.#topics.add(topic);
    return null;
  }

  safe(topic: string, partition: number): number {
    return this.#writing.get(partitionName({ topic, partition })) ?? Number.POSITIVE_INFINITY;
  }

  note(): string {
    return this.#token;
  }

  release(topic: string, partition: number): void {
    this.#writing.delete(partitionName({ topic, partition }));
  }

  async write(all: readonly SinkRecord[]): Promise<void> {
    const records = all.filter(
      ({ origin }) => origin.offset >= (this.#writing.get(partitionName(origin)) ?? 0),
    );
    for (const { origin } of records.toReversed()) this.#writing.set(partitionName(origin), origin.offset);
    this.#checkSharedIndex(records);
    const operations: Operation[] = [];
    const deletes = this.#tombstones.deletesIn(records);
    for (const record of records) {
      const operation = await this.#operationOf(record, deletes.has(record));
      if (operation !== null) operations.push(...withRemovals(operation, this.#context.options));
    }
    for (const bulk of inBulks(operations, this.#context.options)) {
      const outdated = await this.#write(await this.#withCreations(bulk));
      if (outdated.length > 0) {
        await this.#confirmOwnership(outdated);
        if ((await this.#write(outdated)).length > 0)
          throw retriable("another writer is changing the same documents");
      }
      // Not the next offset, because a transform can turn one record into several.
      for (const { record } of bulk) this.#writing.set(partitionName(record.origin), record.origin.offset);
    }
    this.#writing.clear();
  }

  /** An update cannot set or check a version, so keyless upserts read it, and create what is missing. */
  async #withCreations(bulk: readonly Operation[]): Promise<readonly Operation[]> {
    const keyless = bulk.filter(({ action, version }) => action === "update" && version !== null);
    if (keyless.length === 0) return bulk;
    const outcomes = await this.#outcomesOf(keyless.map((it) => ({ ...it, document: null })));
    const taken = new Set(keyless.filter((_, at) => outcomes[at]!.kind === "taken"));
    if (taken.size > 0)
      return await this.#withCreations(bulk.map((it) => (taken.has(it) ? this.#moved(it) : it)));
    const missing = new Set(keyless.filter((_, at) => outcomes[at]!.kind === "missing"));
    // Only the first operation on a document creates it.
    const first = new Map([...missing].toReversed().map((it) => [`${it.index}/${it.id}`, it]));
    const creations = new Set(first.values());
    return bulk.map((it) => (creations.has(it) ? { ...it, action: "index", isStrict: true } : it));
  }

  /** Gives a keyless record an id of its own, because one from before the topic was recreated has its id. */
  #moved(operation: Operation): Operation {
    const { index, id, record } = operation;
    const { topic } = record.origin;
    const problem = `The topic ${topic} seems to be recreated, so ${index} has its old and new records.`;
    this.#context.flags.raise({ id: `recreated-topic:${topic}`, problem });
    return { ...operation, id: `${id}+${record.timestamp}` };
  }

  /** The document is written without the field for which its record has only a placeholder. */
  #incomplete(operation: Operation): Operation {
    const { record, lacks } = operation;
    const option = "unavailable.value.on.insert";
    const problem =
      `The record ${record.id} has only the placeholder of an unchanged TOAST value for ${quoted(lacks!)}, ` +
      "which its document cannot keep. Snapshot the source table to fill it. REPLICA IDENTITY FULL " +
      `prevents this, and ${option}=omit accepts it.`;
    if (this.#context.options[option] === "fail") throw new ConfigError(problem, option);
    this.#context.flags.raise({ id: `missing-values:${record.origin.topic}`, problem });
    return { ...operation, lacks: undefined };
  }

  /** Throws unless every outcome is about the document itself. */
  async #outcomesOf(bulk: readonly Operation[]): Promise<Outcome[]> {
    const outcomes = await this.#send(bulk);
    for (const [at, outcome] of outcomes.entries()) {
      if (outcome.kind === "transient")
        throw retriable(`the index ${bulk[at]!.index} is busy: ${outcome.reason}`);
      if (outcome.kind === "refused")
        throw new Error(`the index ${bulk[at]!.index} refuses writes: ${outcome.reason}`);
    }
    return outcomes;
  }

  /** Topics whose names differ only in case can overwrite each other's documents. */
  #checkSharedIndex(records: readonly SinkRecord[]): void {
    const { options, flags } = this.#context;
    if (!options["index.name"].includes("${topic}")) return;
    const keyed = records.filter((record) => record.key !== null && !ignoresKey(record, options));
    for (const topic of new Set(keyed.map((record) => record.topic)).intersection(this.#topics)) {
      const twin = [...this.#topics].find((it) => it !== topic && it.toLowerCase() === topic.toLowerCase());
      const index = topic.toLowerCase();
      if (twin === undefined || this.#shared.has(index)) continue;
      this.#shared.add(index);
      const problem =
        `The topics ${twin} and ${topic} have the same index, so equal keys overwrite each other. Give ` +
        "each a connector with its own index.name, or set index.name to one index for both.";
      flags.raise({ id: `shared-index:${index}`, problem });
    }
  }

  /** Null if the record is skipped. */
  async #operationOf(record: SinkRecord, isDelete: boolean): Promise<Operation | null> {
    const { options, reject, warn, flags, skipsBadRecords } = this.#context;
    if (record.value === null) {
      const given = options["behavior.on.null.values"];
      const behavior = given ?? (skipsBadRecords ? "fail" : "delete");
      if (behavior === "fail") await reject(record, "it is a tombstone; see behavior.on.null.values");
      if (behavior !== "delete") return null;
      if (record.key === null || ignoresKey(record, options)) {
        if (given !== null)
          warn(`tombstones in ${record.topic} delete nothing, because their key is missing or ignored`);
        else if (isDelete)
          flags.raise(
            lostDelete(
              record,
              "key.ignore or a data stream ignores its key",
              dataStreamOf(options) === null ? "delete" : "ignore",
            ),
          );
        return null;
      }
    }
    try {
      const operation = operationOf(record, options, this.#isPlaceholder);
      return operation.lacks !== undefined && operation.action === "index"
        ? this.#incomplete(operation)
        : operation;
    } catch (error) {
      if (!(error instanceof DataError)) throw error;
      if (options["drop.invalid.message"]) warn(`dropped a record of ${record.topic}: ${error.message}`);
      else await reject(record, error.message);
      return null;
    }
  }

  /**
   * Returns the last operation on each document whose version was too low, with the version that it needs.
   */
  async #write(bulk: readonly Operation[]): Promise<Operation[]> {
    const { options, reject, warn, flags } = this.#context;
    const outcomes = await this.#outcomesOf(bulk);
    const outdated = new Map<string, Operation>();
    // A replayed update finds no document if the deletion that follows it was written too.
    const missing = new Map<string, Operation[]>();
    const moved: Operation[] = [];
    for (const [at, outcome] of outcomes.entries()) {
      const operation = bulk[at]!;
      const name = `${operation.index}/${operation.id}`;
      if (outcome.kind === "stored") for (const unsettled of [outdated, missing]) unsettled.delete(name);
      else if (outcome.kind === "missing") missing.set(name, [...(missing.get(name) ?? []), operation]);
      else if (outcome.kind === "taken") moved.push(this.#moved(operation));
      else if (outcome.kind === "misplaced") {
        const problem = `${operation.index} is an index, because no data stream template matches it.`;
        flags.raise({ id: `no-data-stream:${operation.index}`, problem });
      } else if (outcome.kind === "outdated") outdated.set(name, { ...operation, version: outcome.current });
      else if (options["behavior.on.malformed.documents"] === "fail")
        await reject(operation.record, outcome.reason);
      else if (options["behavior.on.malformed.documents"] === "warn")
        warn(`skipped ${operation.record.id}: ${outcome.reason}`);
    }
    const again = [...[...missing.values()].flat().map((it) => this.#incomplete(it)), ...moved];
    return [...outdated.values(), ...(again.length === 0 ? [] : await this.#write(again))];
  }

  async #confirmOwnership(operations: readonly Operation[]): Promise<void> {
    const { commit, noteOf } = this.#context;
    this.#token = JSON.stringify({ ...knowsRepeats, token: randomUUID() });
    await commit();
    if (operations.every(({ record: { origin } }) => noteOf(origin.topic, origin.partition) === this.#token))
      return;
    throw retriable("the index has newer documents, and this task may have lost its partitions");
  }

  async #send(bulk: readonly Operation[]): Promise<Outcome[]> {
    const server = this.#servers[this.#server % this.#servers.length]!;
    const url = new URL("_bulk", server.url);
    const response = await send({ ...server, url, method: "POST", body: bulk.map(bulkLines).join("") }).catch(
      (error: unknown) => {
        this.#server++;
        throw error;
      },
    );
    if (response.status === 413) {
      if (bulk.length === 1) return [{ kind: "malformed", reason: failureText(response) }];
      const half = Math.ceil(bulk.length / 2);
      return [...(await this.#send(bulk.slice(0, half))), ...(await this.#send(bulk.slice(half)))];
    }
    if (!response.isOk) throw new Error(failureText(response));
    const items = orElse(() => itemsOf(response.body), null);
    if (items?.length !== bulk.length) {
      throw new Error(`${shownUrl(url)} did not return a result for each document. Is it a search server?`);
    }
    return items.map((item, at) => outcomeOf(bulk[at]!, item));
  }
}

function itemsOf(body: Buffer): BulkItem[] {
  const { items } = JSON.parse(body.toString("utf8")) as { items: Record<string, BulkItem>[] };
  return items.map((item) => Object.values(item)[0]!);
}

export const elasticsearchSink: Sink = sink({
  name: "elasticsearch-sink",
  help: "Writes records as documents to Elasticsearch or OpenSearch.",
  options: elasticsearchOptions,
  absorbsRepeat: (record, options) => !ignoresKey(record, options) || undefined,
  async check({ options, signal }): Promise<Problems> {
    try {
      dataStreamOf(options);
      const servers = serversOf(options, signal);
      const response = await Promise.any(
        servers.map((server) => send({ ...server, timeoutMs: checkTimeoutMs })),
      );
      // 403 is fine: writing does not need the privilege to read the root.
      const login = options["connection.api.key"] ? "connection.api.key" : "connection.username";
      return response.status === 401 ? { [login]: failureText(response) } : {};
    } catch (error) {
      if (error instanceof ConfigError) return { [error.option!]: error.message };
      return { "connection.url": fullMessage(error instanceof AggregateError ? error.errors[0] : error) };
    }
  },
  open: (context) => new ElasticsearchWriter(context),
  explain: (records, { options }) =>
    records.map((record) => {
      const deletes = (options["behavior.on.null.values"] ?? "delete") === "delete";
      if (record.value === null && (!deletes || record.key === null || ignoresKey(record, options)))
        return "nothing";
      try {
        const { action, index, id, document } = operationOf(record, options, placeholderTestOf(options));
        return `${action} ${index}/${id}  ${document ?? ""}`.trimEnd();
      } catch (error) {
        return `nothing: ${fullMessage(error)}`;
      }
    }),
});
