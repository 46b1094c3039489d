// core: an immutable map whose generations share most of their memory. A change copies one of 256 buckets,
// so that a registration does not copy the whole registry.

const bucketCount = 256;

type Buckets<Value> = (Map<string, Value> | undefined)[];

function bucketOf(key: string): number {
  let hash = 0;
  for (let at = 0; at < key.length; at += 1) hash = (Math.imul(hash, 31) + key.charCodeAt(at)) | 0;
  return (hash >>> 0) % bucketCount;
}

export class SharedMap<Value> {
  protected readonly buckets: Buckets<Value>;

  constructor(buckets: Buckets<Value> = []) {
    this.buckets = buckets;
  }

  get(key: string): Value | undefined {
    return this.buckets[bucketOf(key)]?.get(key);
  }

  /** In no particular order. */
  *entries(): Generator<[string, Value]> {
    for (const bucket of this.buckets) if (bucket !== undefined) yield* bucket;
  }

  draft(): DraftMap<Value> {
    return new DraftMap([...this.buckets]);
  }
}

/** The next generation. It must not be changed once it is part of a state. */
export class DraftMap<Value> extends SharedMap<Value> {
  readonly #copied = new Set<number>();

  /** Undefined removes the key. */
  set(key: string, value: Value | undefined): void {
    const at = bucketOf(key);
    if (!this.#copied.has(at)) {
      this.buckets[at] = new Map(this.buckets[at]);
      this.#copied.add(at);
    }
    if (value === undefined) this.buckets[at]!.delete(key);
    else this.buckets[at]!.set(key, value);
  }
}
