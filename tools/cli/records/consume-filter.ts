// The flags of `ottla consume` that choose records and decode them, as the console's search does.
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  type Condition,
  ConditionSyntaxError,
  namesKeys,
  parseConditions,
} from "../../../base/formats/conditions.ts";
import { type Decoders, decoderNames } from "../../../base/formats/decoders.ts";
import type { ConsumerRecord } from "../../../client/index.ts";
import type { Filter } from "../../../registry/tools/filter.ts";
import { FilterError } from "../../../registry/tools/text-tests.ts";
import type { CommandConnection } from "../options/connection.ts";
import type { Output } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { RecordDecoding } from "../schemas/record-decoding.ts";
import { UsageError } from "../usage-error.ts";
import { RecordOutput, type RecordShape } from "./record-output.ts";

export interface FilterFlags extends Decoders {
  where?: string[];
  decode: boolean;
}

const help = `
Conditions of --where:
  key = gregor                   also !=, <, >, contains, matches (RE2) and exists
  value contains "two words"     add nocase to ignore case
  .items[*].price > 9.99         a path in a JSON, Avro or Protobuf value
  header.trace-id = hex:00ff     hex: compares the stored bytes
Combine them with not, and, or; "and" binds tighter than "or".`;

export function withFilter(command: Command): Command {
  const decoder = (part: string): Option =>
    new Option(`--${part}-decoder <name>`, `how to read ${part}s (default: auto)`).choices(decoderNames);
  return command
    .option(
      "--where <conditions>",
      "print only matching records; repeat it to require several (--group commits the others too)",
      (text: string, before: string[] = []) => [...before, text],
    )
    .addOption(decoder("key"))
    .addOption(decoder("value"))
    .option("--no-decode", "do not decode records that were written with a registered schema")
    .addHelpText("after", help);
}

/** Null for a record that does not match. One call at a time; it rejects if the signal aborts meanwhile. */
export type Printer = (record: ConsumerRecord) => Output | null | Promise<Output | null>;

export interface Destination {
  readonly printer: Printer;
  /** Aborts when the user or the reader of the output wants no more. */
  readonly signal: AbortSignal;
}

/** Throws UsageError. Connects when a record needs the registry, until `signal` aborts. */
export async function printerOf(
  flags: FilterFlags,
  to: { shape: RecordShape; connection: CommandConnection; signal: AbortSignal },
): Promise<Printer> {
  const { where = [], decode } = flags;
  const chosen = flags.keyDecoder ? "--key-decoder" : flags.valueDecoder && "--value-decoder";
  if (chosen && !decode) throw new UsageError(`${chosen} and --no-decode cannot be combined`);
  if (chosen && to.shape.kind === "raw" && where.length === 0)
    throw new UsageError(`--raw prints the stored bytes, so ${chosen} would only apply to --where`);
  const decoding = new RecordDecoding(decodersOf(flags), to.connection, to.signal);
  const output = new RecordOutput(to.shape, decode ? decoding : null);
  if (where.length === 0) return (record) => output.of(record);
  const filter = await filterOf(where, decoding, to.signal);
  return (record) => {
    const verdict = filter(record);
    if (typeof verdict === "boolean") return verdict ? output.of(record) : decoding.passOver(record);
    return verdict.then((isMatch) => (isMatch ? output.of(record) : decoding.passOver(record)));
  };
}

export const decodersOf = (flags: FilterFlags): Decoders =>
  flags.decode ? flags : { keyDecoder: "text", valueDecoder: "text" };

async function filterOf(
  where: readonly string[],
  decoding: RecordDecoding,
  signal: AbortSignal,
): Promise<Filter<ConsumerRecord>> {
  const { compileFilter, until } = await import("../../../registry/tools/filter.ts");
  const patterns = new (await import("../../../registry/tools/patterns.ts")).Patterns(signal);
  const filters = where.map((source) => {
    const conditions = parsed(source).map(({ condition, at }) => {
      try {
        compileFilter([condition], patterns, decoding);
        return condition;
      } catch (error) {
        throw error instanceof FilterError ? pointingAt(source, at, error.message) : error;
      }
    });
    return compileFilter(conditions, patterns, decoding);
  });
  return until(false, filters);
}

function parsed(source: string): ReturnType<typeof parseConditions> {
  try {
    return parseConditions(source);
  } catch (error) {
    throw error instanceof ConditionSyntaxError ? pointingAt(source, error.at, error.message) : error;
  }
}

function pointingAt(source: string, at: number, message: string): UsageError {
  const indent = " ".repeat([...visible(source.slice(0, at))].length);
  return new UsageError(`--where: ${message}\n  ${visible(source)}\n  ${indent}^`);
}

/** The conditions whose keys `--partition key` hashes. Throws UsageError. */
export function keyConditions({ where = [] }: FilterFlags): Condition[] {
  const found = where.map((source) => parsed(source).map(({ condition }) => condition)).find(namesKeys);
  if (found !== undefined) return found;
  throw new UsageError("--partition key needs --where 'key = ...', without nocase, on each side of an or");
}

export type PartitionChoice = number | number[] | "all" | "key";

const partitionsMax = 100_000;

export function partitionChoice(text: string): PartitionChoice {
  if (text === "all" || text === "key") return text;
  const chosen = new Set<number>();
  for (const piece of text.split(",")) {
    const [, first, last = first] = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(piece) ?? [];
    const count = Number(last) - Number(first) + 1;
    if (!(count > 0 && chosen.size + count <= partitionsMax))
      throw new InvalidArgumentError("it should be a number, a list such as 0,2-4, all or key.");
    for (let at = 0; at < count; at++) chosen.add(Number(first) + at);
  }
  return chosen.size === 1 ? [...chosen][0]! : [...chosen];
}
