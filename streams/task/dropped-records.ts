// core: counts the records that had no effect, by operator and reason, with one example of each.
import { messageOf } from "../../base/message-of.ts";
import type { DropReason } from "../topology/operator.ts";

export interface DroppedRecords {
  /** The name of the operator. */
  readonly step: string;
  readonly reason: DropReason;
  readonly count: number;
  /** The most recent of them. */
  readonly example: {
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
    readonly timestamp: number;
    /** The message of its failure; null if nothing failed. */
    readonly error: string | null;
  };
}

export class DropCounts {
  readonly #dropped = new Map<string, DroppedRecords>();

  add(
    step: string,
    reason: DropReason,
    record: Omit<DroppedRecords["example"], "error">,
    error: unknown = null,
  ): void {
    const id = `${reason} ${step}`;
    const { topic, partition, offset, timestamp } = record;
    const text = error === null ? null : messageOf(error);
    const example = { topic, partition, offset, timestamp, error: text };
    this.#dropped.set(id, { step, reason, count: (this.#dropped.get(id)?.count ?? 0) + 1, example });
  }

  get all(): DroppedRecords[] {
    return [...this.#dropped.values()];
  }
}
