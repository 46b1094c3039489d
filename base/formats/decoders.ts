// core: the decoders that a user can choose for keys and values, and those of them that need no registry.

import { asBuffer } from "../as-buffer.ts";

/** Numbers are big-endian, as Kafka's serializers write them. */
export const decoderNames = [
  "auto",
  "schema",
  "text",
  "hex",
  "int16",
  "int32",
  "int64",
  "float32",
  "float64",
  "uuid",
] as const;

export type DecoderName = (typeof decoderNames)[number];
export type PlainDecoder = Exclude<DecoderName, "auto" | "schema">;

/** The default is "auto": a registered schema where there is evidence of one, and otherwise the bytes. */
export interface Decoders {
  readonly keyDecoder?: DecoderName | undefined;
  readonly valueDecoder?: DecoderName | undefined;
}

export type PartName = "key" | "value";

export type Decoded =
  /** `message` is the full name of a Protobuf message. */
  | {
      readonly id: number;
      readonly type: "AVRO" | "JSON" | "PROTOBUF";
      readonly json: string;
      readonly message?: string;
    }
  | { readonly decoder: PlainDecoder; readonly text: string }
  /**
   * With `isSkipped`, the record may well have a schema. With `isBinary`, it is taken to have none, and there
   * is nothing to report. `reading` is its JSON if the fit is no accident.
   */
  | {
      readonly problem: string;
      readonly isSkipped?: true;
      readonly isBinary?: true;
      readonly reading?: string;
    };

/** Why a part is not decoded, if that is worth reporting. */
export const problemIn = (decoded: Decoded | null): string | null =>
  decoded !== null && "problem" in decoded && !decoded.isBinary ? decoded.problem : null;

export const decoderOf = ({ keyDecoder, valueDecoder }: Decoders, part: PartName): DecoderName =>
  (part === "key" ? keyDecoder : valueDecoder) ?? "auto";

export const isPlainDecoder = (name: DecoderName): name is PlainDecoder =>
  name !== "auto" && name !== "schema";

const printFloat = (value: number): string => (Object.is(value, -0) ? "-0" : `${value}`);

/** With the fewest digits that read back as the same float, so that 0.1 is not 0.10000000149011612. */
function printFloat32(value: number): string {
  for (let digits = 1; digits <= 9 && value !== 0; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return `${short}`;
  }
  return printFloat(value);
}

const uuidPattern = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

interface Fixed {
  readonly size: number;
  read(bytes: Buffer): string;
  /** May throw, round or truncate. */
  write(bytes: Buffer, text: string): void;
}

const fixed: Readonly<Record<Exclude<PlainDecoder, "text" | "hex">, Fixed>> = {
  int16: { size: 2, read: (from) => `${from.readInt16BE()}`, write: (to, text) => to.writeInt16BE(+text) },
  int32: { size: 4, read: (from) => `${from.readInt32BE()}`, write: (to, text) => to.writeInt32BE(+text) },
  int64: {
    size: 8,
    read: (from) => `${from.readBigInt64BE()}`,
    write: (to, text) => to.writeBigInt64BE(BigInt(/^-?\d+$/.test(text) ? text : +text)),
  },
  float32: {
    size: 4,
    read: (from) => printFloat32(from.readFloatBE()),
    write: (to, text) => to.writeFloatBE(+text),
  },
  float64: {
    size: 8,
    read: (from) => printFloat(from.readDoubleBE()),
    write: (to, text) => to.writeDoubleBE(+text),
  },
  uuid: {
    size: 16,
    read: (from) => from.toString("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-"),
    write: (to, text) => to.write(text.replaceAll("-", ""), "hex"),
  },
};

/** "text" replaces bytes that are not UTF-8. */
export function decodePlain(decoder: PlainDecoder, given: Uint8Array): Decoded {
  const bytes = asBuffer(given);
  if (decoder === "text") return { decoder, text: bytes.toString() };
  if (decoder === "hex") return { decoder, text: bytes.toString("hex").replace(/..(?!$)/g, "$& ") };
  // Kafka's UUIDSerializer writes text.
  if (decoder === "uuid" && bytes.length === 36 && uuidPattern.test(bytes.toString()))
    return { decoder, text: bytes.toString() };
  const { size, read } = fixed[decoder];
  if (bytes.length === size) return { decoder, text: read(bytes) };
  return {
    problem: `it has ${bytes.length} ${bytes.length === 1 ? "byte" : "bytes"}, but ${decoder} has ${size}`,
  };
}

/** The result for a part that needs no registry. Null if it is shown as it is stored. */
export function decodeUnregistered(decoder: DecoderName, bytes: Uint8Array | null): Decoded | null {
  if (bytes === null || decoder === "auto") return null;
  return decoder === "schema" ? { problem: "it names no registered schema" } : decodePlain(decoder, bytes);
}

/** Among these are the bytes that the decoder shows as this text, or fails to decode, schemas aside. */
export function storedForms(decoder: DecoderName, text: string): Buffer[] {
  const forms = [Buffer.from(text)];
  if (!isPlainDecoder(decoder) || decoder === "text" || decoder === "hex") return forms;
  if (decoder === "uuid") forms.push(Buffer.from(text.toLowerCase()), Buffer.from(text.toUpperCase()));
  const bytes = Buffer.alloc(fixed[decoder].size);
  try {
    fixed[decoder].write(bytes, text);
    return [...forms, bytes];
  } catch {
    return forms;
  }
}

/** For the `decodedKey` and `decodedValue` of a record's line. Numbers keep all their digits. */
export function decodedJson(decoded: Decoded | null): string | null {
  if (decoded === null || "problem" in decoded) return null;
  if ("json" in decoded) return decoded.json;
  const isNumber = /^(int|float)/.test(decoded.decoder) && Number.isFinite(Number(decoded.text));
  return isNumber ? decoded.text : JSON.stringify(decoded.text);
}
