// shell: applies compression.type. A Produce request with a batch in another codec waits in a queue while a
// worker thread converts it, and so do the requests behind it on its connection. This precedes all checks of
// records, sequences and transactions, to which it looks like a delay in the network.
//
// Nothing is refused here. If the thread fails or falls too far behind, batches proceed as they were sent.

import { messageOf } from "../../base/message-of.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Thread } from "../../base/ports/threads.ts";
import type { CancelSignal, RequestContext } from "../../proto/broker-api.ts";
import type { RequestOf } from "../../proto/kafka/apis.ts";
import type { CompressionPort } from "../broker/deps.ts";
import { firstVersionWithZstd } from "../broker/produce.ts";
import type { TopicConfigs } from "../config/dynamic-settings.ts";
import {
  needsRecompression,
  type Recompressed,
  type Recompression,
  recompressSlice,
  sliceBytes,
  type TopicCompression,
} from "./recompress.ts";

type Request = RequestOf<"Produce">;

/** Well below the request timeouts of clients. */
const waitMsMax = 5_000;
const sliceBatchesMax = 256;
/** For the objects of a held request or batch. */
const overheadBytes = 256;
const warnEveryMs = 60_000;

const threadMain = (): URL =>
  new URL(import.meta.url.endsWith(".ts") ? "./thread-main.ts" : "./thread-main.js", import.meta.url);

interface Job {
  readonly data: { records: Uint8Array | null };
  readonly to: TopicCompression;
}

/** A request with batches to convert, and those without any that follow it on its connection. */
interface Held {
  readonly connection: CancelSignal;
  readonly jobs: readonly Job[];
  readonly requests: (() => void)[];
  readonly timer: Timer;
  converted: number;
  bytes: number;
}

interface CompressionDeps {
  readonly env: Pick<Env, "clock" | "codecs" | "log" | "threads">;
  readonly topicConfigs: Pick<TopicConfigs, "compression" | "hasCompression">;
  /** Back-pressure misses the requests of closed connections, and batches that grow. This limit does not. */
  readonly heldBytesMax: number;
}

export class ProduceCompression implements CompressionPort {
  readonly #deps: CompressionDeps;
  /** Oldest first. */
  readonly #queue = new Set<Held>();
  readonly #lastOf = new Map<CancelSignal, Held>();
  #bytes = 0;
  #thread: Thread<Recompression[], Recompressed> | undefined;
  #isWorking = false;
  #isStopped = false;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: CompressionDeps) {
    this.#deps = deps;
  }

  get isActive(): boolean {
    return !this.#isStopped && (this.#queue.size > 0 || this.#deps.topicConfigs.hasCompression);
  }

  run<T>(request: Request, context: RequestContext, proceed: () => T | Promise<T>): T | Promise<T> {
    const jobs = this.#jobsOf(request, context.apiVersion >= firstVersionWithZstd);
    const held = jobs.length > 0 ? this.#enqueue(context.signal, jobs) : this.#lastOf.get(context.signal);
    if (held === undefined) return proceed();
    this.#count(held, overheadBytes);
    for (const { partitionData } of request.topicData) {
      for (const data of partitionData) {
        // The caller may reuse its buffer as soon as this returns.
        data.records &&= Buffer.from(data.records);
        this.#count(held, overheadBytes + (data.records?.length ?? 0));
      }
    }
    const respond = async (): Promise<T> => await proceed();
    const response = new Promise<T>((resolve) => held.requests.push(() => resolve(respond())));
    this.#releaseReady();
    if (!this.#isWorking) void this.#work();
    return response;
  }

  stop(): void {
    this.#isStopped = true;
    for (const held of this.#queue) this.#release(held);
    this.#thread?.stop();
  }

  #jobsOf(request: Request, allowsZstd: boolean): Job[] {
    const jobs: Job[] = [];
    for (const { name, partitionData } of request.topicData) {
      const to = this.#deps.topicConfigs.compression(name);
      if (to === null) continue;
      for (const data of partitionData)
        if (data.records !== null && needsRecompression(data.records, to, allowsZstd))
          jobs.push({ data, to });
    }
    return jobs;
  }

  #enqueue(connection: CancelSignal, jobs: readonly Job[]): Held {
    const timer = this.#deps.env.clock.after(waitMsMax, () => {
      this.#warn(`they have waited ${waitMsMax} ms; choose a faster codec or level`);
      for (const earlier of this.#queue) {
        this.#release(earlier);
        if (earlier === held) break;
      }
    });
    const held: Held = { connection, jobs, requests: [], timer, converted: 0, bytes: 0 };
    this.#queue.add(held);
    this.#lastOf.set(connection, held);
    return held;
  }

  #count(held: Held, bytes: number): void {
    held.bytes += bytes;
    this.#bytes += bytes;
  }

  async #work(): Promise<void> {
    this.#isWorking = true;
    while (this.#queue.size > 0) {
      const slice = this.#nextSlice();
      const results = await this.#convert(slice.map(({ data, to }) => ({ bytes: data.records!, to })));
      for (const [at, bytes] of results.entries()) {
        const { held, data } = slice[at]!;
        held.converted++;
        if (bytes === null || !this.#queue.has(held)) continue;
        this.#count(held, bytes.length - data.records!.length);
        data.records = bytes;
      }
      this.#releaseReady();
    }
    this.#isWorking = false;
  }

  /** Spans requests, because a call to the thread costs more than compressing a small batch. */
  #nextSlice(): (Job & { held: Held })[] {
    const slice: (Job & { held: Held })[] = [];
    let bytes = 0;
    for (const held of this.#queue) {
      for (const job of held.jobs.slice(held.converted, held.converted + sliceBatchesMax)) {
        bytes += job.data.records!.length;
        if (slice.push({ ...job, held }) >= sliceBatchesMax || bytes >= sliceBytes) return slice;
      }
    }
    return slice;
  }

  async #convert(jobs: Recompression[]): Promise<Recompressed> {
    const { threads, clock, codecs } = this.#deps.env;
    try {
      this.#thread ??= threads?.start(threadMain());
      if (this.#thread !== undefined) return await this.#thread.call(jobs);
      // Simulations and test clusters have one thread. Their requests wait too, as in production.
      await new Promise<void>((resolve) => clock.after(1, resolve));
      return recompressSlice(jobs, codecs);
    } catch (error) {
      this.#thread = undefined;
      this.#warn(messageOf(error));
      return jobs.map(() => null);
    }
  }

  #releaseReady(): void {
    for (const held of this.#queue) {
      if (held.converted < held.jobs.length) {
        if (this.#bytes <= this.#deps.heldBytesMax) return;
        this.#warn(`more than ${this.#deps.heldBytesMax} bytes are waiting`);
      }
      this.#release(held);
    }
  }

  #release(held: Held): void {
    held.timer.cancel();
    this.#queue.delete(held);
    this.#bytes -= held.bytes;
    if (this.#lastOf.get(held.connection) === held) this.#lastOf.delete(held.connection);
    for (const proceed of held.requests) proceed();
  }

  #warn(reason: string): void {
    const { clock, log } = this.#deps.env;
    if (this.#isStopped || clock.monotonicMs() - this.#warnedAtMs < warnEveryMs) return;
    this.#warnedAtMs = clock.monotonicMs();
    log.warn({ reason }, "storing batches as they were sent, without applying compression.type");
  }
}
