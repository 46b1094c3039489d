// test: takes a source's records through a converter, to the bytes of a topic and back, without brokers.
import { readRecordSteps } from "../../../connect/config/record-steps.ts";
import type { Sink, SourceRecord } from "../../../connect/connector.ts";
import type { Schema } from "../../../connect/data/schema.ts";
import type { Config } from "../../../connect/options.ts";
import type { SinkRecord } from "../../../connect/record.ts";
import { RecordPath } from "../../../connect/task/record-path.ts";
import { transforms as knownTransforms } from "../../../connect/transforms/known-transforms.ts";
import type { Cell } from "./samples.ts";
import type { MatrixSource } from "./sources.ts";

export interface MatrixConverter {
  readonly name: string;
  /** Whether sinks can get a schema. */
  readonly hasSchema: boolean;
  /** Whether it carries one column's value rather than the row. */
  readonly isSingle?: boolean;
  /** Null if the converter is not meant for a field of this schema. */
  readonly configFor: (field: Schema) => Config | null;
}

function json(hasSchema: boolean, decimals: "BASE64" | "NUMERIC"): MatrixConverter {
  const config = {
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": String(hasSchema),
    "value.converter.decimal.format": decimals,
  };
  const name = `${hasSchema ? "json" : "schemaless"}-${decimals.toLowerCase()}`;
  return { name, hasSchema, configFor: () => config };
}

const primitives: Partial<Record<Schema["type"], string>> = {
  int16: "Short",
  int32: "Integer",
  int64: "Long",
  float32: "Float",
  float64: "Double",
  bytes: "ByteArray",
};

export const converters: readonly MatrixConverter[] = [
  { name: "default", hasSchema: true, configFor: () => ({}) },
  json(true, "BASE64"),
  json(true, "NUMERIC"),
  json(false, "BASE64"),
  json(false, "NUMERIC"),
  {
    name: "string",
    hasSchema: true,
    isSingle: true,
    configFor: ({ type, name }) =>
      type === "string" ||
      name?.endsWith(".Decimal") ||
      (name === undefined && /int|float|boolean/.test(type))
        ? { "value.converter": "org.apache.kafka.connect.storage.StringConverter" }
        : null,
  },
  {
    name: "binary",
    hasSchema: true,
    isSingle: true,
    configFor: ({ type, name }) =>
      name === undefined && type in primitives
        ? { "value.converter": `org.apache.kafka.connect.converters.${primitives[type]}Converter` }
        : null,
  },
];

function stepsOf(converter: Config, transforms: readonly (readonly [type: string, config?: Config])[]) {
  const config: Record<string, string> = {
    ...converter,
    transforms: transforms.map((_, at) => `t${at}`).join(),
  };
  for (const [at, [type, own = {}]] of transforms.entries()) {
    for (const [key, value] of Object.entries({ type, ...own })) config[`transforms.t${at}.${key}`] = value;
  }
  return readRecordSteps(config, { config: {}, transforms: knownTransforms });
}

const unwrap = ["io.debezium.transforms.ExtractNewRecordState"] as const;
const kafka = (name: string, config: Config) =>
  [`org.apache.kafka.connect.transforms.${name}$Value`, config] as const;

function fieldSchema({ valueSchema }: SourceRecord, name: string): Schema {
  const find = (schema: Schema | undefined, wanted: string): Schema | undefined =>
    schema?.fields?.find(({ field }) => field === wanted)?.schema;
  return find(find(valueSchema!, "after") ?? valueSchema!, name)!;
}

interface Converted {
  readonly records: SinkRecord[];
  /** Why a converter or transform failed, by the cell's id. */
  readonly reasons: Map<number, string>;
}

/** The records of one source in one converter's format. */
export class Flow {
  readonly source: MatrixSource;
  readonly converter: MatrixConverter;
  /** Fit for a table, topic, index or file. */
  readonly name: string;
  readonly cells: readonly Cell[];

  constructor(source: MatrixSource, converter: MatrixConverter) {
    this.source = source;
    this.converter = converter;
    this.name = `${source.database}_${source.name}_${converter.name}`.toLowerCase().replaceAll("-", "_");
    this.cells = [...source.records.keys()].filter((cell) => this.#configFor(cell) !== null);
  }

  #configFor(cell: Cell): Config | null {
    return this.converter.configFor(fieldSchema(this.source.records.get(cell)!, cell.column.name));
  }

  /**
   * What `sink` gets. A record's offset is its cell's id. Change events are unwrapped unless it `unwraps`.
   */
  recordsFor(sink: Sink, options: unknown, unwraps: boolean): Converted {
    const isEvent = this.source.name !== "jdbc-source";
    const settings = { type: { connector: sink }, options } as never;
    const paths = new Map<string, readonly [RecordPath, RecordPath]>();
    const pathsOf = (config: Config, field: string): readonly [RecordPath, RecordPath] => {
      const { isSingle } = this.converter;
      const before = isSingle ? [...(isEvent ? [unwrap] : []), kafka("ExtractField", { field })] : [];
      const rebuild = [kafka("HoistField", { field }), kafka("InsertField", { "offset.field": "id" })];
      const after = isSingle ? rebuild : isEvent && !unwraps ? [unwrap] : [];
      return [
        new RecordPath(stepsOf(config, before), null),
        RecordPath.forSink(stepsOf(config, after), settings),
      ];
    };
    const convert = (cell: Cell): SinkRecord => {
      const config = this.#configFor(cell)!;
      const key = this.converter.isSingle ? `${cell.column.name} ${config["value.converter"]}` : "";
      if (!paths.has(key)) paths.set(key, pathsOf(config, cell.column.name));
      const [toTopic, toSink] = paths.get(key)!;
      const { key: keyBytes, value, headers = [] } = toTopic.toTopic(this.source.records.get(cell)!)!;
      const place = { topic: this.name, partition: 0, offset: cell.id, timestamp: 0 };
      return toSink.toSink({ ...place, key: keyBytes, value, headers })!;
    };
    const converted: Converted = { records: [], reasons: new Map() };
    for (const cell of this.cells) {
      try {
        converted.records.push(convert(cell));
      } catch (error) {
        converted.reasons.set(cell.id, (error as Error).message);
      }
    }
    return converted;
  }
}
