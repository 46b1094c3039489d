// shell: the offsets of a source that does not keep them in the worker's topic. A source partition with no
// offset there yet falls back to the worker's topic.

import type { ClientEnv } from "../../base/ports/env.ts";
import { untilAborted } from "../../base/with-timeout.ts";
import type { ConnectionConfig } from "../../client/core.ts";
import { AdminClient, ProducerClient, type TableRecord } from "../../client/shells.ts";
import { adminOptions, type ClientSettings, connectionOf } from "../config/client-settings.ts";
import type { FrameworkSettings } from "../config/framework-settings.ts";
import { readWorkerSettings } from "../config/worker-settings.ts";
import { ConfigError } from "../errors.ts";
import type { Config } from "../options.ts";
import { canonicalText, OffsetTable, type StoredSourceOffset } from "../state/offset-table.ts";
import { OffsetStore } from "./offset-store.ts";
import { barrierKeys, TableTopic } from "./table-topic.ts";

export interface OwnOffsetsTopic {
  readonly topic: string;
  /** The cluster that the connector writes to. */
  readonly connection: ConnectionConfig;
  readonly clients: ClientSettings;
  readonly partitions: number;
  readonly replicationFactor: number;
}

export interface OpenOffsets {
  readonly table: OffsetTable;
  /** Includes every offset that was stored before the call. */
  offsetsOf(connector: string): Promise<readonly StoredSourceOffset[]>;
  write(records: readonly TableRecord[]): Promise<void>;
}

/** Returns null if the connector uses the worker's topic. Throws ConfigError. */
export function ownOffsetsTopic(
  { ownOffsetsTopic: named, isExactlyOnce, clients }: FrameworkSettings,
  workerConnection: ConnectionConfig,
  worker: Config,
): OwnOffsetsTopic | null {
  const connection = connectionOf(clients, "producer", workerConnection);
  const isElsewhere = connection.bootstrap !== workerConnection.bootstrap;
  // A transaction cannot span two clusters.
  if (named === null && !(isExactlyOnce && isElsewhere)) return null;
  const { topics, partitions, replicas } = readWorkerSettings(worker);
  const topic = named ?? topics.offsets;
  if (!isElsewhere && topic === topics.offsets) return null;
  if (!isElsewhere && (topic === topics.configs || topic === topics.statuses)) {
    const message = `offsets.storage.topic is ${topic}, which the worker uses for something else`;
    throw new ConfigError(message, "offsets.storage.topic");
  }
  return { topic, connection, clients, partitions: partitions.offsets, replicationFactor: replicas.offsets };
}

export const ownStore = (env: ClientEnv, own: OwnOffsetsTopic, connector: string): OffsetStore =>
  new OffsetStore(env, adminOptions(own.clients, "producer", own.connection), own.topic, connector);

/** Opens the topic for the duration of `use`, and creates it if it is missing. */
export async function withOwnOffsets<T>(
  env: ClientEnv,
  { clients, ...own }: OwnOffsetsTopic,
  use: (offsets: OpenOffsets) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  signal?.throwIfAborted();
  const table = new OffsetTable();
  const failed = Promise.withResolvers<never>();
  const admin = new AdminClient(env, adminOptions(clients, "producer", own.connection));
  const producer = new ProducerClient(env, own.connection);
  const topic = new TableTopic({
    ...own,
    env,
    admin,
    producer,
    barrierKey: barrierKeys.offsets,
    onRecord: ({ key, value }) => table.apply(key, value),
    onError: failed.reject,
  });
  const offsets: OpenOffsets = {
    table,
    offsetsOf: (connector) => topic.readToBarrier().then(() => table.of(connector)),
    write: (records) => topic.append(records),
  };
  try {
    const work = Promise.race([topic.open().then(() => use(offsets)), failed.promise]);
    return await untilAborted(signal, work, () => {
      throw signal?.reason;
    });
  } finally {
    await Promise.all([topic.close(), producer.close({ timeoutMs: 0 }), admin.close()]);
  }
}

/** The pieces of both topics are listed, because a task cleans up both. */
export function mergeOffsets(
  shared: readonly StoredSourceOffset[],
  own: readonly StoredSourceOffset[],
): StoredSourceOffset[] {
  return [...Map.groupBy([...shared, ...own], ({ partition }) => canonicalText(partition)).values()].map(
    (both) => {
      const pieces = both.flatMap((item) => item.pieces ?? []);
      return { ...both.at(-1)!, ...(pieces.length > 0 && { pieces }) };
    },
  );
}

/** Whether a source partition has an offset in both topics, and not the same one. */
export function offsetsDiffer(
  shared: readonly StoredSourceOffset[],
  own: readonly StoredSourceOffset[],
): boolean {
  const copies = new Map(shared.map((item) => [canonicalText(item.partition), canonicalText(item.offset)]));
  return own.some(({ partition, offset }) => {
    const copy = copies.get(canonicalText(partition));
    return copy !== undefined && copy !== canonicalText(offset);
  });
}
