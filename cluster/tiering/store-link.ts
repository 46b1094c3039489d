// shell: a broker's use of the store: its calls, whether they work, and whether it is the cluster's store.
//
// The first broker writes a marker object, and commits its name. The others look for it, so a folder that is
// not shared, or a wrong bucket, shows at their start. A failure of one call is no reason to stop: callers
// retry, and `failure` reports it to the operator.
import { messageOf } from "../../base/message-of.ts";
import type { Counter } from "../../base/ports/metrics.ts";
import type { ByteRange, ListQuery, ObjectStore } from "../../base/ports/object-store.ts";
import { retryingStore } from "../../base/retrying-store.ts";
import { StoreError } from "../../base/store-error.ts";
import { BrokerError } from "../../proto/errors.ts";
import { metadataVersionOf, requiredVersion } from "../metadata/metadata-version.ts";
import { hasObjects } from "../metadata/tiers.ts";
import type { TieringDeps } from "./deps.ts";

const checkEveryMs = 60_000;
const checkAgainMs = 2_000;
const renewEveryMs = 3_600_000;
/** Transient errors are reported once they have lasted this long. */
const patienceMs = 5_000;
/** An error is forgotten after this long without another attempt. */
const forgetMs = 120_000;
const content = Buffer.from("Ottla's brokers look for this object to verify that they use the same store.\n");

type Operation = "put" | "get" | "list" | "delete";

interface Call {
  readonly operation: Operation;
  readonly isForMarker?: boolean;
  readonly signal?: AbortSignal | undefined;
}

interface Failure {
  readonly message: string;
  readonly sinceMs: number;
  readonly lastMs: number;
  readonly isReported: boolean;
  /** A store can take markers and yet refuse records, so only a call for records clears this failure. */
  readonly concernsRecords: boolean;
}

export class StoreLink {
  /** The store answers, but lacks the cluster's marker. */
  isMarkerMissing = false;
  /** The brokers that this one knows to have found the store, even if they have restarted since. */
  readonly foundOnce = new Set<number>();
  readonly #deps: TieringDeps;
  readonly #store: ObjectStore | null;
  readonly #failures = new Map<Operation, Failure>();
  readonly #metrics: Readonly<Record<"requests" | "errors" | "uploaded" | "downloaded", Counter>>;
  /** The marker that the last check has found; empty if it has failed. */
  #foundMarker = "";
  #canWrite = false;
  /** A broker may replace a marker that it cannot find once, at its start, and only in an unused store. */
  #mayReplaceMarker = true;
  #isChecking = false;
  #renewAtMs: number;
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: TieringDeps) {
    this.#deps = deps;
    this.#renewAtMs = deps.store === null ? 0 : deps.clock.monotonicMs() + renewEveryMs;
    this.#store = deps.store && retryingStore(deps.store, { env: deps, patienceMs: 0 });
    const counter = (name: string, help: string, labels: string[] = []): Counter =>
      deps.metrics.counter(`ottla_remote_${name}_total`, help, labels);
    this.#metrics = {
      requests: counter("requests", "Requests to the store of tiered storage", ["operation"]),
      errors: counter("errors", "Failed requests to the store of tiered storage", ["operation"]),
      uploaded: counter("uploaded_bytes", "Bytes written to the store of tiered storage"),
      downloaded: counter("downloaded_bytes", "Bytes read from the store of tiered storage"),
    };
  }

  get url(): string {
    return this.#store?.url ?? "";
  }

  /** True if this is the cluster's store, and it took the last write. Reads need not wait for that. */
  get isUsable(): boolean {
    return this.#canWrite && this.hasMarker;
  }

  get hasMarker(): boolean {
    return this.#foundMarker !== "" && this.#foundMarker === this.#deps.image().storeMarker.name;
  }

  get markerUrl(): string {
    return this.url + this.#markerKey(this.#deps.image().storeMarker.name);
  }

  /** An error that needs an operator; null if there is none. */
  get failure(): string | null {
    const nowMs = this.#deps.clock.monotonicMs();
    const found = this.#failures.values().find((one) => one.isReported && nowMs - one.lastMs < forgetMs);
    return found?.message ?? null;
  }

  close(): void {
    this.#store?.close();
  }

  // ---- Calls. They reject with StoreError, and never wait without a deadline. ----

  async put(key: string, parts: readonly Uint8Array[], signal?: AbortSignal): Promise<void> {
    try {
      await this.#call({ operation: "put", signal, isForMarker: parts[0] === content }, (store) =>
        store.put(key, parts, signal),
      );
    } catch (error) {
      // No partition reads an object from the disk until a small write has succeeded.
      if (signal?.aborted !== true) this.#canWrite = false;
      throw error;
    }
    this.#metrics.uploaded.add(parts.reduce((sum, { length }) => sum + length, 0));
  }

  async getRange(key: string, range: ByteRange): Promise<Uint8Array | null> {
    const bytes = await this.#call({ operation: "get" }, (store) => store.getRange(key, range));
    this.#metrics.downloaded.add(bytes?.length ?? 0);
    return bytes;
  }

  /** The keys of one page after another. */
  async *list(query: Omit<ListQuery, "cursor">): AsyncGenerator<string[]> {
    let cursor: string | undefined;
    do {
      const page = await this.#call({ operation: "list" }, (store) => store.list({ ...query, cursor }));
      yield page.objects.map(({ key }) => key);
      cursor = page.cursor ?? undefined;
    } while (cursor !== undefined);
  }

  async delete(keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += 1_000)
      await this.#call({ operation: "delete" }, (store) => store.delete(keys.slice(at, at + 1_000)));
  }

  async #call<T>(call: Call, run: (store: ObjectStore) => Promise<T>): Promise<T> {
    const { operation, isForMarker, signal } = call;
    if (this.#store === null) throw new StoreError("ottla.remote.url is not set.", { isTransient: false });
    const startMs = this.#deps.clock.monotonicMs();
    this.#metrics.requests.add(1, { operation });
    try {
      const result = await run(this.#store);
      const failure = this.#failures.get(operation);
      if (isForMarker && failure?.concernsRecords) return result;
      if (failure?.isReported) this.#deps.log.info({ operation }, "the store works again");
      this.#failures.delete(operation);
      return result;
    } catch (error) {
      if (signal?.aborted !== true) this.#failed(call, error, startMs);
      throw error;
    }
  }

  #failed({ operation, isForMarker }: Call, error: unknown, startMs: number): void {
    const lastMs = this.#deps.clock.monotonicMs();
    const known = this.#failures.get(operation);
    const before = known !== undefined && lastMs - known.lastMs < forgetMs ? known : undefined;
    const sinceMs = before?.sinceMs ?? startMs;
    const isTransient = error instanceof StoreError && error.isTransient;
    const isReported = !isTransient || lastMs - sinceMs >= patienceMs;
    const message = messageOf(error);
    if (isReported && !before?.isReported)
      this.#deps.log.error({ error: message }, "tiered storage has failed");
    const concernsRecords = !isForMarker && (operation === "put" || !isTransient);
    this.#failures.set(operation, { message, sinceMs, lastMs, isReported, concernsRecords });
    this.#metrics.errors.add(1, { operation });
  }

  // ---- The marker ----

  /** Rejects with StoreError unless the store has the cluster's marker now. */
  async requireMarker(): Promise<void> {
    const { name } = this.#deps.image().storeMarker;
    if (await this.#findMarker(name)) return;
    throw new StoreError(`${this.markerUrl} is missing.`, { isTransient: false });
  }

  async #findMarker(name: string): Promise<boolean> {
    const key = this.#markerKey(name);
    const call = { operation: "get", isForMarker: true } as const;
    const isFound = name !== "" && (await this.#call(call, (store) => store.get(key))) !== null;
    const isMissing = !isFound && name !== "" && name === this.#deps.image().storeMarker.name;
    if (isMissing && !this.isMarkerMissing)
      this.#deps.log.error({ url: this.url, key }, "the store lacks the cluster's marker; is it shared?");
    this.isMarkerMissing = isMissing;
    this.#foundMarker = isFound ? name : "";
    if (isFound) this.#mayReplaceMarker = false;
    return isFound;
  }

  #markerKey(name: string): string {
    return `${this.#deps.clusterId}/markers/${name}`;
  }

  tick(nowMs: number): void {
    const { image, broker } = this.#deps;
    const { brokers, storeMarker } = image();
    for (const { id, epoch } of brokers.values())
      if (storeMarker.foundBy.includes(epoch)) this.foundOnce.add(id);
    if (this.#store === null || this.#isChecking || metadataVersionOf(image()) < requiredVersion.tiering)
      return;
    const isWell = this.isUsable && image().storeMarker.foundBy.includes(broker.epoch);
    const isDoubted = this.#failures.get("get")?.concernsRecords === false;
    if (nowMs - this.#checkedMs < (isWell && !isDoubted ? checkEveryMs : checkAgainMs)) return;
    this.#isChecking = true;
    this.#checkedMs = nowMs;
    void this.#check()
      .catch((error: unknown) => {
        if (!(error instanceof StoreError || error instanceof BrokerError)) throw error;
      })
      .finally(() => {
        this.#isChecking = false;
      });
  }

  /**
   * As the oldest object, the marker would be the first that a bucket's lifecycle rule removes. A folder is
   * left alone, because it could be unmounted between the check and this write.
   */
  async #renewMarker(name: string): Promise<void> {
    if (!this.url.startsWith("s3:") || this.#checkedMs < this.#renewAtMs) return;
    await this.put(this.#markerKey(name), [content]);
    this.#renewAtMs = this.#checkedMs + renewEveryMs;
  }

  async #check(): Promise<void> {
    const { image, broker, random, commit } = this.#deps;
    const { name } = image().storeMarker;
    const isFound = await this.#findMarker(name);
    if (!isFound) {
      if (name !== "" && (!this.#mayReplaceMarker || image().tiers.values().some(hasObjects))) return;
      const own = Buffer.from(random.bytes(8)).toString("hex");
      const key = this.#markerKey(own);
      // Some servers answer a write to a missing bucket with "access denied", or create the bucket.
      await this.#call({ operation: "get", isForMarker: true }, (store) => store.get(key));
      await this.put(key, [content]);
      if (name !== "") this.#mayReplaceMarker = false;
      // If another broker was first, the next check looks for its marker.
      this.#checkedMs = Number.NEGATIVE_INFINITY;
      await commit({ kind: "marker", name: own, replaces: name });
      return;
    }
    if (!this.#canWrite) await this.put(this.#markerKey(`probe-${broker.nodeId}`), [content]);
    this.#canWrite = true;
    await this.#renewMarker(name);
    if (!image().storeMarker.foundBy.includes(broker.epoch))
      await commit({ kind: "marker", name, replaces: "" });
  }
}
