// The JDBC sink, which inserts, updates and deletes rows. sink/sink-writer.ts explains how it works.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { type Problems, type Sink, sink } from "../../connector.ts";
import { jsonFormText } from "../../data/json-form.ts";
import { ConfigError, DataError, fullMessage } from "../../errors.ts";
import type { OptionsOf } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { connectionOptions } from "./connection-options.ts";
import type { Database } from "./database.ts";
import { parseJdbcUrl } from "./jdbc-url.ts";
import { type OpenOptions, openDatabase } from "./open-database.ts";
import { changeOf } from "./sink/row-change.ts";
import { type SinkSettings, sinkOptions, sinkSettings } from "./sink/sink-options.ts";
import { JdbcSinkWriter } from "./sink/sink-writer.ts";
import { TableProblem } from "./sink/table-problem.ts";

const table = { ...connectionOptions, ...sinkOptions };

const md5 = (bytes: Uint8Array): Buffer => createHash("md5").update(bytes).digest();

function connect(options: OptionsOf<typeof table>, how: OpenOptions): Promise<Database> {
  const user = options["connection.user"] ?? options["connection.username"];
  return openDatabase({ ...options, "connection.user": user }, how);
}

const verbs = {
  insert: "insert into",
  upsert: "upsert into",
  update: "update",
  delete: "delete from",
  truncate: "truncate",
};

function explanation(record: SinkRecord, settings: SinkSettings): string {
  try {
    const change = changeOf(record, settings);
    if (change.operation === "skip") return `skip ${record.id}`;
    const fields = [...change.fields].map(
      ([name, { value, schema }]) => `${name}=${jsonFormText(value, schema, "text")}`,
    );
    return `${verbs[change.operation]} ${change.table}${fields.length > 0 ? ": " : ""}${fields.join(", ")}`;
  } catch (error) {
    if (error instanceof TableProblem) return `hold back ${record.id}: ${error.message}`;
    if (!(error instanceof DataError)) throw error;
    return `reject ${record.id}: ${error.message}`;
  }
}

export const jdbcSink: Sink = sink({
  name: "jdbc-sink",
  help: "Writes records to tables in PostgreSQL, MySQL, MariaDB or SQLite.",
  options: table,
  restoresTypes: true,
  absorbsRepeat: (_record, options) =>
    (["upsert", "update"].includes(options["insert.mode"]) &&
      ![options["pk.mode"], options["primary.key.mode"]].includes("kafka")) ||
    (options["unwrap.change.events"] ? false : undefined),
  async check({ options }): Promise<Problems> {
    try {
      sinkSettings(options, md5);
      const address = parseJdbcUrl(options["connection.url"]);
      // Opening a new SQLite database would create its file, which validation must not do.
      if (address.dialect === "sqlite" && !existsSync(address.file) && existsSync(dirname(address.file)))
        return {};
      await (await connect(options, {}))[Symbol.asyncDispose]();
      return {};
    } catch (error) {
      return { [(error instanceof ConfigError && error.option) || "connection.url"]: fullMessage(error) };
    }
  },
  open(context) {
    const { options, warn } = context;
    return new JdbcSinkWriter(context, sinkSettings(options, md5), () => connect(options, { warn })).open();
  },
  explain(records, { options }) {
    const settings = sinkSettings(options, md5);
    return records.map((record) => explanation(record, settings));
  },
});
