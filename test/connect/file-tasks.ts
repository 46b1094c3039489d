// test: a source that a test polls by hand.

import { onTestFinished } from "vitest";
import type { Source, SourceOffset, SourceRecord } from "../../connect/connector.ts";
import { DataError } from "../../connect/errors.ts";
import { type Flag, unstoredFlags } from "../../connect/flags.ts";
import { configTexts, requireOptions } from "../../connect/options.ts";

export class PolledSource {
  offset: SourceOffset;
  readonly records: SourceRecord[] = [];
  readonly warnings = new Set<string>();
  /** Every flag that has been raised. `flags.ids` has those that still are. */
  readonly raised: Flag[] = [];
  readonly flags = unstoredFlags((_problem, flag) => void this.raised.push(flag));
  stalled: string | null = null;
  /** Whether offsets are reported as stored, at once. */
  stores = true;
  toleratesErrors = false;
  checkPath: (path: string) => void = () => {};
  readonly #source: Source;
  readonly #options: Readonly<Record<string, unknown>>;
  #stopping = new AbortController();

  constructor(source: Source, options: Readonly<Record<string, unknown>>, offset?: SourceOffset) {
    this.#source = source;
    this.#options = requireOptions(source.options, configTexts({ topic: "t", ...options }));
    this.offset = offset ?? source.definition.start;
    onTestFinished(() => this.#stopping.abort());
  }

  /** Only the offset survives. */
  restart(): void {
    this.#stopping.abort();
    this.#stopping = new AbortController();
    this.offset = JSON.parse(JSON.stringify(this.offset));
  }

  /** Calls `read` once, and returns the new values. `afterBatch` runs while the source is suspended. */
  async poll(afterBatch: (batch: readonly SourceRecord[]) => unknown = () => {}): Promise<unknown[]> {
    const before = this.records.length;
    const { signal } = this.#stopping;
    let listener: (offset: SourceOffset) => unknown = () => {};
    const reading = this.#source.definition.read({
      options: this.#options,
      offset: this.offset,
      partition: {},
      signal,
      log: () => {},
      warn: (message) => void this.warnings.add(message),
      stalled: (reason) => {
        this.stalled = reason;
      },
      flags: this.flags,
      checkPath: this.checkPath,
      onStored: (given) => {
        listener = given;
      },
      reject: (reason) => {
        if (!this.toleratesErrors) throw new DataError(reason);
        this.warnings.add(reason);
      },
    });
    for await (const item of reading) {
      const batch = [item].flat() as SourceRecord[];
      this.records.push(...batch.filter(({ value }) => value !== undefined));
      this.offset = batch.at(-1)?.offset ?? this.offset;
      if (this.stores) listener(this.offset);
      await afterBatch(batch);
      if (signal.aborted) break;
    }
    return this.records.slice(before).map(({ value }) => value);
  }
}
