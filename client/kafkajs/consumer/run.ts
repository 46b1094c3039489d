// One start of a consumer. It exists from the call of `run` on, so that a program can pause and seek while
// the consumer is still connecting.
import type { ConsumerRunConfig, Logger, TopicPartitions } from "kafkajs";
import { untilAborted } from "../../../base/with-timeout.ts";
import type { OffsetCommit } from "../../group/offset-commit.ts";
import { topicPartitionKey } from "../../topic-partition.ts";
import type { ConsumerParts } from "./consumer-parts.ts";
import { Pauses, type PauseTarget } from "./pauses.ts";
import { type RunControls, Runner } from "./runner.ts";

export class Run implements RunControls {
  readonly pauses = new Pauses();
  readonly seeks = new Map<string, number>();
  /** Resolves when the run is stopped, and rejects if it crashes. */
  readonly ended: Promise<void>;
  readonly #logger: Logger;
  readonly #stopped = new AbortController();
  /** Null if the run ends before it is connected. */
  readonly #started: Promise<Runner | null>;
  #runner: Runner | null = null;

  constructor(parts: ConsumerParts, config: ConsumerRunConfig) {
    this.#logger = parts.kafka.logger.namespace("ConsumerGroup");
    const started = this.#start(parts, config);
    this.#started = started.catch(() => null);
    this.ended = started.then((runner) => (runner?.isRunning ? runner.run() : undefined));
  }

  get isStopping(): boolean {
    return this.#stopped.signal.aborted;
  }

  async #start(parts: ConsumerParts, config: ConsumerRunConfig): Promise<Runner | null> {
    const { link, subscriptions } = parts;
    // As in kafkajs, a topic that is missing after a restart is created again if that is allowed. Errors
    // about topics are left to the native consumer.
    const loadTopics = (): unknown => link.topics([...subscriptions.keys()]).catch(() => {});
    await untilAborted(
      this.#stopped.signal,
      link.connect().then(() => this.isStopping || loadTopics()),
    );
    if (this.isStopping) return null;
    this.#runner = new Runner(parts, config, this);
    parts.events.emit("CONNECT");
    return this.#runner;
  }

  /** Resolves at the first join. Stays pending if the run ends before it has a runner. */
  async joined(): Promise<void> {
    await ((await this.#started)?.joined ?? new Promise(() => {}));
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#runner?.stop();
  }

  seek(target: OffsetCommit): void {
    if (this.#runner === null) this.seeks.set(topicPartitionKey(target), target.offset);
    else this.#runner.seek(target);
  }

  pause(targets: readonly PauseTarget[]): void {
    this.#logger.info(`Pausing fetching from ${targets.length} topics`, { topicPartitions: targets });
    for (const target of targets) this.pauses.add(target);
    this.#runner?.applyPauses();
  }

  resume(targets: readonly PauseTarget[]): void {
    this.#logger.info(`Resuming fetching from ${targets.length} topics`, { topicPartitions: targets });
    for (const target of targets) this.pauses.remove(target);
    this.#runner?.applyPauses();
  }

  paused(): TopicPartitions[] {
    return this.#runner?.paused() ?? [];
  }

  async commitOffsets(entries: readonly OffsetCommit[]): Promise<void> {
    await (this.#runner ?? (await this.#started))?.commitOffsets(entries);
  }
}
