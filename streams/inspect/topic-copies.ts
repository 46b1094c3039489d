// core: translates the topic ids that an application has stored to those of the topics' copies. Translating
// a second time changes nothing.
import { zeroUuid } from "../../base/uuid.ts";
import type { Manifest } from "../plan/manifest.ts";
import { decodePosition, encodePosition, type Position, shortId, timesKey } from "../plan/positions.ts";
import { decodeChangelogEnd, fieldsOf } from "../runtime/commit/commit-metadata.ts";

export interface CopiedTopic {
  readonly name: string;
  readonly topicId: string;
  /** See `Lineage`. */
  readonly origins: readonly string[];
  /** By partition: where the copied records end. */
  readonly ends: ReadonlyMap<number, number>;
}

export type Commit = Pick<Position, "partition" | "metadata">;

export class TopicCopies {
  /** False if another tool has made the copies. Only their names then say what they are copies of. */
  readonly isMirrored: boolean;
  readonly #byName: ReadonlyMap<string, CopiedTopic>;
  /** The internal topics, by every `StoreReplica.changelogId` that they have had. */
  readonly #byId = new Map<string, CopiedTopic>();
  /** Their `shortId`s. Where brokers have no ids, one former id stands for all topics. */
  readonly #shortIds: (readonly [former: string, current: string])[] = [];

  constructor(manifest: Manifest, copies: readonly CopiedTopic[]) {
    this.isMirrored = copies.some(({ origins }) => origins.length > 0);
    this.#byName = new Map(copies.map((copy) => [copy.name, copy]));
    for (const copy of copies.filter(({ name }) => manifest.topics.has(name))) {
      for (const id of [manifest.topics.get(copy.name)!.topicId, ...copy.origins, copy.topicId]) {
        this.#byId.set(id === zeroUuid ? copy.name : id, copy);
        this.#shortIds.push([shortId(id), shortId(copy.topicId)]);
      }
    }
  }

  /** Undefined if the topic of that name is missing, or known to be another one. */
  copyOf({ topic, topicId }: Pick<Position, "topic" | "topicId">): CopiedTopic | undefined {
    const copy = this.#byName.get(topic);
    if (copy === undefined || topicId === undefined || !this.isMirrored) return copy;
    return [...copy.origins, copy.topicId].includes(topicId) ? copy : undefined;
  }

  /** False for a position that was already void before the move. */
  hasStateOf({ state }: Position): boolean {
    return this.#shortIds.some(([former]) => state.includes(former));
  }

  /** The changelogs that a commit names, with their ends as it has recorded them. */
  endsIn({ metadata }: Commit): { id: string; copy: CopiedTopic | undefined; end: number }[] {
    const ids = Object.keys(Object(fieldsOf(metadata).c));
    return ids.map((id) => ({ id, copy: this.#byId.get(id), end: decodeChangelogEnd(metadata, id) }));
  }

  metadataOf(commit: Commit): string {
    // Other tools leave out markers and gaps, so their copy of a changelog ends earlier.
    const ends = this.endsIn(commit).map(({ id, copy, end }) => [
      copy?.topicId ?? id,
      Math.min(end, copy?.ends.get(commit.partition) ?? end),
    ]);
    if (ends.length === 0) return commit.metadata;
    return JSON.stringify({ ...fieldsOf(commit.metadata), c: Object.fromEntries(ends) });
  }

  /** The records that replace one of the topic of positions, in the order in which to write them. */
  positionRecordsOf(key: string, value: string): [key: string, value: string | null][] {
    const position = decodePosition(key, value);
    if (position !== null) {
      if (!this.hasStateOf(position)) return [];
      const ids = this.#shortIds.flatMap(([former, now]) => (position.state.includes(former) ? now : []));
      const { topicId } = this.copyOf(position) ?? position;
      const metadata = this.metadataOf(position);
      return [[key, encodePosition({ ...position, topicId, state: [...new Set(ids)], metadata })]];
    }
    const [, id = "", digits] = /^times:(\S+) (\d+)$/.exec(key) ?? [];
    const topicId = this.#byId.get(id)?.topicId ?? id;
    if (topicId === id) return [];
    const partition = Number(digits);
    return [
      [timesKey(topicId, partition), this.metadataOf({ partition, metadata: value })],
      [key, null],
    ];
  }
}
