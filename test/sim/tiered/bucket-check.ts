// test: a cluster's bucket against its committed metadata. Pointers move only forward, over objects that
// exist and adjoin, and brokers delete only what a committed record has released.
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { TierPointer } from "../../../cluster/metadata/tiers.ts";
import type { CheckCounts } from "../invariants.ts";
import type { SimNode } from "../sim-node.ts";
import { batchesIn, type KeptBatch } from "./history.ts";
import { deleteDelayMs } from "./plan.ts";
import { nameOf, type RemoteStore } from "./remote-store.ts";

/** Clocks drift, and a broker may apply a record in the event before the checkers see it. */
const toleranceMs = 20;

/** All that was ever committed for one partition of one tier. */
export interface RemoteLog {
  readonly name: string;
  readonly topicId: string;
  readonly tierId: string;
  readonly partition: number;
  start: number;
  end: number;
  objects: { readonly key: string; readonly end: number }[];
  batches: KeptBatch[];
  /** When each start was committed. */
  readonly starts: { readonly start: number; readonly atMs: number }[];
}

export interface PointerMove {
  readonly log: RemoteLog;
  readonly startBefore: number;
  /** The objects that were added, each with the broker that put it. */
  readonly added: readonly { readonly by: SimNode | undefined; readonly batches: readonly KeptBatch[] }[];
}

export function pointerOf(image: MetadataImage, topicId: string, partition: number): TierPointer | null {
  return image.tiers.get(topicId)?.pointers.get(partition) ?? null;
}

interface BucketCheckDeps {
  readonly store: RemoteStore;
  readonly checks: CheckCounts;
  nowMs(): number;
  /** Brings the check up to date with what this broker knows. */
  refresh(node: SimNode): void;
  onViolation(violation: unknown): void;
}

export class BucketCheck {
  /** By topic id, tier id and partition. */
  readonly logs = new Map<string, RemoteLog>();
  readonly counts = { uploads: 0, deletions: 0, orphans: 0, retiredObjects: 0 };
  /** True while a recovery of the quorum may bring older pointers. */
  mayRewind = false;
  readonly #deps: BucketCheckDeps;
  readonly #uploaders = new Map<string, SimNode>();
  /** Whether each tier that the cluster has had is retired, by topic id and tier id. */
  readonly #isRetired = new Map<string, boolean>();
  readonly #foreign: string[] = [];
  #tiers: MetadataImage["tiers"] | null = null;

  constructor(deps: BucketCheckDeps) {
    this.#deps = deps;
    deps.store.onPut = (node, key) => this.#uploaders.set(key, node);
    // This runs inside the product's call, which must not catch a checker's error.
    deps.store.onDelete = (node, key) => {
      try {
        deps.refresh(node);
        this.#checkDeletion(node, key);
      } catch (error) {
        deps.onViolation(error);
      }
    };
  }

  /** Adds an object that belongs to no tier of this cluster, and so must stay. */
  addForeign(key: string): void {
    this.#foreign.push(key);
    this.#deps.store.bucket.objects.set(key, new Uint8Array(100));
  }

  logOf(image: MetadataImage, topicId: string, partition: number): RemoteLog | undefined {
    return this.logs.get(`${topicId}.${image.tiers.get(topicId)?.id}/${partition}`);
  }

  /** Call this with each newer image. */
  advance(image: MetadataImage): PointerMove[] {
    if (image.tiers === this.#tiers) return [];
    this.#tiers = image.tiers;
    for (const tier of this.#isRetired.keys()) this.#isRetired.set(tier, true);
    const moves: PointerMove[] = [];
    for (const [topicId, { id, pointers }] of image.tiers) {
      this.#isRetired.set(`${topicId}.${id}`, false);
      for (const [partition, pointer] of pointers) {
        const key = `${topicId}.${id}/${partition}`;
        const name = `${image.topics.get(topicId)?.name}-${partition}`;
        const empty = { start: 0, end: 0, objects: [], batches: [], starts: [] };
        const log = this.logs.get(key) ?? { name, topicId, tierId: String(id), partition, ...empty };
        this.logs.set(key, log);
        if (pointer.start !== log.start || pointer.end !== log.end) moves.push(this.#move(log, pointer));
      }
    }
    return moves;
  }

  #move(log: RemoteLog, pointer: TierPointer): PointerMove {
    const { checks, store, nowMs } = this.#deps;
    const { start, end, key, previousKey } = pointer;
    if (this.mayRewind && end < log.end) {
      log.objects = log.objects.filter((one) => one.end <= end);
      log.batches = log.batches.filter((one) => one.end <= end);
      log.end = end;
    }
    const text = (): string =>
      `${log.name}: from ${log.start} to ${log.end}, then ${JSON.stringify(pointer)}`;
    checks.hold(
      "tiered: the start and the remote end never go back",
      start >= log.start && end >= log.end,
      text,
    );
    const added: PointerMove["added"][number][] = [];
    let next = Math.max(log.end, start);
    for (const one of [previousKey, key]) {
      const name = one ? nameOf(this.#fullKey(log, one)) : null;
      if (name === null || name.end <= next) continue;
      const full = this.#fullKey(log, one!);
      const object = store.bucket.objects.get(full);
      checks.hold(
        "tiered: every retained record is local or in a committed object",
        object !== undefined,
        text,
      );
      const batches = batchesIn(object!, name.end);
      // The start may have passed the beginning of the object during its upload.
      const adjoins = name.base === Math.max(log.end, log.objects.at(-1)?.end ?? 0) || name.base <= start;
      checks.hold("tiered: objects adjoin", adjoins && batches.at(-1)?.end === name.end, text);
      log.objects.push({ key: full, end: name.end });
      log.batches.push(...batches);
      added.push({ by: this.#uploaders.get(full), batches });
      next = name.end;
      this.counts.uploads++;
    }
    checks.hold("tiered: objects adjoin", next >= end, text);
    const startBefore = log.start;
    if (start > startBefore) log.starts.push({ start, atMs: nowMs() });
    Object.assign(log, { start, end });
    return { log, startBefore, added };
  }

  #fullKey({ topicId, tierId, partition }: RemoteLog, name: string): string {
    const suffix = `/${topicId}.${tierId}/${partition}/${name}`;
    return this.#uploaders.keys().find((key) => key.endsWith(suffix)) ?? name;
  }

  #checkDeletion(node: SimNode, key: string): void {
    const { checks, nowMs } = this.#deps;
    const name = nameOf(key);
    const tier = `${name?.topicId}.${name?.tierId}`;
    const isKnown = this.#isRetired.has(tier) && !this.#foreign.includes(key);
    // Brokers that start together may each write a marker, of which one is committed.
    const isSpareMarker = name === null && this.#uploaders.has(key);
    checks.hold(
      "tiered: unknown objects are left alone",
      isKnown || isSpareMarker,
      () => `${node.name}: ${key}`,
    );
    if (name === null) return;
    if (this.#isRetired.get(tier)) return void this.counts.retiredObjects++;
    const log = this.logs.get(`${tier}/${name.partition}`);
    const releasedMs = log?.starts.find(({ start }) => start >= name.end)?.atMs;
    checks.hold(
      "tiered: only a committed record permits a deletion",
      releasedMs !== undefined,
      () => `${node.name} deletes ${key}, but ${log?.name} starts at ${log?.start}`,
    );
    checks.hold(
      "tiered: a released object stays for file.delete.delay.ms",
      nowMs() - releasedMs! >= deleteDelayMs - toleranceMs,
      () => `${node.name} deletes ${key} of ${log!.name} after ${nowMs() - releasedMs!} ms`,
    );
    this.counts[log!.objects.some((one) => one.key === key) ? "deletions" : "orphans"]++;
  }

  /** The objects that are due for deletion, and still there. */
  leftovers(includesRetired = true): string[] {
    return [...this.#deps.store.bucket.objects.keys()].filter((key) => {
      const name = nameOf(key);
      if (name === null || this.#foreign.includes(key)) return false;
      const tier = `${name.topicId}.${name.tierId}`;
      const start = this.logs.get(`${tier}/${name.partition}`)?.start ?? 0;
      return this.#isRetired.get(tier) ? includesRetired : name.end <= start;
    });
  }

  /** Checks that the bucket has all that it must keep. */
  checkKept(): void {
    const { checks, store } = this.#deps;
    const { objects } = store.bucket;
    for (const key of this.#foreign)
      checks.hold("tiered: unknown objects are left alone", objects.has(key), () => key);
    for (const log of this.logs.values())
      for (const { key, end } of this.#isRetired.get(`${log.topicId}.${log.tierId}`) ? [] : log.objects)
        checks.hold(
          "tiered: every retained record is local or in a committed object",
          end <= log.start || objects.has(key),
          () => `${log.name} starts at ${log.start}, but ${key} is gone`,
        );
  }
}
