// `ottla produce`: writes the records of a file or of standard input to a topic.

import { type Command, InvalidArgumentError, Option } from "commander";
import { type FormatName, formatNames } from "../../../base/formats/format.ts";
import { checkReadable, type InputOptions, openInput } from "../../../base/formats/read-input.ts";
import { connectionOf } from "../options/connection.ts";
import {
  byteCount,
  type ConnectionFlags,
  duration,
  reachAdvertised,
  reachCluster,
  reachController,
  wholeNumber,
  withCluster,
  withReader,
  withTopicHelp,
} from "../options/options.ts";
import { withRegistry } from "../options/registry-flags.ts";
import { spanText } from "../output/amounts.ts";
import { print, printJson, progress } from "../output/print.ts";
import { withInclude } from "../schemas/schemas.ts";
import { ClusterFailure, isUsageError, UsageError } from "../usage-error.ts";
import type { Encoders } from "./write-records.ts";

interface ProduceOptions extends ConnectionFlags {
  input?: string;
  format?: FormatName;
  encoding?: string;
  delimiter?: string;
  shortRows?: boolean;
  records?: boolean;
  schema?: string;
  keySchema?: string;
  message?: string;
  include?: string[];
  skip: number;
  key?: string;
  keySeparator?: string;
  header?: readonly Header[];
  partition?: number;
  acks: "all" | "1" | "0";
  compression: "none" | "gzip" | "snappy" | "lz4" | "zstd";
  batchSize: number;
  maxRecordSize: number;
  transactionalId?: string;
  transactionTimeout: number;
}

const MiB = 1024 * 1024;

export function addProduceCommand(program: Command): void {
  withInclude(withRegistry(withCluster(program.command("produce <topic>"))))
    .description("write records from a file or standard input to a topic")
    .option("--input <file>", "CSV with a header, JSON lines, a JSON array or text (default: standard input)")
    .addOption(new Option("--format <name>", "input format (default: detected)").choices(formatNames))
    .option(
      "--encoding <name>",
      "input encoding, such as windows-1252 (default: from the byte order mark, or UTF-8)",
    )
    .option("--delimiter <character>", "CSV delimiter (default: detected)", oneCharacter)
    .option("--short-rows", "accept CSV rows with fewer cells than the header")
    .addOption(
      new Option("--records", "each line is a whole record, as ottla consume --json prints it").conflicts([
        "format",
        "delimiter",
        "shortRows",
        "key",
        "keySeparator",
        "header",
        "schema",
        "keySchema",
      ]),
    )
    .option("--schema <file|latest|id>", "encode JSON values with this schema; a file is registered first")
    .option("--key-schema <file|latest|id>", "the same for JSON keys (with --key-separator)")
    .option("--message <name>", "the Protobuf message of the values (default: the schema's first)")
    .option("--skip <n>", "skip the first n records, to resume after a failure", wholeNumber(0), 0)
    .option("--key <column>", "column or JSON field to use as the key")
    .option("--key-separator <text>", "split each line into key and value at this text")
    .option("--header <name=value>", "add a header to every record; may be repeated", header)
    .option("--partition <n>", "write to this partition", wholeNumber(0))
    .addOption(
      new Option("--acks <acks>", "which acknowledgement to wait for")
        .choices(["all", "1", "0"])
        .default("all"),
    )
    .addOption(
      new Option("--compression <codec>", "compression codec")
        .choices(["none", "gzip", "snappy", "lz4", "zstd"])
        .default("none"),
    )
    .option("--batch-size <bytes>", "batch size, such as 500k", byteCount(1, 64 * MiB), 65_536)
    .option("--max-record-size <bytes>", "maximum record size, such as 5M", byteCount(100, 100 * MiB), MiB)
    .option(
      "--transactional-id <id>",
      "write all records in one transaction; read_committed consumers see all or none",
    )
    .addOption(
      new Option("--transaction-timeout <duration>", "transaction timeout")
        .argParser(duration)
        .default(60_000, "60s"),
    )
    .addHelpText("after", help)
    .action(produce);
}

const help = `
The format is detected from the content and the file name:
  csv, tsv  one record per row: a JSON object keyed by column name
  jsonl     one record per line, unchanged
  json      one record per array element
  text      one record per line, byte for byte, without the line ending; empty lines are skipped
gzip, UTF-8 and UTF-16 are detected; other encodings need --encoding.`;

function oneCharacter(text: string): string {
  const character = text === "\\t" ? "\t" : text;
  if (character.length === 1 && character !== '"') return character;
  throw new InvalidArgumentError('it should be one character, such as ";", or \\t for a tab.');
}

interface Header {
  readonly key: string;
  readonly value: Uint8Array;
}

/** A record can have several headers of one name, and their order counts. */
function header(text: string, before: readonly Header[] = []): Header[] {
  const at = text.indexOf("=");
  if (at <= 0) throw new InvalidArgumentError("it should be name=value.");
  return [...before, { key: text.slice(0, at), value: Buffer.from(text.slice(at + 1)) }];
}

async function produce(topic: string, options: ProduceOptions): Promise<void> {
  checkTransaction(options);
  checkSchemas(options);
  if (options.input !== undefined) await checkReadable(options.input, `--input ${options.input}`);
  // With acks=all a write needs an active controller.
  await (options.acks === "all" ? reachController(options) : reachCluster(options));
  await reachAdvertised(options);
  await withEncoders(topic, options, (encoders) => write(topic, options, encoders));
}

async function write(topic: string, options: ProduceOptions, encoders: Encoders): Promise<void> {
  const { Producer } = await import("../../../client/index.ts");
  const { writeAll } = await import("./write-records.ts");
  const input = await openInput(inputOptions(options));
  const { transactionalId, transactionTimeout: transactionTimeoutMs } = options;
  if (input.format.kind === "csv" && input.format.isFound)
    progress(
      "this looks like a table, so it is read as CSV; to write its lines unchanged, use --format text",
    );
  const producer = new Producer({
    ...connectionOf(options),
    acks: options.acks === "all" ? "all" : options.acks === "1" ? 1 : 0,
    compression: options.compression,
    lingerMs: 5,
    batchBytes: options.batchSize,
    maxRequestBytes: Math.max(options.maxRecordSize, options.batchSize),
    ...(options.acks === "all" ? {} : { idempotent: false }),
    ...(transactionalId === undefined ? {} : { transactionalId, transactionTimeoutMs }),
  });
  const started = performance.now();
  const { key = null, keySeparator = null, header: headers = [], partition } = options;
  const stop = new AbortController();
  const end = (): void => stop.abort();
  // The first signal stops gracefully; a second one ends the process at once.
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, end);
  const { written, failed, fault } = await writeAll({
    producer,
    transaction: transactionalId === undefined ? null : producer.beginTransaction(),
    input,
    skip: options.skip,
    key,
    keySeparator,
    encoders,
    isRecordLines: options.records === true,
    shared: { topic, headers, ...(partition === undefined ? {} : { partition }) },
    stop: stop.signal,
    onProgress: (count) => {
      // Before any input has arrived, a count of 0 would look like the final result.
      if (count > 0) progress(`${count} written so far`);
    },
  }).finally(() => {
    for (const signal of ["SIGINT", "SIGTERM"]) process.removeListener(signal, end);
    input.close();
    return producer.close();
  });
  const seconds = (performance.now() - started) / 1_000;
  if (options.json) printJson({ topic, written, failed, seconds });
  else
    print(
      `${written} ${written === 1 ? "record" : "records"} written to ${topic} in ${seconds.toFixed(2)} s`,
    );
  if (fault === null) return;
  const isLate = transactionalId !== undefined && seconds * 1_000 >= transactionTimeoutMs;
  const reason = isLate ? tooSlow(fault, transactionTimeoutMs) : fault;
  await withTopicHelp(options, () => Promise.reject(reason));
}

/** The coordinator has aborted the transaction. The records sent after that fail with a different error. */
function tooSlow(fault: Error, timeoutMs: number): Error {
  if (isUsageError(fault)) return fault;
  const limit = `the transaction took longer than ${spanText(timeoutMs)}`;
  return new ClusterFailure(`${limit}; to allow more: --transaction-timeout 10m (${fault.message})`, fault);
}

function checkTransaction({ transactionalId, acks }: ProduceOptions): void {
  if (transactionalId === undefined) return;
  if (transactionalId === "") throw new UsageError("--transactional-id must not be empty");
  if (acks !== "all") throw new UsageError("--transactional-id requires --acks all, the default");
}

function checkSchemas({ schema, keySchema, keySeparator, message, include }: ProduceOptions): void {
  if (include !== undefined && [schema, keySchema].every((source) => /^(latest|\d*)$/.test(source ?? "")))
    throw new UsageError("--include requires a file as --schema or --key-schema");
  if (message !== undefined && schema === undefined) throw new UsageError("--message requires --schema");
  if (keySchema !== undefined && keySeparator === undefined)
    throw new UsageError("--key-schema requires --key-separator, with the key as JSON before it");
}

/** The registry stays open during `work`, so that the encoders notice a schema's permanent deletion. */
async function withEncoders(
  topic: string,
  options: ProduceOptions,
  work: (encoders: Encoders) => Promise<void>,
): Promise<void> {
  const { schema, keySchema, message } = options;
  if (schema === undefined && keySchema === undefined) return await work({});
  // A mistyped topic must not get a subject.
  await withReader(options, (admin) => admin.describeTopics([topic]));
  const { usingRegistry } = await import("../schemas/registry-access.ts");
  const { jsonEncoder } = await import("../schemas/json-encoder.ts");
  const { encodingSource } = await import("../schemas/candidates.ts");
  await usingRegistry(options, async (registry) => {
    const encoders: Encoders = {};
    for (const [part, given] of [
      ["key", keySchema],
      ["value", schema],
    ] as const) {
      if (given === undefined) continue;
      const subject = `${topic}-${part}`;
      const source = await encodingSource(registry.client, subject, given, options);
      encoders[part] = await jsonEncoder(registry, { subject, source, ...(part === "value" && { message }) });
    }
    await work(encoders);
  });
}

function inputOptions(options: ProduceOptions): InputOptions {
  const { input, format, encoding, delimiter, shortRows, key, keySeparator } = options;
  const isTyped = input === undefined && process.stdin.isTTY === true;
  return {
    path: input ?? null,
    format: options.records ? "jsonl" : (format ?? null),
    encoding: encoding ?? null,
    delimiter: delimiter ?? null,
    allowsShortRows: shortRows ?? false,
    key: key ?? null,
    isText: keySeparator !== undefined || (isTyped && key === undefined),
  };
}
