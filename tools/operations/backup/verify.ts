// shell: reads the objects of checkpoints to find damage, and the newest checkpoint that has none.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { type Archive, Damage, placeOf } from "./archive.ts";
import { type Checkpoint, checkpointText, numberOf, type StoredTopic } from "./checkpoint.ts";
import { bytesFrom, type Span } from "./stored-log.ts";

export interface VerifyProgress {
  readonly id: string;
  readonly bytes: number;
  readonly totalBytes: number;
}

const partitionsAtOnce = 4;
const objectsAtOnce = 4;

export function bytesOf(topics: readonly StoredTopic[]): number {
  return topics.flatMap(({ partitions }) => partitions).reduce((sum, log) => sum + bytesFrom(log), 0);
}

/** Checkpoints share most of their objects, so it reads each only once. */
export class Verifier {
  objects = 0;
  readonly #archive: Archive;
  readonly #onProgress: (progress: VerifyProgress) => void;
  /** By the object's id. */
  readonly #results = new Map<string, Damage | null>();

  constructor(archive: Archive, onProgress: (progress: VerifyProgress) => void = () => {}) {
    this.#archive = archive;
    this.#onProgress = onProgress;
  }

  async damageIn({ id, topics }: Pick<Checkpoint, "id" | "topics">): Promise<Damage[]> {
    const archive = this.#archive;
    const found: Damage[] = [];
    const progress = { id, bytes: 0, totalBytes: bytesOf(topics) };
    const logs = topics.flatMap((topic) =>
      topic.partitions.map((log, at) => ({ log, place: placeOf(topic, at) })),
    );
    await forEachAtOnce(logs, partitionsAtOnce, async ({ log, place }) => {
      const spans: Span[] = [];
      for await (const span of archive.walk(place, log)) {
        if (span instanceof Damage) found.push(span);
        else if (span.level === 0) spans.push(span);
      }
      await forEachAtOnce(spans, objectsAtOnce, async (span) => {
        if (!this.#results.has(span.id)) {
          const batches = await archive.batches(place, span);
          this.#results.set(span.id, batches instanceof Damage ? batches : null);
          this.objects++;
        }
        const damage = this.#results.get(span.id);
        if (damage) found.push(damage);
        progress.bytes += span.bytes;
        this.#onProgress(progress);
      });
    });
    return found.sort((one, other) => (one.key < other.key ? -1 : 1));
  }

  /**
   * Says which checkpoint is the newest in which these topics are whole; all topics without `names`. `damage`
   * was found in the checkpoint `seenIn`.
   */
  async newestWholeText(
    seenIn: string,
    damage: readonly Damage[],
    names?: readonly string[],
  ): Promise<string> {
    // The checkpoints that need an object are consecutive, and begin with the one that it was written for.
    const rangeOf = (id: string, found: readonly Damage[]): [number, number] => [
      found.reduce((least, { held }) => Math.min(least, numberOf(held?.id ?? id)), numberOf(id)),
      numberOf(id),
    ];
    const broken = [rangeOf(seenIn, damage)];
    for (const id of (await this.#archive.lineage()).reverse()) {
      if (broken.some(([first, last]) => first <= numberOf(id) && numberOf(id) <= last)) continue;
      const checkpoint = await this.#archive.checkpoint(id);
      if (checkpoint instanceof Damage) continue;
      const topics = checkpoint.topics.filter(({ name }) => names?.includes(name) ?? true);
      if (topics.length < (names?.length ?? 0)) continue;
      const found = await this.damageIn({ id, topics });
      if (found.length === 0) return `the newest whole one is ${checkpointText(id)}`;
      broken.push(rangeOf(id, found));
    }
    return "no other checkpoint is whole";
  }
}
