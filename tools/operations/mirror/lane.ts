// shell: copies the partitions that one source broker and one target broker lead. A lane has connections of
// its own, so a slow broker delays only its partitions. It fetches while a few appends are in flight, and
// holds no other records.
import { messageOf } from "../../../base/message-of.ts";
import { zeroUuid } from "../../../base/uuid.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { listOffsetsAt } from "../../../client/cluster/list-offsets.ts";
import { FetchSessionHandler, topicIdsFrom } from "../../../client/consumer/fetch-session-handler.ts";
import { brokerError } from "../../../client/errors.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import type { MirrorEnds } from "./ends.ts";
import { findContinuing, findUndecidable } from "./open-ends.ts";
import type { LogState, PartitionCopy, Write } from "./partition-copy.ts";
import { mayHaveMissedTombstones } from "./topic-progress.ts";

export interface LaneDeps extends MirrorEnds {
  readonly signal: AbortSignal;
  fetchBytes(): number;
  /** Counts fetched bytes. Returns how long to pause, in ms. */
  throttle(bytes: number): number;
}

/** A partition in a request. The response counts only if the generation is still the same. */
interface Item {
  readonly copy: PartitionCopy;
  readonly generation: number;
}

type End = "source" | "target";

interface WriteItem<W = Write> extends Item {
  write: W & { readonly continuing?: number[] };
  /** True if the source may have removed markers from among the offsets of this write. */
  readonly isDoubtful?: boolean;
}

/** The target writes some while it syncs the others. */
const appendsInFlightMax = 4;
const pollMs = 500;
const idleMs = 50;
const commitTimeoutMs = 10_000;
const noRecords = new Uint8Array(0);

const itemOf = (copy: PartitionCopy): Item => ({ copy, generation: copy.generation });
const isCurrent = ({ copy, generation }: Item): boolean => copy.generation === generation;

export class Lane {
  /** Those that were served last are at the end, so that all take turns. */
  readonly copies = new Set<PartitionCopy>();
  readonly #deps: LaneDeps;
  readonly #brokers: Readonly<Record<End, number>>;
  readonly #session = new FetchSessionHandler();
  #isRunning = false;

  constructor(deps: LaneDeps, brokers: Record<End, number>) {
    this.#deps = deps;
    this.#brokers = brokers;
  }

  /** The lane runs until it has no partitions. */
  start(): void {
    if (!this.#isRunning) void this.#run();
  }

  async #run(): Promise<void> {
    const { env, signal } = this.#deps;
    this.#isRunning = true;
    const appending: Promise<void>[] = [];
    while (this.copies.size > 0 && !signal.aborted) {
      const nowMs = env.clock.monotonicMs();
      const due = [...this.copies].filter((one) => !one.isAligned && one.retryAtMs <= nowMs).map(itemOf);
      if (due.length > 0) await this.#align(due).catch((error) => this.#fail(due, "source", error));
      const aligned = [...this.copies].filter((one) => one.isAligned).map(itemOf);
      const writes = aligned.length === 0 ? [] : await this.#fetch(aligned);
      for (const item of writes.filter(({ isDoubtful }) => isDoubtful)) {
        await Promise.all(appending);
        if (isCurrent(item))
          await this.#checkOpen(item).catch((error) => this.#fail([item], "source", error));
      }
      if (appending.length === appendsInFlightMax) await appending.shift();
      appending.push(this.#append(writes.filter(isCurrent)));
      const bytes = writes.reduce((sum, { write }) => sum + (write.records?.length ?? 0), 0);
      const pauseMs = aligned.length === 0 ? idleMs : this.#deps.throttle(bytes);
      if (pauseMs > 0) await sleep(env.clock, pauseMs, signal);
    }
    this.#isRunning = false;
  }

  async #align(items: readonly Item[]): Promise<void> {
    const logs = await this.#toTarget(
      items.map((one) => ({
        ...one,
        write: { topicId: one.copy.topic.topicId, partition: one.copy.partition },
      })),
    );
    if (!items.some(isCurrent)) return;
    const starts = await this.#sourceOffsets(items, listOffsetsAt.earliest);
    const ends = await this.#sourceOffsets(items, listOffsetsAt.latest);
    const nowMs = this.#deps.env.clock.monotonicMs();
    for (const [at, item] of items.entries())
      if (isCurrent(item)) item.copy.align(logs[at]!, { start: starts[at]!, end: ends[at]! }, nowMs);
  }

  async #sourceOffsets(items: readonly Item[], timestamp: number): Promise<number[]> {
    const topics = [...Map.groupBy(items, ({ copy }) => copy.topic.name)].map(([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ copy }) => ({
        partitionIndex: copy.partition,
        currentLeaderEpoch: copy.sourceEpoch,
        timestamp,
      })),
    }));
    const { source, target } = this.#brokers;
    const body = { replicaId: -1, topics, timeoutMs: commitTimeoutMs };
    const response = await this.#deps.source.cluster.toBroker(
      source,
      `mirror ${target}`,
      apis.ListOffsets,
      body,
    );
    const rows = new Map(
      response.topics.flatMap(({ name, partitions }) =>
        partitions.map((row) => [`${name}-${row.partitionIndex}`, row]),
      ),
    );
    return items.map((item) => {
      const row = rows.get(`${item.copy.topic.name}-${item.copy.partition}`);
      const code =
        row?.errorCode || ((row?.offset ?? -1) < 0 ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.NONE);
      if (code !== ErrorCode.NONE) this.#fail([item], "source", brokerError("list offsets", code, row));
      return row?.offset ?? -1;
    });
  }

  /** Never rejects. */
  async #fetch(items: readonly Item[]): Promise<WriteItem[]> {
    const { env } = this.#deps;
    const sentMs = env.clock.monotonicMs();
    const results = await this.#requestFetch(items).catch((error) => {
      this.#session.failed();
      this.#fail(items, "source", error);
      return null;
    });
    const writes: WriteItem[] = [];
    for (const item of items) {
      const { copy } = item;
      const row = results?.of(copy.topic.name, copy.partition) ?? "missing";
      if (row === "missing" || !isCurrent(item)) continue;
      try {
        if (row !== "unchanged") {
          if (row.errorCode !== ErrorCode.NONE) throw brokerError("fetch", row.errorCode);
          copy.source = { start: row.logStartOffset, end: row.highWatermark };
        }
        const { compactions, topic } = copy;
        const write = copy.fetched(
          row === "unchanged" ? noRecords : (row.records ?? noRecords),
          sentMs,
          env.codecs,
        );
        if (write === null) continue;
        const isDoubtful =
          write.records === null
            ? copy.lacksRoom && write.end > write.expectedEnd
            : copy.compactions > compactions &&
              mayHaveMissedTombstones(topic.mirror, env.clock.wallMs(), topic.tombstoneMs);
        writes.push({ ...item, write, isDoubtful });
        if (this.copies.delete(copy)) this.copies.add(copy);
      } catch (error) {
        this.#fail([item], "source", error);
      }
    }
    return writes;
  }

  /** Null if the response says nothing about the partitions. */
  async #requestFetch(items: readonly Item[]): Promise<ReturnType<FetchSessionHandler["handleResponse"]>> {
    const maxBytes = this.#deps.fetchBytes();
    const wanted = items.map(({ copy: { topic, partition, sourceEpoch, fetchOffset } }) => ({
      topic: topic.name,
      topicId: topic.mirror.sourceTopicId,
      partition,
      currentLeaderEpoch: sourceEpoch,
      fetchOffset,
      partitionMaxBytes: maxBytes,
    }));
    const versions = wanted.some(({ topicId }) => topicId === zeroUuid) ? { max: topicIdsFrom - 1 } : {};
    const body = (version: number) => ({
      maxWaitMs: pollMs,
      minBytes: 1,
      maxBytes,
      ...this.#session.request(wanted, version),
    });
    const { source, target } = this.#brokers;
    const response = await this.#deps.source.cluster.toBroker(source, `mirror ${target}`, apis.Fetch, body, {
      versions,
    });
    if (response.errorCode !== ErrorCode.NONE) {
      if (this.#session.refused(response.errorCode)) return null;
      throw brokerError("fetch", response.errorCode);
    }
    const results = this.#session.handleResponse(response);
    return response.throttleTimeMs > 0 && response.responses.length === 0 ? null : results;
  }

  /** The earlier writes must be done, so that the target knows which transactions are open. */
  async #checkOpen(item: WriteItem): Promise<void> {
    const { copy, write } = item;
    const at = { topic: copy.topic.name, partition: copy.partition };
    if (write.records === null)
      item.write = { ...write, continuing: await findContinuing(this.#deps, at, write) };
    else if (copy.target.stable < write.expectedEnd) {
      const offset = await findUndecidable(this.#deps, at, write);
      const text = `it fell behind compaction, which hides how the transaction at offset ${offset} ended`;
      if (offset !== null && isCurrent(item)) copy.fail("certain", text, this.#deps.env.clock.monotonicMs());
    }
  }

  async #append(items: readonly WriteItem[]): Promise<void> {
    if (items.length === 0) return;
    const logs = await this.#toTarget(items);
    for (const [at, item] of items.entries()) if (isCurrent(item)) item.copy.appended(item.write, logs[at]!);
  }

  /** Never rejects: an item that has failed is no longer current. */
  async #toTarget(items: readonly WriteItem<Partial<Write>>[]): Promise<LogState[]> {
    const { source, target } = this.#brokers;
    const body = { timeoutMs: commitTimeoutMs, partitions: items.map(({ write }) => write) };
    try {
      const response = await this.#deps.target.cluster.toBroker(
        target,
        `mirror ${source}`,
        apis.MirrorAppend,
        body,
      );
      for (const [at, item] of items.entries()) {
        const { errorCode, errorMessage } = response.partitions[at] ?? response;
        if (errorCode === ErrorCode.NONE || !isCurrent(item)) continue;
        item.copy.lacksRoom ||= errorCode === ErrorCode.INVALID_TXN_STATE;
        this.#fail([item], "target", brokerError("append", errorCode, errorMessage));
        // Another process has copied these records.
        if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) item.copy.trouble = null;
      }
      return response.partitions;
    } catch (error) {
      this.#fail(items, "target", error);
      return [];
    }
  }

  #fail(items: readonly Item[], end: End, error: unknown): void {
    const nowMs = this.#deps.env.clock.monotonicMs();
    const text = `at the ${end}: ${messageOf(error)}`;
    for (const { copy } of items.filter(isCurrent)) copy.fail("transient", text, nowMs);
    this.#deps[end].cluster.requestRefresh();
  }
}
