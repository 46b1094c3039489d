// core: the description of a state store: its entries, their codecs, and where they are restored from.
import type { Codec } from "../../client/core.ts";

export interface StoreSpec {
  readonly name: string;
  /**
   * "table": one entry per key. "windows": one per key and window start. "sessions" and "records": any number
   * per key, which the operator indexes itself.
   */
  readonly kind: "table" | "windows" | "sessions" | "records";
  readonly key: Codec<unknown, unknown>;
  readonly value: Codec<unknown, unknown>;
  /** The codec of another table's keys, if their bytes are part of this store's keys. */
  readonly embeddedKey?: Codec<unknown, unknown>;
  /** True if all entries stay in memory. Otherwise they are read from disk on demand. */
  readonly isResident: boolean;
  /** True if each entry holds the history of its key. */
  readonly isVersioned?: boolean;
  /**
   * True for an operator's own bookkeeping, which may start empty. It is not part of the topology's hash, so
   * instances of a release without it still share the tasks.
   */
  readonly isAuxiliary?: boolean;
  /** "own": the store has a changelog topic. A global table is loaded from the topic it names instead. */
  readonly changelog: "own" | { readonly topic: string };
  /**
   * The topic that an unversioned table is read from. If the application has consumed that topic
   * without writing this store's changelog, the store is seeded from it.
   */
  readonly sourceTopic?: string;
  /**
   * True if entries hold the value bytes of the source record unchanged. `value` is then the source's own
   * codec and is used only to decode.
   */
  readonly holdsSourceBytes?: boolean;
}
