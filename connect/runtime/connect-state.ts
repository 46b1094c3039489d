// shell: the state that the workers of a group share through topics: configurations, offsets and statuses. A
// standalone worker keeps only the offsets in a topic.

import type { ClientEnv } from "../../base/ports/env.ts";
import { AdminClient, ProducerClient, type TableRecord } from "../../client/shells.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import { type ConfigCommand, ConfigState, type ConfigTopicRecord } from "../state/config-state.ts";
import { OffsetTable, type StoredSourceOffset } from "../state/offset-table.ts";
import { StatusTable } from "../state/status-table.ts";
import { barrierKeys, TableTopic } from "./table-topic.ts";

export interface ConnectStateDeps {
  readonly env: ClientEnv;
  readonly settings: WorkerSettings;
  readonly onConfigChange: (command: ConfigCommand | null) => void;
  readonly onError: (error: Error) => void;
}

export class ConnectState {
  readonly configs = new ConfigState();
  readonly statuses = new StatusTable();
  readonly offsets = new OffsetTable();
  readonly admin: AdminClient;
  readonly #deps: ConnectStateDeps;
  readonly #producer: ProducerClient;
  readonly #offsetTopic: TableTopic;
  /** These are null for a standalone worker. */
  readonly #configTopic: TableTopic | null;
  readonly #statusTopic: TableTopic | null;
  #isOpen = false;

  constructor(deps: ConnectStateDeps) {
    const { env, settings, onError } = deps;
    const { connection, topics, replicas, partitions, groupId } = settings;
    this.#deps = deps;
    this.admin = new AdminClient(env, connection);
    this.#producer = new ProducerClient(env, connection);
    const table = (
      name: keyof typeof topics,
      count: number,
      onRecord: (record: TableRecord, offset: number) => void,
    ): TableTopic =>
      new TableTopic({
        env,
        connection,
        admin: this.admin,
        producer: this.#producer,
        topic: topics[name],
        partitions: count,
        needsOnePartition: name === "configs",
        replicationFactor: replicas[name],
        barrierKey: barrierKeys[name],
        onRecord,
        onError,
      });
    this.#offsetTopic = table("offsets", partitions.offsets, ({ key, value }) =>
      this.offsets.apply(key, value),
    );
    const isStandalone = groupId === null;
    this.#configTopic = isStandalone
      ? null
      : table("configs", 1, (record, offset) => this.#applyConfig(offset, parsed(record)));
    this.#statusTopic = isStandalone
      ? null
      : table("statuses", partitions.statuses, (record) => this.statuses.apply(parsed(record)));
  }

  #applyConfig(offset: number, record: ConfigTopicRecord): void {
    const command = this.configs.apply(offset, record);
    // Commands written before this worker started are not replayed.
    if (this.#isOpen) this.#deps.onConfigChange(command);
  }

  async open(): Promise<void> {
    await Promise.all([this.#offsetTopic.open(), this.#configTopic?.open(), this.#statusTopic?.open()]);
    this.#isOpen = true;
  }

  /** Resolves when this worker has read the records back. */
  async writeConfigs(records: readonly ConfigTopicRecord[]): Promise<void> {
    if (this.#configTopic !== null) return await this.#configTopic.append(records.map(written));
    for (const record of records) this.#applyConfig(this.configs.version, record);
  }

  async writeStatuses(records: readonly ConfigTopicRecord[]): Promise<void> {
    if (this.#statusTopic !== null) return await this.#statusTopic.append(records.map(written));
    for (const record of records) this.statuses.apply(record);
  }

  async writeOffsets(records: readonly TableRecord[]): Promise<void> {
    await this.#offsetTopic.append(records);
  }

  /** Reads every configuration that was stored before the call. */
  async readConfigs(): Promise<void> {
    await this.#configTopic?.readToBarrier();
  }

  /** Writes nothing, but may miss the latest configurations while the leader of the topic changes. */
  async readReportedConfigs(): Promise<void> {
    await this.#configTopic?.readToEnd();
  }

  /** Includes every offset that was stored before the call. */
  async offsetsOf(connector: string): Promise<readonly StoredSourceOffset[]> {
    await this.#offsetTopic.readToBarrier();
    return this.offsets.of(connector);
  }

  /** For display: writes nothing, but may lack the latest offsets while a leader of the topic changes. */
  async reportedOffsetsOf(connector: string): Promise<readonly StoredSourceOffset[]> {
    await this.#offsetTopic.readToEnd();
    return this.offsets.of(connector);
  }

  async close(): Promise<void> {
    await Promise.all([this.#offsetTopic.close(), this.#configTopic?.close(), this.#statusTopic?.close()]);
    await Promise.all([this.#producer.close({ timeoutMs: 2_000 }), this.admin.close()]);
  }
}

function parsed({ key, value }: TableRecord): ConfigTopicRecord {
  if (value === null) return { key, value };
  try {
    return { key, value: JSON.parse(value) };
  } catch {
    return { key, value: "not JSON" };
  }
}

function written({ key, value }: ConfigTopicRecord): TableRecord {
  return { key, value: value === null ? null : JSON.stringify(value) };
}
