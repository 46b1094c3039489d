// shell: tracks the limits of the topics that `to(fn)` chooses per record. Tasks run synchronously, so the
// first records for a topic are accepted unchecked and verified before they are sent. If the topic would
// reject one, the tasks restart from the last commit. The limits are then known, and the record goes to
// `onError`. The same happens when the producer finds that such a topic has been deleted.
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { hasClientCode, quote } from "../../../client/core.ts";
import type { AdminClient } from "../../../client/shells.ts";
import { StepError } from "../../errors.ts";
import type { OutputRecord } from "../../topology/operator.ts";
import type { TopicOutput } from "../commit/writes.ts";
import { findTopicLimits } from "./cluster-topics.ts";
import { refusalOf, type TopicLimits, timestampRefusalOf } from "./record-limits.ts";
import { checkVisible, listTopics } from "./topic-owners.ts";

/** A new topic takes a moment to reach all brokers, so it counts as missing only after several lookups. */
const lookups = 5;
const lookupRetryMs = 200;
/** How often missing topics are looked up again. */
const refreshMs = 2_000;

/** A record that was accepted unchecked cannot be written. */
export class RefusedOutputError extends Error {
  override readonly name = "RefusedOutputError";
}

/** A topic is missing. It may be one that was chosen per record. */
export class UnknownOutputError extends RefusedOutputError {
  override readonly cause: Error;

  constructor(cause: Error) {
    super(cause.message);
    this.cause = cause;
  }
}

export function isUnknownTopic(error: Error): boolean {
  return hasClientCode(hasClientCode(error, "TRANSACTION_ABORTED") ? error.cause : error, "UNKNOWN_TOPIC");
}

export class DynamicTopics {
  readonly #clock: Clock;
  readonly #admin: AdminClient;
  readonly #matchesPattern: (topic: string) => boolean;
  readonly #onChosen: (topic: string) => void;
  readonly #limits = new Map<string, TopicLimits & { readonly topicId: string }>();
  readonly #missing = new Set<string>();
  readonly #unverified = new Set<string>();
  #refreshAtMs = 0;

  constructor(
    clock: Clock,
    admin: AdminClient,
    matchesPattern: (topic: string) => boolean,
    onChosen: (topic: string) => void,
  ) {
    this.#onChosen = onChosen;
    this.#matchesPattern = matchesPattern;
    this.#clock = clock;
    this.#admin = admin;
  }

  get isReady(): boolean {
    return this.#unverified.size === 0;
  }

  get isUsed(): boolean {
    return this.#limits.size > 0;
  }

  /** Returns false if none of the verified topics has been deleted. */
  async forgetDeleted(): Promise<boolean> {
    const existing = await listTopics(this.#admin);
    const deleted = [...this.#limits].filter(
      ([name, { topicId }]) => existing.get(name)?.topicId !== topicId,
    );
    await checkVisible(
      this.#admin,
      deleted.map(([name]) => name).filter((name) => !existing.has(name)),
    );
    for (const [name] of deleted) {
      this.#limits.delete(name);
      if (!existing.has(name)) this.#missing.add(name);
    }
    return deleted.length > 0;
  }

  /** Throws StepError if the topic is known to refuse the record. */
  check(topic: string, record: OutputRecord): void {
    const refusal = this.#refusalOf(topic, record);
    if (refusal !== null) throw new StepError(`write to ${topic}`, new Error(refusal));
    if (this.#limits.has(topic) || this.#unverified.has(topic)) return;
    this.#unverified.add(topic);
    this.#onChosen(topic);
  }

  #refusalOf(topic: string, record: OutputRecord): string | null {
    const limits = this.#limits.get(topic);
    if (limits !== undefined)
      return refusalOf(limits, record) ?? timestampRefusalOf(limits, record.timestamp, this.#clock.wallMs());
    if (this.#matchesPattern(topic))
      return "the application reads this topic by pattern and would process its own output; narrow it";
    if (!this.#missing.has(topic)) return null;
    return `the topic ${quote(topic)} does not exist; create it, or correct the function given to to()`;
  }

  /** Rejects with RefusedOutputError if a record that was accepted unchecked does not fit its topic. */
  async verify(outputs: readonly TopicOutput[]): Promise<void> {
    this.#refreshMissing();
    if (this.isReady) return;
    const names = new Set(this.#unverified);
    let missing = await this.#lookUp([...names]);
    for (let lookup = 1; lookup < lookups && missing.length > 0; lookup++) {
      await sleep(this.#clock, lookupRetryMs);
      missing = await this.#lookUp(missing);
    }
    await checkVisible(this.#admin, missing);
    for (const name of missing) this.#missing.add(name);
    for (const name of names) this.#unverified.delete(name);
    for (const { topic, records } of outputs.filter((output) => names.has(output.topic))) {
      for (const record of records) {
        const refusal = this.#refusalOf(topic, record);
        if (refusal !== null) throw new RefusedOutputError(`write to ${topic}: ${refusal}`);
      }
    }
  }

  /** Runs in the background, so that a topic which is created later is found. */
  #refreshMissing(): void {
    if (this.#missing.size === 0 || this.#clock.monotonicMs() < this.#refreshAtMs) return;
    this.#refreshAtMs = Number.POSITIVE_INFINITY;
    const schedule = (): void => {
      this.#refreshAtMs = this.#clock.monotonicMs() + refreshMs;
    };
    this.#lookUp([...this.#missing]).then(schedule, schedule);
  }

  /** Returns the names that the cluster does not have. */
  async #lookUp(names: readonly string[]): Promise<string[]> {
    const existing = new Map((await this.#admin.listTopics()).map(({ name, topicId }) => [name, topicId]));
    const found = names.filter((name) => existing.has(name));
    const limitsOf = await findTopicLimits(this.#admin, found);
    for (const name of found) {
      this.#limits.set(name, { ...limitsOf(name), topicId: existing.get(name)! });
      this.#missing.delete(name);
    }
    return names.filter((name) => !existing.has(name));
  }
}
