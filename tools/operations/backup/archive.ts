// shell: reads and writes the objects of a backup, and verifies each one that it reads.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { ObjectStore } from "../../../base/ports/object-store.ts";
import { listAll } from "../../../base/retrying-store.ts";
import type { TopicPartition } from "../../../client/topic-partition.ts";
import { openObject, packJson, sealObject, unpackJson } from "../../../proto/object-format.ts";
import {
  type Checkpoint,
  checkpointsPrefix,
  isTimedId,
  logFolder,
  numberOf,
  numberText,
  type StoredTopic,
} from "./checkpoint.ts";
import type { Span, StoredLog } from "./stored-log.ts";

/** A partition, and the prefix of its keys. */
export interface LogPlace extends TopicPartition {
  readonly folder: string;
}

export function placeOf(topic: Pick<StoredTopic, "name" | "folder">, partition: number): LogPlace {
  return { topic: topic.name, partition, folder: logFolder(topic, partition) };
}

/** An object that is missing, or not as it was written. */
export class Damage extends Error {
  override readonly name = "Damage";
  readonly key: string;
  /** Null for a checkpoint or draft. */
  readonly held: (TopicPartition & Span) | null;

  constructor(url: string, key: string, state: string, held: Damage["held"]) {
    const offsets =
      held && `; it held offsets ${held.base} to ${held.end - 1} of ${held.topic}-${held.partition}`;
    super(`${url}${key} is ${state}${offsets ?? ""}`);
    this.key = key;
    this.held = held;
  }
}

/** Its methods return a Damage, and reject only if the store fails or the format is too new. */
export class Archive {
  readonly env: ClientEnv;
  readonly store: ObjectStore;

  /** `store` should retry by itself. */
  constructor(env: ClientEnv, store: ObjectStore) {
    this.env = env;
    this.store = store;
  }

  randomText(): string {
    return Buffer.from(this.env.random.bytes(6)).toString("hex");
  }

  /** The ids of the checkpoints or drafts from this number on, oldest first. */
  async ids(from = 0, prefix = checkpointsPrefix): Promise<string[]> {
    const ids: string[] = [];
    for await (const { key } of listAll(this.store, prefix, from > 0 ? prefix + numberText(from) : undefined))
      ids.push(key.slice(prefix.length));
    return ids.filter(isTimedId);
  }

  /** As `ids`, but rejects if there are none. */
  async requireIds(): Promise<string[]> {
    const ids = await this.ids();
    if (ids.length > 0) return ids;
    throw new Error(`${this.store.url} has no checkpoint. Check the URL, or start with \`ottla backup run\``);
  }

  /**
   * As `requireIds`, with one for each number. Of those that concurrent runs have written, it is the one from
   * which the next continues. The other may have come so late that its objects were pruned.
   */
  async lineage(): Promise<string[]> {
    const line: string[] = [];
    for (const same of [...Map.groupBy(await this.requireIds(), numberOf).values()].reverse()) {
      const next = same.length > 1 && line.length > 0 ? await this.checkpoint(line.at(-1)!) : null;
      const parentId = next instanceof Damage ? null : next?.parentId;
      line.push(same.find((id) => id === parentId) ?? same.at(-1)!);
    }
    return line.reverse();
  }

  put(key: string, payload: Uint8Array, facts: object): Promise<void> {
    return this.store.put(key, sealObject(this.env.codecs, key, payload, facts));
  }

  putJson(key: string, kind: "checkpoint" | "draft" | "page", value: object): Promise<void> {
    return this.put(key, packJson(this.env.codecs, value), { kind });
  }

  async #get(key: string, held: Damage["held"]): Promise<Uint8Array | Damage> {
    const { url } = this.store;
    const bytes = await this.store.get(key);
    if (bytes === null) return new Damage(url, key, "missing", held);
    const opened = openObject(this.env.codecs, key, bytes);
    if (opened.kind === "newer")
      throw new Error(`${url}${key} has format ${opened.version}, which needs a newer release of Ottla`);
    return opened.kind === "whole"
      ? opened.payload
      : new Damage(url, key, `damaged (${opened.reason})`, held);
  }

  async getJson<T>(key: string, held: Damage["held"] = null): Promise<T | Damage> {
    const payload = await this.#get(key, held);
    return payload instanceof Damage ? payload : unpackJson<T>(this.env.codecs, payload);
  }

  checkpoint(id: string): Promise<Checkpoint | Damage> {
    return this.getJson(checkpointsPrefix + id);
  }

  batches({ folder, ...at }: LogPlace, span: Span): Promise<Uint8Array | Damage> {
    return this.#get(folder + span.id, { ...at, ...span });
  }

  /** In order, the spans with offsets from `from` on. Each page comes before the spans that it lists. */
  async *walk(
    place: LogPlace,
    { spans, start }: Pick<StoredLog, "spans" | "start">,
    from = start,
  ): AsyncGenerator<Span | Damage> {
    const { folder, ...at } = place;
    for (const span of spans) {
      if (span.end <= Math.max(start, from)) continue;
      const listed = span.level === 0 ? [] : await this.getJson<Span[]>(folder + span.id, { ...at, ...span });
      yield listed instanceof Damage ? listed : span;
      if (!(listed instanceof Damage)) yield* this.walk(place, { spans: listed, start }, from);
    }
  }
}
