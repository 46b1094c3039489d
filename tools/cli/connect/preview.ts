// `ottla connect preview`: runs the preview, and prints each record with what every step changed.
import { realClientEnv } from "../../../base/real/client-env.ts";
import { readWorkerSettings } from "../../../connect/config/worker-settings.ts";
import { jsonFormText } from "../../../connect/data/json-form.ts";
import type { Config } from "../../../connect/options.ts";
import { resolveWorkerConfig } from "../../../connect/real/config-providers.ts";
import { loadWorkerContext } from "../../../connect/real/worker-context.ts";
import type { ConnectRecord } from "../../../connect/record.ts";
import { type Preview, type PreviewedRecord, previewConnector } from "../../../connect/runtime/preview.ts";
import type { WorkerConnectionOptions } from "../../../connect/worker.ts";
import { visible } from "../output/visible.ts";

/** Longer text is cut. `--json` prints all of it. */
const valueLengthMax = 110;
const writtenLengthMax = 2_000;

export async function previewWith(
  worker: Config,
  given: WorkerConnectionOptions,
  connector: Config,
  max: number,
): Promise<Preview> {
  const config = resolveWorkerConfig(worker);
  const settings = readWorkerSettings(config);
  const context = await loadWorkerContext(config, { ...given, ...settings.connection });
  const found = await previewConnector(realClientEnv(), context, connector, max);
  return { ...found, warnings: [...settings.warnings.values(), ...found.warnings] };
}

function cut(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1).toWellFormed()}…` : text;
}

const jsonOf = (form: unknown): string | undefined => JSON.stringify(form);
const short = (form: unknown): string => cut(String(jsonOf(form)), valueLengthMax);

function isFields(form: unknown): form is Readonly<Record<string, unknown>> {
  return typeof form === "object" && form !== null && Object.getPrototypeOf(form) === Object.prototype;
}

/** Lists the fields that differ, or both values if they are not objects. */
function partChanges(name: string, before: unknown, after: unknown): string[] {
  if (jsonOf(before) === jsonOf(after)) return [];
  if (!isFields(before) || !isFields(after)) return [`${name} ${short(before)} → ${short(after)}`];
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap((field) => {
    if (jsonOf(before[field]) === jsonOf(after[field])) return [];
    if (!Object.hasOwn(after, field)) return [`${name}.${field} removed`];
    if (!Object.hasOwn(before, field)) return [`${name}.${field} ${short(after[field])} added`];
    return [`${name}.${field} ${short(before[field])} → ${short(after[field])}`];
  });
}

function changes(before: ConnectRecord, after: ConnectRecord | null): string[] {
  if (after === null) return ["dropped"];
  const headersOf = ({ headers }: ConnectRecord): object =>
    Object.fromEntries(headers.map(({ key, value }) => [key, value]));
  const all = [
    ...(before.topic === after.topic ? [] : [`topic ${before.topic} → ${after.topic}`]),
    ...partChanges("partition", before.partition, after.partition),
    ...partChanges("timestamp", before.timestamp, after.timestamp),
    ...partChanges("key", before.key, after.key),
    ...partChanges("value", before.value, after.value),
    ...partChanges("header", headersOf(before), headersOf(after)),
  ];
  if (all.length > 0) return all;
  const schemasOf = ({ keySchema, valueSchema }: ConnectRecord): string =>
    jsonFormText([keySchema, valueSchema]);
  return [schemasOf(before) === schemasOf(after) ? "no change" : "schema changed"];
}

/** Indented lines, the first of which has a label. */
function labelled(label: string, lines: readonly string[]): string[] {
  return lines.map((line, index) => `  ${(index === 0 ? label : "").padEnd(12)} ${line}`);
}

function recordText({ place, before, steps, written, error }: PreviewedRecord): string {
  const lines = [
    before === null ? place : `${place}  key ${short(before.key)}  value ${short(before.value)}`,
  ];
  let last = before;
  for (const { name, record } of steps) {
    if (last !== null) lines.push(...labelled(name, changes(last, record)));
    last = record;
  }
  const output = written.map((text) => cut(text, writtenLengthMax));
  lines.push(...labelled("would write", output), ...labelled("fails", error === null ? [] : [error]));
  return lines.map(visible).join("\n");
}

export function previewText({ records, note }: Preview): string {
  const parts = [...records.map(recordText), ...(note === null ? [] : [visible(note)])];
  return `${parts.join("\n\n")}\n\nNothing was written, and no offsets were committed.`;
}
