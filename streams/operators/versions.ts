// core: the entry of a versioned table: the values of a key, newest first, each valid from its timestamp.
import { asBuffer } from "../../base/as-buffer.ts";
import { asWrapper } from "../schemas/schema-codecs.ts";
import type { AnyCodec } from "../topology/operator.ts";

export interface Version {
  /** Null for a tombstone. */
  readonly value: unknown;
  readonly timestamp: number;
}

/** Inserts a version, replacing one with the same timestamp, and drops those superseded by `oldest`. */
export function withVersion(versions: readonly Version[], version: Version, oldest: number): Version[] {
  const rest = versions.filter(({ timestamp }) => timestamp !== version.timestamp);
  const at = rest.findIndex(({ timestamp }) => timestamp < version.timestamp);
  const all = at < 0 ? [...rest, version] : [...rest.slice(0, at), version, ...rest.slice(at)];
  const last = all.findIndex(({ timestamp }) => timestamp <= oldest);
  return last < 0 ? all : all.slice(0, last + 1);
}

/** Returns the version that was valid at the timestamp. */
export function versionAt(versions: readonly Version[], timestamp: number): Version | null {
  return versions.find((version) => version.timestamp <= timestamp) ?? null;
}

/** Each version is: int64 timestamp | int32 length, -1 for a tombstone | value. */
export function versionsCodec(values: AnyCodec): AnyCodec {
  const codec: AnyCodec = {
    name: `versions of ${values.name}`,
    encode: (given) => {
      const parts = (given as readonly Version[]).flatMap(({ value, timestamp }) => {
        const head = Buffer.allocUnsafe(12);
        const bytes = value === null ? null : values.encode(value);
        head.writeBigInt64BE(BigInt(timestamp));
        head.writeInt32BE(bytes === null ? -1 : bytes.length, 8);
        return bytes === null ? [head] : [head, bytes];
      });
      return Buffer.concat(parts);
    },
    decode: (given) => {
      if (given === null) throw new Error("an entry of a versioned table cannot be null");
      const bytes = asBuffer(given);
      const versions: Version[] = [];
      for (let at = 0; at < bytes.length; ) {
        const timestamp = Number(bytes.readBigInt64BE(at));
        const length = bytes.readInt32BE(at + 8);
        at += 12;
        versions.push({
          timestamp,
          value: length < 0 ? null : values.decode(bytes.subarray(at, at + length)),
        });
        at += Math.max(0, length);
      }
      return versions;
    },
  };
  return asWrapper(codec, versionsCodec, values);
}
