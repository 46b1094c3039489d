// test: the cases recorded from Apache Avro for Java, and those about the text that Confluent stores.
import { describe, expect, it } from "vitest";
import { DataError } from "../../../base/data-error.ts";
import { Decimal } from "../../../base/decimal.ts";
import { casesNamed, casesText } from "../../../test/schemas/cases.ts";
import { type JsonObject, parseJson, printJson } from "../json-text.ts";
import { SchemaError } from "../schema-error.ts";
import { avroFormat } from "./avro-format.ts";
import { AvroInput } from "./binary.ts";
import { avroProblems } from "./compatibility.ts";
import { datumReader } from "./decoder.ts";
import { datumEncoder } from "./encoder.ts";
import { parseAvro } from "./parse.ts";
import { type AvroType, decimalOf, isNamed, type RawBranch } from "./schema.ts";

interface Case {
  readonly input: { values: unknown[]; hex: string[]; schemas: unknown[] };
  readonly expected: { results: unknown[]; compatible: boolean; problems: { type: string }[] };
}

// One default is beyond 2^53.
const exactCases = (parseJson(casesText) as JsonObject).get("cases") as JsonObject[];

function schemaOf(id: string, key: string): AvroType {
  const input = exactCases.find((found) => found.get("id") === id)!.get("input") as JsonObject;
  return parseAvro({ text: printJson(input.get(key)!), imports: [] }).root;
}

const branchName = (type: AvroType): string => (isNamed(type) ? type.name : type.kind);

function rawOf(type: AvroType, json: unknown): unknown {
  const object = json as Record<string, unknown>;
  if (type.kind === "record") return type.fields.map((field) => rawOf(field.type, object[field.name]));
  if (type.kind === "array") return (json as unknown[]).map((item) => rawOf(type.items, item));
  if (type.kind === "map") return new Map(Object.entries(object).map(([k, v]) => [k, rawOf(type.values, v)]));
  if (type.kind === "bytes" || type.kind === "fixed") return Buffer.from(json as string, "latin1");
  if (type.kind === "long" && typeof json === "object") return BigInt(object.$long as string);
  if (type.kind !== "union") return json;
  const [name, value] = json === null ? ["null", null] : Object.entries(object)[0]!;
  const branch = type.branches.findIndex((found) => branchName(found) === name);
  return { branch, value: rawOf(type.branches[branch]!, value) };
}

function jsonOf(type: AvroType, raw: unknown): unknown {
  if (typeof raw === "bigint") return { $long: String(raw) };
  if (raw instanceof Uint8Array) return Buffer.from(raw).toString("latin1");
  const list = raw as unknown[];
  if (type.kind === "array") return list.map((item) => jsonOf(type.items, item));
  if (type.kind === "record") {
    return Object.fromEntries(type.fields.map((field, i) => [field.name, jsonOf(field.type, list[i])]));
  }
  if (type.kind === "map") {
    return Object.fromEntries(
      [...(raw as Map<string, unknown>)].map(([k, v]) => [k, jsonOf(type.values, v)]),
    );
  }
  if (type.kind !== "union") return raw;
  const { branch, value } = raw as RawBranch;
  const chosen = type.branches[branch]!;
  return value === null ? null : { [branchName(chosen)]: jsonOf(chosen, value) };
}

function attempt(run: () => object): object {
  try {
    return run();
  } catch (error) {
    if (error instanceof DataError) return { error: true };
    throw error;
  }
}

function hexOf(type: AvroType, json: unknown): string {
  const bytes = decimalOf(type)
    ? datumEncoder(type, "number")(Decimal.parse((json as { $decimal: string }).$decimal))
    : datumEncoder(type, "raw")(rawOf(type, json));
  return Buffer.from(bytes).toString("hex");
}

function read(writer: AvroType, reader: AvroType, hex: string): object {
  const input = new AvroInput(Buffer.from(hex, "hex"));
  return attempt(() => ({ value: jsonOf(reader, datumReader(writer, reader, "raw")(input)) }));
}

describe("Apache Avro's cases", () => {
  it.each(casesNamed<Case>("avro-resolve"))("$id", ({ id, input, expected }) => {
    const writer = schemaOf(id, "writer");
    const reader = schemaOf(id, "reader");
    const found = avroProblems(reader, writer, "reader").map(({ errorType }) => errorType);
    expect(found).toEqual(expected.problems.map(({ type }) => type));
    const hexes = input.values.map((value) => hexOf(writer, value));
    expect(hexes.map((hex) => ({ hex, ...read(writer, reader, hex) }))).toEqual(expected.results);
  });

  it.each(casesNamed<Case>("avro-encode"))("$id", ({ id, input, expected }) => {
    const type = schemaOf(id, "schema");
    expect(input.values.map((value) => attempt(() => ({ hex: hexOf(type, value) })))).toEqual(
      expected.results,
    );
  });

  it.each(casesNamed<Case>("avro-decode"))("$id", ({ id, input, expected }) => {
    const type = schemaOf(id, "schema");
    expect(input.hex.map((hex) => read(type, type, hex))).toEqual(expected.results);
  });

  it.each(casesNamed<Case>("avro-parse"))("$id", ({ input, expected }) => {
    const results = input.schemas.map((schema) => {
      const text = JSON.stringify(schema);
      try {
        // Java's library is strict, except that it accepts letters beyond ASCII.
        parseAvro({ text, imports: [] }, { isStrict: !text.includes("größe") });
        return { valid: true };
      } catch (error) {
        expect(error).toBeInstanceOf(SchemaError);
        return { valid: false };
      }
    });
    expect(results).toEqual(expected.results);
  });
});

describe("Confluent's text", () => {
  interface Step {
    readonly path: string;
    readonly body?: { schema?: string };
    readonly answer: { schema?: string };
  }
  const parse = (text: string, imports: { name: string; text: string }[] = []) =>
    avroFormat.parse({ type: "AVRO", text: text.replaceAll("{run}", "x"), imports }, { isStrict: true });
  const stepsOf = (id: string): Step[] => casesNamed<{ steps: Step[] }>(id)[0]!.steps;

  it.each(["rest-avro-stored-text", "rest-avro-same-id"])("%s", (id) => {
    for (const { body, answer } of stepsOf(id)) {
      if (body?.schema) expect(parse(body.schema).text).toBe(answer.schema!.replaceAll("{run}", "x"));
    }
  });

  it("sorts own attributes only to normalize and to look up", () => {
    const [one, other] = stepsOf("rest-avro-attribute-order").map(({ body }) => parse(body!.schema!));
    expect(one!.text).not.toBe(other!.text);
    expect(one!.normalizedText()).toBe(other!.text);
    expect(one!.lookupKey()).toBe(other!.lookupKey());
  });

  it("finds a schema that spells out its references", () => {
    const [address, named, whole] = stepsOf("rest-avro-references-spelt-out").map(
      ({ body }) => body!.schema!,
    );
    const imports = [{ name: "n_x.Address", text: parse(address!).text }];
    expect(parse(named!, imports).text).toBe(named!.replaceAll("{run}", "x"));
    expect(parse(named!, imports).lookupKey()).toBe(parse(whole!).lookupKey());
    expect(parse(whole!, imports).text).toBe(parse(named!, imports).text);
    expect(parse(named!, imports).formatted("resolved")).toBe(parse(whole!).text);
  });

  it("prints numbers as Java does, and skips comments", () => {
    const text = '/* a */ {"type":"int","a":[1.50,1e2,0.0001,12345678.0,12345678901234567890]} // b';
    expect(parse(text).text).toBe('{"type":"int","a":[1.5,100.0,1.0E-4,1.2345678E7,12345678901234567890]}');
  });
});
