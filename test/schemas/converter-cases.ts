// test: runs the recorded cases of Confluent's converters, against a registry that is only a list.

import { expect, it } from "vitest";
import { ClientError } from "../../client/errors.ts";
import type { SchemaSource, WriterRequest } from "../../client/schemas/schema-source.ts";
import { type Converter, createConverter } from "../../connect/data/converters.ts";
import type { Raise } from "../../connect/data/raise.ts";
import type { Data } from "../../connect/data/schema.ts";
import type { Config } from "../../connect/options.ts";
import type { RegisteredSchema, SchemaKey, SchemaText, SchemaType } from "../../proto/schemas/types.ts";
import { casesNamed } from "./cases.ts";

/** Stores texts as they are given, and checks no compatibility. */
export class ListedSchemas implements SchemaSource {
  readonly problem = null;
  readonly all: (RegisteredSchema & { readonly subject: string })[] = [];

  add(subject: string, schema: SchemaText): RegisteredSchema {
    const version = this.all.filter((one) => one.subject === subject).length + 1;
    this.all.push({ ...schema, subject, id: this.all.length + 1, version, hasRules: false });
    return this.all.at(-1)!;
  }

  known = (key: SchemaKey): RegisteredSchema | null => this.all.find(({ id }) => id === key) ?? null;
  load = (): undefined => undefined;
  versionIn = (subject: string, { id }: RegisteredSchema): number | null =>
    this.all.find((one) => one.subject === subject && one.id === id)?.version ?? null;

  async writer(request: WriterRequest): Promise<RegisteredSchema> {
    const versions = this.all.filter(({ subject }) => subject === request.subject);
    if (request.kind === "latest" && versions.length === 0)
      throw new ClientError("SCHEMA_REFUSED", "no subject");
    if (request.kind === "latest") return versions.at(-1)!;
    if (request.kind === "id") return this.known(request.id)!;
    return (
      versions.find(({ text }) => text === request.schema.text) ?? this.add(request.subject, request.schema)
    );
  }
}

/** Reads a payload that was written with `schema`, as a sink does. */
export function readPayload(
  className: string,
  schema: SchemaText,
  payload: ArrayLike<number>,
  config: Config = {},
  raise?: Raise,
): Promise<Data> {
  const registry = new ListedSchemas();
  registry.add("t-value", schema);
  const bytes = Buffer.concat([Buffer.of(0, 0, 0, 0, 1), Buffer.from(payload)]);
  return converterOn(registry, className, config, raise).read(bytes);
}

/** A value converter for the topic `t`, which awaits the ready calls as a task does. */
export function converterOn(registry: SchemaSource, className: string, config: Config = {}, raise?: Raise) {
  const converter: Converter = createConverter(className, config, "value.converter", raise);
  converter.registry!.attach(registry);
  const context = { topic: "t", headers: [] };
  return {
    async write(data: Data): Promise<Uint8Array | null> {
      for (let ready: unknown = true; ready !== undefined; await ready)
        ready = converter.readyToWrite!(data, "t");
      return converter.write(data, "t");
    },
    async read(bytes: Uint8Array): Promise<Data> {
      for (let ready: unknown = true; ready !== undefined; await ready) {
        ready = converter.readyToRead!(bytes, context);
      }
      return converter.read(bytes, null, context);
    },
  };
}

interface ConverterCase {
  readonly kind: "converter-write" | "converter-read";
  readonly input: { config: Config; data?: unknown; schema?: string; hex?: string };
  readonly expected: {
    error?: true;
    schema?: string;
    hex?: string | null;
    readBack?: unknown;
    data?: unknown;
  };
}

const envelopes = createConverter(
  "JsonConverter",
  { "replace.null.with.default": "false" },
  "value.converter",
);
export const fromEnvelope = (json: unknown): Data => envelopes.read(Buffer.from(JSON.stringify(json)));
export const toEnvelope = (data: Data): unknown => JSON.parse(String(envelopes.write(data)));

export interface CaseOptions {
  /** Such as `converter-avro-`. */
  readonly prefix: string;
  readonly className: string;
  readonly type: SchemaType;
  /** Applied to the registered and the expected text before they are compared. */
  readonly comparableSchema?: (text: string) => unknown;
  /** Applied to the envelopes that a sink gets and should get. */
  readonly comparableData?: (envelope: unknown) => unknown;
}

/** The options under which a converter changes values as Confluent's does by default. */
const confluentDefaults: Record<SchemaType, Config> = {
  AVRO: { "ignore.default.for.nullables": "false" },
  JSON: { "ignore.default.for.nullables": "false", "undeclared.properties": "drop" },
  PROTOBUF: {
    "ignore.default.for.nullables": "false",
    "null.as.empty": "true",
    "submillisecond.times": "truncate",
  },
};

/** Declares one test for each case. */
export function converterCases(options: CaseOptions): void {
  const { prefix, className, type, comparableSchema = String, comparableData = (data) => data } = options;
  for (const { id, kind, input, expected } of casesNamed<ConverterCase>(prefix)) {
    it(id, async () => {
      const registry = new ListedSchemas();
      const config = { ...confluentDefaults[type], ...input.config };
      const expectRead = async (hex: string, envelope: unknown): Promise<void> => {
        const data = await converterOn(registry, className, config).read(Buffer.from(hex, "hex"));
        expect(comparableData(toEnvelope(data))).toEqual(comparableData(envelope));
      };
      if (kind === "converter-read") {
        registry.add("t-value", { type, text: input.schema!, imports: [] });
        return await expectRead(`0000000001${input.hex}`, expected.data);
      }
      const writing = converterOn(registry, className, config).write(fromEnvelope(input.data));
      if (expected.error) return await expect(writing).rejects.toThrow();
      const bytes = await writing;
      if (expected.hex === null) return expect([bytes, registry.all]).toEqual([null, []]);
      expect(registry.all.map(({ subject }) => subject)).toEqual(["t-value"]);
      expect(comparableSchema(registry.all[0]!.text)).toEqual(comparableSchema(expected.schema!));
      expect(Buffer.from(bytes!).toString("hex")).toBe(`0000000001${expected.hex}`);
      await expectRead(`0000000001${expected.hex}`, expected.readBack);
    });
  }
}
