// The options of postgres-changes, which are those of Debezium's PostgreSQL connector.
import {
  duration,
  family,
  filePath,
  flag,
  ignored,
  integer,
  list,
  type Option,
  type OptionsOf,
  oneOf,
  secret,
  text,
  unset,
  unsupported,
} from "../../options.ts";

/** Splits at commas, except for those that belong to a pattern, as in `\d{2,4}`. */
function splitPatterns(given: string): readonly string[] {
  const items = [""];
  let depth = 0;
  for (const token of given.match(/\\.|./gs) ?? []) {
    if ("([{".includes(token)) depth++;
    if (")]}".includes(token)) depth = Math.max(0, depth - 1);
    if (token === "," && depth === 0) items.push("");
    else items[items.length - 1] += token;
  }
  return items.map((item) => item.trim()).filter((item) => item !== "");
}

function patterns(help: string): Option<readonly string[]> {
  return { ...list(help, []), parse: splitPatterns };
}

/** Returns the patterns of the tables. */
function fullIdentities(given: string): readonly string[] {
  return splitPatterns(given).map((entry) => {
    if (!/:\s*FULL$/i.test(entry)) throw new Error("a list of TABLE:FULL; set other identities yourself");
    return entry.slice(0, entry.lastIndexOf(":"));
  });
}

function matching<T>(option: Option<T>, pattern: RegExp, expected: string): Option<T | string> {
  const parse = (given: string): string => {
    if (!pattern.test(given.trim())) throw new Error(expected);
    return given.trim();
  };
  return { ...option, parse };
}

function withoutDefault<T>(option: Option<T>): Option<T | null> {
  return { ...option, isRequired: false, importance: "MEDIUM" };
}

const connection = {
  "database.hostname": text("The server's host name or address."),
  "database.port": integer("Port of the server.", 5_432, { min: 1, max: 65_535 }),
  "database.user": text("A role with the REPLICATION attribute."),
  "database.password": secret("The role's password.", null, { importance: "HIGH" }),
  "database.dbname": text("The database to capture."),
  "database.sslmode": oneOf(
    "Whether to use TLS. Only verify-ca and verify-full check the server's certificate.",
    ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"],
    "prefer",
  ),
  "database.sslrootcert": filePath("PEM file with the certificate authorities to trust.", null),
  "database.sslcert": filePath("PEM file with the client certificate.", null),
  "database.sslkey": filePath("File with the private key of the client certificate.", null),
  "database.sslpassword": secret("Password of the private key.", null),
  "database.sslfactory": text("Only the JDBC driver's own SSL factories are recognized.", null),
  "database.query.timeout.ms": duration(
    "How long to wait for the server before reconnecting. 0 waits forever.",
    600_000,
    { max: 2_147_483_647 },
  ),
};

const replication = {
  "plugin.name": oneOf("The logical decoding plugin.", ["pgoutput"], "pgoutput"),
  "slot.name": matching(
    text("The connector's own replication slot. By default, it is named after the connector.", null),
    /^[a-z0-9_]{1,63}$/,
    "up to 63 lowercase letters, digits and underscores",
  ),
  "slot.failover": flag("Let standbys keep a copy of the slot. Requires PostgreSQL 17 or later.", false),
  "replica.identity.autoset.values": {
    ...patterns("Tables to give REPLICA IDENTITY FULL, as in public.log:FULL,audit\\..*:FULL."),
    parse: fullIdentities,
  },
  "offset.mismatch.strategy": oneOf(
    "What to do if the slot is ahead of the stored offset: trust_offset fails, the others warn and accept " +
      "the gap. trust_slot also rewinds to a slot that is behind.",
    ["trust_offset", "trust_greater_lsn", "trust_slot", "no_validation"],
    "trust_offset",
  ),
  "publication.name": text(
    "The publication to read. By default, dbz_publication if it exists, or else one named after the slot.",
    null,
  ),
  "publication.autocreate.mode": withoutDefault(
    oneOf(
      "How to create a missing publication: by default, for the captured tables. filtered also maintains " +
        "a publication that the connector has not created.",
      ["all_tables", "filtered", "no_tables", "disabled"],
    ),
  ),
  "publish.via.partition.root": flag(
    "Publish changes to partitions under their partitioned table's name.",
    false,
  ),
  "heartbeat.interval.ms": duration(
    "How often to advance an idle slot and to check for new tables. 0 means the default.",
    10_000,
  ),
  "status.update.interval.ms": duration("How often to report progress to the server.", 10_000, {
    min: 1,
    max: 2_147_483_647,
  }),
  "max.batch.size": integer("Maximum number of changes per batch.", 2_048, { min: 1 }),
  "max.queue.size": integer("Number of buffered changes at which reading pauses.", 8_192, { min: 1 }),
  "max.queue.size.in.bytes": integer("Buffered bytes at which reading pauses. 0 means no limit.", 33_554_432),
};

const snapshot = {
  "snapshot.mode": oneOf(
    "When to read the existing rows: on the first start (initial), at every start (always), also after " +
      "losing the slot (when_needed), never (no_data), or once without streaming afterwards (initial_only).",
    ["initial", "always", "when_needed", "no_data", "never", "initial_only"],
    "initial",
  ),
  "snapshot.fetch.size": integer("Number of rows to fetch at a time.", 1_000, { min: 1, max: 2_147_483_647 }),
  "backfill.auto.max.rows": integer(
    "A table with fewer rows is emitted again after a migration has changed its values. Others are flagged.",
    100_000,
  ),
  "snapshot.include.collection.list": patterns(
    "Snapshot only the captured tables that match these patterns.",
  ),
  "snapshot.select.statement.overrides": list(
    "Tables (schema.table) whose snapshot uses a custom query.",
    [],
  ),
  "snapshot.select.statement.overrides.*": family(text("The snapshot query for the table in the suffix.")),
};

const selection = {
  "schema.include.list": patterns("Regular expressions for the schemas to capture. By default, all."),
  "schema.exclude.list": patterns("Regular expressions for the schemas to omit."),
  "table.include.list": patterns("Regular expressions for the tables (schema.table) to capture."),
  "table.exclude.list": patterns("Regular expressions for the tables to omit."),
  "column.include.list": patterns("Regular expressions for the columns (schema.table.column) to capture."),
  "column.exclude.list": patterns("Regular expressions for the columns to omit from values."),
  "column.mask.with.*.chars": family(patterns("Columns to replace with this many asterisks.")),
  "column.mask.hash.*": family(
    patterns("Columns to replace with a hash: column.mask.hash.v2.SHA-256.with.salt.SALT."),
  ),
  "column.truncate.to.*.chars": family(patterns("Columns to shorten to this many characters or bytes.")),
  "message.key.columns": text("Custom keys, as in public.orders:region,id;public.items:sku.", null),
};

const events = {
  "topic.prefix": matching(
    text("Topics are named prefix.schema.table. Offsets are stored under this name, too."),
    /^[\w.-]+$/,
    "letters, digits, dots, hyphens and underscores",
  ),
  "topic.delimiter": text("Separates the parts of a topic name.", "."),
  "tombstones.on.delete": flag("Emit a tombstone after each delete event.", true),
  "skipped.operations": list(
    "Operations to omit: c, u, d and t (truncate), or none. If it is not set, truncates are omitted.",
    [],
  ),
  "accept.stale.rows": list(
    "Tables (schema.table) whose rows may stay downstream after a truncate, a swap or a dropped partition.",
    [],
  ),
  "delete.stale.rows": patterns(
    "Regular expressions for the tables whose stale rows are deleted downstream.",
  ),
  "accept.repeated.rows": patterns(
    "Regular expressions for the consumer groups that may get a table's rows again without being asked.",
  ),
  "accept.lossy.values": flag("Drop the lower bounds of arrays and the leading zeros of varbit.", false),
  "skip.messages.without.change": flag(
    "Omit updates that change no captured column. Requires REPLICA IDENTITY FULL.",
    false,
  ),
  "unavailable.value.handling.mode": oneOf(
    "Whether to read a TOAST value that an update left unchanged from the table, or to emit a placeholder.",
    ["reselect", "placeholder"],
    "reselect",
  ),
  "unavailable.value.placeholder": text(
    "Replaces such a value if it is not read. Prefix it with hex: to specify bytes.",
    "__debezium_unavailable_value",
  ),
  "decimal.handling.mode": oneOf(
    "How to represent numeric and money.",
    ["precise", "double", "string"],
    "precise",
  ),
  "money.fraction.digits": integer("Scale of money values.", 2, { max: 10 }),
  "time.precision.mode": oneOf(
    "How to represent date, time and timestamp. connect discards microseconds.",
    ["adaptive", "adaptive_time_microseconds", "microseconds", "nanoseconds", "isostring", "connect"],
    "adaptive",
  ),
  "interval.handling.mode": withoutDefault(
    oneOf(
      "Intervals as microseconds (the default) or as ISO 8601 strings. A month counts as 30.4375 days, " +
        "which raises a flag unless this is set.",
      ["numeric", "string"],
    ),
  ),
  "binary.handling.mode": oneOf(
    "How to represent bytea.",
    ["bytes", "base64", "base64-url-safe", "hex"],
    "bytes",
  ),
  "hstore.handling.mode": oneOf("How to represent hstore.", ["json", "map"], "json"),
  "include.unknown.datatypes": flag("Emit types without a mapping as binary data instead of strings.", false),
  "event.converting.failure.handling.mode": unset(
    oneOf(
      "What to do with a value that its schema cannot hold. warn and skip replace it with null. By " +
        "default, its event is left out, and its table is flagged.",
      ["fail", "warn", "skip"],
      "fail",
    ),
  ),
};

const noSignals = "Use ottla connect snapshot, which needs no signal.";
const noRetryLimit = "The connector retries with backoff until it succeeds.";
const noHistory = "PostgreSQL sends each table's schema with its changes, so no history is kept.";
const noHeartbeats = "The slot advances without heartbeat records or queries.";
const noMetadata = "Schemas do not carry this information.";
const noPlugins = "Java classes cannot be loaded.";
const oneSnapshot = "The snapshot reads one table at a time in a REPEATABLE READ transaction.";
const alwaysConfirms = "The connector always confirms stored offsets to the server.";
const noMetrics = "Debezium's metrics, notifications and lineage events are not provided.";
const renamed = (name: string): Option<unknown> => unsupported(`Use ${name} instead.`, "");

const unimplemented = {
  "database.initial.statements": unsupported("Set session defaults with ALTER ROLE ... SET.", ""),
  "database.tcpKeepAlive": ignored("TCP keep-alive is always on.", "true"),
  "database.ssl*": unsupported("Use database.sslmode and the certificate options.", ""),
  "database.server.name": ignored("Topics are named after topic.prefix."),
  "database.history*": ignored(noHistory),
  "database.include.list": ignored("Only database.dbname is captured."),
  "database.exclude.list": ignored("Only database.dbname is captured."),
  "driver.*": unsupported("There is no JDBC driver to configure."),
  "schema.history.*": ignored(noHistory),
  "schema.refresh.mode": ignored(noHistory, "columns_diff"),
  "include.schema.changes": ignored("PostgreSQL does not publish schema changes.", "false"),
  "schema.whitelist": renamed("schema.include.list"),
  "schema.blacklist": renamed("schema.exclude.list"),
  "table.whitelist": renamed("table.include.list"),
  "table.blacklist": renamed("table.exclude.list"),
  "column.whitelist": renamed("column.include.list"),
  "column.blacklist": renamed("column.exclude.list"),
  "table.ignore.builtin": ignored("System tables are never captured.", "true"),
  "slot.drop.on.stop": ignored("The slot is kept so that no change is lost. Drop it yourself.", "false"),
  "slot.stream.params": unsupported("No further parameters are passed to pgoutput.", ""),
  "slot.max.retries": ignored(noRetryLimit),
  "slot.retry.delay.ms": ignored(noRetryLimit),
  "errors.max.retries": ignored(noRetryLimit, "-1"),
  "retriable.restart.connector.wait.ms": ignored(noRetryLimit),
  "flush.lsn.source": unsupported(alwaysConfirms, "true"),
  "lsn.flush.mode": unsupported(alwaysConfirms, "connector", "connector_and_driver"),
  "lsn.flush.timeout.*": ignored("Confirming an offset never blocks."),
  "xmin.fetch.interval.ms": ignored("source.xmin is always null.", "0"),
  "heartbeat.action.query": ignored(noHeartbeats, ""),
  "heartbeat.topics.prefix": ignored(noHeartbeats),
  "topic.heartbeat.*": ignored(noHeartbeats),
  "provide.transaction.metadata": ignored("No transaction events are emitted; use source.txId.", "false"),
  "topic.transaction": ignored("No transaction events are emitted."),
  "transaction.metadata.factory": ignored("No transaction events are emitted."),
  "message.prefix.include.list": unsupported("Logical decoding messages are not captured.", ""),
  "message.prefix.exclude.list": ignored("Logical decoding messages are not captured.", ".*"),
  "topic.naming.strategy": unsupported(
    "Rename topics with the RegexRouter transform.",
    "io.debezium.schema.SchemaTopicNamingStrategy",
  ),
  topic: ignored("Topics are named after topic.prefix. Rename them with the RegexRouter transform."),
  "topic.cache.size": ignored("Topic names are computed once per table."),
  "schema.name.adjustment.mode": ignored("Schema names are not adjusted.", "none"),
  "field.name.adjustment.mode": ignored("Fields have the names of their columns.", "none"),
  "include.schema.comments": ignored(noMetadata, "false"),
  "column.propagate.source.type": ignored(noMetadata, ""),
  "datatype.propagate.source.type": ignored(noMetadata, ""),
  "extended.headers.enabled": ignored("No __debezium.context headers are added.", "false"),
  "event.processing.failure.handling.mode": ignored("A change is never skipped.", "fail"),
  converters: unsupported(noPlugins, ""),
  "post.processors": unsupported(noPlugins, ""),
  "sourceinfo.struct.maker": ignored(noPlugins),
  "snapshot.mode.*": ignored("The custom and configuration_based snapshot modes are not supported."),
  "snapshot.query.mode*": unsupported("Use snapshot.select.statement.overrides.", "select_all"),
  "snapshot.isolation.mode": ignored(oneSnapshot, "repeatable_read", "serializable"),
  "snapshot.locking.mode*": ignored("The snapshot always takes ACCESS SHARE locks.", "shared"),
  "snapshot.lock.timeout.ms": ignored("The snapshot waits for locks up to database.query.timeout.ms."),
  "snapshot.max.threads*": ignored(oneSnapshot, "1"),
  "legacy.snapshot.max.threads": ignored(oneSnapshot),
  "snapshot.tables.order.by.row.count": ignored("Tables are read in order of creation.", "disabled"),
  "snapshot.delay.ms": ignored("The snapshot starts at once.", "0"),
  "streaming.delay.ms": ignored("Streaming starts at once.", "0"),
  "query.fetch.size": ignored("Use snapshot.fetch.size.", "0"),
  "poll.dispatch.interval.ms": ignored("Changes are emitted as they arrive."),
  "queue.provider.type": ignored("Changes are buffered in memory.", "memory"),
  "signal.*": ignored(noSignals),
  "incremental.snapshot.*": ignored(noSignals),
  "read.only": ignored(noSignals, "false", "true"),
  "notification.*": ignored(noMetrics),
  "openlineage.*": ignored(noMetrics, "false"),
  "custom.metric.tags": ignored(noMetrics),
  "statistics.metrics.enabled": ignored(noMetrics, "false"),
  "custom.sanitize.pattern": ignored("Options that are declared as secrets are always hidden."),
  "guardrail.collections.*": ignored("The number of tables is not limited.", "0", "warn"),
  "connection.validation.timeout.ms": ignored("Connecting times out after ten seconds."),
  "executor.shutdown.timeout.ms": ignored("The connector has no thread pool."),
};

export const changeOptions = {
  ...connection,
  ...events,
  ...selection,
  ...replication,
  ...snapshot,
  ...unimplemented,
};

export type ChangeOptions = OptionsOf<typeof changeOptions>;

/** Debezium turns heartbeats off with 0. Here that would only make the server retain its WAL. */
export function heartbeatMs(options: ChangeOptions): number {
  return options["heartbeat.interval.ms"] || 10_000;
}
