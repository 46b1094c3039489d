// shell: asks every broker of a cluster directly: which brokers are registered, which ones answer, and
// whether a controller is active. A client's metadata cannot say that: without a controller it does not
// change and still lists brokers that are down.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Address } from "../../../base/ports/network.ts";
import { quorumRequest } from "../../../client/admin/quorum.ts";
import type { AddressFault } from "../../../client/cluster/address-fault.ts";
import { identify } from "../../../client/cluster/advertised-address.ts";
import { Connection } from "../../../client/connection/connection.ts";
import { asError, ClientError, hasClientCode } from "../../../client/errors.ts";
import {
  addressText,
  type ConnectionConfig,
  type ConnectionOptions,
  parseBootstrap,
  readConnection,
} from "../../../client/options/connection-options.ts";
import { errorInfo } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import {
  type ActiveController,
  type BrokerReachability,
  type ClusterReachability,
  connectFailureOf,
} from "./cluster-problems.ts";

export interface RegisteredBroker {
  readonly brokerId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string | null;
  /** -1 or absent unless it is an extra broker. */
  readonly parentId?: number;
  readonly isFenced: boolean;
}

const responseTimeoutMs = 3_000;
/** A broker looks for the controller for 5 seconds before it reports that there is none. */
export const controllerMs = 5_500;

/** Takes a few seconds at most. The list of brokers is empty if no bootstrap server answers. */
export async function checkReachability(
  env: ClientEnv,
  config: ConnectionConfig,
): Promise<ClusterReachability> {
  const check = new ReachabilityCheck(env, config);
  try {
    await Promise.all(parseBootstrap(config.bootstrap).map((address) => check.begin(address)));
    return await check.result();
  } finally {
    check.close();
  }
}

/** The controller that a broker names first; "none" if no broker names one within `timeoutMs`. */
export async function controllerKnownAt(
  env: ClientEnv,
  config: ConnectionConfig,
  timeoutMs: number,
): Promise<ActiveController> {
  const settings = probeSettings(config, timeoutMs);
  return await firstKnown(
    parseBootstrap(config.bootstrap).map(async (address) => {
      const connection = await Connection.open(env, address, settings);
      try {
        return await controllerAt(connection, timeoutMs);
      } finally {
        connection.close();
      }
    }),
  );
}

/** The user's connection options with a short timeout, for a raw connection that checks one server. */
export function probeSettings(config: ConnectionConfig, timeoutMs: number): ConnectionOptions {
  return { ...readConnection("ottla", config), connectTimeoutMs: timeoutMs, requestTimeoutMs: timeoutMs };
}

class ReachabilityCheck {
  readonly #env: ClientEnv;
  readonly #config: ConnectionConfig;
  readonly #connections = new Set<Connection>();
  readonly #registered = new Map<number, RegisteredBroker>();
  readonly #checks = new Map<number, Promise<AddressFault | null>>();
  /** Connections to the bootstrap servers of this cluster. */
  readonly #servers: Connection[] = [];
  readonly #strangers: string[] = [];
  readonly #controllers: Promise<ActiveController>[] = [];
  #clusterId = "";

  constructor(env: ClientEnv, config: ConnectionConfig) {
    this.#config = config;
    this.#env = env;
  }

  /** Asks a bootstrap server for the list of brokers, then asks each broker that was not asked yet. */
  async begin(address: Address): Promise<void> {
    const connection = await this.#open(address).catch(() => null);
    const listing = connection === null ? null : await registeredBrokers(connection).catch(() => null);
    if (connection === null || listing === null) return;
    this.#clusterId ||= listing.clusterId;
    if (listing.clusterId !== this.#clusterId) return void this.#strangers.push(addressText(address));
    this.#servers.push(connection);
    for (const broker of listing.brokers) {
      const before = this.#registered.get(broker.brokerId);
      const isFenced = broker.isFenced || before?.isFenced === true;
      this.#registered.set(broker.brokerId, { ...broker, isFenced });
      if (!this.#checks.has(broker.brokerId)) this.#checks.set(broker.brokerId, this.#check(broker));
    }
    await Promise.all(this.#checks.values());
  }

  async result(): Promise<ClusterReachability> {
    const rows = [...this.#registered.values()].sort((one, other) => one.brokerId - other.brokerId);
    const brokers = await Promise.all(rows.map((broker) => this.#reachabilityOf(broker)));
    // If no broker is at its advertised address, the controllers are not to blame.
    const controller = await (this.#controllers.length > 0
      ? firstKnown(this.#controllers)
      : controllerKnownAt(this.#env, this.#config, controllerMs));
    return { clusterId: this.#clusterId, brokers, controller, strangers: this.#strangers };
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  /** Null if the broker answers at its address. */
  async #check({ brokerId, host, port, isFenced }: RegisteredBroker): Promise<AddressFault | null> {
    try {
      const connection = await this.#open({ host, port });
      // A fenced broker may leave the request unanswered.
      const found = isFenced ? "unknown" : await identify(connection, this.#clusterId || null, brokerId);
      if (found !== "same" && found !== "unknown") return found;
      this.#controllers.push(controllerAt(connection, controllerMs));
      return null;
    } catch (error) {
      return { kind: "unreachable", error: asError(error), answersAt: null };
    }
  }

  async #reachabilityOf(registered: RegisteredBroker): Promise<BrokerReachability> {
    const { brokerId: id, host, port, rack, isFenced, parentId = -1 } = registered;
    const endpoint = { host, port };
    const broker = {
      id,
      endpoint,
      address: addressText(endpoint),
      rack,
      isFenced,
      ...(parentId < 0 ? {} : { parentId }),
    };
    const fault = await this.#checks.get(id)!;
    if (fault === null) return { ...broker, fault, noAnswer: null };
    if (fault.kind === "otherBroker")
      return { ...broker, fault, noAnswer: `broker ${fault.id} answers there` };
    if (fault.kind === "otherCluster") return { ...broker, fault, noAnswer: "another cluster answers there" };
    const servers = this.#servers.filter(({ address }) => addressText(address) !== broker.address);
    const found = await Promise.all(servers.map((server) => identify(server, null, id)));
    const answersAt = servers[found.indexOf("same")]?.address ?? null;
    const noAnswer = connectFailureOf(endpoint, fault.error, responseTimeoutMs).reason;
    return { ...broker, fault: { ...fault, answersAt }, noAnswer };
  }

  async #open(address: Address): Promise<Connection> {
    const connection = await Connection.open(
      this.#env,
      address,
      probeSettings(this.#config, responseTimeoutMs),
    );
    this.#connections.add(connection);
    return connection;
  }
}

/** Includes fenced brokers if the broker can list them (Kafka 4, KIP-1073). */
export async function registeredBrokers(
  connection: Connection,
): Promise<{ clusterId: string; brokers: readonly RegisteredBroker[] }> {
  if (connection.offers(apis.DescribeCluster, 0)) {
    const body = (version: number) => ({ asksForParents: true, includeFencedBrokers: version >= 2 });
    return await connection.request(apis.DescribeCluster, body);
  }
  const { clusterId, brokers } = await connection.request(apis.Metadata, { topics: [] });
  const rows = brokers.map(({ nodeId: brokerId, ...row }) => ({ brokerId, ...row, isFenced: false }));
  return { clusterId: clusterId ?? "", brokers: rows };
}

async function controllerAt(connection: Connection, timeoutMs: number): Promise<ActiveController> {
  try {
    const listing = await connection.request(apis.DescribeQuorum, quorumRequest, { timeoutMs });
    const partition = listing.topics[0]?.partitions[0];
    const code = listing.errorCode || partition?.errorCode || 0;
    if (code !== 0) return errorInfo(code).retriable ? "none" : "unknown";
    return partition === undefined || partition.leaderId < 0 ? "none" : partition.leaderId;
  } catch (error) {
    const isOlder = hasClientCode(error, "UNSUPPORTED_BY_BROKER");
    return isOlder ? "unknown" : "none";
  }
}

/** An error counts as "none". */
async function firstKnown(lookups: readonly Promise<ActiveController>[]): Promise<ActiveController> {
  const known = lookups.map(async (one) => {
    const controller = await one;
    if (controller === "none") throw new ClientError("NO_LEADER", "no controller is known");
    return controller;
  });
  return await Promise.any(known).catch(() => "none" as const);
}
