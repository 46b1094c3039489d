// core: lets a decision that goes through many versions pause between them. The handler of the route is then
// run again on the same state, and skips what it has done.
import type { ParsedSchema } from "../formats/format.ts";
import type { SchemaError } from "../formats/schema-error.ts";
import type { Version } from "./state.ts";

export class Paused extends Error {}

export class Progress {
  /** The schema in the request. `flaw` is why it is acceptable only as an old or imported one. */
  candidate: { readonly parsed: ParsedSchema; readonly flaw: SchemaError | null } | null = null;
  readonly #results = { lookup: new Map<Version, unknown>(), comparison: new Map<Version, unknown>() };
  #shouldPause: () => boolean = () => false;
  #hasAdvanced = false;

  beginSlice(shouldPause: () => boolean): void {
    this.#shouldPause = shouldPause;
    this.#hasAdvanced = false;
  }

  /** Throws Paused, but not before the slice has done something new. */
  once<T>(task: "lookup" | "comparison", version: Version, work: () => T): T {
    const results = this.#results[task];
    if (results.has(version)) return results.get(version) as T;
    if (this.#hasAdvanced && this.#shouldPause()) throw new Paused();
    const result = work();
    results.set(version, result);
    this.#hasAdvanced = true;
    return result;
  }
}
