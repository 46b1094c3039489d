// shell: the schemas that the entries of one replica use. They are fetched before the entries are stored, and
// saved in the same batch, so that a store never has to wait for the registry.
import { untilAborted } from "../../../base/with-timeout.ts";
import type { StoreSchemas } from "../../schemas/app-schemas.ts";
import type { KeptSchema } from "../../schemas/kept-schemas.ts";
import { plainKeyOf } from "../../state/entry.ts";
import type { DiskChange, StateDisk } from "../../state/state-disk.ts";
import { decodeJson, encodeJson, schemasKey } from "../../state/state-keys.ts";
import type { StoreSpec } from "../../state/store-spec.ts";

interface SavedSchemas {
  /** With another changelog they may come from another registry, whose ids mean something else. */
  readonly changelogId: string;
  readonly schemas: readonly KeptSchema[];
}

/** A key as it is in the changelog, and a value without its timestamp. */
export type EntryBytes = readonly [key: Uint8Array | null, value: Uint8Array | null];

/** Waits for the registry. Rejects if `signal` is aborted or the client is closed first. */
export async function fetchSchemas(
  schemas: StoreSchemas,
  spec: StoreSpec,
  entries: Iterable<EntryBytes>,
  signal?: AbortSignal,
): Promise<void> {
  const pending = new Set<Promise<void>>();
  const request = ([key, value]: EntryBytes): void => {
    if (key !== null) schemas.request("key", plainKeyOf(spec, key), pending);
    if (value !== null) schemas.request("value", value, pending);
  };
  for (const entry of entries) {
    // Once the schemas have arrived, requesting them again adds them to those that the store keeps.
    for (request(entry); pending.size > 0; request(entry)) {
      await untilAborted(signal, Promise.all(pending), () => signal?.throwIfAborted());
      pending.clear();
    }
  }
}

export class StoredSchemas {
  readonly #schemas: StoreSchemas;
  readonly #spec: StoreSpec;
  readonly #disk: StateDisk;
  readonly #key: Uint8Array;
  /** The changelog whose saved schemas have been read. */
  #changelogId: string | null = null;
  #savedCount = 0;

  constructor(schemas: StoreSchemas, spec: StoreSpec, disk: StateDisk, partition: number) {
    this.#schemas = schemas;
    this.#spec = spec;
    this.#disk = disk;
    this.#key = schemasKey(spec, partition);
  }

  /** The replica must have been checked against the changelog. */
  async fetch(changelogId: string, entries: Iterable<EntryBytes>, signal?: AbortSignal): Promise<void> {
    this.#readSaved(changelogId);
    await fetchSchemas(this.#schemas, this.#spec, entries, signal);
  }

  /** The saved schemas are being deleted. */
  forget(): void {
    this.#savedCount = 0;
  }

  #readSaved(changelogId: string): void {
    if (this.#changelogId === changelogId) return;
    this.#changelogId = changelogId;
    this.#savedCount = 0;
    const saved = decodeJson<SavedSchemas>(this.#disk.get(this.#key));
    if (saved?.changelogId !== changelogId) return;
    for (const source of this.#schemas.sources)
      for (const [key, schema] of saved.schemas) source.keep(key, schema);
  }

  /** What a batch with entries has to save too. */
  changes(changelogId: string): DiskChange[] {
    this.#readSaved(changelogId);
    const { sources } = this.#schemas;
    const count = sources.reduce((sum, { kept }) => sum + kept.size, 0);
    if (count === this.#savedCount) return [];
    this.#savedCount = count;
    const saved: SavedSchemas = {
      changelogId,
      schemas: [...new Map(sources.flatMap(({ kept }) => [...kept]))],
    };
    return [{ key: this.#key, value: encodeJson(saved) }];
  }
}
