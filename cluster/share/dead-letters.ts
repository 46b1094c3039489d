// shell: writes dead letters for the failed records of a share-partition (KIP-1191). A record is archived
// only after its letter is committed, so a failover in between writes the letter again, with equal headers.
import { waitForChange } from "../../base/with-timeout.ts";
import { buildBatch, type RecordToWrite } from "../../proto/batch/build.ts";
import { batch } from "../../proto/batch/header.ts";
import { checkBatch, plainRecords } from "../../proto/batch/read.ts";
import { RecordCursor } from "../../proto/batch/record-cursor.ts";
import { walkBatches } from "../../proto/batch/walk.ts";
import { BrokerError, ProtocolError } from "../../proto/errors.ts";
import { deadLetterHeaders } from "../../proto/share.ts";
import { deadLetterTopicProblem } from "../metadata/group-configs.ts";
import { findTopic } from "../metadata/image.ts";
import { NotLoadedError } from "../replication/remote-log.ts";
import type { ShareContext, SharedReplica } from "./deps.ts";
import { type Range, rangeState } from "./window.ts";

const lettersMax = 200;
const downloadWaitMs = 10_000;
const batchBytesTarget = 256 * 1024;
const contentErrors = ["MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE", "INVALID_RECORD", "CORRUPT_MESSAGE"];
const ownHeaders: ReadonlySet<string> = new Set(Object.values(deadLetterHeaders));

export interface DeadLetterJob {
  readonly groupId: string;
  readonly replica: SharedReplica;
  readonly topic: string;
  readonly copiesRecord: boolean;
}

type Original = Pick<RecordToWrite, "key" | "value" | "headers">;

interface Letter extends Range {
  /** The record, or why it is not copied. The reason is empty if no copy is wanted. */
  readonly original: Original | string;
}

/**
 * Writes one batch for the first of the `failed` records, and returns those. There are none if they first had
 * to be loaded from tiered storage. Rejects with BrokerError.
 */
export async function writeDeadLetters(
  context: ShareContext,
  job: DeadLetterJob,
  failed: readonly Range[],
): Promise<Range[]> {
  const problem = deadLetterTopicProblem(context.image(), job.topic);
  if (problem !== null) throw new BrokerError("INVALID_CONFIG", problem);
  const { topicId, partitions } = findTopic(context.image(), job.topic)!;
  const led = partitions.filter(({ leader }) => leader >= 0);
  const partition = led[job.replica.id.partition % led.length]?.partition ?? 0;
  let letters = firstLetters(failed);
  try {
    if (job.copiesRecord) letters = withOriginals(context, job.replica, letters);
  } catch (error) {
    const isLoading = error instanceof NotLoadedError && !error.hasFailed;
    if (!isLoading || !(await waitForChange(context.clock, downloadWaitMs, [error]))) throw error;
    return [];
  }
  for (;;) {
    const records = letters.map((letter) => recordOf(job, letter, context.clock.wallMs()));
    try {
      const bytes = buildBatch({ codecs: context.codecs, records });
      await context.appendDeadLetters({ topicId, partition, batch: bytes });
      return letters;
    } catch (error) {
      if (!(error instanceof BrokerError) || !contentErrors.includes(error.errorName)) throw error;
      if (letters.length > 1) letters = letters.slice(0, letters.length >> 1);
      else if (typeof letters[0]!.original === "string") throw error;
      else letters = [{ ...letters[0]!, original: error.message }];
    }
  }
}

function firstLetters(failed: readonly Range[]): Letter[] {
  const letters: Letter[] = [];
  for (const range of failed)
    for (let offset = range.first; offset <= range.last && letters.length < lettersMax; offset++)
      letters.push({ ...range, first: offset, last: offset, original: "" });
  return letters;
}

/** Returns the letters that one read of the log covers, which is at least the first. */
function withOriginals({ codecs }: ShareContext, replica: SharedReplica, letters: Letter[]): Letter[] {
  const wanted = new Set(letters.map(({ first }) => first));
  const originals = new Map<number, Original>();
  let end = Math.max(letters[0]!.first, replica.logStartOffset);
  let bytes = 0;
  const isolation = "readUncommitted";
  const { records } = replica.read({ offset: end, maxBytes: batchBytesTarget, minOneBatch: true, isolation });
  for (const { at } of walkBatches(records)) {
    const baseOffset = batch.baseOffset(records, at);
    if (bytes >= batchBytesTarget || end > letters.at(-1)!.first) break;
    end = batch.nextOffset(records, at);
    if (!letters.some(({ first }) => first >= baseOffset && first < end)) continue;
    try {
      checkBatch(records, at, codecs);
      const plain = plainRecords(records, at, codecs);
      bytes += plain.length;
      for (const cursor = new RecordCursor(plain, 0, plain.length); !cursor.atEnd; ) {
        cursor.next();
        const offset = baseOffset + cursor.offsetDelta;
        if (wanted.has(offset))
          originals.set(offset, { key: cursor.key(), value: cursor.value(), headers: cursor.headers() });
      }
    } catch (error) {
      if (!(error instanceof BrokerError || error instanceof ProtocolError)) throw error;
    }
  }
  const covered = letters.filter(({ first }) => first < end);
  if (covered.length === 0)
    throw new BrokerError("OFFSET_NOT_AVAILABLE", `the new leader cannot read offset ${end} yet`);
  return covered.map((one) => ({ ...one, original: originals.get(one.first) ?? "it is deleted or damaged" }));
}

function recordOf({ groupId, replica }: DeadLetterJob, letter: Letter, timestamp: number): RecordToWrite {
  const { first: offset, state, deliveryCount, original } = letter;
  const { key = null, value = null, headers = [] } = typeof original === "string" ? {} : original;
  const cause =
    state === rangeState.rejected ? "A worker rejected the record." : "The record ran out of attempts.";
  const note = typeof original === "string" && original !== "" ? ` It was not copied: ${original}.` : "";
  const added = Object.entries({
    [deadLetterHeaders.topic]: replica.id.topicName,
    [deadLetterHeaders.partition]: replica.id.partition,
    [deadLetterHeaders.offset]: offset,
    [deadLetterHeaders.group]: groupId,
    [deadLetterHeaders.deliveryCount]: deliveryCount,
    [deadLetterHeaders.message]: cause + note,
  }).map(([name, text]) => ({ key: name, value: Buffer.from(String(text)) }));
  return { key, value, timestamp, headers: [...headers.filter((one) => !ownHeaders.has(one.key)), ...added] };
}
