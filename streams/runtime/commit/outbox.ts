// shell: buffers the results and dead letters that tasks have written until the producer takes them. Some
// need a request to the cluster before they can be sent, which `prepare` makes.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { AdminClient } from "../../../client/shells.ts";
import type { StreamsDefinition } from "../../dsl/definition.ts";
import { internalName, matchPatterns, type Plan } from "../../plan/plan.ts";
import type { UndoLog } from "../../state/undo-log.ts";
import type { FailedRecord } from "../../task/task.ts";
import type { OutputRecord, OutputTopic } from "../../topology/operator.ts";
import type { StreamsSettings } from "../run-options.ts";
import { DynamicTopics } from "../topics/dynamic-topics.ts";
import { payloadBytesMax, type TopicLimits } from "../topics/record-limits.ts";
import { DeadLetters } from "./dead-letters.ts";
import { OutputBuffer } from "./output-buffer.ts";
import type { TopicOutput } from "./writes.ts";

/** Tasks pause when the buffer exceeds this size. */
const bytesMax = 32 * 1024 * 1024;
/** The memory that a record needs besides its key and value, roughly. */
const recordOverheadBytes = 250;

const unlimited: TopicLimits = { recordBytesMax: Number.POSITIVE_INFINITY, needsKey: false };

interface OutboxDeps {
  readonly env: ClientEnv;
  readonly admin: AdminClient;
  readonly app: StreamsDefinition;
  readonly settings: StreamsSettings;
  readonly plan: Plan;
  /** The limits of all topics except those that are chosen per record. */
  readonly limits: ReadonlyMap<string, TopicLimits>;
  /** See `Writes`. */
  waitsForCommit(topic: string): boolean;
}

interface OutputQueue {
  readonly outputs: TopicOutput[];
  bytes: number;
}

export class Outbox {
  readonly dynamic: DynamicTopics;
  readonly #buffer: OutputBuffer;
  readonly #limits: ReadonlyMap<string, TopicLimits>;
  readonly #deadLetters: DeadLetters;
  readonly #waitsForCommit: (topic: string) => boolean;
  readonly #early: OutputQueue = { outputs: [], bytes: 0 };
  readonly #forCommit: OutputQueue = { outputs: [], bytes: 0 };

  constructor({ env, admin, app, settings, plan, limits, waitsForCommit }: OutboxDeps) {
    this.#waitsForCommit = waitsForCommit;
    this.#limits = limits;
    this.#deadLetters = new DeadLetters({ clock: env.clock, admin, settings });
    this.dynamic = new DynamicTopics(
      env.clock,
      admin,
      (topic) => [...matchPatterns(app, [topic], settings.onError).values()].flat().length > 0,
      (topic) => {
        const isRead = plan.subTopologies.some(({ topics }) => topics.has(topic));
        if (!isRead || plan.internalTopics.length === 0) return;
        const text = `${topic} is chosen per record and read by this application, so windows and joins`;
        env.log.warn({ application: app.id }, `${text} cannot wait for its records; name it in to() instead`);
      },
    );
    this.#buffer = new OutputBuffer({
      nameOf: ({ name, isInternal }) => (isInternal ? internalName(plan.applicationId, name) : name),
      limitsOf: (topic) => limits.get(topic) ?? unlimited,
      wallMs: () => env.clock.wallMs(),
    });
  }

  /** The function throws StepError for a record that the topic would refuse. */
  writer(to: OutputTopic, undo: UndoLog): (record: OutputRecord) => void {
    const write = this.#buffer.writer(to, undo);
    if (to.isInternal || this.#limits.has(to.name)) return write;
    return (record) => {
      this.dynamic.check(to.name, record);
      write(record);
    };
  }

  /** How many bytes a key and value may have together. */
  payloadBytesMax(topic: string): number {
    return payloadBytesMax(this.#limits.get(topic) ?? unlimited);
  }

  deadLetter(failed: FailedRecord): void {
    this.#deadLetters.add(failed);
  }

  /** True if nothing that needs `prepare` has been written since its last call. */
  get isReady(): boolean {
    this.#collect();
    return this.#deadLetters.isEmpty && this.dynamic.isReady;
  }

  get isEmpty(): boolean {
    return this.isReady && this.#early.outputs.length + this.#forCommit.outputs.length === 0;
  }

  get isFull(): boolean {
    return this.#early.bytes + this.#forCommit.bytes > bytesMax;
  }

  /**
   * Creates dead-letter topics, and looks up topics that are written for the first time. Rejects if anything
   * cannot be written: the work since the last commit must not be committed then.
   */
  async prepare(): Promise<void> {
    this.#collect();
    await this.dynamic.verify(this.#early.outputs.concat(this.#forCommit.outputs));
    if (!this.#deadLetters.isEmpty) for (const output of await this.#deadLetters.take()) this.#add(output);
  }

  #collect(): void {
    for (const output of this.#buffer.take()) this.#add(output);
  }

  #add(output: TopicOutput): void {
    const queue = this.#waitsForCommit(output.topic) ? this.#forCommit : this.#early;
    queue.outputs.push(output);
    let bytes = 0;
    for (const { key, value, headers } of output.records) {
      bytes += recordOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0);
      if (headers === undefined || headers.length === 0) continue;
      for (const header of headers) bytes += header.value?.length ?? 0;
    }
    queue.bytes += bytes;
  }

  /** `isReady` must be true. */
  take(): TopicOutput[] {
    return [...takeFrom(this.#early), ...takeFrom(this.#forCommit)];
  }

  /** Like `take`, but leaves the records that wait for a commit. */
  takeEarly(): TopicOutput[] {
    return takeFrom(this.#early);
  }

  clear(): void {
    this.#buffer.clear();
    this.#deadLetters.clear();
    this.take();
  }
}

function takeFrom(queue: OutputQueue): TopicOutput[] {
  queue.bytes = 0;
  return queue.outputs.splice(0);
}
