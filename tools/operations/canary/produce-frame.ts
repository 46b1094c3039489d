// core: a Produce request for one partition as bytes, and the few fields of its response that matter.
import type { Codecs } from "../../../base/ports/codecs.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { readInt16, readInt32 } from "../../../proto/batch/header.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { encodeRequest } from "../../../proto/kafka/frames.ts";

/**
 * `readProduceResponse` needs the flexible layout, which starts at version 9, and topic names, which end at
 * version 12.
 */
export const produceVersions = { min: 9, max: 12 };

/** A batch of records without keys and headers. */
export function makeBatch(
  shape: { records: number; valueBytes: number },
  codecs: Codecs,
  timestamp: number,
): Uint8Array {
  const value = Buffer.alloc(shape.valueBytes, "x");
  const records = Array.from({ length: shape.records }, () => ({ key: null, value, timestamp }));
  return buildBatch({ records, codecs });
}

/** The correlation id is the partition, so that the same bytes can be sent again and again. */
export function makeProduceFrame(options: {
  topic: string;
  partition: number;
  acks: -1 | 1 | 0;
  version: number;
  batch: Uint8Array;
}): Uint8Array {
  const { topic, partition, acks, version, batch } = options;
  return encodeRequest({
    api: apis.Produce,
    version,
    correlationId: partition,
    clientId: "ottla-bench",
    body: {
      transactionalId: null,
      acks,
      timeoutMs: 30_000,
      topicData: [{ name: topic, partitionData: [{ index: partition, records: batch }] }],
    },
  });
}

export interface ProduceResponse {
  correlationId: number;
  partition: number;
  errorCode: number;
}

/**
 * Reads the start of a response for one partition of a topic whose name has less than 127 bytes: correlation
 * id, tags, one topic, its name, one partition, its index, its error code.
 */
export function readProduceResponse(head: Uint8Array): ProduceResponse {
  const nameEnd = 6 + head[6]!;
  return {
    correlationId: readInt32(head, 0),
    partition: readInt32(head, nameEnd + 1),
    errorCode: readInt16(head, nameEnd + 5),
  };
}
