// test: the prepared frames equal those of the codec, and responses can be read however they are cut into
// pieces.
import { describe, expect, it } from "vitest";
import { realCodecs } from "../../../base/real/codecs.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { decodeRequestBody, decodeRequestHeader, encodeResponse } from "../../../proto/kafka/frames.ts";
import {
  makeBatch,
  makeProduceFrame,
  type ProduceResponse,
  readProduceResponse,
} from "../../operations/canary/produce-frame.ts";
import {
  type CommitResponse,
  commitResponseHeadBytes,
  commitVersions,
  FrameHeads,
  fetchResponseHeadBytes,
  makeCommitFrame,
  makeFetchFrame,
  produceResponseHeadBytes,
  readCommitResponse,
  readFetchResponse,
  setFetchOffset,
} from "./frames.ts";

const topic = "load";

describe("produce frames", () => {
  it("hold the batch for their partition", () => {
    const batch = makeBatch({ records: 16, valueBytes: 1_010 }, realCodecs, 1_000);
    expect(batch.length).toBeLessThanOrEqual(16_384);
    const frame = makeProduceFrame({ topic, partition: 3, acks: -1, version: 11, batch }).subarray(4);
    const head = decodeRequestHeader(frame);
    const body = decodeRequestBody(apis.Produce, head, frame);
    expect(body.acks).toBe(-1);
    const partition = body.topicData[0]!.partitionData[0]!;
    expect(partition.index).toBe(3);
    expect([...readBatches(partition.records!, realCodecs)][0]!.records).toHaveLength(16);
  });

  it("show the errors in their responses, however those are cut", () => {
    const response = (partition: number, errorCode: number): Uint8Array =>
      encodeResponse({
        api: apis.Produce,
        version: 11,
        correlationId: partition,
        body: {
          responses: [{ name: topic, partitionResponses: [{ index: partition, errorCode, baseOffset: 77 }] }],
        },
      });
    const bytes = Buffer.concat([response(1, 0), response(259, 19), response(2, 0)]);
    for (const size of [1, 3, 50, bytes.length]) {
      const seen: ProduceResponse[] = [];
      const heads = new FrameHeads(produceResponseHeadBytes(topic), (head) =>
        seen.push(readProduceResponse(head)),
      );
      for (let at = 0; at < bytes.length; at += size) heads.push(bytes.subarray(at, at + size));
      expect(seen).toEqual([
        { correlationId: 1, partition: 1, errorCode: 0 },
        { correlationId: 259, partition: 259, errorCode: 19 },
        { correlationId: 2, partition: 2, errorCode: 0 },
      ]);
    }
  });
});

describe("FrameHeads", () => {
  it("skips the rest of long frames, and accepts frames shorter than a head", () => {
    const frame = (length: number, fill: number): Buffer => {
      const bytes = Buffer.alloc(4 + length, fill);
      bytes.writeInt32BE(length);
      return bytes;
    };
    const bytes = Buffer.concat([frame(10_000, 1), frame(2, 2), frame(0, 0), frame(8, 3)]);
    for (const size of [1, 7, bytes.length]) {
      const seen: [number, number, number][] = [];
      const heads = new FrameHeads(8, (head, length) => seen.push([head.length, head[0] ?? -1, length]));
      for (let at = 0; at < bytes.length; at += size) heads.push(bytes.subarray(at, at + size));
      expect(seen).toEqual([
        [8, 1, 10_000],
        [2, 2, 2],
        [0, -1, 0],
        [8, 3, 8],
      ]);
    }
  });
});

function response(errorCode: number, bytes: number | null): Uint8Array {
  const records = bytes === null ? null : Buffer.alloc(bytes, 7);
  const one = {
    partitionIndex: 0,
    errorCode,
    highWatermark: 4_000_000_000,
    abortedTransactions: [],
    records,
  };
  const body = { errorCode: 0, responses: [{ topic, partitions: [one] }] };
  return encodeResponse({ api: apis.Fetch, version: 12, correlationId: 1, body }).subarray(4);
}

describe("fetch frames", () => {
  it("fetch at the offset that is set", () => {
    const frame = makeFetchFrame({ topic, partition: 0, bytesMax: 65_536 });
    setFetchOffset(frame, 5_000_000_123);
    const bytes = frame.bytes.subarray(4);
    const head = decodeRequestHeader(bytes);
    const body = decodeRequestBody(apis.Fetch, head, bytes);
    const partition = body.topics[0]!.partitions[0]!;
    expect(partition).toMatchObject({ partition: 0, fetchOffset: 5_000_000_123, partitionMaxBytes: 65_536 });
  });

  it("get an error or a number of bytes of records", () => {
    for (const bytes of [0, 1, 100, 127, 128, 65_536, 1_048_576]) {
      const head = response(0, bytes).subarray(0, fetchResponseHeadBytes(topic));
      expect(readFetchResponse(head)).toEqual({
        errorCode: 0,
        highWatermark: 4_000_000_000,
        recordsBytes: bytes,
      });
    }
    expect(readFetchResponse(response(6, null))).toMatchObject({ errorCode: 6, recordsBytes: 0 });
  });
});

describe("commit frames", () => {
  it("commit one offset of each partition, without a member", () => {
    const shape = { groupId: "g-7", group: 7, topic, partitions: 3, version: commitVersions.min };
    const frame = makeCommitFrame(shape).subarray(4);
    const head = decodeRequestHeader(frame);
    expect(head.correlationId).toBe(7);
    const { groupId, generationIdOrMemberEpoch, memberId, topics } = decodeRequestBody(
      apis.OffsetCommit,
      head,
      frame,
    );
    expect({ groupId, generationIdOrMemberEpoch, memberId }).toEqual({
      groupId: "g-7",
      generationIdOrMemberEpoch: -1,
      memberId: "",
    });
    expect(topics[0]!.partitions.map(({ partitionIndex }) => partitionIndex)).toEqual([0, 1, 2]);
  });

  it.each([1, 126, 127, 1_000])("show the error in a response with %i partitions", (count) => {
    const partitions = Array.from({ length: count }, (_, partitionIndex) => ({
      partitionIndex,
      errorCode: 16,
    }));
    const response = encodeResponse({
      api: apis.OffsetCommit,
      version: commitVersions.max,
      correlationId: 300,
      body: { throttleTimeMs: 0, topics: [{ name: topic, partitions }] },
    });
    const seen: CommitResponse[] = [];
    const heads = new FrameHeads(commitResponseHeadBytes(topic), (head) =>
      seen.push(readCommitResponse(head)),
    );
    heads.push(response);
    expect(seen).toEqual([{ group: 300, errorCode: 16 }]);
  });
});
