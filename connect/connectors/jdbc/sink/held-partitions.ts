// Partitions whose next record cannot be written until someone changes its table. Each is paused at that
// record and retried, while the others continue. Its earlier records are written first, because they may
// need the table as it is, for example a column under its old name.
import type { SinkContext } from "../../../connector.ts";
import type { Flag } from "../../../flags.ts";
import type { SinkRecord } from "../../../record.ts";
import { partitionQueue } from "./held-rows.ts";
import { kinds, TableProblem } from "./table-problem.ts";

const retryMs = 2_000;

type Apply = (records: readonly SinkRecord[]) => Promise<void>;
type Place = Pick<SinkRecord["origin"], "topic" | "partition">;

export class HeldPartitions {
  readonly #held = new Map<string, { readonly flag: Flag; readonly records: readonly SinkRecord[] }>();
  /** The topics whose records were tried since the flags were last updated. */
  readonly #tried = new Set<string>();
  #retryAtMs = 0;

  get isEmpty(): boolean {
    return this.#held.size === 0;
  }

  /** The offset of the first record that is held back, or Infinity. */
  start(place: Place): number {
    return this.#held.get(partitionQueue(place))?.records[0]?.origin.offset ?? Number.POSITIVE_INFINITY;
  }

  release(place: Place): void {
    if (this.#held.delete(partitionQueue(place))) this.#tried.add(place.topic);
  }

  /** Returns the records that it holds back. If `apply` throws TableProblem, it must have stored nothing. */
  async write(records: readonly SinkRecord[], apply: Apply): Promise<readonly SinkRecord[]> {
    const cuts = new Map<string, { readonly flag: Flag; readonly offset: number }>();
    const isDue = ({ origin }: SinkRecord): boolean =>
      origin.offset < (cuts.get(partitionQueue(origin))?.offset ?? this.start(origin));
    let due = this.isEmpty ? records : records.filter(isDue);
    while (due.length > 0) {
      try {
        await apply(due);
        break;
      } catch (error) {
        if (!(error instanceof TableProblem) || error.details.record === undefined) throw error;
        const { origin } = error.details.record;
        cuts.set(partitionQueue(origin), { flag: error.flag(origin.topic), offset: origin.offset });
        due = due.filter(isDue);
      }
    }
    for (const { origin } of records) this.#tried.add(origin.topic);
    const left = due === records ? [] : records.filter((record) => !isDue(record));
    for (const [key, own] of Map.groupBy(left, ({ origin }) => partitionQueue(origin))) {
      const earlier = this.#held.get(key);
      const all = own.concat(earlier?.records ?? []).sort((a, b) => a.origin.offset - b.origin.offset);
      this.#held.set(key, { flag: (cuts.get(key) ?? earlier!).flag, records: all });
    }
    return left;
  }

  /** Retries the partitions for at most a fifth of the time, and updates the flags. */
  async tick(apply: Apply, { flags, subscribes }: SinkContext): Promise<void> {
    const startMs = performance.now();
    for (const [key, held] of startMs < this.#retryAtMs ? [] : [...this.#held]) {
      this.#held.delete(key);
      await this.write(held.records, apply).catch((error: unknown) => {
        this.#held.set(key, held);
        throw error;
      });
      this.#retryAtMs = performance.now() + Math.max(retryMs, 4 * (performance.now() - startMs));
    }
    const current = new Map(this.#held.values().map(({ flag }) => [flag.id, flag]));
    for (const id of flags.ids) {
      const [kind, topic = ""] = id.split(":");
      if (current.has(id) || !kinds.some((own) => own === kind)) continue;
      if (this.#tried.has(topic) || subscribes?.(topic) === false) flags.clear(id);
    }
    this.#tried.clear();
    for (const flag of current.values()) flags.raise(flag);
  }
}
