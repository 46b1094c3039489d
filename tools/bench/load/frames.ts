// Prepared requests as bytes, and the fields that the load generator reads from their responses. A
// request is encoded once and sent repeatedly, so that encoding costs nothing while the clock runs.
import type { Codecs } from "../../../base/ports/codecs.ts";
import {
  batch as batchHeader,
  batchHeaderBytes,
  crcCoversFrom,
  readInt16,
  readInt32,
  readInt64,
  writeInt64,
} from "../../../proto/batch/header.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { encodeRequest } from "../../../proto/kafka/frames.ts";

/**
 * A request in three parts: the part before the batch differs for each partition, the batch header is
 * written for each request, and the records after it are the same for all requests.
 */
export interface FramePieces {
  prefix: Uint8Array;
  batch: Uint8Array;
  rest: Uint8Array;
}

/**
 * `frame` was made from `batch` by `makeProduceFrame`. `rest` comes from another request with the same batch
 * and is shared.
 */
export function piecesOf(frame: Uint8Array, batch: Uint8Array, rest: Uint8Array | null): FramePieces {
  const bytes = Buffer.from(frame.buffer, frame.byteOffset, frame.length);
  const at = bytes.indexOf(batch.subarray(0, batchHeaderBytes));
  const prefix = Uint8Array.from(bytes.subarray(0, at));
  return { prefix, batch, rest: rest ?? Uint8Array.from(bytes.subarray(at + batchHeaderBytes)) };
}

/**
 * The first part of a request, in a new buffer, with `timestamp` (Unix ms) in its batch header. `rest` has
 * to be sent after it.
 */
export function stampedHead({ prefix, batch }: FramePieces, timestamp: number, codecs: Codecs): Uint8Array {
  writeInt64(batch, baseTimestampAt, timestamp);
  writeInt64(batch, maxTimestampAt, timestamp);
  batchHeader.setCrc(batch, 0, codecs.crc32c(batch.subarray(crcCoversFrom)));
  const head = Buffer.allocUnsafe(prefix.length + batchHeaderBytes);
  head.set(prefix);
  head.set(batch.subarray(0, batchHeaderBytes), prefix.length);
  return head;
}

const baseTimestampAt = 27;
const maxTimestampAt = 35;

/** Number of bytes that `readProduceResponse` needs. */
export function produceResponseHeadBytes(topic: string): number {
  return 6 + 1 + topic.length + 1 + 4 + 2;
}

/** The flexible layout with topic names; from version 13 on topics have ids instead. */
export const fetchVersions = { min: 12, max: 12 };

/** A value that is searched for in the encoded request, to find the position of the offset. */
const marker = 0x01_02_03_04_05_06_07;

interface FetchFrame {
  bytes: Uint8Array;
  offsetAt: number;
}

export function makeFetchFrame(options: { topic: string; partition: number; bytesMax: number }): FetchFrame {
  const { topic, partition, bytesMax } = options;
  const one = { partition, fetchOffset: marker, partitionMaxBytes: bytesMax };
  const bytes = encodeRequest({
    api: apis.Fetch,
    version: fetchVersions.max,
    correlationId: 1,
    clientId: "ottla-bench",
    body: {
      maxWaitMs: 500,
      minBytes: 1,
      maxBytes: bytesMax,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [{ topic, partitions: [one] }],
      forgottenTopicsData: [],
      rackId: "",
    },
  });
  const wanted = Buffer.alloc(8);
  writeInt64(wanted, 0, marker);
  return { bytes, offsetAt: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(wanted) };
}

export function setFetchOffset(frame: FetchFrame, offset: number): void {
  writeInt64(frame.bytes, frame.offsetAt, offset);
}

interface FetchResponse {
  errorCode: number;
  highWatermark: number;
  recordsBytes: number;
}

/**
 * Reads the start of a response for one partition: correlation id and tags (5 bytes), throttle time, error
 * code and session (10), one topic (1), its name, one partition (1), its index, its error code, three
 * offsets, no aborted transactions (1), the preferred replica (4), and the length of the records as a varint
 * plus one.
 */
export function readFetchResponse(head: Uint8Array): FetchResponse {
  const failed = readInt16(head, 9);
  if (failed !== 0) return { errorCode: failed, highWatermark: -1, recordsBytes: 0 };
  const partitionAt = 17 + head[16]! - 1 + 1;
  const errorCode = readInt16(head, partitionAt + 4);
  const highWatermark = readInt64(head, partitionAt + 6);
  let at = partitionAt + 35;
  let length = 0;
  for (let shift = 0; ; shift += 7) {
    const byte = head[at++] ?? 0;
    length |= (byte & 0x7f) << shift;
    if (byte < 0x80) break;
  }
  return { errorCode, highWatermark, recordsBytes: Math.max(0, length - 1) };
}

export function fetchResponseHeadBytes(topic: string): number {
  return 17 + topic.length + 1 + 35 + 5;
}

/**
 * `readCommitResponse` needs the flexible layout, which starts at version 8, and topic names, which end at
 * version 9.
 */
export const commitVersions = { min: 8, max: 9 };

/** Number of bytes before the topic's name: correlation id, tags, throttle time, one topic. */
const nameAt = 10;

export function makeCommitFrame(options: {
  groupId: string;
  group: number;
  topic: string;
  /** Number of partitions, with one offset each. */
  partitions: number;
  version: number;
}): Uint8Array {
  const { groupId, group, topic, version } = options;
  const partitions = Array.from({ length: options.partitions }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: 1_000 + group,
    committedMetadata: "",
  }));
  return encodeRequest({
    api: apis.OffsetCommit,
    version,
    correlationId: group,
    clientId: "ottla-bench",
    body: {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: "",
      groupInstanceId: null,
      topics: [{ name: topic, partitions }],
    },
  });
}

export interface CommitResponse {
  group: number;
  /** Error code of the first partition. In this load all partitions of a request fail for the same reason. */
  errorCode: number;
}

/** Reads the start of a response with one topic, whose name has less than 127 bytes, and few partitions. */
export function readCommitResponse(head: Uint8Array): CommitResponse {
  const nameEnd = nameAt + head[nameAt]!;
  // The number of partitions takes one byte, or two from 127 on.
  const indexAt = nameEnd + (head[nameEnd]! < 128 ? 1 : 2);
  return { group: readInt32(head, 0), errorCode: readInt16(head, indexAt + 4) };
}

/** Number of bytes that `readCommitResponse` needs. */
export function commitResponseHeadBytes(topic: string): number {
  return nameAt + 1 + topic.length + 2 + 4 + 2;
}

/** Splits a stream into frames, and keeps only the first `headBytes` of each. */
export class FrameHeads {
  readonly #headBytes: number;
  readonly #onFrame: (head: Uint8Array, frameBytes: number) => void;
  /** The length field and the start of the frame, as far as they have arrived. */
  readonly #gathered: Buffer;
  #have = 0;
  #frameBytes = -1;
  #skip = 0;

  constructor(headBytes: number, onFrame: (head: Uint8Array, frameBytes: number) => void) {
    this.#headBytes = headBytes;
    this.#onFrame = onFrame;
    this.#gathered = Buffer.allocUnsafe(4 + headBytes);
  }

  push(chunk: Uint8Array, length = chunk.length): void {
    let at = 0;
    while (at < length) {
      if (this.#skip > 0) {
        const skipped = Math.min(this.#skip, length - at);
        this.#skip -= skipped;
        at += skipped;
        if (this.#skip === 0) this.#finish();
        continue;
      }
      const wanted = this.#wanted();
      const taken = Math.min(wanted - this.#have, length - at);
      this.#gathered.set(chunk.subarray(at, at + taken), this.#have);
      this.#have += taken;
      at += taken;
      if (this.#have < wanted) return;
      if (this.#frameBytes < 0) {
        this.#frameBytes = this.#gathered.readInt32BE(0);
        if (this.#frameBytes > 0) continue;
      }
      this.#skip = this.#frameBytes - (this.#have - 4);
      if (this.#skip === 0) this.#finish();
    }
  }

  #wanted(): number {
    return this.#frameBytes < 0 ? 4 : 4 + Math.min(this.#headBytes, this.#frameBytes);
  }

  #finish(): void {
    const frameBytes = this.#frameBytes;
    const head = this.#gathered.subarray(4, this.#have);
    this.#frameBytes = -1;
    this.#have = 0;
    this.#onFrame(head, frameBytes);
  }
}
