// test: the bucket of a cluster as each broker reaches it. It reports what brokers put and delete, and can
// give one broker wrong keys, wrong answers, or an empty folder in place of the shared one.
import type { Env } from "../../../base/ports/env.ts";
import type { ObjectStore } from "../../../base/ports/object-store.ts";
import { StoreError } from "../../../base/store-error.ts";
import { VirtualBucket } from "../../../base/virtual/object-store.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { VirtualWorld } from "../../../base/virtual/world.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { SimNode } from "../sim-node.ts";

/** From a key such as CLUSTER/TOPIC.TIER/PARTITION/END-BASE-SEQUENCE-RANDOM. */
export interface ObjectName {
  readonly clusterId: string;
  readonly topicId: string;
  readonly tierId: string;
  readonly partition: number;
  readonly base: number;
  readonly end: number;
}

/** Null for anything but an object with records. */
export function nameOf(key: string): ObjectName | null {
  const [, clusterId, topicId, tierId, ...numbers] =
    /^([^/]+)\/([^/.]+)\.([^/]+)\/(\d+)\/(\d{16})-(\d+)-\d+-[^/]+$/.exec(key) ?? [];
  if (clusterId === undefined) return null;
  const [partition, end, base] = numbers.map(Number) as [number, number, number];
  return { clusterId, topicId: topicId!, tierId: tierId!, partition, base, end };
}

export class RemoteStore {
  readonly bucket: VirtualBucket;
  /** Brokers whose requests are denied. */
  readonly denied = new Set<SimNode>();
  /** Brokers that have ever had an answer from the bucket. */
  readonly reached = new Set<SimNode>();
  /** The chances that a read of records has a flipped bit, or finds no object. */
  readonly readFaults = { damaged: 0, missing: 0 };
  /** By topic id: called when a read begins. Unless it throws, the read takes half a second longer. */
  readonly slowReads = new Map<string, () => void>();
  onPut: (node: SimNode, key: string) => void = () => {};
  onDelete: (node: SimNode, key: string) => void = () => {};
  /** Reads of objects with records. */
  reads = 0;
  readonly #world: VirtualWorld;
  readonly #random: SeededRandom;
  readonly #unmounted = new Map<SimNode, { readonly life: number; readonly folder: VirtualBucket }>();

  constructor(world: VirtualWorld, bucket = new VirtualBucket(world, "history")) {
    this.#world = world;
    this.#random = world.random.fork(`access to ${bucket.url}`);
    this.bucket = bucket;
  }

  /** Until its process ends, the broker sees an empty folder that nobody else can read. */
  unmount(node: SimNode): void {
    const folder = new VirtualBucket(this.#world, `${node.name}-${node.lives}`);
    if (!this.isUnmounted(node)) this.#unmounted.set(node, { life: node.lives, folder });
  }

  isUnmounted(node: SimNode): boolean {
    return this.#unmounted.get(node)?.life === node.lives;
  }

  open(node: SimNode, env: Env): ObjectStore {
    const { url } = this.bucket;
    const call = async <T>(run: (store: ObjectStore) => Promise<T>): Promise<T> => {
      if (this.denied.has(node)) {
        await sleep(env.clock, 10);
        throw new StoreError(`Could not use ${url}: access denied.`, { isTransient: false });
      }
      if (this.isUnmounted(node)) return await run(this.#unmounted.get(node)!.folder.connect(env));
      const result = await run(this.bucket.connect(env));
      this.reached.add(node);
      return result;
    };
    return {
      url,
      put: (key, parts, signal) => {
        this.onPut(node, key);
        return call((store) => store.put(key, parts, signal));
      },
      get: async (key, signal) => this.#spoil(key, await call((store) => store.get(key, signal))),
      getRange: async (key, range, signal) => {
        const onRead = this.slowReads.get(nameOf(key)?.topicId ?? "");
        onRead?.();
        if (onRead) await sleep(env.clock, 500);
        return this.#spoil(key, await call((store) => store.getRange(key, range, signal)));
      },
      list: (query, signal) => call((store) => store.list(query, signal)),
      delete: (keys, signal) => {
        for (const key of keys) this.onDelete(node, key);
        return call((store) => store.delete(keys, signal));
      },
      close() {},
    };
  }

  #spoil(key: string, bytes: Uint8Array | null): Uint8Array | null {
    if (bytes === null || bytes.length === 0 || nameOf(key) === null) return bytes;
    this.reads++;
    const random = this.#random;
    if (random.chance(this.readFaults.missing)) return null;
    if (random.chance(this.readFaults.damaged)) bytes[random.below(bytes.length)]! ^= 1 << random.below(8);
    return bytes;
  }
}
