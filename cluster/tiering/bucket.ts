// shell: what the tiered partitions of one broker share: the store, a cache of trailers, memory and the rate
// limits. It reads objects, and verifies all that it reads.
import { StoreError } from "../../base/store-error.ts";
import { openTrailer, tailBytesOf } from "../../proto/object-format.ts";
import type { TieringDeps } from "./deps.ts";
import { DownloadMemory } from "./download-memory.ts";
import { LostObjectError, type Search } from "./history.ts";
import { type PlacedChunk, parseKey, type Trailer } from "./objects.ts";
import { Pace } from "./pace.ts";
import { StoreLink } from "./store-link.ts";

const MiB = 1024 * 1024;
/** Nearly every trailer is smaller, so one request brings it. */
const tailBytesGuess = 32 * 1024;

export class Bucket {
  readonly deps: TieringDeps;
  readonly link: StoreLink;
  readonly memory: DownloadMemory;
  readonly uploads: Pace;
  readonly downloads: Pace;
  /** An upload is held in memory, so the sizes follow the memory budget. */
  readonly objectBytes: number;
  readonly chunkBytes: number;
  readonly uploadBytesMax: number;
  /** The least recently used comes first. */
  readonly #trailers = new Map<string, { readonly trailer: Trailer; readonly bytes: number }>();
  readonly #loading = new Map<string, Promise<Trailer>>();
  #trailerBytes = 0;

  constructor(deps: TieringDeps) {
    const { bytes, of } = deps.memory;
    this.deps = deps;
    this.link = new StoreLink(deps);
    this.memory = new DownloadMemory(of.remote, bytes / 4);
    this.uploads = new Pace(deps.clock, () => deps.settings().uploadBytesPerSecond);
    this.downloads = new Pace(deps.clock, () => deps.settings().downloadBytesPerSecond);
    this.uploadBytesMax = bytes / 8;
    this.objectBytes = Math.ceil(Math.min(16 * MiB, bytes / 16));
    this.chunkBytes = Math.ceil(Math.min(MiB, this.objectBytes / 4));
  }

  // ---- Reads. They reject with StoreError or LostObjectError. ----

  async search<Result>(prefix: string, search: Search<Result>): Promise<Result> {
    let step = search.next();
    while (!step.done)
      step = await this.trailer(prefix, step.value).then(
        (trailer) => search.next(trailer),
        (error: unknown) => search.throw(error),
      );
    return step.value;
  }

  async trailer(prefix: string, name: string): Promise<Trailer> {
    const key = prefix + name;
    const cached = this.#trailers.get(key);
    if (cached !== undefined) {
      this.#trailers.delete(key);
      this.#trailers.set(key, cached);
      return cached.trailer;
    }
    const loading = this.#loading.get(key) ?? this.#loadTrailer(key).finally(() => this.#loading.delete(key));
    this.#loading.set(key, loading);
    return await loading;
  }

  async #loadTrailer(key: string): Promise<Trailer> {
    let tail = await this.link.getRange(key, { last: tailBytesGuess });
    if (tail?.length === tailBytesGuess && tailBytesOf(tail) > tailBytesGuess)
      tail = await this.link.getRange(key, { last: tailBytesOf(tail) });
    if (tail === null) throw await this.#lost(key, "is missing");
    const opened = openTrailer<Trailer>(this.deps.codecs, key, tail);
    if (opened.kind === "damaged") throw await this.#lost(key, `is damaged: ${opened.reason}`);
    if (opened.kind === "newer")
      throw new StoreError(`${this.link.url}${key} was written by a newer release.`, { isTransient: false });
    this.remember(opened.trailer, tailBytesOf(tail));
    return opened.trailer;
  }

  /** `storedBytes` is the size of the trailer in its object, which is about half its size in the heap. */
  remember(trailer: Trailer, storedBytes: number): void {
    if (this.#trailers.has(trailer.key)) return;
    this.#trailers.set(trailer.key, { trailer, bytes: 2 * storedBytes });
    this.#addTrailerBytes(2 * storedBytes);
    for (const [key, { bytes }] of this.#trailers) {
      if (this.#trailerBytes <= this.deps.memory.bytes / 32 || key === trailer.key) break;
      this.#trailers.delete(key);
      this.#addTrailerBytes(-bytes);
    }
  }

  #addTrailerBytes(bytes: number): void {
    this.#trailerBytes += bytes;
    this.deps.memory.of.remote.add(bytes);
  }

  /** Reads adjoining chunks with one request. The result ends before a damaged one, unless that is first. */
  async chunks(key: string, chunks: readonly PlacedChunk[]): Promise<Uint8Array[]> {
    const { position, end } = chunks[0]!;
    const length = chunks.reduce((sum, { bytes }) => sum + bytes, 0);
    const read = await this.link.getRange(key, { position, length });
    if (read === null) throw await this.#lost(key, "is missing");
    const intact: Uint8Array[] = [];
    for (const chunk of chunks) {
      const bytes = read.subarray(chunk.position - position, chunk.position - position + chunk.bytes);
      if (bytes.length < chunk.bytes || this.deps.codecs.crc32c(bytes) !== chunk.crc) break;
      intact.push(bytes);
    }
    if (intact.length === 0) throw await this.#lost(key, `is damaged after byte ${position}`, end);
    return intact;
  }

  /** In a folder that is not mounted, every object is missing, and none is lost. */
  async #lost(key: string, what: string, end?: number): Promise<LostObjectError> {
    await this.link.requireMarker();
    const name = key.slice(key.lastIndexOf("/") + 1);
    return new LostObjectError(`${this.link.url}${key} ${what}`, end ?? parseKey(name)!.end);
  }
}
