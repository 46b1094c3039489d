// Keeps `ottla broker join` from starting with another cluster's folder, or as an open broker of a secured
// cluster. Each broker enforces logins and ACLs by its own settings, so an open one opens the whole cluster.
import { setTimeout } from "node:timers/promises";
import { messageOf } from "../../../base/message-of.ts";
import type { Address } from "../../../base/ports/network.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { Connection } from "../../../client/connection/connection.ts";
import { brokerError, hasBrokerCode, hasClientCode, isRetriable } from "../../../client/errors.ts";
import { addressText, parseBootstrap } from "../../../client/options/connection-options.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { filterToFields } from "../../../proto/security/admin-codes.ts";
import type { Survivor } from "../../../services/recovery/recovery-plan.ts";
import { probeSettings, registeredBrokers } from "../../operations/status/reachability.ts";
import { type CommandConnection, connectionOf } from "../options/connection.ts";
import type { ConnectionFlags } from "../options/options.ts";
import { warn } from "../security/acl-changes.ts";
import { UsageError } from "../usage-error.ts";

export const retryMs = 250;
const timeoutMs = 3_000;

export interface GuardOptions extends ConnectionFlags {
  data: string;
  set?: Record<string, string>;
}

class OpenBroker extends UsageError {}
/** A cluster of one node, which may be this cluster's first node after the loss of its disk. */
class LoneNode extends Error {}

export class JoinGuard {
  readonly #options: GuardOptions;
  readonly #config: CommandConnection;
  /** Empty if the operator has turned it off explicitly. */
  readonly #authorizer: string | undefined;
  readonly #warnings = new Set<string>();

  constructor(options: GuardOptions) {
    this.#options = options;
    this.#config = connectionOf(options);
    const authorizer = options.set?.["authorizer.class.name"] ?? process.env.KAFKA_AUTHORIZER_CLASS_NAME;
    this.#authorizer = authorizer?.trim();
  }

  /** Without `describeAcls`, it checks only the listeners. */
  async refuseOpenBroker(describeAcls?: () => Promise<unknown>): Promise<void> {
    const { ssl, sasl } = this.#config;
    const missing: string[] = [];
    if ((ssl || sasl) && !this.#options.set?.listeners) missing.push("--set listeners=...");
    if (!this.#authorizer && describeAcls && (await enforcesAcls(describeAcls)))
      missing.push("--set authorizer.class.name=...");
    if (missing.length === 0) return;
    throw new OpenBroker(
      "the cluster is secured, but this broker would let anyone in; give it the security settings of the " +
        `other brokers, including ${missing.join(" and ")}`,
    );
  }

  /** False if no bootstrap server can be reached. Rejects if the node must not start. */
  async check(clusterId: string): Promise<boolean> {
    const servers = parseBootstrap(this.#config.bootstrap);
    const answers = await Promise.all(servers.map((server) => this.#ask(server, clusterId)));
    await this.refuseOpenBroker();
    return answers.includes(true);
  }

  /** Why the node may not start before a server has checked it, judging by its own metadata; or null. */
  objection({ image, nodeId }: Survivor): string | null {
    const names = image.brokers.get(nodeId)?.listeners.map(({ name }) => name);
    if (!this.#options.set?.listeners && names?.includes("PLAINTEXT") === false)
      return `This broker last listened on ${names.join(", ")}; to start it now, pass --set listeners=...`;
    if (this.#authorizer !== undefined || image.acls.size === 0) return null;
    return (
      "The cluster has ACLs; to start this broker now, pass --set authorizer.class.name=... " +
      "(with an empty value if the cluster no longer enforces them)"
    );
  }

  /**
   * Resolves if the running node must stop. It asks until another broker in `stored` has answered, because a
   * bootstrap server may be this node itself, or gone for good.
   */
  watch(clusterId: string, stored: Survivor): Promise<Error> {
    const bootstrap = parseBootstrap(this.#config.bootstrap);
    const others = otherBrokers(stored, bootstrap);
    let isConfirmed = false;
    const untilAnswer = async (server: Address): Promise<void> => {
      do await setTimeout(retryMs, null, { ref: false });
      while (!isConfirmed && !(await this.#ask(server, clusterId)));
      isConfirmed ||= others.includes(server);
    };
    return new Promise((resolve) => {
      for (const server of new Map([...bootstrap, ...others].map((one) => [addressText(one), one])).values())
        untilAnswer(server).catch((error: Error) => {
          // A server that demands TLS or a login shows only that the default listener would be wrong.
          const needsListeners = !(error instanceof UsageError) && !this.#options.set?.listeners;
          if (error instanceof OpenBroker || needsListeners) resolve(error);
          else this.#warnOnce(messageOf(error));
        });
    });
  }

  #warnOnce(text: string): void {
    if (!this.#warnings.has(text)) warn(text);
    this.#warnings.add(text);
  }

  async #ask(server: Address, clusterId: string): Promise<boolean> {
    const open = (): Promise<Connection> =>
      Connection.open(realClientEnv(), server, probeSettings(this.#config, timeoutMs));
    try {
      await (await open()).closeCheckingLogin();
      const connection = await open();
      await this.#compare(connection, clusterId).finally(() => connection.close());
      return true;
    } catch (error) {
      if (error instanceof LoneNode) this.#warnOnce(error.message);
      else if (!isRetriable(error)) throw error;
      return false;
    }
  }

  async #compare(connection: Connection, clusterId: string): Promise<void> {
    const { clusterId: theirs, brokers } = await registeredBrokers(connection);
    if (theirs !== "" && theirs !== clusterId) {
      const text =
        `${this.#options.data} belongs to cluster ${clusterId}, but ${addressText(connection.address)} ` +
        `is in cluster ${theirs}. If that node has lost its disk, stop it, and keep this folder. Otherwise ` +
        "correct --bootstrap, or choose a new --data folder";
      const nodes = brokers.filter(({ parentId = -1 }) => parentId < 0);
      throw nodes.length === 1 ? new LoneNode(text) : new UsageError(text);
    }
    await this.refuseOpenBroker(async () => {
      const { errorCode, errorMessage } = await connection.request(
        apis.DescribeAcls,
        filterToFields({ resourceType: "CLUSTER" }),
      );
      if (errorCode !== 0) throw brokerError("describe ACLs", errorCode, errorMessage);
    });
  }
}

/** Their addresses on the listener that `bootstrap` uses, because the login may fit no other. */
function otherBrokers({ image, nodeId }: Survivor, bootstrap: readonly Address[]): Address[] {
  const brokers = [...image.brokers.values()];
  const all = brokers.flatMap(({ listeners }) => listeners);
  const used = all.find(({ port }) => bootstrap.some((server) => server.port === port));
  const names = new Set((used ? [used] : all).map(({ name }) => name));
  if (names.size > 1) return [];
  return brokers
    .filter(({ id }) => id !== nodeId)
    .flatMap(({ listeners }) => listeners.filter(({ name }) => names.has(name)));
}

async function enforcesAcls(describeAcls: () => Promise<unknown>): Promise<boolean> {
  try {
    await describeAcls();
  } catch (error) {
    if (hasBrokerCode(error, "SECURITY_DISABLED") || hasClientCode(error, "UNSUPPORTED_BY_BROKER"))
      return false;
    if (!hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED")) throw error;
  }
  return true;
}
