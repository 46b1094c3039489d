// shell: tables that an instance has as a whole. It reads their topics to the end before it starts, and then
// follows them.
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { GlobalTableSpec } from "../dsl/graph.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { TableStore } from "../state/table-store.ts";
import { UndoLog } from "../state/undo-log.ts";
import type { ReaderDeps } from "./changelog-reader.ts";

interface GlobalTablesPorts {
  /** A value cannot be decoded, so its entry stays as it was. */
  onInvalid(topic: string, offset: number, error: Error): void;
  onFailure(error: Error): void;
}

export class GlobalTables {
  readonly #deps: ReaderDeps;
  readonly #ports: GlobalTablesPorts;
  readonly #tables: ReadonlyMap<string, { readonly entries: TableStore; readonly undo: UndoLog }>;
  #consumer: ConsumerClient | null = null;
  #following: Promise<void> = Promise.resolve();

  constructor(deps: ReaderDeps, tables: readonly GlobalTableSpec[], ports: GlobalTablesPorts) {
    this.#deps = deps;
    this.#ports = ports;
    this.#tables = new Map(
      tables.map(({ topic, store }) => {
        const undo = new UndoLog();
        return [topic.name, { entries: new TableStore(store, undo, null), undo }];
      }),
    );
  }

  /** Resolves when the tables have all entries that are in their topics. */
  async start(): Promise<void> {
    if (this.#tables.size === 0) return;
    const { env, connection, isolation } = this.#deps;
    const consumer = new ConsumerClient(env, { ...connection, isolation, offsetReset: "earliest" });
    this.#consumer = consumer;
    await consumer.assign([...this.#tables.keys()].map((topic) => ({ topic })));
    for await (const record of consumer.readToEnd()) this.#set(record);
    this.#following = this.#follow(consumer).catch((error: Error) => this.#ports.onFailure(error));
  }

  async #follow(consumer: ConsumerClient): Promise<void> {
    for await (const { topic, records } of consumer.batches())
      for (const record of records) this.#set({ ...record, topic });
  }

  #set(record: {
    readonly topic: string;
    readonly offset: number;
    readonly timestamp: number;
    readonly key: Uint8Array | null;
    readonly value: Uint8Array | null;
  }): void {
    const { topic, offset, timestamp, key, value } = record;
    const { entries, undo } = this.#tables.get(topic)!;
    if (key === null) return;
    try {
      const { spec } = entries;
      entries.set(
        entries.find(spec.key.decode(key)),
        value === null ? null : spec.value.decode(value),
        timestamp,
      );
    } catch (error) {
      this.#ports.onInvalid(topic, offset, error as Error);
    }
    undo.clear();
    entries.dropChanges();
  }

  storeOf(spec: StoreSpec): TableStore {
    return [...this.#tables.values()].find(({ entries }) => entries.spec === spec)!.entries;
  }

  async close(): Promise<void> {
    await this.#consumer?.close();
    await this.#following;
  }
}
