// shell: the log cleaner of a broker. It compacts logs one at a time, those that the broker leads and those
// that it follows, the dirtiest first. When none is dirty enough it waits for log.cleaner.backoff.ms.
//
// The coordinators' topics have a cleaner of their own, which never queues behind a large log. It also rolls
// their segments early, because a failover takes as long as the new coordinator needs to read its log.
import type { MemoryBudget, MemoryShare } from "../../base/memory-budget.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Metrics } from "../../base/ports/metrics.ts";
import type { Random } from "../../base/ports/random.ts";
import { type CleaningReport, cleanLog, findCleanable } from "../../cluster/log/cleaning/clean-log.ts";
import {
  type Cleanable,
  type CompactionPolicy,
  isWorthCleaning,
} from "../../cluster/log/cleaning/cleanable.ts";
import type { CleaningExecutor } from "../../cluster/log/cleaning/cleaning-executor.ts";
import { mapBytesFor } from "../../cluster/log/cleaning/offset-map.ts";
import type { PartitionLog } from "../../cluster/log/partition-log.ts";
import { findTopic, type MetadataImage } from "../../cluster/metadata/image.ts";
import { isInternalTopic, offsetsTopic, transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import { BrokerError } from "../../proto/errors.ts";
import { dynamicText, isDefault, type TopicConfigs } from "../config/dynamic-settings.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { BrokerLogs } from "../storage/replica-logs.ts";

/** After checking this many logs, the cleaner pauses, so that other work can run. */
const logsPerTurn = 20;
const yieldMs = 1;
const internalBackoffMs = 500;
const internalRollBytes = 512 * 1024;
/** Room for about 160,000 keys. */
const internalMapBytes = 4 * 1024 * 1024;
const mapSetting = "log.cleaner.dedupe.buffer.size";

/** They may change while the broker runs. */
interface CleanerSettings {
  readonly backoffMs: number;
  /** Memory for keys, bytes. */
  readonly mapBytes: number;
  /** Read and written, together; 0: no limit. */
  readonly bytesPerSecond: number;
}

interface CleanerOptions {
  readonly env: {
    readonly clock: Clock;
    readonly random: Random;
    readonly log: Log;
    readonly metrics: Metrics;
  };
  readonly executor: CleaningExecutor;
  logs(): Iterable<{ readonly topicName: string; readonly log: PartitionLog }>;
  /** Null: the topic is not compacted. */
  policyOf(topicName: string): CompactionPolicy | null;
  settings(): CleanerSettings;
  readonly memory?: MemoryShare;
  /** Shared by the cleaners of a broker. */
  readonly metrics?: CleanerMetrics;
  /** True for the cleaner of the coordinators' topics. */
  readonly isInternal?: boolean;
}

export function nodeCleaners(deps: {
  readonly config: NodeConfig;
  readonly env: Env;
  readonly executor: CleaningExecutor;
  readonly logs: BrokerLogs;
  readonly memory: MemoryBudget;
  readonly topicConfigs: TopicConfigs;
  image(): MetadataImage;
}): Cleaner[] {
  const { config, env, executor, logs, topicConfigs } = deps;
  if (!config.isBroker || !config.values.need("log.cleaner.enable")) return [];
  const read = (name: string): number => Number(dynamicText(config, deps.image(), name));
  const memory = deps.memory.of.compaction;
  const settings = (): CleanerSettings => ({
    backoffMs: read("log.cleaner.backoff.ms"),
    mapBytes: isDefault(config, deps.image(), mapSetting)
      ? Math.min(read(mapSetting), memory.bytes)
      : read(mapSetting),
    bytesPerSecond: read("log.cleaner.io.max.bytes.per.second"),
  });
  const policyOf = (topic: string): CompactionPolicy | null => topicConfigs.compaction(topic);
  const common = { env, executor, memory, policyOf, metrics: new CleanerMetrics(env.metrics) };
  return [
    new Cleaner({
      ...common,
      settings,
      logs: () => logs.opened().filter(({ topicName }) => !isInternalTopic(topicName)),
    }),
    new Cleaner({
      ...common,
      isInternal: true,
      logs: () =>
        logs.opened(
          [offsetsTopic, transactionsTopic].flatMap(
            (name) => findTopic(deps.image(), name)?.partitions ?? [],
          ),
        ),
      settings: () => {
        const { backoffMs, mapBytes, bytesPerSecond } = settings();
        return {
          backoffMs: Math.min(backoffMs, internalBackoffMs),
          mapBytes: Math.min(mapBytes, internalMapBytes),
          bytesPerSecond,
        };
      },
    }),
  ];
}

interface DirtyLog {
  readonly log: PartitionLog;
  readonly policy: CompactionPolicy;
  readonly cleanable: Cleanable;
}

export class Cleaner {
  readonly #options: CleanerOptions;
  readonly #metrics: CleanerMetrics;
  /** Logs with records that cannot be read. This process does not try them again. */
  readonly #uncleanable = new WeakSet<PartitionLog>();
  /** Logs to try again in the next round. */
  #skipped = new Set<PartitionLog>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: CleanerOptions) {
    this.#options = options;
    this.#metrics = options.metrics ?? new CleanerMetrics(options.env.metrics);
    this.#scheduleRound();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#options.executor.stop();
  }

  #scheduleRound(): void {
    const { env, settings } = this.#options;
    this.#timer = env.clock.after(settings().backoffMs, () => {
      this.#skipped = new Set();
      void this.#runRound();
    });
  }

  /** Cleans until no log is dirty enough. */
  async #runRound(): Promise<void> {
    for (;;) {
      const dirtiest = await this.#findDirtiest();
      if (this.#isStopped) return;
      if (dirtiest === null) break;
      await this.#clean(dirtiest);
      if (this.#isStopped) return;
    }
    this.#scheduleRound();
  }

  async #findDirtiest(): Promise<DirtyLog | null> {
    let best: DirtyLog | null = null;
    let maxRatio = 0;
    let uncleanable = 0;
    let count = 0;
    for (const { topicName, log } of [...this.#options.logs()]) {
      if (++count % logsPerTurn === 0) await this.#pause();
      if (this.#isStopped) return null;
      const policy = this.#options.policyOf(topicName);
      if (policy === null || log.isClosed) continue;
      if (this.#uncleanable.has(log)) uncleanable++;
      if (this.#uncleanable.has(log) || this.#skipped.has(log)) continue;
      const cleanable = findCleanable(log, policy);
      if (this.#options.isInternal) rollEarly(log, cleanable);
      maxRatio = Math.max(maxRatio, cleanable.dirtyRatio);
      if (!isWorthCleaning(cleanable, policy)) continue;
      if (best === null || comesBefore(cleanable, best.cleanable)) best = { log, policy, cleanable };
    }
    this.#metrics.setDirtiest(this, maxRatio, uncleanable);
    return best;
  }

  /** Never resolves if `stop` cancels the timer: the round then ends here. */
  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#timer = this.#options.env.clock.after(yieldMs, resolve);
    });
  }

  async #clean({ log, policy, cleanable }: DirtyLog): Promise<void> {
    const { executor, env } = this.#options;
    const { random } = env;
    const { mapBytes, bytesPerSecond } = this.#options.settings();
    const beganMs = env.clock.monotonicMs();
    executor.setRate(bytesPerSecond);
    const heldBytes = Math.min(mapBytes, mapBytesFor(cleanable.end - cleanable.firstDirty));
    this.#options.memory?.add(heldBytes);
    let report: CleaningReport;
    try {
      const secret = [random.uint32(), random.uint32(), random.uint32(), random.uint32()] as const;
      report = await cleanLog(log, { executor, policy, mapBytes, secret });
    } catch (error) {
      if (this.#isStopped) return;
      this.#skipped.add(log);
      // After a failure of the disk the directory logs the cause. After any other error the log is tried
      // again.
      const text =
        error instanceof BrokerError
          ? "compaction hit a disk error"
          : "compaction of a log failed unexpectedly";
      env.log.error({ log: log.folder.name, error: String(error) }, text);
      return;
    } finally {
      this.#options.memory?.add(-heldBytes);
    }
    if (this.#isStopped) return;
    const ms = Math.round(env.clock.monotonicMs() - beganMs);
    this.#metrics.addPass(report, ms);
    if (report.outcome !== "done" || report.cleanedEnd <= cleanable.firstDirty) this.#skipped.add(log);
    if (report.outcome === "unreadable") this.#uncleanable.add(log);
    this.#logReport(log, cleanable, report, ms);
  }

  #logReport(
    log: PartitionLog,
    { firstDirty, dirtyRatio }: Cleanable,
    report: CleaningReport,
    ms: number,
  ): void {
    const { outcome, what, cleanedEnd, keys, stats, ...sizes } = report;
    const { name } = log.folder;
    const { env } = this.#options;
    if (outcome === "unreadable") {
      env.log.error({ log: name, what }, "a log cannot be compacted: records in it cannot be read");
    } else if (outcome === "noRoom") {
      env.log.warn({ log: name, what }, "no room on the disk to compact a log; will retry");
    } else if (outcome === "changed") {
      env.log.debug({ log: name, what }, "a log changed during compaction; will retry");
    } else {
      const fields = {
        log: name,
        from: firstDirty,
        upTo: cleanedEnd,
        dirtyRatio: Math.round(100 * dirtyRatio) / 100,
        keys,
        ms,
        recordsBefore: stats.recordsRead,
        recordsAfter: stats.recordsKept,
        tombstonesGone: stats.tombstonesGone,
        withoutKey: stats.withoutKey,
        ...sizes,
      };
      env.log[this.#options.isInternal ? "debug" : "info"](fields, "compacted a log");
    }
  }
}

/** Segments that cannot be cleaned yet, for example behind an open transaction, must not pile up. */
function rollEarly(log: PartitionLog, { end }: Cleanable): void {
  const { size, baseOffset } = log.segments.at(-1)!;
  if (size < Math.min(internalRollBytes, log.config.segmentBytes / 2) || end < baseOffset) return;
  try {
    if (log.hasRoom(size, false)) log.tryRoll();
  } catch (error) {
    // The directory has failed, and has logged why.
    if (!(error instanceof BrokerError)) throw error;
  }
}

/** Overdue logs come first, then the dirtiest. Source: Kafka, grabFilthiestCompactedLog. */
function comesBefore(one: Cleanable, other: Cleanable): boolean {
  if (one.isOverdue !== other.isOverdue) return one.isOverdue;
  return one.dirtyRatio > other.dirtyRatio;
}

class CleanerMetrics {
  readonly #passes;
  readonly #records;
  readonly #bytesRead;
  readonly #bytesRemoved;
  readonly #passMs;
  readonly #dirtiest;
  readonly #uncleanable;
  readonly #found = new Map<Cleaner, { ratio: number; uncleanable: number }>();

  constructor(metrics: Metrics) {
    this.#passes = metrics.counter("ottla_log_cleaner_passes_total", "Compaction passes", ["outcome"]);
    this.#records = metrics.counter(
      "ottla_log_cleaner_records_removed_total",
      "Records removed by compaction",
      ["why"],
    );
    this.#bytesRead = metrics.counter("ottla_log_cleaner_bytes_read_total", "Bytes of segments rewritten");
    this.#bytesRemoved = metrics.counter(
      "ottla_log_cleaner_bytes_removed_total",
      "Bytes removed by compaction",
    );
    this.#passMs = metrics.histogram(
      "ottla_log_cleaner_pass_ms",
      "Duration of one compaction pass, ms",
      [10, 100, 1_000, 10_000, 60_000, 600_000],
    );
    this.#dirtiest = metrics.gauge(
      "kafka_log_logcleanermanager_max_dirty_percent",
      "Dirty part of the dirtiest compacted log, percent",
    );
    this.#uncleanable = metrics.gauge(
      "kafka_log_logcleanermanager_uncleanable_partitions_count",
      "Compacted logs that cannot be cleaned",
    );
  }

  setDirtiest(cleaner: Cleaner, ratio: number, uncleanable: number): void {
    const all = [...this.#found.set(cleaner, { ratio, uncleanable }).values()];
    this.#dirtiest.set(Math.round(100 * Math.max(...all.map((one) => one.ratio))));
    this.#uncleanable.set(all.reduce((sum, one) => sum + one.uncleanable, 0));
  }

  addPass({ outcome, stats, bytesBefore, bytesAfter }: CleaningReport, ms: number): void {
    const { recordsRead, recordsKept, tombstonesGone, withoutKey } = stats;
    this.#passes.add(1, { outcome });
    this.#passMs.observe(ms);
    this.#bytesRead.add(bytesBefore);
    this.#bytesRemoved.add(Math.max(0, bytesBefore - bytesAfter));
    this.#records.add(tombstonesGone, { why: "tombstone" });
    this.#records.add(withoutKey, { why: "without_key" });
    this.#records.add(recordsRead - recordsKept - tombstonesGone - withoutKey, { why: "superseded" });
  }
}
