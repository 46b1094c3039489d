// shell: reports what a consumer does on the channels `receive`, `process` and `commit`.
import type {
  CommitMessage,
  RecordsMessage,
  Scope,
  TraceChannel,
  TracedClient,
  TracedRecord,
  TraceMessage,
  Tracing,
} from "../../base/ports/tracing.ts";
import type { TopicPartition } from "../topic-partition.ts";

/** The records of one call of a handler. */
export type HandledRecords = Pick<RecordsMessage, "topic" | "partition" | "records" | "isBatch" | "newCount">;

/** Gets the scope of a handler's call, for the records that are written afterwards on its behalf. */
export interface ScopeHolder {
  scope?: Scope | null;
}

export class ConsumerTracer {
  readonly #tracing: Tracing;
  readonly #client: TracedClient;
  readonly #groupId: string | null;

  constructor(tracing: Tracing, client: TracedClient, groupId: string | null) {
    this.#tracing = tracing;
    this.#client = client;
    this.#groupId = groupId;
  }

  get tracesReceive(): boolean {
    return this.#tracing.receive.hasSubscribers;
  }

  get tracesProcess(): boolean {
    return this.#tracing.process.hasSubscribers;
  }

  get tracesCommit(): boolean {
    return this.#tracing.commit.hasSubscribers;
  }

  /** An iteration returns these records. They were fetched ahead, so the operation takes no time. */
  received({ topic, partition }: TopicPartition, given: readonly unknown[], isBatch: boolean): void {
    const records = given as readonly TracedRecord[];
    const message = this.#messageOf({ topic, partition, records, isBatch, newCount: records.length });
    this.#tracing.receive.start(message, ignore);
    this.#tracing.receive.end(message);
  }

  /** Settles like the handler. */
  process<Result>(
    handled: HandledRecords,
    holder: ScopeHolder,
    handler: () => Result,
  ): Promise<Awaited<Result>> {
    const message = this.#messageOf(handled);
    return traced(this.#tracing.process, message, () => {
      holder.scope = message.scope;
      return handler();
    });
  }

  /** A record fails before it reaches a handler. */
  undecodable(handled: HandledRecords, holder: ScopeHolder, error: unknown): void {
    const message = this.#messageOf(handled);
    this.#tracing.process.start(message, ignore);
    holder.scope = message.scope;
    message.error = error;
    this.#tracing.process.end(message);
  }

  /** Settles like `commit`. Without offsets there is nothing to report. */
  commit<Result>(
    { offsets, isAutomatic }: Pick<CommitMessage, "offsets" | "isAutomatic">,
    commit: () => Promise<Result>,
  ): Promise<Result> {
    if (offsets.length === 0) return commit();
    const message = { client: this.#client, groupId: this.#groupId!, offsets, isAutomatic, scope: null };
    return traced(this.#tracing.commit, message, commit);
  }

  #messageOf({ topic, partition, records, isBatch, newCount }: HandledRecords): RecordsMessage {
    const groupId = this.#groupId;
    return { client: this.#client, groupId, topic, partition, records, isBatch, newCount, scope: null };
  }
}

function ignore(): void {}

async function traced<Message extends TraceMessage, Result>(
  channel: TraceChannel<Message>,
  message: Message,
  work: () => Result,
): Promise<Awaited<Result>> {
  try {
    return await channel.start(message, work);
  } catch (error) {
    message.error = error;
    throw error;
  } finally {
    channel.end(message);
  }
}
