// test: the schemas that cost most within the registry's limits, and a registry that is full of them.
import { limits } from "../../base/limits.ts";
import type { SchemaReference, SchemaType } from "../../proto/schemas/types.ts";

export interface SchemaBody {
  readonly schemaType: SchemaType;
  readonly schema: string;
  readonly references?: readonly SchemaReference[];
  readonly metadata?: object;
}

export const types = ["AVRO", "JSON", "PROTOBUF"] as const;
export const manyCount = 10_000;
export const times = <Item>(count: number, make: (index: number) => Item): Item[] =>
  Array.from({ length: count }, (_, index) => make(index));

const avro = (schema: unknown): SchemaBody => ({ schemaType: "AVRO", schema: JSON.stringify(schema) });
const json = (schema: unknown): SchemaBody => ({ schemaType: "JSON", schema: JSON.stringify(schema) });
const proto = (text: string): SchemaBody => ({ schemaType: "PROTOBUF", schema: `syntax="proto3";${text}` });
const record = (name: string, fields: unknown[], doc?: string) => ({ type: "record", name, doc, fields });
const object = (entries: [string, unknown][]) => ({
  type: "object",
  properties: Object.fromEntries(entries),
});
/** Protobuf reserves the numbers from 19,000 to 19,999. */
const protoFields = (count: number, type: string): string =>
  times(count, (at) => `${type} f${at}=${at < 18_000 ? at + 1 : at + 2_001};`).join("");

function nested<Value>(depth: number, inner: Value, wrap: (value: Value, level: number) => Value): Value {
  return depth === 0 ? inner : wrap(nested(depth - 1, inner, wrap), depth);
}

/** One type with many fields. `share` is its size, where 1 is about the most that can be stored. */
export function wide(type: SchemaType, name: string, share = 1, note = ""): SchemaBody {
  const count = (most: number): number => Math.floor(most * share);
  if (type === "AVRO")
    return avro(
      record(
        name,
        times(count(26_000), (at) => ({ name: `f${at}`, type: "int" })),
        note,
      ),
    );
  if (type === "JSON")
    return json({ ...object(times(count(70_000), (at) => [`f${at}`, {}])), description: note });
  return proto(`option java_package="p${note}";message ${name}{${protoFields(count(40_000), "bool")}}`);
}

export const small = (note: string): SchemaBody => avro(record("Small", [], note));
/** The euro sign makes each character take two bytes in memory. */
export const large = (note: string): SchemaBody => small(`€${note}${"x".repeat(1_040_000)}`);
/** Objects that are slow to parse and objects that are large in memory. A `share` of 1 fits into a record. */
export function manyValues(share = 1): object {
  const distinct = times(60_000 * share, (at) => ({ [`k${at.toString(36)}`]: 0 }));
  return { properties: { distinct, sparse: Array(34_000 * share).fill({ 999: 0 }) } };
}

const importName = (type: SchemaType, at: number): string => (type === "AVRO" ? `Part${at}` : `part${at}`);

/** Refers to as many schemas as are allowed. Together they are almost as large as is allowed. */
export function referring(type: SchemaType, note: string): SchemaBody {
  const references = times(limits.schemaReferencesMax, (at) => {
    return { name: importName(type, at), subject: `part-${type}-${at}`, version: 1 };
  });
  const names = references.map(({ name }) => name);
  if (type === "AVRO")
    return {
      ...avro(
        record(
          "All",
          names.map((name) => ({ name, type: name })),
          note,
        ),
      ),
      references,
    };
  if (type === "JSON")
    return {
      ...json({ ...object(names.map((name) => [name, { $ref: name }])), description: note }),
      references,
    };
  const imports = names.map((name) => `import "${name}";`).join("");
  return { ...proto(`${imports}option java_package="p${note}";message All{Part0 first=1;}`), references };
}

/** Valid schemas, by what makes them expensive. */
export function shapes(): Record<string, SchemaBody> {
  const deepAvro = (at: number): unknown =>
    nested<unknown>(30, "int", (type, level) => record(`R${at}_${level}`, [{ name: "f", type }]));
  const deepProto = (at: number): string =>
    nested(60, "", (inner, level) => `message M${level === 60 ? at : ""}{${inner}}`);
  const chain = times(3_000, (at): [string, unknown] => {
    const next = { $ref: `#/$defs/d${at + 1}` };
    return [
      `d${at}`,
      at === 2_999
        ? {}
        : object([
            ["a", next],
            ["b", next],
          ]),
    ];
  });
  return {
    "wide Avro": wide("AVRO", "Wide"),
    "deep Avro": avro(
      record(
        "Deep",
        times(380, (at) => ({ name: `f${at}`, type: deepAvro(at) })),
      ),
    ),
    "Avro union": avro(times(19_000, (at) => ({ type: "fixed", name: `F${at}`, size: 1 }))),
    "Avro enum": avro({ type: "enum", name: "E", symbols: times(90_000, (at) => `s${at}`) }),
    "wide JSON": wide("JSON", "Wide"),
    "deep JSON": json({ anyOf: times(900, () => nested<unknown>(90, {}, (items) => ({ items }))) }),
    "JSON enum": json({ enum: times(140_000, (at) => at) }),
    "JSON references": json({ $ref: "#/$defs/d0", $defs: Object.fromEntries(chain) }),
    "wide Protobuf": wide("PROTOBUF", "Wide"),
    "deep Protobuf": proto(times(100, deepProto).join("")),
    "Protobuf maps": proto(
      times(1_500, (at) => `message M${at}{${protoFields(20, "map<bool,bool>")}}`).join(""),
    ),
    metadata: { ...small(""), metadata: manyValues() },
  };
}

export interface SeedRecord {
  readonly key: string;
  readonly value: string;
}

/** The ids of the schemas that many subjects share. */
export const sharedIds = { small: 1, large: 2, denied: 3, referring: 4 };

/** Records for `_schemas`. Registering all this would take minutes. */
export function* seedRecords(): Generator<SeedRecord> {
  let lastId = Object.keys(sharedIds).length;
  const stored = (subject: string, version: number, body: SchemaBody, id = ++lastId): SeedRecord => ({
    key: JSON.stringify({ keytype: "SCHEMA", subject, version, magic: 1 }),
    value: JSON.stringify({ subject, version, id, ...body, deleted: false }),
  });
  yield {
    key: JSON.stringify({ keytype: "CONFIG", magic: 0 }),
    value: JSON.stringify({ compatibilityLevel: "FULL_TRANSITIVE" }),
  };
  yield stored("base", 1, avro(record("Base", [])));
  const references = [{ name: "Base", subject: "base", version: 1 }];
  for (let at = 0; at < manyCount; at++) {
    yield stored("many", at + 1, small(String(at)));
    if (at % 2 === 0) yield stored(`denied-${at}`, 1, small("denied"), sharedIds.denied);
    else yield stored(`:.c${at % 900}:other-${at}`, 1, small("other"), 1);
    yield stored(`shared-${at}-value`, 1, { ...avro(["null", "Base"]), references }, sharedIds.small);
  }
  for (let at = 0; at < 32; at++) yield stored(`large-${at}`, 1, large(""), sharedIds.large);
  for (const type of types) {
    const share = { AVRO: 0.18, JSON: 0.05, PROTOBUF: 0.012 }[type];
    for (let at = 0; at < limits.schemaReferencesMax; at++)
      yield stored(`part-${type}-${at}`, 1, wide(type, `Part${at}`, share));
    yield stored(
      `referring-${type}`,
      1,
      referring(type, "1"),
      type === "AVRO" ? sharedIds.referring : undefined,
    );
    for (const version of [1, 2, 3])
      yield stored(`wide-${type}`, version, wide(type, "Wide", 1, `${version}`));
  }
}
