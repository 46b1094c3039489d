// core: encodes and decodes the messages of replication, without the tables of the other messages, because
// all records between brokers pass here. Each message is encoded into one buffer; `records` is read as a view
// into the input.
import { InvariantError } from "../../base/assert.ts";
import type { PullData, PullPart, PullPosition, PullPositions } from "./peer-api.ts";
import { varintSize, WireReader, writeUnsignedVarint, zigzag } from "./wire.ts";

// Tags such as 0x0a are the field's number in peer.proto times 8, plus its wire type: 0 for numbers, 2 for
// strings and messages. All are below 128, so they take one byte.

const emptyBytes = Buffer.alloc(0);
const newBuffer = (length: number): Buffer => Buffer.allocUnsafe(length);

function unsignedSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}

function signedSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(zigzag(value));
}

function writeUnsigned(bytes: Buffer, at: number, tag: number, value: number): number {
  if (value === 0) return at;
  bytes[at] = tag;
  return writeUnsignedVarint(bytes, at + 1, value);
}

function writeSigned(bytes: Buffer, at: number, tag: number, value: number): number {
  return value === 0 ? at : writeUnsigned(bytes, at, tag, zigzag(value));
}

// The strings here are ids of 22 ASCII characters, which a loop writes faster than Buffer.write.
const shortStringMax = 32;

function isShortAscii(text: string): boolean {
  if (text.length > shortStringMax) return false;
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) > 0x7f) return false;
  return true;
}

function stringSize(text: string): number {
  if (text.length === 0) return 0;
  if (isShortAscii(text)) return 2 + text.length;
  const bytes = Buffer.byteLength(text, "utf8");
  return 1 + varintSize(bytes) + bytes;
}

function writeString(bytes: Buffer, from: number, tag: number, text: string): number {
  if (text.length === 0) return from;
  bytes[from] = tag;
  if (isShortAscii(text)) {
    bytes[from + 1] = text.length;
    for (let index = 0; index < text.length; index++) bytes[from + 2 + index] = text.charCodeAt(index);
    return from + 2 + text.length;
  }
  const length = Buffer.byteLength(text, "utf8");
  const at = writeUnsignedVarint(bytes, from + 1, length);
  bytes.write(text, at, length, "utf8");
  return at + length;
}

function positionSize(position: PullPosition): number {
  return (
    stringSize(position.topicId) +
    unsignedSize(position.partition) +
    signedSize(position.leaderEpoch) +
    signedSize(position.readOffset) +
    signedSize(position.lastEpoch) +
    signedSize(position.durableOffset) +
    signedSize(position.logStartOffset) +
    signedSize(position.round) +
    (position.stop ? 2 : 0) +
    stringSize(position.directoryId)
  );
}

function writePosition(bytes: Buffer, from: number, position: PullPosition): number {
  let at = writeString(bytes, from, 0x0a, position.topicId);
  at = writeUnsigned(bytes, at, 0x10, position.partition);
  at = writeSigned(bytes, at, 0x18, position.leaderEpoch);
  at = writeSigned(bytes, at, 0x20, position.readOffset);
  at = writeSigned(bytes, at, 0x28, position.lastEpoch);
  at = writeSigned(bytes, at, 0x30, position.durableOffset);
  at = writeSigned(bytes, at, 0x38, position.logStartOffset);
  at = writeSigned(bytes, at, 0x40, position.round);
  at = writeUnsigned(bytes, at, 0x48, position.stop ? 1 : 0);
  return writeString(bytes, at, 0x52, position.directoryId);
}

/** The message starts after `headroom` bytes, which the caller must fill. */
export function encodePullPositions(message: PullPositions, headroom = 0, allocate = newBuffer): Buffer {
  let size =
    headroom +
    unsignedSize(message.nodeId) +
    signedSize(message.brokerEpoch) +
    signedSize(message.receivedBytes);
  const sizes = message.positions.map((position) => {
    const bytes = positionSize(position);
    size += 1 + varintSize(bytes) + bytes;
    return bytes;
  });
  const bytes = allocate(size);
  let at = writeUnsigned(bytes, headroom, 0x08, message.nodeId);
  at = writeSigned(bytes, at, 0x10, message.brokerEpoch);
  at = writeSigned(bytes, at, 0x18, message.receivedBytes);
  for (let index = 0; index < sizes.length; index++) {
    bytes[at] = 0x22;
    at = writeUnsignedVarint(bytes, at + 1, sizes[index]!);
    at = writePosition(bytes, at, message.positions[index]!);
  }
  if (at !== size) throw new InvariantError(`PullPositions: ${at} bytes written, ${size} expected`);
  return bytes;
}

function readPosition(reader: WireReader): PullPosition {
  const outer = reader.enter();
  const position: PullPosition = {
    topicId: "",
    partition: 0,
    leaderEpoch: 0,
    readOffset: 0,
    lastEpoch: 0,
    durableOffset: 0,
    logStartOffset: 0,
    round: 0,
    stop: false,
    directoryId: "",
  };
  while (reader.hasMore) {
    const tag = reader.uint32();
    if (tag === 0x0a) position.topicId = reader.string();
    else if (tag === 0x10) position.partition = reader.uint32();
    else if (tag === 0x18) position.leaderEpoch = reader.sint32();
    else if (tag === 0x20) position.readOffset = reader.sint64();
    else if (tag === 0x28) position.lastEpoch = reader.sint32();
    else if (tag === 0x30) position.durableOffset = reader.sint64();
    else if (tag === 0x38) position.logStartOffset = reader.sint64();
    else if (tag === 0x40) position.round = reader.sint64();
    else if (tag === 0x48) position.stop = reader.bool();
    else if (tag === 0x52) position.directoryId = reader.string();
    else reader.skip(tag & 7);
  }
  reader.leave(outer);
  return position;
}

/** Throws ProtocolError. */
export function decodePullPositions(bytes: Uint8Array): PullPositions {
  const reader = new WireReader(bytes);
  const message: PullPositions = { nodeId: 0, brokerEpoch: 0, receivedBytes: 0, positions: [] };
  while (reader.hasMore) {
    const tag = reader.uint32();
    if (tag === 0x08) message.nodeId = reader.uint32();
    else if (tag === 0x10) message.brokerEpoch = reader.sint64();
    else if (tag === 0x18) message.receivedBytes = reader.sint64();
    else if (tag === 0x22) message.positions.push(readPosition(reader));
    else reader.skip(tag & 7);
  }
  return message;
}

function partSize(part: PullPart): number {
  const { length } = part.records;
  return (
    stringSize(part.topicId) +
    unsignedSize(part.partition) +
    signedSize(part.leaderEpoch) +
    signedSize(part.errorCode) +
    signedSize(part.highWatermark) +
    signedSize(part.logStartOffset) +
    signedSize(part.divergingEpoch) +
    signedSize(part.divergingEnd) +
    signedSize(part.round) +
    signedSize(part.readOffset) +
    signedSize(part.purgedEnd) +
    signedSize(part.expiredEnd) +
    (length === 0 ? 0 : 1 + varintSize(length) + length)
  );
}

function writePart(bytes: Buffer, from: number, part: PullPart): number {
  let at = writeString(bytes, from, 0x0a, part.topicId);
  at = writeUnsigned(bytes, at, 0x10, part.partition);
  at = writeSigned(bytes, at, 0x18, part.leaderEpoch);
  at = writeSigned(bytes, at, 0x20, part.errorCode);
  at = writeSigned(bytes, at, 0x28, part.highWatermark);
  at = writeSigned(bytes, at, 0x30, part.logStartOffset);
  at = writeSigned(bytes, at, 0x38, part.divergingEpoch);
  at = writeSigned(bytes, at, 0x40, part.divergingEnd);
  at = writeSigned(bytes, at, 0x48, part.round);
  at = writeSigned(bytes, at, 0x50, part.readOffset);
  const { length } = part.records;
  at = writeUnsigned(bytes, at, 0x5a, length);
  bytes.set(part.records, at);
  at = writeSigned(bytes, at + length, 0x60, part.purgedEnd);
  return writeSigned(bytes, at, 0x68, part.expiredEnd);
}

/** The message starts after `headroom` bytes, which the caller must fill. */
export function encodePullData(message: PullData, headroom = 0, allocate = newBuffer): Buffer {
  let size = headroom;
  const sizes = message.parts.map((part) => {
    const bytes = partSize(part);
    size += 1 + varintSize(bytes) + bytes;
    return bytes;
  });
  const bytes = allocate(size);
  let at = headroom;
  for (let index = 0; index < sizes.length; index++) {
    bytes[at] = 0x0a;
    at = writeUnsignedVarint(bytes, at + 1, sizes[index]!);
    at = writePart(bytes, at, message.parts[index]!);
  }
  if (at !== size) throw new InvariantError(`PullData: ${at} bytes written, ${size} expected`);
  return bytes;
}

function readPart(reader: WireReader): PullPart {
  const outer = reader.enter();
  const part: PullPart = {
    topicId: "",
    partition: 0,
    leaderEpoch: 0,
    errorCode: 0,
    highWatermark: 0,
    logStartOffset: 0,
    divergingEpoch: 0,
    divergingEnd: 0,
    round: 0,
    readOffset: 0,
    records: emptyBytes,
    purgedEnd: 0,
    expiredEnd: 0,
  };
  while (reader.hasMore) {
    const tag = reader.uint32();
    if (tag === 0x0a) part.topicId = reader.string();
    else if (tag === 0x10) part.partition = reader.uint32();
    else if (tag === 0x18) part.leaderEpoch = reader.sint32();
    else if (tag === 0x20) part.errorCode = reader.sint32();
    else if (tag === 0x28) part.highWatermark = reader.sint64();
    else if (tag === 0x30) part.logStartOffset = reader.sint64();
    else if (tag === 0x38) part.divergingEpoch = reader.sint32();
    else if (tag === 0x40) part.divergingEnd = reader.sint64();
    else if (tag === 0x48) part.round = reader.sint64();
    else if (tag === 0x50) part.readOffset = reader.sint64();
    else if (tag === 0x5a) part.records = reader.view();
    else if (tag === 0x60) part.purgedEnd = reader.sint64();
    else if (tag === 0x68) part.expiredEnd = reader.sint64();
    else reader.skip(tag & 7);
  }
  reader.leave(outer);
  return part;
}

/** Throws ProtocolError. The records of the parts are views into `bytes`. */
export function decodePullData(bytes: Uint8Array): PullData {
  const reader = new WireReader(bytes);
  const message: PullData = { parts: [] };
  while (reader.hasMore) {
    const tag = reader.uint32();
    if (tag === 0x0a) message.parts.push(readPart(reader));
    else reader.skip(tag & 7);
  }
  return message;
}
