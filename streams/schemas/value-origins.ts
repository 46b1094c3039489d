// core: lets a value that was read with another schema pass through stores and internal topics. A reader can
// return more than its own schema holds, as with an Avro decimal whose column was widened. Such a value is
// written as the bytes that it was read from, which name their schema and so keep evolving like any others.
import { ensureMarks, marksOf } from "../../base/union-marks.ts";
import { prefixKey } from "../../proto/schemas/framing.ts";
import { toTagged } from "../dsl/tagged-json.ts";
import { copyBytes } from "../task/copy-value.ts";
import type { AnyCodec } from "../topology/operator.ts";

/** Marks each decoded object with its bytes, unless they have the id that the program writes with. */
export function notingOrigins(codec: AnyCodec, ownId: () => number | null): AnyCodec {
  const decode: AnyCodec["decode"] = (bytes) => {
    const value = codec.decode(bytes);
    if (typeof value === "object" && value !== null && bytes !== null && prefixKey(bytes) !== ownId())
      ensureMarks(value).origin = bytes;
    return value;
  };
  return { ...codec, decode };
}

/** Writes the origin of a value that the codec refuses, unless the program has changed the value. */
export function usingOrigins(codec: AnyCodec): AnyCodec {
  const encode: AnyCodec["encode"] = (value) => {
    try {
      return codec.encode(value);
    } catch (error) {
      const origin = typeof value === "object" && value !== null ? marksOf(value)?.origin : undefined;
      if (origin === undefined || !readsAs(codec, origin, value)) throw error;
      return copyBytes(origin);
    }
  };
  return { ...codec, encode };
}

function readsAs(codec: AnyCodec, bytes: Uint8Array, value: unknown): boolean {
  try {
    return JSON.stringify(toTagged(codec.decode(bytes))) === JSON.stringify(toTagged(value));
  } catch {
    // The value was read with another codec.
    return false;
  }
}
