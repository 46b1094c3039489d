// shell: lets a fetched batch through once the schemas of all its records are loaded. Until then the
// partition's position stays before the batch, so no offset passes it, and other partitions continue. A seek
// or a rebalance drops the batch, like any other that was not handed out.
import { asError } from "../errors.ts";
import { type BoundTopics, hasSchemas, type PinnedTopic } from "../schemas/bound-topics.ts";
import type { AnyTopic } from "../topics/topic.ts";
import type { TakenBatch } from "./batch-buffer.ts";
import type { PartitionReader } from "./partition-reader.ts";

export interface ReadyBatch {
  readonly batch: TakenBatch;
  /** Decodes the records of this batch. */
  readonly topic: AnyTopic;
}

interface WaitingBatch extends ReadyBatch {
  readonly topic: PinnedTopic;
  /** The first record whose schemas may be missing. */
  index: number;
  /** The reader's version when the batch was taken. */
  version: number;
  outcome: "waiting" | "ready" | Error;
}

export class SchemaGate {
  readonly #topics: BoundTopics;
  readonly #wake: () => void;
  readonly #waiting = new WeakMap<PartitionReader, WaitingBatch>();

  /** `wake` is called when there may be a batch to take, or a partition to fetch. */
  constructor(topics: BoundTopics, wake: () => void) {
    this.#topics = topics;
    this.#wake = wake;
  }

  /**
   * Like `reader.take`. Also throws ClientError REGISTRY_UNAVAILABLE if waiting cannot help; the batch is
   * then fetched again.
   */
  take(reader: PartitionReader, topic: AnyTopic): ReadyBatch | null {
    if (reader.isWaiting && reader.failure === null) return this.#release(reader);
    const batch = reader.take();
    if (batch === null) return null;
    if (!hasSchemas(topic)) return { batch, topic };
    try {
      const pinned = this.#topics.bind(topic).pinned();
      const waiting: WaitingBatch = { batch, topic: pinned, index: 0, version: -1, outcome: "waiting" };
      const missing = nextMissing(waiting);
      if (missing === undefined) return waiting;
      waiting.version = reader.startWaiting(batch);
      this.#waiting.set(reader, waiting);
      void this.#load(reader, waiting, missing);
      return null;
    } catch (error) {
      reader.rewind();
      throw error;
    }
  }

  #release(reader: PartitionReader): ReadyBatch | null {
    const waiting = this.#waiting.get(reader)!;
    if (waiting.outcome === "waiting") return null;
    this.#waiting.delete(reader);
    reader.endWaiting();
    this.#wake();
    if (waiting.outcome === "ready") return waiting;
    reader.rewind();
    throw waiting.outcome;
  }

  /** One request at a time, because a batch of garbage can name as many ids as it has records. */
  async #load(reader: PartitionReader, waiting: WaitingBatch, first: Promise<void>): Promise<void> {
    try {
      for (let missing: Promise<void> | undefined = first; missing; missing = nextMissing(waiting)) {
        await missing;
        if (reader.version !== waiting.version) return;
      }
      waiting.outcome = "ready";
    } catch (error) {
      waiting.outcome = asError(error);
    }
    this.#wake();
  }
}

function nextMissing(waiting: WaitingBatch): Promise<void> | undefined {
  const { indexed } = waiting.batch;
  for (; waiting.index < indexed.length; waiting.index++) {
    const missing = waiting.topic.readyToDecode(indexed.at(waiting.index)!);
    if (missing !== undefined) return missing;
  }
  return undefined;
}
