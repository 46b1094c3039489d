// core: which partitions a consumer fetches from which broker, and the request to each. Buffered bytes stay
// within `prefetchBytes`, except that a partition that is blocking all progress may always be fetched once.
import { zeroUuid } from "../../base/uuid.ts";
import type { FetchRequest } from "../../proto/kafka/generated/messages.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import type { MetadataCache } from "../cluster/metadata-cache.ts";
import type { ConsumerSettings } from "./consumer-options.ts";
import {
  type FetchSessionHandler,
  finalEpoch,
  topicIdsFrom,
  type WantedPartition,
} from "./fetch-session-handler.ts";
import type { PartitionReader } from "./partition-reader.ts";

/**
 * After a preferred replica has failed, the consumer reads only from leaders for this time. A leader that has
 * not noticed the failure would name the same replica again.
 */
const leaderOnlyMs = 5_000;

/** A replica in the consumer's rack, recommended by the leader in a given epoch. */
interface PreferredReplica {
  readonly nodeId: number;
  readonly leaderEpoch: number;
  readonly untilMs: number;
}

/**
 * Tracks which broker each partition is read from: its leader, or a replica in the consumer's rack that the
 * leader recommended (KIP-392). The consumer returns to the leader when that replica fails, when the leader
 * changes, and periodically, so that the leader can recommend a better one.
 */
export class ReadReplicas {
  readonly #rack: string;
  readonly #maxAgeMs: number;
  readonly #cache: Pick<MetadataCache, "partition" | "broker">;
  readonly #preferred = new WeakMap<PartitionReader, PreferredReplica>();
  #leaderOnlyUntilMs = Number.NEGATIVE_INFINITY;

  constructor(
    settings: Pick<ConsumerSettings, "rack" | "metadataMaxAgeMs">,
    cache: Pick<MetadataCache, "partition" | "broker">,
  ) {
    this.#rack = settings.rack;
    this.#maxAgeMs = settings.metadataMaxAgeMs;
    this.#cache = cache;
  }

  /** The rack to send in a fetch. If empty, only the leader is used. */
  rack(nowMs: number): string {
    return nowMs < this.#leaderOnlyUntilMs ? "" : this.#rack;
  }

  /** The broker to fetch from; -1 if unknown. */
  brokerFor(reader: PartitionReader, nowMs: number): number {
    const { leader, leaderEpoch } = this.#leaderOf(reader);
    // Leaders name replicas only to consumers with a rack.
    const preferred = this.#rack === "" ? undefined : this.#preferred.get(reader);
    if (preferred === undefined) return leader;
    const isValid = nowMs < preferred.untilMs && leaderEpoch === preferred.leaderEpoch;
    if (isValid && this.#cache.broker(preferred.nodeId) !== null) return preferred.nodeId;
    this.#preferred.delete(reader);
    return leader;
  }

  /** Records the replica that the leader recommended. */
  prefer(reader: PartitionReader, nodeId: number, nowMs: number): void {
    const { leaderEpoch } = this.#leaderOf(reader);
    this.#preferred.set(reader, { nodeId, leaderEpoch, untilMs: nowMs + this.#maxAgeMs });
  }

  /** The broker did not serve the partition. Returns true if it was a preferred replica, not the leader. */
  leave(reader: PartitionReader, nodeId: number, nowMs: number): boolean {
    if (this.#preferred.get(reader)?.nodeId !== nodeId) return false;
    this.#preferred.delete(reader);
    this.#leaderOnlyUntilMs = nowMs + leaderOnlyMs;
    return true;
  }

  #leaderOf({ topic, partition }: PartitionReader): { leader: number; leaderEpoch: number } {
    return this.#cache.partition(topic, partition) ?? { leader: -1, leaderEpoch: -1 };
  }
}

/** The partitions that are read from one broker. */
export interface FetchShare {
  /** To be fetched now. */
  readonly readers: PartitionReader[];
  /** Those that are paused and have records in the buffer. */
  readonly paused: PartitionReader[];
  bufferedBytes: number;
  /** True if some partitions are omitted until their buffered records have been read. */
  isPartial: boolean;
}

interface ShareOptions {
  /** Index of the first reader. It rotates so that every reader gets to be first. */
  readonly rotation: number;
  readonly partitionBytes: number;
  /** Whether to fetch more of the partition now. */
  readonly isDue: (reader: PartitionReader) => boolean;
  readonly brokerFor: (reader: PartitionReader) => number;
}

/** By broker id. */
export function shareByBroker(
  readers: readonly PartitionReader[],
  options: ShareOptions,
): Map<number, FetchShare> {
  const shares = new Map<number, FetchShare>();
  for (let n = 0; n < readers.length; n++) {
    const reader = readers[(options.rotation + n) % readers.length]!;
    const isDue = options.isDue(reader);
    if (!isDue && reader.bufferedBytes === 0) continue;
    const broker = options.brokerFor(reader);
    let share = shares.get(broker);
    if (share === undefined) {
      share = { readers: [], paused: [], bufferedBytes: 0, isPartial: false };
      shares.set(broker, share);
    }
    share.bufferedBytes += reader.bufferedBytes;
    if (reader.isPaused) share.paused.push(reader);
    if (!isDue) continue;
    if (reader.bufferedBytes < options.partitionBytes) share.readers.push(reader);
    else share.isPartial = true;
  }
  return shares;
}

/**
 * Drops buffered records of paused partitions if they leave too little room for the others, which would
 * otherwise never be read again.
 */
export function evictPaused(
  share: FetchShare,
  bytes: { readonly room: number; readonly partition: number },
): void {
  const pausedBytesMax = bytes.room - Math.min(bytes.partition, bytes.room / 2);
  let pausedBytes = share.paused.reduce((sum, reader) => sum + reader.bufferedBytes, 0);
  for (const reader of share.paused) {
    if (pausedBytes <= pausedBytesMax) return;
    pausedBytes -= reader.bufferedBytes;
    share.bufferedBytes -= reader.bufferedBytes;
    reader.rewind();
  }
}

/** Chooses the readers and the byte limit for a fetch from one broker; null if there is no buffer space. */
export function fitToRoom(
  share: FetchShare,
  bytes: { readonly room: number; readonly partition: number },
): { readers: readonly PartitionReader[]; maxBytes: number } | null {
  const room = bytes.room - share.bufferedBytes;
  if (room > 0) return { readers: share.readers, maxBytes: room };
  const awaited = share.readers.filter((reader) => reader.isAwaited && reader.bufferedBytes === 0);
  return awaited.length === 0 ? null : { readers: awaited, maxBytes: bytes.partition };
}

/** One Fetch request to one broker. */
export interface FetchPlan {
  /** To be called once, when the version is known: the session then counts the request as sent. */
  readonly body: (version: number) => Input<FetchRequest>;
  /** If undefined, the newest version that both sides support. */
  readonly maxVersion: number | undefined;
  readonly session: FetchSessionHandler;
  /** `version` is that of the reader, for `endFetch`. */
  readonly fetches: readonly { readonly reader: PartitionReader; readonly version: number }[];
}

/**
 * Starts a fetch for these readers. A request can name a partition only once, so if several readers want the
 * same one, the first is served now and the others later.
 */
export function planFetch(
  session: FetchSessionHandler,
  readers: readonly PartitionReader[],
  cache: MetadataCache,
  settings: ConsumerSettings,
  room: { maxWaitMs: number; maxBytes: number; rackId: string },
): FetchPlan {
  const seen = new Set<string>();
  const wanted: WantedPartition[] = [];
  const fetches: FetchPlan["fetches"][number][] = [];
  for (const reader of readers) {
    const { topic, partition } = reader;
    const key = `${topic}/${partition}`;
    if (seen.has(key)) continue;
    seen.add(key);
    fetches.push({ reader, version: reader.startFetch() });
    wanted.push({
      topic,
      topicId: cache.topic(topic)?.topicId ?? zeroUuid,
      partition,
      currentLeaderEpoch: reader.validatedEpoch,
      fetchOffset: reader.fetchOffset,
      partitionMaxBytes: settings.partitionBytes,
    });
  }
  return {
    body: (version) => ({
      replicaId: -1,
      maxWaitMs: room.maxWaitMs,
      minBytes: settings.minBytes,
      maxBytes: room.maxBytes,
      isolationLevel: settings.isolation === "readCommitted" ? 1 : 0,
      rackId: room.rackId,
      ...session.request(wanted, version),
    }),
    maxVersion: wanted.some(({ topicId }) => topicId === zeroUuid) ? topicIdsFrom - 1 : undefined,
    session,
    fetches,
  };
}

/** For the first plan of a new handler: the broker answers it without opening a session. */
export function withoutSession(plan: FetchPlan): FetchPlan {
  return { ...plan, body: (version) => ({ ...plan.body(version), sessionEpoch: finalEpoch }) };
}
