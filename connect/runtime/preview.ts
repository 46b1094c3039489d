// shell: shows what a connector would do with real records, step by step. It writes nothing, and moves no
// offset.

import type { ClientEnv } from "../../base/ports/env.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import { type RecordSteps, readRecordSteps } from "../config/record-steps.ts";
import { resolveConnector } from "../config/resolve-connector.ts";
import type { Sink, Source, SourceRecord } from "../connector.ts";
import { DataError } from "../errors.ts";
import { type Config, throwFirstProblem } from "../options.ts";
import type { ConnectRecord, SinkRecord } from "../record.ts";
import { type ReadBytes, RecordPath } from "../task/record-path.ts";
import { excerptOf } from "../task/stage-error.ts";
import type { WorkerFacts } from "./start-task.ts";

const readMs = 10_000;
const waitMs = 2_000;

export interface PreviewStep {
  readonly name: string;
  readonly record: ConnectRecord | null;
}

export interface PreviewedRecord {
  /** Where it is: in a topic, or its offset in the source. */
  readonly place: string;
  readonly before: ConnectRecord | null;
  readonly steps: readonly PreviewStep[];
  /** What would be written: bytes of the topic, or what the sink says. */
  readonly written: readonly string[];
  readonly error: string | null;
}

export interface Preview {
  readonly records: readonly PreviewedRecord[];
  /** Why there are not more, if that needs saying. */
  readonly note: string | null;
}

export async function previewConnector(
  env: ClientEnv,
  facts: WorkerFacts,
  raw: Config,
  max: number,
): Promise<Preview> {
  const { config, settings, problems } = resolveConnector(facts, raw);
  throwFirstProblem(problems);
  const steps = readRecordSteps(config, facts);
  return settings.type.connector.kind === "source"
    ? await previewSource(env, settings, steps, max)
    : await previewSink(env, facts.bootstrap, settings, steps, max);
}

async function previewSource(
  env: ClientEnv,
  settings: ConnectorSettings,
  steps: RecordSteps,
  max: number,
): Promise<Preview> {
  const { definition } = settings.type.connector as Source;
  const stopping = new AbortController();
  const timer = env.clock.after(readMs, () => stopping.abort());
  const { options } = settings;
  const found: SourceRecord<unknown>[] = [];
  const [partition = {}] = (await definition.partitions?.({ options, signal: stopping.signal })) ?? [{}];
  const read = definition.sample ?? definition.read;
  const context = {
    options,
    offset: definition.start ?? {},
    partition,
    signal: stopping.signal,
    log: () => {},
    onStored: () => {},
    reject: (reason: string) => {
      if (!settings.toleratesErrors) throw new DataError(reason);
    },
    warn: () => {},
    stalled: () => {},
    checkPath: () => {},
  };
  try {
    for await (const item of read(context)) {
      const records = (Array.isArray(item) ? item : [item]) as readonly SourceRecord<unknown>[];
      found.push(...records.filter(({ key, value }) => key !== undefined || value !== undefined));
      if (found.length >= max) break;
    }
  } catch (error) {
    if (!stopping.signal.aborted) throw error;
  } finally {
    timer.cancel();
    stopping.abort();
  }
  const records = found.slice(0, max).map((record) => previewSourceRecord(settings, steps, record));
  return { records, note: records.length === 0 ? "the source has no records at the moment" : null };
}

function previewSourceRecord(
  settings: ConnectorSettings,
  steps: RecordSteps,
  given: SourceRecord<unknown>,
): PreviewedRecord {
  const topic = given.topic ?? settings.topic ?? "(no topic)";
  const { timestamp = null, partition = null } = given;
  const before: ConnectRecord = {
    topic,
    partition,
    timestamp: timestamp instanceof Date ? timestamp.getTime() : timestamp,
    key: given.key ?? null,
    keySchema: given.keySchema ?? null,
    value: given.value ?? null,
    valueSchema: given.valueSchema ?? null,
    headers: Object.entries(given.headers ?? {}).map(([key, value]) => ({ key, value, schema: null })),
  };
  const place = given.offset === undefined ? "no offset" : JSON.stringify(given.offset);
  const shown: PreviewStep[] = [];
  try {
    new RecordPath(steps, settings.topic).transform(before, null, (name, record) =>
      shown.push({ name, record }),
    );
    const bytes = new RecordPath(steps, settings.topic).toTopic(given);
    const written =
      bytes === null ? [] : [`${bytes.topic}  key ${excerptOf(bytes.key)}  value ${excerptOf(bytes.value)}`];
    return { place, before, steps: shown, written, error: null };
  } catch (error) {
    return { place, before, steps: shown, written: [], error: (error as Error).message };
  }
}

async function previewSink(
  env: ClientEnv,
  bootstrap: string,
  settings: ConnectorSettings,
  steps: RecordSteps,
  max: number,
): Promise<Preview> {
  const records = await readTopics(env, bootstrap, settings.topics, max);
  const { definition } = settings.type.connector as Sink;
  const previewed: PreviewedRecord[] = [];
  for (const bytes of records) {
    const place = `${bytes.topic}-${bytes.partition} @ ${bytes.offset}`;
    const shown: PreviewStep[] = [];
    let before: SinkRecord | null = null;
    try {
      const path = RecordPath.forSink(steps, settings);
      before = path.read(bytes);
      const record = path.transform(before, bytes, (name, next) => shown.push({ name, record: next }));
      const { options } = settings;
      const told = record === null ? [] : ((await definition.explain?.([record], { options })) ?? []);
      previewed.push({ place, before, steps: shown, written: told, error: null });
    } catch (error) {
      previewed.push({ place, before, steps: shown, written: [], error: (error as Error).message });
    }
  }
  return { records: previewed, note: records.length === 0 ? "the topics have no records" : null };
}

/** The last records of the topics. */
async function readTopics(
  env: ClientEnv,
  bootstrap: string,
  topics: readonly string[] | RegExp,
  max: number,
): Promise<ReadBytes[]> {
  const admin = new AdminClient(env, { bootstrap });
  const consumer = new ConsumerClient(env, { bootstrap });
  const stopping = new AbortController();
  const timer = env.clock.after(waitMs * 5, () => stopping.abort());
  try {
    const names =
      topics instanceof RegExp
        ? (await admin.listTopics()).map(({ name }) => name).filter((name) => topics.test(name))
        : topics;
    const assignments = [];
    for (const topic of names) {
      const starts = await admin.listOffsets({ topic, at: "earliest" });
      for (const { partition, offset: end } of await admin.listOffsets({ topic, at: "latest" })) {
        const start = starts.find((item) => item.partition === partition)!.offset;
        if (end <= start) continue;
        assignments.push({
          topic,
          partition,
          from: { offset: Math.max(start, end - max) },
          to: { offset: end },
        });
      }
    }
    if (assignments.length === 0) return [];
    await consumer.assign(assignments);
    const found: ReadBytes[] = [];
    for await (const record of consumer.records({ signal: stopping.signal })) {
      found.push(record);
      if (found.length >= max) break;
    }
    return found;
  } finally {
    timer.cancel();
    await Promise.all([consumer.close(), admin.close()]);
  }
}
