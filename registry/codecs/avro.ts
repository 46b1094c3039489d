// shell: the codec for Avro keys and values whose schemas are kept in a registry.
import { DataError } from "../../base/data-error.ts";
import { rawJSON } from "../../base/raw-json.ts";
import { ClientError, type Codec, formatProblem } from "../../client/core.ts";
import { idPrefixBytes } from "../../proto/schemas/framing.ts";
import type { SchemaText } from "../../proto/schemas/types.ts";
import { avroProblems, logicalChanges } from "../formats/avro/compatibility.ts";
import { payloadDecoder } from "../formats/avro/decoder.ts";
import { payloadEncoder } from "../formats/avro/encoder.ts";
import { namesMatch, visitPairs } from "../formats/avro/matching.ts";
import { nameText } from "../formats/avro/messages.ts";
import { parseAvro } from "../formats/avro/parse.ts";
import { printAvro } from "../formats/avro/print.ts";
import { type AvroType, decimalOf, isNamed } from "../formats/avro/schema.ts";
import { SchemaError } from "../formats/schema-error.ts";
import type { AvroInput, AvroLongs, AvroValue, TypedAvroSchema } from "./avro-types.ts";
import { type PayloadWriter, type SchemaCodecOptions, schemaCodec } from "./schema-codec.ts";

export interface AvroOptions<Longs extends AvroLongs = AvroLongs, References = readonly (string | object)[]>
  extends SchemaCodecOptions {
  /**
   * What a long is. As a number, one beyond 2^53 is an error; it is never rounded.
   * @default "number"
   */
  readonly longs?: Longs | undefined;
  /**
   * The schemas of named types that this one uses without defining them, each after those that it needs.
   * Each is registered with its full name as the subject.
   */
  readonly references?: References | undefined;
}

/** Avro with a schema from `ottla schemas types`. */
export function avro<Out, In>(schema: TypedAvroSchema<Out, In>, options?: SchemaCodecOptions): Codec<Out, In>;
/**
 * Avro in Confluent's format. The schema is an object or JSON text, and a literal gives the values their
 * type. Records that were written with another version are converted to this one. Throws ClientError
 * INVALID_OPTION if the schema is invalid.
 *
 * @example
 * const orders = topic("orders", {
 *   value: avro({ type: "record", name: "Order", fields: [{ name: "id", type: "long" }] }),
 * });
 */
export function avro<
  const Schema extends string | object,
  Longs extends AvroLongs = "number",
  const References extends readonly (string | object)[] = [],
>(
  schema: Schema,
  options?: AvroOptions<Longs, References>,
): Codec<NoInfer<AvroValue<Schema, Longs, References>>, NoInfer<AvroInput<Schema, Longs, References>>>;
export function avro(given: unknown, options: AvroOptions = {}): Codec<unknown> {
  const typed = isTyped(given) ? given : null;
  const { longs = typed?.longs ?? "number", references = [], ...rest } = options;
  if (longs !== "number" && longs !== "bigint") throw refused('longs must be "number" or "bigint"');
  if (typed !== null && longs !== typed.longs)
    throw refused("longs differs from that of the generated types");
  if (!Array.isArray(references)) throw refused("references must be an array of schemas");
  const { schema, root } = parsed(typed?.avro ?? given, references);
  const encode = payloadEncoder(root, longs);
  const write = (value: unknown): Uint8Array => {
    try {
      return encode(value, idPrefixBytes);
    } catch (error) {
      throw asProblem(error);
    }
  };
  return schemaCodec(
    {
      caller: "avro",
      name: `avro(${isNamed(root) ? root.name : root.kind})`,
      schema,
      recordName: isNamed(root) ? root.name : null,
      write,
      writerFor: (target) => convertingWriter(write, root, parseAvro(target).root),
      readerFor(writer) {
        const written = parseAvro(writer).root;
        const decode = otherRecordRefusal(written, root) ?? payloadDecoder(written, root, longs);
        return (bytes, start) => {
          try {
            return decode(bytes, start);
          } catch (error) {
            throw asProblem(error);
          }
        };
      },
    },
    rest,
  );
}

function isTyped(schema: unknown): schema is TypedAvroSchema<unknown> {
  return typeof schema === "object" && schema !== null && "avro" in schema && !("type" in schema);
}

function refused(problem: string, cause?: unknown): ClientError {
  return new ClientError("INVALID_OPTION", `avro: ${problem}`, cause === undefined ? {} : { cause });
}

function asProblem(error: unknown): unknown {
  return error instanceof DataError ? formatProblem(error.message, error) : error;
}

function textOf(schema: unknown): string {
  if (typeof schema === "string") return /^[\w.]+$/.test(schema) ? `"${schema}"` : schema;
  if (typeof schema !== "object" || schema === null)
    throw new SchemaError("it must be an object or JSON text");
  try {
    return JSON.stringify(schema, (_, value: unknown) => {
      if (typeof value === "bigint") return rawJSON(String(value));
      return typeof value === "number" && !Number.isFinite(value) ? String(value) : value;
    });
  } catch (cause) {
    throw new SchemaError("it is cyclic or too deep. Refer to a record by its name", { cause });
  }
}

/** Not strict, since a program must be able to read with a schema that a registry has accepted before. */
function parsed(given: unknown, references: readonly unknown[]): { schema: SchemaText; root: AvroType } {
  const imports: { name: string; text: string }[] = [];
  const parse = (schema: unknown, what: string): { text: string; root: AvroType } => {
    try {
      const { root, imported } = parseAvro({ text: textOf(schema), imports });
      return { text: printAvro(root, { imported }), root };
    } catch (error) {
      throw error instanceof SchemaError ? refused(`${what} is invalid: ${error.message}`, error) : error;
    }
  };
  for (const [index, reference] of references.entries()) {
    const { text, root } = parse(reference, `references[${index}]`);
    if (!isNamed(root)) throw refused(`references[${index}] must be a record, an enum or a fixed type`);
    if (!imports.some(({ name }) => name === root.name)) imports.push({ name: root.name, text });
  }
  const { text, root } = parse(given, "the schema");
  return { schema: { type: "AVRO", text, imports }, root };
}

/** Avro's own library ignores the name, and would read a Refund as a Charge if their fields are alike. */
function otherRecordRefusal(written: AvroType, own: AvroType): (() => never) | null {
  if (written.kind !== "record" || own.kind !== "record" || namesMatch(own, written)) return null;
  const remedy = "if the type was renamed, add the old name to aliases; for several types, use a union";
  return () => {
    throw new DataError(`it is a ${nameText(written.name)}, not a ${nameText(own.name)}; ${remedy}`);
  };
}

/** Avro lets a reader round integers. A producer that did so would lose their digits for good. */
function refuseRounding(own: AvroType, target: AvroType): void {
  visitPairs(target, own, ({ reader: { kind: to }, writer: { kind: from } }) => {
    if ((from === "long" && to === "double") || ((from === "long" || from === "int") && to === "float"))
      throw new Error(`it has a ${to} where the program's schema has a ${from}, which would be rounded`);
  });
}

function losesPrecision(own: AvroType, target: AvroType): boolean {
  let loses = false;
  visitPairs(target, own, ({ reader, writer }) => {
    loses ||= (decimalOf(reader)?.precision ?? Infinity) < (decimalOf(writer)?.precision ?? 0);
  });
  return loses;
}

/** Writes what a reader with the schema `target` would read. */
function convertingWriter(
  write: PayloadWriter<unknown>,
  own: AvroType,
  target: AvroType,
): PayloadWriter<unknown> {
  if (printAvro(own) === printAvro(target)) return write;
  const [first] = avroProblems(target, own, "reader");
  if (first !== undefined) throw new Error(`compared with the program's schema, ${first.problem}`);
  refuseRounding(own, target);
  // Raw values keep their union branches, but ignore scales, units and precisions.
  const form = logicalChanges(own, target).length === 0 && !losesPrecision(own, target) ? "raw" : "bigint";
  const decode = payloadDecoder(own, target, form);
  const encode = payloadEncoder(target, form);
  return (value) => {
    try {
      return encode(decode(write(value), idPrefixBytes), idPrefixBytes);
    } catch (error) {
      throw asProblem(error);
    }
  };
}
