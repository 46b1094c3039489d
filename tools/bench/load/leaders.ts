// What a load must know about the cluster: API versions, the leaders of a topic and the coordinators
// of groups. Leaders move, and a broker may not know yet that it leads a new topic, so the loads refresh
// their routes after each refusal.
import { setTimeout as sleep } from "node:timers/promises";
import { ErrorCode, errorName } from "../../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../../proto/kafka/apis.ts";
import { bootstrapAddresses, requestOnce } from "../../operations/canary/wire.ts";
import { until } from "../interruption.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";

/** Transient errors, which a retry or a new leader resolves. */
const transient: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.REQUEST_TIMED_OUT,
]);

export function isTransient(errorCode: number): boolean {
  return transient.has(errorCode);
}

/** With these errors the leader has the record in its log, and it may stay there. */
export function isMaybeWritten(errorCode: number): boolean {
  return (
    errorCode === ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND || errorCode === ErrorCode.REQUEST_TIMED_OUT
  );
}

export class LeaderRoutes {
  readonly #connection: BenchConnection;
  readonly #addresses: readonly string[];
  readonly #topic: string;
  readonly #retryMs: number;
  #leaders: readonly string[] = [];
  #led: ReadonlyMap<string, readonly number[]> = new Map();
  #refreshes = 0;

  /** `retryMs` is the polling interval. */
  constructor(connection: BenchConnection, topic: string, retryMs = 5) {
    this.#connection = connection;
    this.#addresses = bootstrapAddresses(connection);
    this.#topic = topic;
    this.#retryMs = retryMs;
  }

  get partitions(): number {
    return this.#leaders.length;
  }

  /** Addresses of the leaders, in an order that does not depend on the partitions they lead. */
  get addresses(): readonly string[] {
    return [...this.#led.keys()].sort();
  }

  leaderOf(partition: number): string {
    return this.#leaders[partition]!;
  }

  ledBy(address: string): readonly number[] {
    return this.#led.get(address) ?? [];
  }

  /** Rejects when no broker responds, or a partition has no leader. */
  async refresh(): Promise<void> {
    // Use another broker each time: the previous one may have had stale metadata.
    const address = this.#addresses[this.#refreshes++ % this.#addresses.length]!;
    const leaders = await leadersOf({ ...this.#connection, bootstrap: address }, this.#topic);
    const partitions = [...leaders.keys()];
    this.#leaders = leaders;
    this.#led = Map.groupBy(partitions, (partition) => leaders[partition]!);
  }

  /** Polls until a broker returns the leaders. Resolves with false if `isOver` becomes true first. */
  async refreshUntil(isOver: () => boolean): Promise<boolean> {
    while (!isOver()) {
      await sleep(this.#retryMs);
      try {
        await this.refresh();
        return !isOver();
      } catch {
        // Some partitions may have no leader for a moment.
      }
    }
    return false;
  }
}

/** The highest version of an API that both sides support; throws if there is none in `range`. */
export async function agreeOnVersion(
  connection: BenchConnection,
  api: ApiDefinition,
  range: { min: number; max: number },
): Promise<number> {
  const address = bootstrapAddresses(connection)[0]!;
  const { apiKeys } = await requestOnce(connection, address, apis.ApiVersions, 0, {});
  const known = apiKeys.find(({ apiKey }) => apiKey === api.key);
  const version = Math.min(range.max, known?.maxVersion ?? -1);
  if (known !== undefined && version >= Math.max(range.min, known.minVersion)) return version;
  throw new Error(
    `${address} supports ${api.name} versions ${known?.minVersion}-${known?.maxVersion}; ` +
      `the load generator needs ${range.min}-${range.max}`,
  );
}

/** The address of the leader of each partition, by partition number. Throws if a partition has none. */
export async function leadersOf(connection: BenchConnection, topic: string): Promise<string[]> {
  const address = bootstrapAddresses(connection)[0]!;
  const { brokers, topics } = await requestOnce(connection, address, apis.Metadata, 7, {
    topics: [{ name: topic }],
  });
  const addressOf = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, `${host}:${port}`]));
  const found = topics[0];
  if (found === undefined || found.errorCode !== 0) {
    throw new Error(`topic "${topic}" is not available: ${errorName(found?.errorCode ?? -1)}`);
  }
  const leaders: string[] = [];
  for (const { partitionIndex, leaderId } of found.partitions) {
    const leader = addressOf.get(leaderId);
    if (leader === undefined) throw new Error(`partition ${partitionIndex} of "${topic}" has no leader`);
    leaders[partitionIndex] = leader;
  }
  return leaders;
}

const readyMs = 60_000;
const keysMax = 1_000;

/** The address of the coordinator of each group, in the order of `groups`. */
export async function coordinatorsOf(
  connection: BenchConnection,
  groups: readonly string[],
): Promise<string[]> {
  const found = new Map<string, string>();
  const address = bootstrapAddresses(connection)[0]!;
  await until(`${groups.length} groups have a coordinator`, readyMs, async () => {
    const coordinatorKeys = groups.filter((group) => !found.has(group)).slice(0, keysMax);
    const { coordinators } = await requestOnce(connection, address, apis.FindCoordinator, 4, {
      keyType: 0,
      coordinatorKeys,
    });
    for (const { key, host, port, errorCode } of coordinators) {
      if (errorCode === ErrorCode.NONE) found.set(key, `${host}:${port}`);
    }
    return found.size === groups.length;
  });
  return groups.map((group) => found.get(group)!);
}
