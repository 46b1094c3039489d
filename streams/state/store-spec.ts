// core: what a store of an operator keeps, and for how long.
import type { Codec } from "../../client/topics/codecs.ts";

export interface StoreSpec {
  readonly name: string;
  /**
   * "table": an entry for each key. "windows": one for each key and window, found by the start of the window.
   * "sessions" and "records" have any number of entries for a key; their operator finds them by itself.
   */
  readonly kind: "table" | "windows" | "sessions" | "records";
  readonly key: Codec<unknown, unknown>;
  readonly value: Codec<unknown, unknown>;
  /** All entries are in memory. Others are read from disk when they are needed. */
  readonly isResident: boolean;
  /**
   * Where its entries are restored from. "own": a changelog topic. A name: that topic has them already. Null:
   * nowhere, the entries are lost with the folder.
   */
  readonly changelog: "own" | { readonly topic: string } | null;
}
