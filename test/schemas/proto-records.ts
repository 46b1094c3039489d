// test: generated Protobuf records, with the values that a detour through JSON tends to lose.
import type { DescMessage, Registry } from "@bufbuild/protobuf";
import fc from "fast-check";
import { scalarCodes, scalarNames } from "../../registry/formats/protobuf/syntax.ts";
import {
  type AnyField,
  type Fields,
  scalarOf,
  unknownFields,
  writeFields,
} from "../../registry/formats/protobuf/wire.ts";

const imports = ["any", "timestamp", "duration", "field_mask", "struct", "wrappers"];

const scalarFields = [...scalarCodes].map(([type, code]) => `optional ${type} a_${type} = ${code};`);

export const awkwardTypes = `package p;
  ${imports.map((name) => `import "google/protobuf/${name}.proto";`).join("")}
  message Old {
    optional google.protobuf.Any any = 1; optional google.protobuf.Timestamp at = 2;
    optional google.protobuf.Duration span = 3; optional google.protobuf.FieldMask mask = 4;
    optional google.protobuf.Value value = 5; optional google.protobuf.Struct struct = 6;
    optional Closed closed = 7; extensions 100 to 110;
    message In { optional int32 n = 1 [default = 5]; }
  }
  extend Old { optional sint64 more = 100; }
  enum Closed { ONE = 1; TWO = 2; }
  message Many {
    repeated google.protobuf.Value values = 1; repeated google.protobuf.FloatValue floats = 2;
    map<string, google.protobuf.Value> named = 3; map<sint64, Closed> numbered = 4;
    map<bool, Old> flagged = 5;
    oneof pick { google.protobuf.NullValue nothing = 6; google.protobuf.Value some = 7;
      double __proto__ = 8; }
    repeated group Line = 9 { optional int32 a_b = 1; optional int32 aB = 2; }
    repeated Closed packed = 10 [packed = true]; optional google.protobuf.ListValue list = 11;
  }
  message Scalars { ${scalarFields.join(" ")} }`;

function scalars(code: number): fc.Arbitrary<unknown> {
  const type = scalarNames.get(code)!;
  const odd = fc.constantFrom(Number.NaN, -0, 0, Number.NEGATIVE_INFINITY, 2 ** 60, 2 ** 80);
  const words = fc.constantFrom("", "@protobuf", "@type", "__proto__", "a_b", "aB", "a,b", "a_", "2", "1");
  if (type === "string") return fc.oneof(words, fc.string({ unit: "binary", maxLength: 3 }));
  if (type === "bytes") return fc.uint8Array({ maxLength: 4 });
  if (type === "bool") return fc.boolean();
  if (type === "double" || type === "float") return fc.oneof(odd, fc[type]());
  const bits = Number(type.slice(-2));
  const cut = /^[uf]/.test(type) ? BigInt.asUintN : BigInt.asIntN;
  const sizes = [2n, 10n ** 9n, 10n ** 12n, 2n ** 64n].map((max) => fc.bigInt(-max, max));
  return fc.oneof(...sizes).map((value) => (bits === 64 ? cut(64, value) : Number(cut(32, value))));
}

function valuesFor(field: AnyField, registry: Registry, depth: number): fc.Arbitrary<unknown> {
  const item = fc
    .constant(null)
    .chain(() => (field.message ? fieldsOf(field.message, registry, depth - 1) : scalars(scalarOf(field)!)));
  if (field.fieldKind === "list") return fc.array(item, { maxLength: 2 });
  if (field.fieldKind !== "map") return item;
  return fc.array(fc.tuple(scalars(field.mapKey), item), { maxLength: 2 }).map((entries) => new Map(entries));
}

/** Any values that the encoding allows, and sometimes a field that the type does not have. */
export function fieldsOf(type: DescMessage, registry: Registry, depth: number): fc.Arbitrary<Fields> {
  const extensions = [registry.getExtensionFor(type, 100) ?? []].flat();
  const usable = [...type.fields, ...extensions].filter(({ message }) => depth > 0 || message === undefined);
  const entries = usable.map((field) =>
    fc.option(fc.tuple(fc.constant(field), valuesFor(field, registry, depth)), { freq: 2 }),
  );
  const any = fc.tuple(fc.noBias(fc.nat(7)), ...entries).map(([dice, ...chosen]) => {
    const byMember = new Map(chosen.flatMap((one) => (one ? [[one[0].oneof ?? one[0], one] as const] : [])));
    const fields: Fields = new Map(byMember.values());
    return dice === 7 ? fields.set(unknownFields, [Buffer.from("f80701fa0701ff", "hex")]) : fields;
  });
  if (type.typeName !== "google.protobuf.Any") return any;
  const names = ["p.Old", "google.protobuf.Any", "google.protobuf.Value", "google.protobuf.Struct"];
  const packed = fc
    .constantFrom(...names)
    .chain((name) =>
      fieldsOf(registry.getMessage(name)!, registry, depth - 1).map(
        (inner): Fields =>
          new Map([`x/${name}`, writeFields(inner)].map((part, at) => [type.fields[at]!, part])),
      ),
    );
  return depth > 0 ? fc.oneof(any, packed) : any;
}
