// core: encodes a table update for the repartition topic of `groupBy`. The format is Kafka's:
//
//   new value only    new | 01
//   old value only    old | 00
//   both              length of new, a zig-zag varint | new | old | 02

import { writeVarint } from "../../proto/batch/build.ts";
import { asWrapper } from "../schemas/schema-codecs.ts";
import type { AnyCodec } from "../topology/operator.ts";

export interface Change {
  /** Null: the entry has left the group. */
  readonly value: unknown;
  /** Null: it was not in the group. */
  readonly old: unknown;
}

export function changeCodec(values: AnyCodec): AnyCodec {
  const codec: AnyCodec = {
    name: `a change of ${values.name}`,
    encode: (given) => {
      const { value, old } = given as Change;
      const newBytes = value === null ? null : values.encode(value);
      const oldBytes = old === null ? null : values.encode(old);
      if (oldBytes === null) return Buffer.concat([newBytes ?? new Uint8Array(0), Uint8Array.of(1)]);
      if (newBytes === null) return Buffer.concat([oldBytes, Uint8Array.of(0)]);
      const length = Buffer.allocUnsafe(5);
      const end = writeVarint(length, 0, newBytes.length);
      return Buffer.concat([length.subarray(0, end), newBytes, oldBytes, Uint8Array.of(2)]);
    },
    decode: (bytes) => {
      const kind = bytes?.at(-1);
      if (bytes === null || kind === undefined || kind > 2) throw new Error("it is not a table update");
      const end = bytes.length - 1;
      if (kind === 1) return { value: values.decode(bytes.subarray(0, end)), old: null };
      if (kind === 0) return { value: null, old: values.decode(bytes.subarray(0, end)) };
      const [length, from] = readVarint(bytes);
      return {
        value: values.decode(bytes.subarray(from, from + length)),
        old: values.decode(bytes.subarray(from + length, end)),
      };
    },
  };
  return asWrapper(codec, changeCodec, values);
}

/** Returns the number and the position after it. */
function readVarint(bytes: Uint8Array): [number, number] {
  let raw = 0;
  for (let at = 0; at < 5; at++) {
    const byte = bytes[at] ?? 0;
    raw += (byte & 0x7f) * 2 ** (7 * at);
    if (byte < 128) return [raw / 2, at + 1];
  }
  throw new Error("it is not a table update");
}
