// shell: the settings of a share group that its members depend on. Brokers keep them, not clients, so the
// options `offsetReset` and `isolation` have to be stored there before the first member joins.
import type { ClientEnv } from "../../base/ports/env.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { lookUpCoordinator } from "../cluster/coordinators.ts";
import { asError, brokerError, ClientError } from "../errors.ts";
import { listText } from "../health/problems.ts";
import { warnOnce } from "../options/warn-once.ts";
import { isDenial } from "./share-errors.ts";
import type { ShareSettings } from "./share-options.ts";

type Values = ReadonlyMap<string, string | null>;

const resourceType = configResourceTypes.group;
const resetName = "share.auto.offset.reset";
const isolationLevels = { readCommitted: "read_committed", readUncommitted: "read_uncommitted" } as const;
const maxAgeMs = 30_000;
/** How long a broker gets to show a change. */
const propagationMs = 2_000;

export class GroupConfig {
  /** Kafka's defaults apply where the broker does not reveal a value. */
  deliveryLimit = 5;
  windowRecords = 2_000;
  mayRenew = true;
  readonly #env: ClientEnv;
  readonly #cluster: Cluster;
  readonly #settings: ShareSettings;
  /** Null if the client may not read them. */
  #values: Values | null = null;
  #readMs = 0;

  constructor(env: ClientEnv, cluster: Cluster, settings: ShareSettings) {
    this.#env = env;
    this.#cluster = cluster;
    this.#settings = settings;
  }

  /** Reads the settings and stores the options. After a retriable error, call it again. */
  async prepare({
    topics,
    hasRetryTopics,
  }: {
    topics: readonly string[];
    hasRetryTopics: boolean;
  }): Promise<void> {
    const { groupId, offsetReset, isolation } = this.#settings;
    await this.#read();
    const reset = offsetReset ?? this.#values?.get(resetName);
    if (hasRetryTopics && reset !== "earliest") {
      const text = `share group ${groupId} could miss the first records of its retry topics`;
      throw new ClientError("INVALID_OPTION", `run: ${text}; retryTopics needs offsetReset: "earliest"`);
    }
    if (offsetReset !== null) await this.#store("offsetReset", resetName, offsetReset);
    else if (reset === "latest") await this.#warnIfNew(topics);
    if (isolation !== null)
      await this.#store("isolation", "share.isolation.level", isolationLevels[isolation]);
  }

  /** Picks up an operator's changes in the background. */
  refreshIfOld(): void {
    if (this.#values === null || this.#env.clock.monotonicMs() - this.#readMs < maxAgeMs) return;
    this.#read().catch((error: Error) => {
      this.#env.log.debug({ reason: error.message }, "cannot refresh the share group's settings");
    });
  }

  async #read(): Promise<void> {
    this.#readMs = this.#env.clock.monotonicMs();
    try {
      this.#values = await this.#describe(null);
    } catch (error) {
      if (!isDenial(error)) throw error;
      const risk = "if it is lower, the broker drops a job that keeps crashing its workers";
      const assumption = `assuming that share.delivery.count.limit is ${this.deliveryLimit}`;
      warnOnce(this.#env.log, `${asError(error).message}; ${assumption}: ${risk}`);
      return;
    }
    this.deliveryLimit = Number(this.#values.get("share.delivery.count.limit") ?? this.deliveryLimit);
    this.windowRecords = Number(this.#values.get("share.partition.max.record.locks") ?? this.windowRecords);
    this.mayRenew = this.#values.get("share.renew.acknowledge.enable") !== "false";
    if (!this.mayRenew)
      this.#warn("has share.renew.acknowledge.enable=false, so a job that outlasts its lock runs again");
  }

  async #describe(brokerId: number | null): Promise<Values> {
    const { groupId } = this.#settings;
    const body = { resources: [{ resourceType, resourceName: groupId, configurationKeys: null }] };
    const { results } = await (brokerId === null
      ? this.#cluster.toAny(apis.DescribeConfigs, body)
      : this.#cluster.toBroker(brokerId, "control", apis.DescribeConfigs, body, {
          timeoutMs: propagationMs,
        }));
    const { configs } = checked(`describe the settings of share group ${groupId}`, results);
    return new Map(configs.map(({ name, value }) => [name, value]));
  }

  async #store(option: string, name: string, value: string): Promise<void> {
    const { groupId } = this.#settings;
    if (this.#values?.get(name) !== value) {
      const resources = [
        { resourceType, resourceName: groupId, configs: [{ name, configOperation: 0, value }] },
      ];
      const { responses } = await this.#cluster.toAny(apis.IncrementalAlterConfigs, { resources });
      try {
        checked(`set ${name}=${value} for share group ${groupId}`, responses);
      } catch (error) {
        if (!(error instanceof BrokerError) || error.retriable) throw error;
        const remedy = `have an administrator set it and allow DESCRIBE_CONFIGS, or omit ${option}`;
        throw new BrokerError(error.errorName, `${error.message}; ${remedy}`);
      }
    }
    // A broker that still has the old value would fix the group's start with it, for good. That also holds
    // if another member has just made the change. A broker that is down catches up before it serves.
    await this.#cluster.refreshed();
    if (this.#values === null) return await this.#cluster.sleeper.sleep(propagationMs);
    await Promise.all(
      this.#cluster.cache.brokers.map(async ({ id }) => {
        const values = await this.#describe(id).catch(() => null);
        if (values === null || values.get(name) === value) return;
        throw new ClientError("TIMED_OUT", `broker ${id} does not show ${name}=${value} yet`);
      }),
    );
  }

  #warn(text: string): void {
    warnOnce(this.#env.log, `share group ${this.#settings.groupId} ${text}`);
  }

  async #warnIfNew(topics: readonly string[]): Promise<void> {
    const { groupId } = this.#settings;
    const { host, port } = await lookUpCoordinator(this.#cluster, groupId, "group");
    const connection = await this.#cluster.connections.connect({ host, port }, "control");
    const { groups } = await connection.request(apis.ShareGroupDescribe, { groupIds: [groupId] });
    if (groups[0]?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND)
      return this.#warn(
        'is new and skips existing records; a new group with offsetReset: "earliest" processes them',
      );
    const body = { groups: [{ groupId, topics: null }] };
    const [offsets] = (await connection.request(apis.DescribeShareGroupOffsets, body)).groups;
    const added = topics.filter((name) => !offsets?.topics.some(({ topicName }) => topicName === name));
    if (added.length === 0 || offsets?.errorCode !== ErrorCode.NONE) return;
    this.#warn(
      `has not read ${listText(added)} before, and skips the records that are there already; ` +
        "to process them, stop its workers and run `ottla group reset` for those topics, and set " +
        'offsetReset: "earliest" for the future',
    );
  }
}

function checked<Row extends { errorCode: number; errorMessage: string | null }>(
  action: string,
  [row]: readonly Row[],
): Row {
  if (row === undefined) throw new ClientError("MALFORMED_ANSWER", `${action}: the response is empty`);
  if (row.errorCode !== ErrorCode.NONE) throw brokerError(action, row.errorCode, row.errorMessage);
  return row;
}
