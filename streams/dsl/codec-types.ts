// core: which values can be stored as JSON, as types. Operators that store values, or send them through an
// internal topic, need a codec for them. For values that a program makes on the way that is JSON, unless JSON
// would change them: a Date would come back as a string. The compiler then asks for a codec.
import { type Codec, int64, json } from "../../client/topics/codecs.ts";
import { topologyError } from "../errors.ts";
import type { AnyCodec } from "../topology/operator.ts";

/** What is left of a type after JSON. Functions, methods and bigints do not survive it. */
type AfterJson<T> = T extends string | number | boolean | null | undefined
  ? T
  : T extends bigint | symbol | ((...given: never[]) => unknown)
    ? never
    : { [Name in keyof T]: AfterJson<T[Name]> };

type IsJson<T> = [T] extends [AfterJson<T>] ? true : false;

/** These texts appear in the messages of the compiler. */
export type KeyLacksCodec = "its keys need a codec: .codecs({ key: ... })";
export type ValueLacksCodec = "its values need a codec: .codecs({ value: ... })";

export type KeyLack<T> = IsJson<T> extends true ? never : KeyLacksCodec;
export type ValueLack<T> = IsJson<T> extends true ? never : ValueLacksCodec;

/** The last argument of a function that stores values of this type: required if JSON would change them. */
export type CodecArgument<T> = IsJson<T> extends true ? [codec?: Codec<T, T>] : [codec: Codec<T, T>];

/** "json": the program made the values. "mixed": two streams with different codecs were merged. */
export type NodeCodec = AnyCodec | "json" | "mixed";

export const jsonCodec: AnyCodec = json();
export const countCodec = int64() as unknown as AnyCodec;

/** The codec of the keys or values of a stream, for `operator`. */
export function codecFor(codec: NodeCodec, part: "key" | "value", operator: string): AnyCodec {
  if (codec === "json") return jsonCodec;
  if (codec !== "mixed") return codec;
  const text = `${operator}: it follows streams with different codecs for their ${part}s`;
  throw topologyError(`${text}; choose one with .codecs({ ${part}: ... })`);
}

export function mixedCodec(codecs: readonly NodeCodec[]): NodeCodec {
  const first = codecs[0]!;
  return codecs.every((codec) => codec === first || nameOf(codec) === "json") ? first : "mixed";
}

function nameOf(codec: NodeCodec): string {
  return typeof codec === "string" ? codec : codec.name;
}
