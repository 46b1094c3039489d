// core: the bytes that a foreign-key join stores, and sends between the partitions of its two tables.
import { asBuffer } from "../../base/as-buffer.ts";
import { asWrapper } from "../schemas/schema-codecs.ts";
import type { AnyCodec } from "../topology/operator.ts";

/** The subscription of a left entry to a right one. */
export interface ForeignKeySubscription {
  /** The key of the left entry, in bytes. */
  readonly leftKey: Uint8Array;
  readonly leftPartition: number;
  /** A hash of the left value. Null ends the subscription. */
  readonly version: bigint | null;
}

/** The right entry, sent to the left entry whose value has the hash `version`. */
export interface ForeignKeyResponse {
  readonly version: bigint;
  readonly right: unknown;
}

/** FNV-1a with 64 bits: distinguishes the successive values of an entry. */
export function versionOf(value: Uint8Array): bigint {
  let high = 0xcbf29ce4;
  let low = 0x84222325;
  for (const byte of value) {
    low = (low ^ byte) >>> 0;
    // Multiplies by 0x100000001b3, in two 32-bit halves.
    const product = low * 0x1b3;
    high = (Math.imul(high, 0x1b3) + Math.floor(product / 2 ** 32) + (low << 8)) >>> 0;
    low = product >>> 0;
  }
  return (BigInt(high) << 32n) | BigInt(low);
}

function requireBuffer(bytes: Uint8Array | null, least: number): Buffer {
  if (bytes === null || bytes.length < least) throw new Error("it does not belong to a join");
  return asBuffer(bytes);
}

/** int32 partition | byte 1 if there is a version | int64 version | key of the left entry */
export const subscriptionCodec: AnyCodec = {
  name: "a subscription",
  encode: (given) => {
    const { leftKey, leftPartition, version } = given as ForeignKeySubscription;
    const bytes = Buffer.alloc(13 + leftKey.length);
    bytes.writeInt32BE(leftPartition);
    bytes[4] = version === null ? 0 : 1;
    bytes.writeBigUInt64BE(version ?? 0n, 5);
    bytes.set(leftKey, 13);
    return bytes;
  },
  decode: (given) => {
    const bytes = requireBuffer(given, 13);
    const version = bytes[4] === 0 ? null : bytes.readBigUInt64BE(5);
    return { leftPartition: bytes.readInt32BE(0), version, leftKey: bytes.subarray(13) };
  },
};

/** int64 version | the right entry, if there is one */
export function responseCodec(values: AnyCodec): AnyCodec {
  const codec: AnyCodec = {
    name: `an answer with ${values.name}`,
    encode: (given) => {
      const { version, right } = given as ForeignKeyResponse;
      const value = right === null ? null : values.encode(right);
      const bytes = Buffer.alloc(9 + (value?.length ?? 0));
      bytes.writeBigUInt64BE(version);
      if (value === null) return bytes;
      bytes[8] = 1;
      bytes.set(value, 9);
      return bytes;
    },
    decode: (given) => {
      const bytes = requireBuffer(given, 9);
      const right = bytes[8] === 0 ? null : values.decode(bytes.subarray(9));
      return { version: bytes.readBigUInt64BE(0), right };
    },
  };
  return asWrapper(codec, responseCodec, values);
}

/** The key of a right entry, and of a left entry that subscribes to it. */
export interface SubscriberKey {
  readonly foreignKey: Uint8Array;
  readonly leftKey: Uint8Array;
}

/** int32 length of the foreign key | foreign key | key of the left entry */
export const subscriberKeyCodec: AnyCodec = {
  name: "a subscriber",
  encode: (given) => {
    const { foreignKey, leftKey } = given as SubscriberKey;
    const length = Buffer.alloc(4);
    length.writeInt32BE(foreignKey.length);
    return Buffer.concat([length, foreignKey, leftKey]);
  },
  decode: (given) => {
    const bytes = requireBuffer(given, 4);
    const end = 4 + bytes.readInt32BE(0);
    return { foreignKey: Buffer.from(bytes.subarray(4, end)), leftKey: Buffer.from(bytes.subarray(end)) };
  },
};
