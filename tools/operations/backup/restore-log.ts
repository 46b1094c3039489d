// shell: fills one partition of a read-only topic from a backup. Like a mirror, it stores no position: every
// append names the end of the log, so a restore may be killed or run twice.
import { Backoff } from "../../../base/backoff.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { describeProducers } from "../../../client/admin/open-transactions.ts";
import { brokerError, ClientError, hasBrokerCode, isRetriable } from "../../../client/errors.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { emptyBatch } from "../../../proto/batch/build.ts";
import { buildEndTransactionMarker, controlType } from "../../../proto/batch/control.ts";
import { batch, batchHeaderBytes, writeInt16 } from "../../../proto/batch/header.ts";
import { RecordCursor } from "../../../proto/batch/record-cursor.ts";
import { renewCrc } from "../../../proto/batch/walk.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { copiedId } from "../../../proto/producer-ids.ts";
import { type Archive, Damage, type LogPlace } from "./archive.ts";
import type { StoredPartition } from "./checkpoint.ts";
import type { Span } from "./stored-log.ts";

export interface LogRestoreDeps {
  readonly archive: Archive;
  readonly target: AdminCalls;
  /** Continues after a damaged object, instead of stopping at it. */
  readonly skipsDamage: boolean;
  onWarning(text: string): void;
}

/** Small objects are loaded several at a time, and appended together. */
const objectsPerLoad = 8;
const loadBytes = 2 * 1024 * 1024;
const appendBytes = 2 * 1024 * 1024;
const commitTimeoutMs = 10_000;
const patienceMs = 120_000;

export class LogRestore {
  readonly log: StoredPartition;
  /** By key. */
  readonly damage = new Map<string, Damage>();
  /** Where the target's log ends. */
  end: number;
  readonly #deps: LogRestoreDeps;
  readonly #place: LogPlace;
  readonly #at: TopicPartition & { readonly topicId: string };
  /** False while the target may not have committed all that it has. */
  #isCommitted: boolean;

  constructor(
    deps: LogRestoreDeps,
    from: { readonly place: LogPlace; readonly log: StoredPartition },
    to: TopicPartition & { readonly topicId: string; readonly end: number },
  ) {
    this.#deps = deps;
    this.#place = from.place;
    this.log = from.log;
    this.#at = to;
    this.end = to.end;
    this.#isCommitted = to.end === 0;
  }

  /** Resolves when the partition is whole, or has stopped at a damaged object. */
  async run(): Promise<void> {
    const { archive, target } = this.#deps;
    const { clock, random } = archive.env;
    const backoff = new Backoff({ baseMs: 100, maxMs: 2_000 }, random);
    let stuck: { end: number; sinceMs: number } | null = null;
    for (;;) {
      try {
        if (stuck !== null) await this.#append(-1, null);
        return await this.#copy();
      } catch (error) {
        // Another process has appended, or a new leader has less.
        const isMisaligned = hasBrokerCode(error, "OFFSET_OUT_OF_RANGE");
        if (stuck === null || this.end > stuck.end) stuck = { end: this.end, sinceMs: clock.monotonicMs() };
        if (!(isMisaligned || isRetriable(error)) || clock.monotonicMs() - stuck.sinceMs > patienceMs)
          throw error;
        this.#isCommitted = false;
        target.cluster.requestRefresh();
        await target.cluster.sleeper.sleep(backoff.nextMs());
      }
    }
  }

  async #copy(): Promise<void> {
    const { log } = this;
    const { codecs } = this.#deps.archive.env;
    const loads = this.#loads();
    for (let next = loads.next(); ; ) {
      const { done, value: loaded } = await next;
      if (done) break;
      next = loads.next();
      // It is awaited only after the append, which may fail first.
      next.catch(() => {});
      if (!(loaded instanceof Damage)) await this.#appendBatches(loaded);
      else if (!(await this.#passDamage(loaded))) return;
    }
    if (this.end < log.start) await this.#skipTo(log.start);
    // Compaction or damage has left a gap, whose offsets must not be used again.
    if (this.end < log.end) await this.#appendBatches(emptyBatch(codecs, log.end - 1, 0));
    if (!this.#isCommitted) await this.#append(this.end, null);
  }

  /** The batches from the target's end on, ready to be appended. */
  async *#loads(): AsyncGenerator<Uint8Array | Damage> {
    const { archive } = this.#deps;
    const spans: Span[] = [];
    const undone = new Set(this.log.undone);
    const place = this.#place;
    async function* flush(): AsyncGenerator<Uint8Array | Damage> {
      const loaded = await Promise.all(spans.splice(0).map((span) => archive.batches(place, span)));
      for (const one of loaded) if (!(one instanceof Damage)) prepare(one, undone, archive.env.codecs);
      const isWhole = loaded.every((one): one is Uint8Array => !(one instanceof Damage));
      yield* isWhole && loaded.length > 1 ? [Buffer.concat(loaded)] : loaded;
    }
    for await (const span of archive.walk(place, this.log, this.end)) {
      if (span instanceof Damage) {
        yield* flush();
        yield span;
      } else if (span.level === 0) {
        const bytes = spans.reduce((sum, one) => sum + one.bytes, span.bytes);
        if (bytes > loadBytes || spans.length === objectsPerLoad) yield* flush();
        spans.push(span);
      }
    }
    yield* flush();
  }

  /**
   * Returns whether to continue. The lost offsets may have held markers, so open transactions are aborted
   * there: otherwise they would share the outcome of their producers' next ones.
   */
  async #passDamage(damage: Damage): Promise<boolean> {
    const { archive, target, skipsDamage, onWarning } = this.#deps;
    // A later run continues beyond the gap, and will not see it.
    if (!this.damage.has(damage.key)) onWarning(damage.message);
    this.damage.set(damage.key, damage);
    if (!skipsDamage) return false;
    const { codecs, clock } = archive.env;
    const [described] = await describeProducers(target, [this.#at]);
    const open = described!.producers.filter(({ startOffset }) => startOffset >= 0);
    if (open.length > damage.held!.end - this.end)
      throw new Error(
        `${damage.message}, and cannot be skipped, because too many transactions are open there`,
      );
    const common = { codecs, timestamp: Math.floor(clock.wallMs()), isCommit: false };
    const markers = open.map(({ producerId, producerEpoch, coordinatorEpoch }, at) =>
      buildEndTransactionMarker({
        ...common,
        producerId,
        producerEpoch,
        coordinatorEpoch,
        baseOffset: this.end + at,
      }),
    );
    await this.#appendBatches(Buffer.concat(markers));
    return true;
  }

  /** Leaves out the batches that the target has, or that come before the log's start. */
  async #appendBatches(batches: Uint8Array): Promise<void> {
    const { start } = this.log;
    for (let from = 0; from < batches.length; ) {
      if (batch.nextOffset(batches, from) <= Math.max(this.end, start)) {
        from += batch.byteLength(batches, from);
        continue;
      }
      // A log can start within a batch, and batches are never split.
      await this.#skipTo(Math.min(start, batch.baseOffset(batches, from)));
      let to = from + batch.byteLength(batches, from);
      while (to < batches.length && to - from < appendBytes) to += batch.byteLength(batches, to);
      // After a long gap, the target takes only a part.
      await this.#append(this.end, batches.subarray(from, to));
    }
  }

  async #skipTo(offset: number): Promise<void> {
    while (this.end < offset) await this.#append(this.end, null, offset);
  }

  /** With `expectedEnd` -1, it only asks where the log ends. */
  async #append(
    expectedEnd: number,
    records: Uint8Array | null,
    logStartOffset = this.log.start,
  ): Promise<void> {
    const { cluster } = this.#deps.target;
    const { topic, topicId, partition } = this.#at;
    const what = `restore ${topic}-${partition}`;
    const leader = cluster.cache.partition(topic, partition)?.leader ?? -1;
    if (leader < 0) throw new ClientError("NO_LEADER", `${what}: it has no leader`);
    const write = { topicId, partition, expectedEnd, logStartOffset, records };
    const body = { timeoutMs: commitTimeoutMs, partitions: [write] };
    const response = await cluster.toBroker(leader, "produce", apis.MirrorAppend, body);
    const row = response.partitions[0];
    const { errorCode, errorMessage } = row ?? response;
    if (row === undefined || errorCode !== ErrorCode.NONE) throw brokerError(what, errorCode, errorMessage);
    this.end = row.logEndOffset;
    this.#isCommitted = expectedEnd >= 0;
  }
}

/**
 * Shifts the producer ids as a mirror does, and turns the commits that came after the checkpoint into aborts.
 */
function prepare(batches: Uint8Array, undone: ReadonlySet<number>, codecs: Codecs): void {
  for (let at = 0; at < batches.length; at += batch.byteLength(batches, at)) {
    const producerId = batch.producerId(batches, at);
    if (producerId < 0) continue;
    batch.setProducerId(batches, at, copiedId(producerId));
    if (undone.has(batch.baseOffset(batches, at)) && batch.isControl(batches, at)) {
      const marker = new RecordCursor(batches, at + batchHeaderBytes, at + batch.byteLength(batches, at));
      marker.next();
      writeInt16(marker.key()!, 2, controlType.abort);
    }
    renewCrc(batches, at, codecs);
  }
}
