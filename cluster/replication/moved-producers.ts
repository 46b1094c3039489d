// core: recognizes repeated batches in a topic that has moved between clusters. Sequence numbers are not
// enough there: a producer that follows a failover may resend a batch that the mirror has copied under
// another id, and the ids of Apache Kafka and of earlier releases are not unique (proto/producer-ids.ts).
import type { Codecs } from "../../base/ports/codecs.ts";
import { batch, batchHeaderBytes } from "../../proto/batch/header.ts";
import { haveSameContent, readRecords } from "../../proto/batch/read.ts";
import { ErrorCode, ProtocolError } from "../../proto/errors.ts";
import { copiedId, isUnique } from "../../proto/producer-ids.ts";
import type { ReplicaLog, SequenceCheck } from "../log/replica-log.ts";

/** Corrects what the log's producer state says about the batch `sent`. */
export function recheckSequence(
  check: SequenceCheck,
  sent: Uint8Array,
  log: ReplicaLog,
  codecs: Codecs,
): SequenceCheck {
  const id = batch.producerId(sent, 0);
  if (id < 0) return check;
  if (check.kind === "duplicate") {
    if (isUnique(id) || !differs(sent, check.baseOffset, log, codecs)) return check;
    const message = `a producer of another cluster has written with the id ${id} too; restart this producer`;
    return { kind: "refuse", errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, message };
  }
  // A transaction cannot continue in another cluster.
  if (batch.isTransactional(sent, 0)) return check;
  const header = Uint8Array.from(sent.subarray(0, batchHeaderBytes));
  batch.setProducerId(header, 0, copiedId(id));
  const copy = log.checkSequence(header, 0);
  if (copy.kind !== "duplicate") return check;
  const isSameTime = copy.timestamp === batch.maxTimestamp(sent, 0);
  return isUnique(id) || (isSameTime && !differs(sent, copy.baseOffset, log, codecs)) ? copy : check;
}

/** Compares the records that retention and compaction have left. Some clients timestamp each attempt. */
function differs(sent: Uint8Array, baseOffset: number, log: ReplicaLog, codecs: Codecs): boolean {
  if (baseOffset < log.startOffset) return false;
  const stored = log.read({ from: baseOffset, upTo: log.end, maxBytes: 1, minOneBatch: true });
  if (stored.length === 0 || batch.baseOffset(stored, 0) !== baseOffset) return false;
  if (batch.recordCount(stored, 0) === 0) return false;
  try {
    const records = readRecords(sent, 0, codecs);
    return readRecords(stored, 0, codecs).some((one) => {
      const other = records[one.offset - baseOffset];
      return other === undefined || !haveSameContent(one, other);
    });
  } catch (error) {
    // A broker that validates only headers also stores records that cannot be read.
    if (!(error instanceof ProtocolError)) throw error;
    return batch.crc(stored, 0) !== batch.crc(sent, 0);
  }
}
