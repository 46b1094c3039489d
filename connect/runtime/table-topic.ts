// shell: one of the worker's internal topics. It adds topic creation and read barriers to the client's
// TableReader.

import type { ClientEnv } from "../../base/ports/env.ts";
import { SharedRounds } from "../../base/shared-rounds.ts";
import type { ConnectionConfig } from "../../client/core.ts";
import {
  type AdminClient,
  ensureTopic,
  type ProducerClient,
  TableReader,
  type TableRecord,
} from "../../client/shells.ts";
import { ConfigError } from "../errors.ts";
import { configRecords } from "../state/config-state.ts";
import { offsetRecord } from "../state/offset-table.ts";
import { workKey } from "../state/status-table.ts";

/** A barrier is a tombstone for a connector of this name, which does not exist. */
const barrierName = "__ottla-read-barrier";
export const barrierKeys = {
  offsets: offsetRecord(barrierName, {}, null).key,
  configs: configRecords.target(barrierName, "STARTED").key,
  statuses: workKey({ connector: barrierName, task: null }),
};

export interface TableTopicDeps {
  readonly env: ClientEnv;
  readonly connection: ConnectionConfig;
  readonly admin: AdminClient;
  readonly producer: ProducerClient;
  readonly topic: string;
  /** For a new topic. */
  readonly partitions: number;
  /** True for the config topic, whose records depend on their order across keys. */
  readonly needsOnePartition?: boolean;
  /** -1 stands for the broker's default. */
  readonly replicationFactor: number;
  /** A key that is never in use, and whose tombstone Kafka Connect accepts without a warning. */
  readonly barrierKey: string;
  /** Called for each record, barriers included, in order. */
  readonly onRecord: (record: TableRecord, offset: number) => void;
  /** Reading has failed permanently. */
  readonly onError: (error: Error) => void;
}

export class TableTopic {
  readonly #deps: TableTopicDeps;
  readonly #reader: TableReader;
  /** Tasks that start together share a barrier. */
  readonly #barriers = new SharedRounds(() => this.#passBarrier());

  constructor(deps: TableTopicDeps) {
    this.#deps = deps;
    this.#reader = new TableReader({ ...deps, consumer: { isolation: "readCommitted" } });
  }

  /** Creates the topic if it is missing. Resolves when it has been read to its end. */
  async open(): Promise<void> {
    await this.#create();
    await this.#reader.open();
  }

  async #create(): Promise<void> {
    const { admin, topic, partitions, replicationFactor, needsOnePartition } = this.#deps;
    const known = (await admin.listTopics({ internal: true })).find(({ name }) => name === topic);
    if (known !== undefined) {
      if (!needsOnePartition || known.partitions === 1) return await this.#checkCompaction();
      const text = `the topic ${topic} has ${known.partitions} partitions, and configurations need exactly 1`;
      throw new ConfigError(`${text}; set config.storage.topic to another name`, "config.storage.topic");
    }
    const configs = { "cleanup.policy": "compact" };
    await ensureTopic(admin, { name: topic, partitions, replicationFactor, configs });
  }

  async #checkCompaction(): Promise<void> {
    const { admin, topic, barrierKey } = this.#deps;
    // Workers write their statuses again.
    if (barrierKey === barrierKeys.statuses) return;
    const [found] = await admin.describeConfigs([{ type: "topic", name: topic }]).catch(() => []);
    const setting = (wanted: string) => found?.configs.find(({ name }) => name === wanted)?.value;
    const policy = setting("cleanup.policy");
    const keepsAll = setting("retention.ms") === "-1" && setting("retention.bytes") === "-1";
    if (!policy?.includes("delete") || keepsAll) return;
    throw new ConfigError(
      `the topic ${topic} has cleanup.policy=${policy} and will lose state; set it to compact`,
    );
  }

  /** Resolves when the records have been written and read back. */
  append(records: readonly (TableRecord & { readonly partition?: number })[]): Promise<void> {
    return this.#reader.append(this.#deps.producer, records);
  }

  /** Trusts the end offsets that the brokers report, so use `readToBarrier` before acting on the result. */
  readToEnd(): Promise<void> {
    return this.#reader.readToEnd(this.#deps.admin);
  }

  /**
   * Writes a tombstone to each partition and reads up to it. Unlike `readToEnd`, this cannot be misled by a
   * deposed leader, because only the current leader can acknowledge a write.
   */
  readToBarrier(): Promise<void> {
    return this.#barriers.join();
  }

  async #passBarrier(): Promise<void> {
    const { admin, topic, barrierKey: key } = this.#deps;
    const { partitions } = (await admin.describeTopics([topic]))[0]!;
    await this.append(partitions.map(({ partition }) => ({ key, value: null, partition })));
  }

  close(): Promise<void> {
    return this.#reader.close();
  }
}
