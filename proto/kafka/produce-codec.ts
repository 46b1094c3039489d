// core: reads Produce requests and writes Produce responses without lookups by field name, since every batch
// needs both. Responses with errors or leader hints go to the compiled codec. Tests compare the two codecs in
// both directions.
import { writeInt16, writeInt32, writeInt64 } from "../batch/header.ts";
import { ProtocolError } from "../errors.ts";
import { type Read, skipTagged } from "./compile.ts";
import type {
  ProduceRequest,
  ProduceRequestPartitionProduceData,
  ProduceRequestTopicProduceData,
  ProduceResponse,
  ProduceResponsePartitionProduceResponse,
} from "./generated/messages.ts";
import type { Reader } from "./reader.ts";

const flexibleFrom = 9;
/** An element of topicData or partitionData and its two fields, as the compiled codec counts them. */
const valuesEach = 3;

function nullRefused(path: string): never {
  throw new ProtocolError(`ProduceRequest.${path} is null, which this version does not allow`);
}

function readNullableText(reader: Reader, compact: boolean): string | null {
  const length = compact ? reader.compactLength() : reader.length16();
  return length < 0 ? null : reader.text(length);
}

function readCount(reader: Reader, compact: boolean, path: string): number {
  const count = compact ? reader.compactLength() : reader.length32();
  return count < 0 ? nullRefused(path) : count;
}

function readPartition(reader: Reader, compact: boolean): ProduceRequestPartitionProduceData {
  const index = reader.int32();
  const length = compact ? reader.compactLength() : reader.length32();
  const records = length < 0 ? null : reader.view(length);
  if (compact) skipTagged(reader);
  return { index, records };
}

function readTopic(reader: Reader, compact: boolean): ProduceRequestTopicProduceData {
  const name = readNullableText(reader, compact) ?? nullRefused("topicData.name");
  const count = readCount(reader, compact, "topicData.partitionData");
  reader.checkCount(count, compact ? 6 : 8, valuesEach);
  const partitionData: ProduceRequestPartitionProduceData[] = new Array(count);
  for (let at = 0; at < count; at++) partitionData[at] = readPartition(reader, compact);
  if (compact) skipTagged(reader);
  return { name, partitionData };
}

export function acksOfProduce(reader: Reader, version: number): number {
  if (version >= 3) readNullableText(reader, version >= flexibleFrom);
  return reader.int16();
}

export function produceRequestRead(version: number): Read {
  const compact = version >= flexibleFrom;
  return (reader): ProduceRequest => {
    const transactionalId = version < 3 ? null : readNullableText(reader, compact);
    const acks = reader.int16();
    const timeoutMs = reader.int32();
    const count = readCount(reader, compact, "topicData");
    reader.checkCount(count, compact ? 3 : 6, valuesEach);
    const topicData: ProduceRequestTopicProduceData[] = new Array(count);
    for (let at = 0; at < count; at++) topicData[at] = readTopic(reader, compact);
    if (compact) skipTagged(reader);
    return { transactionalId, acks, timeoutMs, topicData };
  };
}

type PartitionResponse = ProduceResponsePartitionProduceResponse;

/** Whether it has no error and no leader hint, and its numbers fit their fields. */
function isPlain(one: Partial<PartitionResponse>): boolean {
  return (
    one.errorCode === 0 &&
    one.errorMessage === null &&
    one.recordErrors?.length === 0 &&
    one.currentLeader?.leaderId === -1 &&
    one.currentLeader.leaderEpoch === -1 &&
    (one.index! | 0) === one.index &&
    Number.isSafeInteger(one.baseOffset) &&
    Number.isSafeInteger(one.logAppendTimeMs) &&
    Number.isSafeInteger(one.logStartOffset)
  );
}

/** The most that `putCompactLength` can write. */
const lengthMax = 16_382;

function compactLengthBytes(length: number): number {
  return length < 127 ? 1 : 2;
}

function partitionBytes(version: number): number {
  const errorsAndTags = version >= flexibleFrom ? 3 : version >= 8 ? 6 : 0;
  return 14 + (version >= 2 ? 8 : 0) + (version >= 5 ? 8 : 0) + errorsAndTags;
}

/** The size of the frame if all names are ASCII; -1 if the response is not plain. */
function plainFrameBytes(version: number, response: Partial<ProduceResponse>): number {
  const { responses, nodeEndpoints, throttleTimeMs } = response;
  if (responses === undefined || responses.length > lengthMax || nodeEndpoints?.length !== 0) return -1;
  if ((throttleTimeMs! | 0) !== throttleTimeMs) return -1;
  const compact = version >= flexibleFrom;
  let bytes = 8 + (compact ? compactLengthBytes(responses.length) + 2 : 4) + (version >= 1 ? 4 : 0);
  for (const { name, partitionResponses } of responses) {
    const count = partitionResponses.length;
    if (name.length > lengthMax || count > lengthMax || !partitionResponses.every(isPlain)) return -1;
    bytes += compact ? compactLengthBytes(name.length) + compactLengthBytes(count) + 1 : 6;
    bytes += name.length + count * partitionBytes(version);
  }
  return bytes;
}

// Each of the `put` functions returns the index after what it wrote.

function putCompactLength(frame: Uint8Array, at: number, length: number): number {
  const value = length + 1;
  if (value < 128) {
    frame[at] = value;
    return at + 1;
  }
  frame[at] = value | 0x80;
  frame[at + 1] = value >> 7;
  return at + 2;
}

function putCount(frame: Uint8Array, at: number, count: number, compact: boolean): number {
  if (compact) return putCompactLength(frame, at, count);
  writeInt32(frame, at, count);
  return at + 4;
}

/** Returns -1 if the name is not ASCII. */
function putName(frame: Uint8Array, from: number, name: string, compact: boolean): number {
  let at = from + 2;
  if (compact) at = putCompactLength(frame, from, name.length);
  else writeInt16(frame, from, name.length);
  for (let index = 0; index < name.length; index++) {
    const code = name.charCodeAt(index);
    if (code > 0x7f) return -1;
    frame[at++] = code;
  }
  return at;
}

function putPartition(frame: Uint8Array, at: number, one: PartitionResponse, version: number): number {
  writeInt32(frame, at, one.index);
  writeInt16(frame, at + 4, one.errorCode);
  writeInt64(frame, at + 6, one.baseOffset);
  if (version >= 2) writeInt64(frame, at + 14, one.logAppendTimeMs);
  if (version >= 5) writeInt64(frame, at + 22, one.logStartOffset);
  // No record errors, a null message, and no tagged fields.
  if (version >= flexibleFrom) {
    frame[at + 30] = 1;
    writeInt16(frame, at + 31, 0);
  } else if (version >= 8) {
    writeInt32(frame, at + 30, 0);
    writeInt16(frame, at + 34, -1);
  }
  return at + partitionBytes(version);
}

/** The whole frame, as `encodeResponse` returns it. Null if the response needs the compiled codec. */
export function encodePlainProduceResponse(
  version: number,
  correlationId: number,
  response: ProduceResponse,
): Uint8Array | null {
  const bytes = plainFrameBytes(version, response);
  if (bytes < 0) return null;
  const compact = version >= flexibleFrom;
  const frame = Buffer.allocUnsafe(bytes);
  writeInt32(frame, 0, bytes - 4);
  writeInt32(frame, 4, correlationId);
  let at = 8;
  // In flexible versions, the header and each struct end with their number of tagged fields.
  if (compact) frame[at++] = 0;
  at = putCount(frame, at, response.responses.length, compact);
  for (const { name, partitionResponses } of response.responses) {
    at = putName(frame, at, name, compact);
    if (at < 0) return null;
    at = putCount(frame, at, partitionResponses.length, compact);
    for (const one of partitionResponses) at = putPartition(frame, at, one, version);
    if (compact) frame[at++] = 0;
  }
  if (version >= 1) writeInt32(frame, at, response.throttleTimeMs);
  if (compact) frame[at + 4] = 0;
  return frame;
}
