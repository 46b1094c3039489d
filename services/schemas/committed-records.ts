// shell: reads the next committed records of _schemas for a broker that keeps their state in memory.
import type { Codecs } from "../../base/ports/codecs.ts";
import { schemasTopic } from "../../cluster/metadata/schema-registry.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import { readControlRecord } from "../../proto/batch/control.ts";
import { readBatches } from "../../proto/batch/read.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { SchemaReadRequest, SchemaReadResponse, SchemaRecord } from "../../proto/peer/peer-api.ts";

/** About 10 ms of work for the reader. */
const bytesPerRead = 256 * 1024;
const noBytes = new Uint8Array(0);

/** `partition` must be the leader. Throws BrokerError, or ProtocolError for a damaged batch. */
export function readCommitted(
  partition: Partition,
  request: SchemaReadRequest,
  codecs: Codecs,
): Omit<SchemaReadResponse, "errorCode" | "errorMessage"> {
  // A new leader's high watermark may be behind its predecessor's. This throws until it has caught up.
  const end = partition.latestOffset({ isolation: "readUncommitted" }).offset;
  const { log } = partition;
  const isFromStart = !canContinue(partition, request);
  const from = isFromStart ? log.startOffset : request.offset;
  const read = partition.read({
    offset: from,
    maxBytes: bytesPerRead,
    minOneBatch: true,
    isolation: "readCommitted",
  });
  if (from < end && from >= read.readableEnd)
    throw new BrokerError("OFFSET_NOT_AVAILABLE", `${schemasTopic} has an open transaction`);
  // A registry that ran on its own may have written in transactions.
  let aborted = read.abortedTransactions;
  const records: SchemaRecord[] = [];
  // Compaction may leave offsets without records at the end.
  let offset = read.records.length === 0 ? Math.max(from, read.readableEnd) : from;
  for (const batch of readBatches(read.records, codecs)) {
    offset = Math.max(offset, batch.nextOffset);
    const transaction = aborted.find(
      ({ producerId, firstOffset }) => producerId === batch.producerId && firstOffset <= batch.lastOffset,
    );
    if (batch.isControl) {
      const [marker] = batch.records;
      if (marker?.key && readControlRecord({ key: marker.key, value: marker.value }).type === "abort")
        aborted = aborted.filter((one) => one !== transaction);
    } else if (!batch.isTransactional || transaction === undefined) {
      for (const { key, value, offset: at } of batch.records)
        if (at >= from)
          records.push({ key: key ?? noBytes, value: value ?? noBytes, isTombstone: value === null });
    }
  }
  return {
    isFromStart,
    records,
    offset,
    lastEpoch: offset > log.startOffset ? log.epochAt(offset - 1) : -1,
    purgedEnd: isFromStart ? log.purges.end : request.purgedEnd,
    isAtEnd: offset >= end,
  };
}

/** False if the reader has nothing yet, has records that this log lacks, or would miss a tombstone. */
function canContinue({ log }: Partition, { offset, lastEpoch, purgedEnd }: SchemaReadRequest): boolean {
  if (offset <= log.startOffset || offset > log.end) return false;
  if (offset < log.purges.end && purgedEnd !== log.purges.end) return false;
  return log.epochAt(offset - 1) === lastEpoch;
}
