// core: types that make the compiler reject async functions, and values that cannot be stored without a
// codec. Their string literals are the compiler's messages. When in doubt (`any`, `unknown`, type parameters)
// they accept the program, because the same mistakes are also caught at run time.
import type { Codec } from "../../client/core.ts";

// biome-ignore lint/suspicious/noExplicitAny: only `any` is compatible with every outcome of a check.
export type Unchecked = any;

export type IsAny<T> = 0 extends 1 & T ? true : false;

type AnyFunction = (...args: never[]) => unknown;

/** What JSON preserves of a type. Methods become `never`, which rules out Date, Set, Map and bytes. */
type AfterJson<T> = unknown extends T
  ? T
  : T extends string | number | boolean | null | undefined
    ? T
    : T extends bigint | symbol | AnyFunction
      ? never
      : T extends readonly (infer Item)[]
        ? readonly AfterJson<Item>[]
        : { [Name in keyof T]: AfterJson<T[Name]> };

type IsJson<T> = [T] extends [AfterJson<T>] ? true : false;

export type KeyLacksCodec = "its keys need a codec: .codecs({ key: ... })";
export type ValueLacksCodec = "its values need a codec: .codecs({ value: ... })";

/** What a stream or table may lack when it is stored or repartitioned. */
export type NothingLacking = "no codec is missing";

/**
 * `never` if JSON preserves T, otherwise the message. For a type parameter the compiler cannot decide the
 * condition and assumes either branch, unless one of them is `any`; the lookup turns that into "accepted".
 */
type Lack<T, Message> = { readonly [other: string]: Message; readonly json: never }[[T] extends [AfterJson<T>]
  ? "json"
  : Unchecked];

export type KeyLack<T> = Lack<T, KeyLacksCodec>;
export type ValueLack<T> = Lack<T, ValueLacksCodec>;

/**
 * The last argument of an operator that stores values of type T. It is required if JSON would change them.
 */
export type CodecArgument<T> = IsJson<T> extends true ? [codec?: Codec<T, T>] : [codec: Codec<T, T>];

/** For an overload without `CodecArgument`, whose own message would only be "Expected 3 arguments". */
export type ReturnsJson<T> =
  IsJson<Exclude<T, PromiseLike<unknown>>> extends true
    ? unknown
    : "JSON would change what this returns (a Date, Set, Map, ...): pass a codec as the last argument";

type AsyncMessage = "this function must not be async: use mapValuesAsync, mapAsync or forEachAsync";

type RejectAsync<Then> =
  IsAny<Then> extends true
    ? unknown
    : [Then] extends [never]
      ? unknown
      : [Then] extends [AnyFunction]
        ? AsyncMessage
        : unknown;

/**
 * Rejects a function that returns a promise. The second branch is never taken; it is where the compiler
 * infers `Then`, the `then` method of the result. Testing the result type itself would reject generic code.
 */
export type NotAsync<Then> = [Then] extends [unknown]
  ? RejectAsync<Then>
  : (...args: never[]) => { then: Then };
