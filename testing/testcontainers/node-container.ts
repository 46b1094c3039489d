// The container of one broker: its listeners, advertised addresses and mapped ports.
import { randomBytes } from "node:crypto";
import { GenericContainer, getContainerRuntimeClient, Wait } from "testcontainers";

/** Ports in the container; the first two are those of the Kafka container. */
const ports = { clients: 9093, network: 9092, controller: 9094, http: 8080 };

/** Below the ports that the kernel uses for outgoing connections. */
const mappedRange = { first: 20_000, count: 12_000 };

export interface MappedPorts {
  readonly clients: number;
  readonly http: number;
}

export interface NodeOptions {
  /** Starts at 1; also the position in `hosts`. */
  readonly id: number;
  readonly clusterId: string;
  /** Host names of all brokers in their network, ordered by id. */
  readonly hosts: readonly string[];
  /** Undefined for the default network, which has no host names. */
  readonly network: string | undefined;
  readonly ports: MappedPorts;
}

export class NodeContainer extends GenericContainer {
  #createdId: string | null = null;

  /** Copies all settings of `other`. */
  copyFrom(other: GenericContainer): void {
    for (const [name, value] of Object.entries(other)) Object.assign(this, { [name]: copyOf(value) });
  }

  async configure({ id, clusterId, hosts, network, ports: mapped }: NodeOptions): Promise<void> {
    const { info } = await getContainerRuntimeClient();
    const outside = info.containerRuntime.host;
    const host = hosts[id - 1]!;
    const voters = hosts.map((name, index) => `${index + 1}@${name}:${ports.controller}`);
    const { environment } = this;
    // If a variable occurs twice, Docker uses the first value.
    this.createOpts.Env = [];
    this.withEnvironment({
      CLUSTER_ID: clusterId,
      KAFKA_NODE_ID: String(id),
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_CONTROLLER_QUORUM_VOTERS: voters.join(","),
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_INTER_BROKER_LISTENER_NAME: "BROKER",
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "PLAINTEXT:PLAINTEXT,BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT",
      KAFKA_LISTENERS: [
        `PLAINTEXT://:${ports.clients}`,
        `BROKER://:${ports.network}`,
        `CONTROLLER://:${ports.controller}`,
      ].join(","),
      KAFKA_ADVERTISED_LISTENERS: [
        `PLAINTEXT://${outside.includes(":") ? `[${outside}]` : outside}:${mapped.clients}`,
        `BROKER://${host}:${ports.network}`,
      ].join(","),
      KAFKA_OTTLA_HTTP_LISTENER: `:${ports.http}`,
      // Tests should not wait for further members of a group.
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0",
      // The settings of the test come last, so they override these.
      ...environment,
    });
    this.withExposedPorts(
      { container: ports.clients, host: mapped.clients },
      { container: ports.http, host: mapped.http },
    );
    this.waitStrategy ??= Wait.forHttp("/readyz", ports.http, { abortOnContainerExit: true }).forStatusCode(
      200,
    );
    // withNetworkAliases would also connect it to the default network.
    if (network !== undefined) this.withNetworkMode(network).withName(host);
  }

  protected override async containerCreated(containerId: string): Promise<void> {
    this.#createdId = containerId;
  }

  /** Removes the container after a failed start. testcontainers does that only in some cases. */
  async removeCreated(): Promise<void> {
    if (this.#createdId === null) return;
    const { container } = await getContainerRuntimeClient();
    try {
      await container.getById(this.#createdId).remove({ force: true, v: true });
    } catch (error) {
      // It is removed already, or is being removed.
      if (![404, 409].includes((error as { statusCode?: number }).statusCode ?? 0)) throw error;
    }
  }
}

/** Copies one level, which is enough for the lists and tables of settings. */
function copyOf(value: unknown): unknown {
  if (Array.isArray(value)) return [...value];
  if (value !== null && typeof value === "object" && Object.getPrototypeOf(value) === Object.prototype)
    return { ...value };
  return value;
}

type ExposedPort = Parameters<GenericContainer["withExposedPorts"]>[number];

/** The host ports that the test chose with `withExposedPorts`. */
export function chosenPorts(exposed: readonly ExposedPort[]): Partial<MappedPorts> {
  const hostOf = (port: number): number | undefined =>
    exposed
      .filter((one) => typeof one === "object")
      .findLast(({ container, protocol = "tcp" }) => container === port && protocol.toLowerCase() === "tcp")
      ?.host;
  const clients = hostOf(ports.clients);
  const http = hostOf(ports.http);
  const chosen: { clients?: number; http?: number } = {};
  if (clients !== undefined) chosen.clients = clients;
  if (http !== undefined) chosen.http = http;
  return chosen;
}

export function randomPorts(): MappedPorts {
  const first = mappedRange.first + 2 * (randomBytes(4).readUInt32BE() % (mappedRange.count / 2));
  return { clients: first, http: first + 1 };
}

/** 16 random bytes in base64url, as Kafka's ids. */
export function randomClusterId(): string {
  return randomBytes(16).toString("base64url");
}

export function isPortTaken(error: unknown): boolean {
  return error instanceof Error && /port is already allocated|address already in use/i.test(error.message);
}
