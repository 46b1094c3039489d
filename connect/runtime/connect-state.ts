// shell: the state that the workers of a group share through topics: configurations, offsets and statuses. A
// standalone worker keeps only the offsets in a topic.

import type { ClientEnv } from "../../base/ports/env.ts";
import { AdminClient, Announcements, ProducerClient, type TableRecord } from "../../client/shells.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import { orElse } from "../errors.ts";
import {
  type ConfigCommand,
  ConfigState,
  type ConfigTopicRecord,
  type ConnectorEntry,
  configRecords,
} from "../state/config-state.ts";
import { FlagTable, flagRecord, type StoredFlag } from "../state/flag-table.ts";
import { OffsetTable, type StoredSourceOffset } from "../state/offset-table.ts";
import { StatusTable, workKey } from "../state/status-table.ts";
import { barrierKeys, TableTopic } from "./table-topic.ts";

/** A worker announces itself with a status for a connector of this name, which does not exist. */
const announcementKey = workKey({ connector: "__ottla-worker", task: null });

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
  readonly flags = new FlagTable();
  readonly admin: AdminClient;
  /** The workers that have written any status. That includes those of releases without announcements. */
  readonly workers: Announcements;
  readonly #deps: ConnectStateDeps;
  readonly #producer: ProducerClient;
  readonly #offsetTopic: TableTopic;
  /** These are null for a standalone worker. */
  readonly #configTopic: TableTopic | null;
  readonly #statusTopic: TableTopic | null;
  /** For `changeConnector`, by key. */
  readonly #watchers = new Map<string, (value: unknown) => void>();
  #isOpen = false;

  constructor(deps: ConnectStateDeps) {
    const { env, settings, onError } = deps;
    const { connection, topics, replicas, partitions, groupId } = settings;
    this.#deps = deps;
    this.admin = new AdminClient(env, connection);
    this.#producer = new ProducerClient(env, connection);
    this.workers = new Announcements(env.clock, (url) => {
      const value = { state: "UNASSIGNED", trace: null, worker_id: url.split("//")[1], generation: 0 };
      return this.writeStatuses([{ key: announcementKey, value }]);
    });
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
    this.#offsetTopic = table("offsets", partitions.offsets, ({ key, value }) => {
      if (!this.flags.apply(key, value)) this.offsets.apply(key, value);
    });
    const isStandalone = groupId === null;
    this.#configTopic = isStandalone
      ? null
      : table("configs", 1, (record, offset) => this.#applyConfig(offset, parsed(record)));
    this.#statusTopic = isStandalone
      ? null
      : table("statuses", partitions.statuses, (record) => this.#applyStatus(parsed(record)));
  }

  #applyStatus(record: ConfigTopicRecord): void {
    const id = (record.value as { worker_id?: unknown } | null)?.worker_id;
    if (typeof id === "string") for (const scheme of ["http", "https"]) this.workers.add(`${scheme}://${id}`);
    if (record.key !== announcementKey) this.statuses.apply(record);
  }

  #applyConfig(offset: number, record: ConfigTopicRecord): void {
    const command = this.configs.apply(offset, record);
    this.#watchers.get(record.key)?.(record.value);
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

  /**
   * Writes the records that create, replace or delete a connector, one call at a time. While the leader
   * changes, another worker's change can get into the topic first. That one is then restored, because its
   * caller was told that it succeeded, and the result is false.
   */
  async changeConnector(name: string, records: readonly ConfigTopicRecord[]): Promise<boolean> {
    const { key } = configRecords.connector(name, {});
    const own = JSON.stringify(records.find((record) => record.key === key)!.value);
    const seen: { readonly isOwn: boolean; readonly entry: ConnectorEntry | null }[] = [];
    this.#watchers.set(key, (value) => {
      seen.push({ isOwn: JSON.stringify(value) === own, entry: this.configs.get(name) });
    });
    await this.writeConfigs(records).finally(() => this.#watchers.delete(key));
    const at = seen.findIndex(({ isOwn }) => isOwn);
    if (at <= 0) return true;
    const { entry } = seen[at - 1]!;
    if (seen.at(-1)!.isOwn) {
      await this.writeConfigs(
        entry === null
          ? configRecords.deletion(name)
          : [configRecords.target(name, entry.target), configRecords.connector(name, entry.config)],
      );
    }
    return false;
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

  async flagsOf(connector: string): Promise<readonly StoredFlag[]> {
    await this.#offsetTopic.readToEnd();
    return this.flags.of(connector);
  }

  /** `change` returns the same flag to leave it alone, and null to clear it. */
  async changeFlags(connector: string, change: (flag: StoredFlag) => StoredFlag | null): Promise<void> {
    const records = (await this.flagsOf(connector)).flatMap((flag) => {
      const changed = change(flag);
      return changed === flag ? [] : flagRecord(connector, flag.id, changed);
    });
    if (records.length > 0) await this.writeOffsets(records);
  }

  /** Lets the tasks of a connector with `errors.stop.on.flag` run again. */
  async acknowledgeFlags(connector: string): Promise<void> {
    if (!this.flags.of(connector).some(({ stops }) => stops)) return;
    await this.changeFlags(connector, ({ stops: _stops, ...flag }) => flag);
  }

  async close(): Promise<void> {
    await Promise.all([this.#offsetTopic.close(), this.#configTopic?.close(), this.#statusTopic?.close()]);
    await Promise.all([this.#producer.close({ timeoutMs: 2_000 }), this.admin.close()]);
  }
}

function parsed({ key, value }: TableRecord): ConfigTopicRecord {
  return { key, value: value === null ? null : orElse(() => JSON.parse(value), "not JSON") };
}

function written({ key, value }: ConfigTopicRecord): TableRecord {
  return { key, value: value === null ? null : JSON.stringify(value) };
}
