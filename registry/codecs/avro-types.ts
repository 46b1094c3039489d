// port: the TypeScript types that an Avro schema describes, inferred from its literal.
import type { Decimal } from "../../base/decimal.ts";

/** What a long is: a number, which fails beyond 2^53, or a bigint. */
export type AvroLongs = "number" | "bigint";

/** A schema with its types, as `ottla schemas types` writes it. */
export interface TypedAvroSchema<Out, In = Out> {
  readonly avro: string;
  readonly longs: AvroLongs;
  /** Never present. It only carries the types. */
  readonly types?: { readonly output: Out; readonly input: In };
}

/** What `avro(schema)` decodes. It is `unknown` unless the schema is a literal. */
export type AvroValue<Schema, Longs extends AvroLongs = "number", References = []> = Value<
  Schema,
  "",
  { names: Definitions<Schema | References, "">; longs: Longs; isInput: false }
>;

/** What `avro(schema)` encodes: fields with a default are optional. */
export type AvroInput<Schema, Longs extends AvroLongs = "number", References = []> = Value<
  Schema,
  "",
  { names: Definitions<Schema | References, "">; longs: Longs; isInput: true }
>;

interface Context {
  names: unknown;
  longs: AvroLongs;
  isInput: boolean;
}

interface RecordSchema {
  readonly type: "record" | "error";
  readonly fields: readonly { readonly name: string; readonly type: unknown }[];
}

type BeforeLastDot<Name> = Name extends `${infer Head}.${infer Rest}`
  ? Rest extends `${string}.${string}`
    ? `${Head}.${BeforeLastDot<Rest>}`
    : Head
  : "";

type NamespaceOf<S, Outer extends string> = S extends { readonly name: `${string}.${string}` }
  ? BeforeLastDot<S["name"]>
  : S extends { readonly namespace: infer Own extends string }
    ? Own
    : Outer;

type Qualified<Name extends string, Space extends string> = Name extends `${string}.${string}`
  ? Name
  : Space extends ""
    ? Name
    : `${Space}.${Name}`;

type FullName<S, Outer extends string> = S extends { readonly name: infer Name extends string }
  ? Qualified<Name, NamespaceOf<S, Outer>>
  : never;

interface Definition<Name, S, Outer> {
  name: Name;
  schema: S;
  outer: Outer;
}

type Definitions<S, Space extends string> = S extends readonly (infer Branch)[]
  ? Definitions<Branch, Space>
  : S extends RecordSchema
    ?
        | Definition<FullName<S, Space>, S, Space>
        | Definitions<S["fields"][number]["type"], NamespaceOf<S, Space>>
    : S extends { readonly type: "enum" | "fixed" }
      ? Definition<FullName<S, Space>, S, Space>
      : S extends { readonly items: infer Inner } | { readonly type: "map"; readonly values: infer Inner }
        ? Definitions<Inner, Space>
        : never;

type LookUp<Name extends string, Space extends string, C extends Context> = [
  Extract<C["names"], { name: Qualified<Name, Space> }>,
] extends [never]
  ? Extract<C["names"], { name: Name }>
  : Extract<C["names"], { name: Qualified<Name, Space> }>;

interface Primitives<Long> {
  null: null;
  boolean: boolean;
  int: number;
  long: Long;
  float: number;
  double: number;
  bytes: Uint8Array;
  string: string;
}

type Named<Name extends string, Space extends string, C extends Context> = Name extends keyof Primitives<0>
  ? Primitives<C["longs"] extends "bigint" ? bigint : number>[Name]
  : [LookUp<Name, Space, C>] extends [never]
    ? unknown
    : LookUp<Name, Space, C> extends Definition<unknown, infer S, infer Outer extends string>
      ? Value<S, Outer, C>
      : unknown;

type Value<S, Space extends string, C extends Context> = S extends string
  ? string extends S
    ? unknown
    : Named<S, Space, C>
  : S extends readonly (infer Branch)[]
    ? Branches<Branch, Space, C, IsSeveral<RecordName<Branch, Space, C>>>
    : S extends RecordSchema
      ? Fields<S["fields"][number], NamespaceOf<S, Space>, C>
      : S extends { readonly type: "array"; readonly items: infer Item }
        ? C["isInput"] extends true
          ? readonly Value<Item, Space, C>[]
          : Value<Item, Space, C>[]
        : S extends { readonly type: "map"; readonly values: infer Item }
          ? { [key: string]: Value<Item, Space, C> }
          : Scalar<S, Space, C>;

type Scalar<S, Space extends string, C extends Context> = S extends {
  readonly type: "enum";
  readonly symbols: readonly (infer Symbol)[];
}
  ? Symbol
  : S extends {
        readonly type: "bytes" | "fixed";
        readonly logicalType: "decimal";
        readonly precision: number;
      }
    ? Decimal
    : S extends
          | { readonly type: "int"; readonly logicalType: "date" }
          | { readonly type: "long"; readonly logicalType: "timestamp-millis" }
      ? Date
      : S extends { readonly type: "long"; readonly logicalType: "timestamp-nanos" | "local-timestamp-nanos" }
        ? bigint
        : S extends { readonly type: "fixed" }
          ? Uint8Array
          : S extends { readonly type: infer Name extends string }
            ? Value<Name, Space, C>
            : unknown;

/** Never unless the branch is a record. */
type RecordName<S, Space extends string, C extends Context> = S extends RecordSchema
  ? FullName<S, Space>
  : S extends string
    ? Extract<LookUp<S, Space, C>, Definition<unknown, RecordSchema, unknown>>["name"]
    : S extends { readonly type: infer Name extends string }
      ? RecordName<Name, Space, C>
      : never;

type IsSeveral<Each, All = Each> = Each extends unknown ? ([All] extends [Each] ? false : true) : never;

type Branches<S, Space extends string, C extends Context, HasTags> = S extends unknown
  ? true extends HasTags
    ? [RecordName<S, Space, C>] extends [never]
      ? Value<S, Space, C>
      : Flat<{ $type: RecordName<S, Space, C> } & Value<S, Space, C>>
    : Value<S, Space, C>
  : never;

type Flat<T> = { [Key in keyof T]: T[Key] } & {};

type Field = RecordSchema["fields"][number];
type Defaulted = { readonly default: unknown };

type Fields<F extends Field, Space extends string, C extends Context> = C["isInput"] extends true
  ? Flat<
      { [Each in Exclude<F, Defaulted> as Each["name"]]: Value<Each["type"], Space, C> } & {
        [Each in Extract<F, Defaulted> as Each["name"]]?: Value<Each["type"], Space, C> | undefined;
      }
    >
  : { [Each in F as Each["name"]]: Value<Each["type"], Space, C> };
