// core: the flags of all connectors. They share the offset topic, because a standalone worker has no other.
// A flag's record looks like the offset of the source partition `{"ottla.flag": ID}`, so that the workers of
// Kafka Connect and of earlier releases ignore it.
import { isObject } from "../data/schema.ts";
import { orElse } from "../errors.ts";
import { offsetRecord, type SourceOffsetRecord } from "./offset-table.ts";

const idField = "ottla.flag";

export interface StoredFlag {
  readonly id: string;
  readonly problem: string;
  /** Read both with `remediesOf`, because release 0.5 stored only `repair`. */
  readonly repair: string;
  readonly dismiss?: string;
  /** When it was raised, in ISO 8601. */
  readonly since: string;
  /** Set while it keeps the connector's tasks from running, under `errors.stop.on.flag`. */
  readonly stops?: true;
  /** The option that settles it, and the value that the option had when the flag was raised. */
  readonly option?: readonly [name: string, value: string | null];
}

/** A null flag makes a tombstone. */
export function flagRecord(connector: string, id: string, flag: StoredFlag | null): SourceOffsetRecord {
  return offsetRecord(connector, { [idField]: id }, flag && { ...flag });
}

export class FlagTable {
  readonly #flags = new Map<string, Map<string, StoredFlag>>();

  /** Returns false if the record is not a flag. */
  apply(key: string, value: string | null): boolean {
    const parts: unknown = key.includes(idField) && orElse(() => JSON.parse(key), null);
    const [connector, partition] = Array.isArray(parts) ? parts : [];
    const id = isObject(partition) && partition[idField];
    if (typeof connector !== "string" || typeof id !== "string") return false;
    const flags = this.#flags.get(connector) ?? new Map();
    const flag: unknown = orElse(() => JSON.parse(value ?? "null"), null);
    if (isObject(flag)) flags.set(id, { ...flag, id });
    else flags.delete(id);
    if (flags.size > 0) this.#flags.set(connector, flags);
    else this.#flags.delete(connector);
    return true;
  }

  has(connector: string, id: string): boolean {
    return this.#flags.get(connector)?.has(id) ?? false;
  }

  of(connector: string): StoredFlag[] {
    return [...(this.#flags.get(connector)?.values() ?? [])];
  }
}
