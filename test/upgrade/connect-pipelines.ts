// test: connectors that copy numbered rows, so that a row that an upgrade loses or repeats is noticed. Sinks
// read the topic `rows`.
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Consumer, Producer } from "../../client/index.ts";

/** A connector whose rows have an `id`. A source has `write`, and a sink has `read`. */
export interface Pipeline {
  readonly name: string;
  readonly config: Readonly<Record<string, unknown>>;
  /** Of a source. Defaults to its name. */
  readonly topic?: string;
  readonly write?: (ids: readonly number[]) => unknown;
  readonly read?: () => number[] | Promise<number[]>;
  /** The earlier release could not write to this destination. */
  readonly wasBroken?: boolean;
}

export const lines = (ids: readonly number[]): string => ids.map((id) => `{"id":${id}}\n`).join("");
/** Finds the ids in JSON, in JSON within a string, and in change events. */
export const idsIn = (text: string): number[] =>
  [...text.matchAll(/id\\?"?[:=](\d+)/g)].map(([, id]) => Number(id));
const sorted = (ids: readonly number[]): number[] => ids.toSorted((a, b) => a - b);

export function createPipelineFiles(folder: string): void {
  for (const name of ["in.log", "out.log"]) writeFileSync(join(folder, name), "");
  mkdirSync(join(folder, "inbox"));
}

/** The names of the connectors and their topics begin with `prefix`. */
export function filePipelines(folder: string, prefix = ""): Pipeline[] {
  const at = (name: string): string => join(folder, name);
  const log = { "connector.class": "file-source", file: at("in.log"), "exactly.once.support": "required" };
  return [
    {
      name: `${prefix}log`,
      config: { ...log, topic: `${prefix}log` },
      write: (ids) => appendFileSync(at("in.log"), lines(ids)),
    },
    {
      name: `${prefix}inbox`,
      config: {
        "connector.class": "folder-source",
        "input.path": at("inbox"),
        topic: `${prefix}inbox`,
        "cleanup.policy": "NONE",
      },
      write: (ids) => writeFileSync(at(`inbox/${ids[0]}.jsonl`), lines(ids)),
    },
    {
      name: `${prefix}lines`,
      config: { "connector.class": "file-sink", file: at("out.log") },
      read: () => idsIn(readFileSync(at("out.log"), "utf8")),
    },
  ];
}

export function topicsOf(pipelines: readonly Pipeline[]): string[] {
  const sources = pipelines.filter(({ write }) => write !== undefined);
  return ["rows", ...sources.map(({ name, topic = name }) => topic)];
}

export async function arrived(
  bootstrap: string,
  pipelines: readonly Pipeline[],
): Promise<Record<string, number[]>> {
  const found: Record<string, number[]> = {};
  for (const { name, topic = name, read } of pipelines) {
    if (read !== undefined) {
      found[name] = sorted(await read());
      continue;
    }
    await using consumer = new Consumer({ bootstrap, isolation: "readCommitted" });
    await consumer.assign([{ topic, from: "earliest" }]);
    const records = await Array.fromAsync(consumer.readToEnd());
    found[name] = sorted(records.flatMap(({ value }) => idsIn(String(Buffer.from(value!))).slice(0, 1)));
  }
  return found;
}

export async function feed(
  bootstrap: string,
  pipelines: readonly Pipeline[],
  ids: readonly number[],
): Promise<void> {
  await using producer = new Producer({ bootstrap });
  await producer.sendBatch(
    ids.map((id) => ({ topic: "rows", key: String(id), value: JSON.stringify({ id }) })),
  );
  for (const { write } of pipelines) await write?.(ids);
}

/** What `arrived` returns once each pipeline has copied the rows up to `last`, each once. */
export function allUpTo(last: number, pipelines: readonly Pipeline[]): Record<string, number[]> {
  const ids = Array.from({ length: last }, (_, index) => index + 1);
  return Object.fromEntries(pipelines.map(({ name }) => [name, ids]));
}
