// test: checks every checkpoint that reaches the bucket of a lifetime run. A seed restores only a few, and a
// commit falls into a cut too rarely for that to find a wrong one.
import type { ObjectStore } from "../../../base/ports/object-store.ts";
import type { VirtualBucket } from "../../../base/virtual/object-store.ts";
import { readTransactionMarker } from "../../../proto/batch/control.ts";
import { batch } from "../../../proto/batch/header.ts";
import { readRecords } from "../../../proto/batch/read.ts";
import { walkBatches } from "../../../proto/batch/walk.ts";
import { isCopy, mirrorSettings } from "../../../proto/mirror.ts";
import { Archive, Damage, placeOf } from "../../../tools/operations/backup/archive.ts";
import {
  type Checkpoint,
  checkpointsPrefix,
  numberOf,
  type StoredTopic,
  timeOf,
} from "../../../tools/operations/backup/checkpoint.ts";
import { Verifier } from "../../../tools/operations/backup/verify.ts";
import { shopTopics } from "./applications.ts";
import type { Ledger } from "./ledger.ts";
import type { Stage } from "./stage.ts";

interface StoredRecord {
  readonly partition: number;
  readonly offset: number;
  readonly key: string;
  readonly value: string;
}

export class BucketAudit {
  /** When the newest checkpoint was taken, if it has no problems. */
  cleanMs = Number.NEGATIVE_INFINITY;
  readonly #stage: Stage;
  readonly #ledger: Ledger;
  readonly #bucket: VirtualBucket;
  readonly #keepMs: number;
  /** By id, including those that were pruned. */
  readonly #seen = new Map<string, Checkpoint>();
  /** Those of slow runs that arrived after another run's checkpoint with a higher number. */
  readonly #late = new Set<string>();
  #keys: ReadonlySet<string> = new Set();

  constructor(stage: Stage, ledger: Ledger, bucket: VirtualBucket, keepMs: number) {
    this.#stage = stage;
    this.#ledger = ledger;
    this.#bucket = bucket;
    this.#keepMs = keepMs;
  }

  get hasCheckpoint(): boolean {
    return this.#seen.size > 0;
  }

  /** The checkpoint's time on the stage's clock. */
  takenMs({ takenMs }: Checkpoint): number {
    return takenMs + Math.floor(this.#stage.nowMs) - Math.floor(this.#stage.env.clock.wallMs());
  }

  /** Reads a snapshot of the bucket, without faults or delays. */
  async check(): Promise<void> {
    const objects = new Map(this.#bucket.objects);
    const listed = (prefix: string) => [...objects.keys()].filter((key) => key.startsWith(prefix)).sort();
    const store: Partial<ObjectStore> = {
      url: this.#bucket.url,
      get: async (key) => objects.get(key) ?? null,
      list: async ({ prefix }) => ({
        objects: listed(prefix).map((key) => ({ key, bytes: 0 })),
        cursor: null,
      }),
    };
    const archive = new Archive(this.#stage.env, store as ObjectStore);
    const isPruned = this.#keys.values().some((key) => !objects.has(key));
    this.#keys = new Set(objects.keys());
    const added = new Set<Checkpoint>();
    for (const key of this.#keys.values().filter((one) => one.startsWith(checkpointsPrefix))) {
      const id = key.slice(checkpointsPrefix.length);
      if (this.#seen.has(id)) continue;
      const checkpoint = await archive.checkpoint(id);
      if (checkpoint instanceof Damage) throw checkpoint;
      if (this.#seen.keys().some((other) => numberOf(other) > numberOf(id))) this.#late.add(id);
      this.#count(checkpoint);
      this.#seen.set(id, checkpoint);
      added.add(checkpoint);
    }
    if (!isPruned && added.size === 0) return;
    const newest = this.#seen.get([...this.#seen.keys()].sort().at(-1)!)!;
    this.cleanMs = newest.problems.length === 0 ? this.takenMs(newest) : Number.NEGATIVE_INFINITY;
    const verifier = new Verifier(archive);
    const offered = new Set(this.#late.size > 0 ? await archive.lineage() : []);
    for (const [id, checkpoint] of this.#seen) {
      if (this.#late.has(id) && !offered.has(id)) continue;
      const isKept = timeOf(id) > timeOf(newest.id) - this.#keepMs || numberOf(id) === numberOf(newest.id);
      if (!isKept || !(isPruned || added.has(checkpoint))) continue;
      const [damage] = await verifier.damageIn(checkpoint);
      this.#stage.checks.hold(
        "lifetime backup: a checkpoint stays whole until it expires",
        damage === undefined && objects.has(checkpointsPrefix + id),
        () => `${id}: ${damage?.message ?? "it is gone"}; the newest is ${newest.id}`,
      );
      if (added.has(checkpoint) && checkpoint.problems.length === 0) await this.#read(archive, checkpoint);
    }
  }

  checkShareOfProblems(): void {
    const flawed = [...this.#seen.values()].filter(({ problems }) => problems.length > 0);
    this.#stage.checks.hold(
      "lifetime backup: most checkpoints have no problems",
      2 * flawed.length < this.#seen.size,
      () => `${flawed.length} of ${this.#seen.size} have some`,
    );
  }

  #count({ id, problems, topics }: Checkpoint): void {
    const stage = this.#stage;
    const logs = topics.flatMap(({ partitions }) => partitions);
    const now = topics.find(({ name }) => name === "totals");
    const before = [...this.#seen.values()].at(-1)?.topics.find(({ topicId }) => topicId === now?.topicId);
    const features = {
      "": true,
      " with problems": problems.length > 0,
      " with pages": logs.some(({ spans }) => spans.some(({ level }) => level > 0)),
      " with undone commits": logs.some(({ undone }) => undone.length > 0),
      " with a new copy":
        before !== undefined && before.partitions[0]!.full.end < now!.partitions[0]!.full.end,
    };
    for (const [name, has] of Object.entries(features))
      if (has) stage.count(`lifetime backup: checkpoints${name}`);
    stage.note(`checkpoint ${id} ${problems.join("; ")}`);
  }

  async #read(archive: Archive, checkpoint: Checkpoint): Promise<void> {
    const found = new Map<string, StoredRecord[]>();
    for (const { name } of shopTopics) {
      const topic = checkpoint.topics.find((one) => one.name === name);
      // It has been deleted, and is not back yet.
      if (topic === undefined || isCopy({ state: topic.settings.values[mirrorSettings.state] ?? "" })) return;
      found.set(name, await committedIn(archive, topic));
    }
    const takenMs = this.takenMs(checkpoint);
    const keys = [...found].flatMap(([topic, records]) => records.map(({ value }) => `${topic} ${value}`));
    this.#ledger.checkCheckpoint(checkpoint.id, takenMs, new Set(keys));
    if (this.#ledger.isSettled("orders", takenMs)) this.#checkTotals(checkpoint, found);
  }

  #checkTotals({ id, groups }: Checkpoint, found: ReadonlyMap<string, readonly StoredRecord[]>): void {
    const offsets = groups.find((one) => one.id === "stats")?.offsets ?? [];
    const isProcessed = ({ partition, offset }: StoredRecord): boolean =>
      offsets.some((one) => one.topic === "orders" && one.partition === partition && one.offset > offset);
    const processed = found.get("orders")!.flatMap((one) => (isProcessed(one) ? one.value : []));
    const totals = new Map(found.get("totals")!.map(({ key, value }) => [key, value]));
    const counted = new Set(totals.values().flatMap((value): string[] => JSON.parse(value)));
    const wrong = [...counted.symmetricDifference(new Set(processed))].filter(
      (value) => !this.#ledger.isExcused("orders", value),
    );
    this.#stage.checks.hold(
      "lifetime backup: a checkpoint has Streams' output together with its offsets",
      wrong.length === 0,
      () => `${id}: [${wrong}] are either counted or below ${JSON.stringify(offsets)}, but not both`,
    );
  }
}

/** What a reader of committed records would get after a restore. */
async function committedIn(archive: Archive, topic: StoredTopic): Promise<StoredRecord[]> {
  const committed: StoredRecord[] = [];
  const textOf = (bytes: Uint8Array | null): string => `${Buffer.from(bytes ?? [])}`;
  for (const [partition, log] of topic.partitions.entries()) {
    const place = placeOf(topic, partition);
    const open = new Map<number, StoredRecord[]>();
    for await (const span of archive.walk(place, log)) {
      if (span instanceof Damage || span.level > 0) continue;
      const bytes = (await archive.batches(place, span)) as Uint8Array;
      for (const { at } of walkBatches(bytes)) {
        const producerId = batch.producerId(bytes, at);
        const pending = open.get(producerId) ?? [];
        open.set(producerId, pending);
        if (batch.isControl(bytes, at)) {
          const isUndone = log.undone.includes(batch.baseOffset(bytes, at));
          if (readTransactionMarker(bytes, at)?.isCommit && !isUndone) committed.push(...pending);
          open.delete(producerId);
          continue;
        }
        const into = batch.isTransactional(bytes, at) ? pending : committed;
        for (const { offset, key, value } of readRecords(bytes, at, archive.env.codecs))
          into.push({ partition, offset, key: textOf(key), value: textOf(value) });
      }
    }
  }
  return committed;
}
