// shell: writes changed high watermarks to their checkpoint, periodically and at the stop. A lost write does
// no harm: the replica starts with an older high watermark, and gets the current one from its leader.
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Partition } from "./partition.ts";
import type { HighWatermarkCheckpoint, TopicIdPartition } from "./replication-deps.ts";

/** Kafka: replica.high.watermark.checkpoint.interval.ms. */
const intervalMs = 5000;

export class HighWatermarkWriter {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #checkpoint: HighWatermarkCheckpoint;
  #changed = new Set<Partition>();
  #removed: TopicIdPartition[] = [];
  #lastMs: number;
  #writing: Promise<void> | null = null;

  constructor(clock: Clock, log: Log, checkpoint: HighWatermarkCheckpoint) {
    this.#clock = clock;
    this.#log = log;
    this.#checkpoint = checkpoint;
    this.#lastMs = clock.monotonicMs();
  }

  add(partition: Partition): void {
    this.#changed.add(partition);
  }

  remove(partition: Partition): void {
    this.#changed.delete(partition);
    this.#removed.push(partition.id);
  }

  tick(nowMs: number): void {
    if (nowMs - this.#lastMs < intervalMs || this.#writing !== null) return;
    this.#lastMs = nowMs;
    void this.#write();
  }

  async flush(): Promise<void> {
    await this.#writing;
    await this.#write();
  }

  async #write(): Promise<void> {
    if (this.#changed.size === 0 && this.#removed.length === 0) return;
    const changed = this.#changed;
    const removed = this.#removed;
    this.#changed = new Set();
    this.#removed = [];
    const entries = [...changed].map(({ id, lastingHighWatermark }) => ({
      topicId: id.topicId,
      partition: id.partition,
      highWatermark: lastingHighWatermark,
    }));
    this.#writing = this.#checkpoint.store(entries, removed).then(
      () => {
        this.#writing = null;
      },
      (error: unknown) => {
        this.#writing = null;
        const fields = { error: String(error), at: this.#clock.wallMs() };
        this.#log.warn(fields, "could not write the high watermark checkpoint");
        for (const partition of changed) this.#changed.add(partition);
        this.#removed.push(...removed);
      },
    );
    await this.#writing;
  }
}
