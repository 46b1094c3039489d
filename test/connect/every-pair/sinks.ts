// test: each built-in sink and file format with the required options, and what it should make of a topic.
import { globSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { GetObjectCommand, ListObjectsV2Command } from "@aws-sdk/client-s3";
import { startHttp } from "../servers/http.ts";
import { parsed, valuesIn } from "./contents.ts";
import { type Feed, type Row, recordCount, type Settings, type World } from "./sources.ts";

/** What the user does when the task has failed. */
export interface Decision {
  /** The error has to contain this. */
  readonly named: string;
  readonly set: Settings;
  readonly prepare?: () => void;
}

export interface Destination {
  readonly options: Settings;
  read(): Promise<unknown[]>;
  readonly expected: readonly unknown[];
  readonly decision?: Decision | undefined;
  /** Whether its deletes are flagged, because the sink cannot say which rows they concern. */
  readonly losesDeletes?: boolean;
  /** A part of the warning about deletes that the rows do not show. */
  readonly warning?: string | undefined;
  /** For a sink whose flags have commands and statements to follow. */
  readonly sql?: (statement: string) => Promise<unknown>;
}

/** Null if the case does not apply to the topic. */
export type Variant = (feed: Feed, name: string, world: World) => Promise<Destination | null>;

const isUnwrapped = ({ table, values }: Feed): boolean => table !== undefined && values === "rows";
const writtenRows = ({ changes }: Feed): Row[] => changes.flatMap(({ op, row }) => (op === "d" ? [] : [row]));

/** The values of the topic that are not tombstones. */
const valuesOf = (feed: Feed): unknown[] =>
  feed.values === "events" ? [...feed.changes] : writtenRows(feed);

/** The changes that made the rows which a keyed table has in the end. */
function lastChanges({ changes }: Feed): Feed["changes"] {
  return [...new Map(changes.map((it) => [it.row.id, it])).values()].filter(({ op }) => op !== "d");
}

/** For a sink that writes null for a tombstone. */
function withTombstones(feed: Feed): Pick<Destination, "expected" | "losesDeletes"> {
  const values = valuesOf(feed);
  const expected = Array.from({ length: recordCount(feed) }, (_, at) => values[at] ?? null);
  return { expected, losesDeletes: isUnwrapped(feed) };
}

function fileVariant(format: string): Variant {
  return async (feed, name, { folder }) => {
    const file = join(folder, `${name}.${format}`);
    const files = (): string[] => globSync(join(folder, `${name}.*`));
    const gainsColumn = format === "csv" && isUnwrapped(feed) && feed.table!.hasKey;
    const decision = {
      named: "Move the file away to start a new one, and list all fields in csv.columns",
      prepare: () => renameSync(file, join(folder, `${name}.1.csv`)),
      set: { "csv.columns": Object.keys(feed.changes.at(-1)!.row).join() },
    };
    return {
      options: { file, ...(format !== "text" && { format }) },
      read: async () => (await Promise.all(files().map((it) => valuesIn(it, readFileSync(it))))).flat(),
      decision: gainsColumn ? decision : undefined,
      ...withTombstones(feed),
    };
  };
}

type Store = (world: World) => Promise<{ options: Settings; files(): Promise<Map<string, Buffer>> }>;

const bucket: Store = async ({ s3 }) => {
  // Each bucket takes volumes of its own, so all share one.
  const Bucket = await (buckets.get(s3) ?? buckets.set(s3, s3.createBucket()).get(s3)!);
  const Prefix = `lake${++prefixes}/`;
  return {
    options: { ...s3.configFor("writer", Bucket), "topics.dir": Prefix.slice(0, -1) },
    async files() {
      const files = new Map<string, Buffer>();
      for (const { Key } of (await s3.client.send(new ListObjectsV2Command({ Bucket, Prefix }))).Contents ??
        []) {
        const { Body } = await s3.client.send(new GetObjectCommand({ Bucket, Key }));
        files.set(Key!, Buffer.from(await Body!.transformToByteArray()));
      }
      return files;
    },
  };
};
const buckets = new WeakMap<object, Promise<string>>();
let prefixes = 0;

const hdfsFolder: Store = async ({ hdfs }) => {
  const folder = await hdfs.createFolder();
  return {
    options: { "hdfs.url": hdfs.url + folder, "hdfs.user": "writer" },
    files: () => hdfs.files(folder, (name) => !name.startsWith("_tmp_")),
  };
};

function avroDecision({ topic, values }: Feed): Decision | undefined {
  if (topic.includes("-")) return { named: "scrub.invalid.names=true", set: { "scrub.invalid.names": true } };
  if (values !== "text" && values !== "objects") return undefined;
  return { named: "format.class", set: { "format.class": "ParquetFormat" } };
}

function storageVariants(store: Store): Record<string, Variant> {
  const variant =
    (format: string): Variant =>
    async (feed, _name, world) => {
      const { options, files } = await store(world);
      const deletes = feed.changes.filter(({ op }) => op === "d" && isUnwrapped(feed) && feed.table!.hasKey);
      return {
        options: {
          ...options,
          "flush.size": 1_000,
          "rotate.schedule.interval.ms": 1_000,
          ...(format !== "JsonFormat" && { "format.class": format }),
        },
        async read() {
          const contents = [...(await files())].map(async ([name, bytes]) => {
            const values = await valuesIn(name, bytes);
            return name.includes("/_deletes/") ? values.map((deleted) => ({ deleted })) : values;
          });
          return (await Promise.all(contents)).flat();
        },
        expected: [...valuesOf(feed), ...deletes.map(({ row }) => ({ deleted: row }))],
        losesDeletes: isUnwrapped(feed) && !feed.table!.hasKey,
        warning: deletes.length > 0 ? "in the folder _deletes" : undefined,
        decision: format === "AvroFormat" ? avroDecision(feed) : undefined,
      };
    };
  const formats = ["Json", "Csv", "Parquet", "Avro", "String", "ByteArray"].map((it) => `${it}Format`);
  return Object.fromEntries(formats.map((format) => [format, variant(format)]));
}

const dropTombstones = {
  transforms: "drop",
  "transforms.drop.type": "Filter",
  "transforms.drop.predicate": "empty",
  predicates: "empty",
  "predicates.empty.type": "RecordIsTombstone",
};

function jdbcVariant(hasTable: boolean): Variant {
  return async (feed, _name, { stack, postgres }) => {
    if (hasTable && feed.table === undefined) return null;
    const db = stack.use(await postgres.createDatabase());
    if (hasTable) await db.sql(feed.table!.ddl);
    const column = "string.output.value.column.name";
    const forText = feed.values === "text" ? { named: column, set: { [column]: "value" } } : undefined;
    const isKeyless = isUnwrapped(feed) && !feed.table!.hasKey;
    return {
      options: db.configFor("writer"),
      sql: (statement) => db.sql(statement),
      async read() {
        const rows = await db.sql(`SELECT to_json(t)::text AS row FROM "${feed.topic.split(".").at(-1)}" t`);
        const inBase64 = (_all: string, hex: string): string => Buffer.from(hex, "hex").toString("base64");
        return rows.map(({ row }) => parsed(String(row).replace(/\\\\x(\w+)/, inBase64)));
      },
      expected: feed.table?.hasKey ? lastChanges(feed).map(({ row }) => row) : writtenRows(feed),
      warning: feed.values === "events" && !feed.table!.hasKey ? "Deleted rows stay" : undefined,
      decision: isKeyless ? { named: "so drop tombstones with a Filter", set: dropTombstones } : forText,
    };
  };
}

const index: Variant = async (feed, _name, { search }) => {
  const hoist = { transforms: "t", "transforms.t.type": "HoistField$Value", "transforms.t.field": "value" };
  return {
    options: { "connection.url": search.url },
    read: async () => [...(await search.documents(feed.topic.toLowerCase())).values()],
    expected: valuesOf(feed.table?.hasKey ? { ...feed, changes: lastChanges(feed) } : feed),
    losesDeletes: isUnwrapped(feed) && !feed.table!.hasKey,
    decision: feed.values === "text" ? { named: "HoistField$Value", set: hoist } : undefined,
  };
};

const webhook: Variant = async (feed, _name, { stack }) => {
  const server = stack.use(await startHttp(() => ({})));
  return {
    options: { "http.url": server.url },
    read: async () => server.requests.map(({ body }) => parsed(body)),
    ...withTombstones(feed),
  };
};

/** By connector, and then by variant. */
export const sinks: Readonly<Record<string, Readonly<Record<string, Variant>>>> = {
  "file-sink": { text: fileVariant("text"), json: fileVariant("json"), csv: fileVariant("csv") },
  "s3-sink": storageVariants(bucket),
  "hdfs-sink": storageVariants(hdfsFolder),
  "jdbc-sink": { "no table": jdbcVariant(false), "an existing table": jdbcVariant(true) },
  "elasticsearch-sink": { index },
  "http-sink": { webhook },
};
