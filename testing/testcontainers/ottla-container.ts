// An Ottla cluster in containers. It mirrors testcontainers' Kafka container, so that a test suite can switch
// by changing one import: clients on the host use the mapped port 9093, other containers port 9092.
//
// A broker tells its clients the address to connect to, so it must know its mapped port before it starts.
// That is why the ports are chosen here, with another attempt if one is in use. They stay the same when a
// container restarts.
import {
  AbstractStartedContainer,
  GenericContainer,
  Network,
  type RestartOptions,
  type StartedNetwork,
  type StartedTestContainer,
  type StopOptions,
  type StoppedTestContainer,
} from "testcontainers";
import {
  chosenPorts,
  isPortTaken,
  NodeContainer,
  type NodeOptions,
  randomClusterId,
  randomPorts,
} from "./node-container.ts";

const attemptsMax = 10;
const brokersMax = 9;

/** Images of Apache Kafka from any registry. They do not contain Ottla. */
const kafkaImages =
  /(^|\/)(confluentinc\/cp-(kafka|server)|apache\/kafka(-native)?|bitnami\w*\/kafka)(?=[:@]|$)/;

/**
 * A broker in a container, or a cluster of several (`withBrokers`). Everything that is set on it, such as
 * environment, network, copied files and log consumer, applies to each broker. Containers cannot be reused
 * (`withReuse`): each start creates a new cluster.
 *
 * @example
 * const kafka = await new OttlaContainer().start();
 * const producer = new Producer({ bootstrap: kafka.getBootstrapServers() });
 */
export class OttlaContainer extends GenericContainer {
  #brokers = 1;
  readonly #image: string;

  /**
   * The image defaults to the OTTLA_IMAGE environment variable, then to `ottla:latest`. Throws an Error for
   * images of Apache Kafka.
   */
  constructor(image: string = process.env.OTTLA_IMAGE || "ottla:latest") {
    if (kafkaImages.test(image)) {
      throw new Error(
        `OttlaContainer: "${image}" is an image of Apache Kafka; omit the argument, or set ` +
          "OTTLA_IMAGE to an image of Ottla",
      );
    }
    super(image);
    this.#image = image;
  }

  /** Starts 1 to 9 brokers, each of which is also a controller. An odd number tolerates the most failures. */
  withBrokers(count: number): this {
    if (!Number.isInteger(count) || count < 1 || count > brokersMax)
      throw new Error(`withBrokers(${count}): the number of brokers must be from 1 to ${brokersMax}`);
    this.#brokers = count;
    return this;
  }

  /** Does nothing: Ottla always uses Raft. For compatibility with the Kafka container. */
  withKraft(): this {
    return this;
  }

  override withReuse(): this {
    throw new Error("withReuse: an Ottla container cannot be reused; start one for the whole suite instead");
  }

  /** Resolves once all brokers are serving. If one fails to start, all are removed. */
  override async start(): Promise<StartedOttlaContainer> {
    if (this.#brokers > 1 && Object.keys(chosenPorts(this.exposedPorts)).length > 0) {
      throw new Error(
        `withExposedPorts: ${this.#brokers} brokers cannot share one host port; omit the host port, ` +
          "and use getBootstrapServers()",
      );
    }
    const ownNetwork =
      this.#brokers > 1 && this.networkMode === undefined ? await new Network().start() : null;
    const network = ownNetwork?.getName() ?? this.networkMode;
    const clusterId = randomClusterId();
    const ids = Array.from({ length: this.#brokers }, (_, index) => index + 1);
    const hosts = ids.map((id) => (network === undefined ? "localhost" : this.#hostNameOf(id, clusterId)));
    const starting = ids.map((id) => this.#startBroker({ id, clusterId, hosts, network }));
    const settled = await Promise.allSettled(starting);
    const brokers = settled.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
    const failed = settled.find((one) => one.status === "rejected");
    if (failed === undefined) return new StartedOttlaContainer({ brokers, hosts, ownNetwork });
    await Promise.all(brokers.map((broker) => broker.stop({ remove: true })));
    await ownNetwork?.stop();
    throw failed.reason;
  }

  /** Host name in the network, which other clusters may share. */
  #hostNameOf(id: number, clusterId: string): string {
    const requested = this.createOpts.name;
    if (requested !== undefined) return this.#brokers === 1 ? requested : `${requested}-${id}`;
    return `ottla-${Buffer.from(clusterId, "base64url").toString("hex").slice(0, 12)}-${id}`;
  }

  async #startBroker(options: Omit<NodeOptions, "ports">): Promise<StartedTestContainer> {
    const chosen = chosenPorts(this.exposedPorts);
    for (let attempt = 1; ; attempt++) {
      const node = new NodeContainer(this.#image);
      node.copyFrom(this);
      await node.configure({ ...options, ports: { ...randomPorts(), ...chosen } });
      try {
        return await node.start();
      } catch (error) {
        await node.removeCreated();
        // Another attempt uses other random ports, but the same ports that the test chose.
        const canRetry = attempt < attemptsMax && Object.keys(chosen).length === 0;
        if (!isPortTaken(error) || !canRetry) throw error;
      }
    }
  }
}

/** Port in the container for clients on the host. */
const clientsPort = 9093;
/** Port in the container for clients in the same network. */
const networkPort = 9092;
/** In ms. A broker needs time to hand over its partitions. */
const stopMs = 10_000;

/** A running cluster. Testcontainers' single-container methods apply to the first broker. */
export class StartedOttlaContainer extends AbstractStartedContainer {
  readonly #brokers: readonly StartedTestContainer[];
  readonly #hosts: readonly string[];
  readonly #ownNetwork: StartedNetwork | null;

  /** `hosts`: host names in the network. `ownNetwork`: a network that was created for this cluster. */
  constructor(started: {
    brokers: readonly StartedTestContainer[];
    hosts: readonly string[];
    ownNetwork: StartedNetwork | null;
  }) {
    super(started.brokers[0]!);
    this.#brokers = started.brokers;
    this.#hosts = started.hosts;
    this.#ownNetwork = started.ownNetwork;
  }

  /** The containers of the brokers, ordered by broker id. */
  getBrokers(): readonly StartedTestContainer[] {
    return this.#brokers;
  }

  /** The addresses of all brokers for clients on the host, "host:port,host:port". */
  getBootstrapServers(): string {
    return this.#brokers
      .map((broker) => {
        const host = broker.getHost();
        return `${host.includes(":") ? `[${host}]` : host}:${broker.getMappedPort(clientsPort)}`;
      })
      .join(",");
  }

  /** The addresses for clients in other containers. Needs `withNetwork` or several brokers. */
  getNetworkBootstrapServers(): string {
    return this.#hosts.map((host) => `${host}:${networkPort}`).join(",");
  }

  /** Stops all brokers, and removes their data and the network that was created for them. */
  override async stop(options: Partial<StopOptions> = {}): Promise<StoppedTestContainer> {
    const stopped = await Promise.all(this.#brokers.map((broker) => broker.stop(options)));
    if (options.remove !== false) await this.#ownNetwork?.stop();
    return stopped[0]!;
  }

  /** Restarts the brokers one at a time, so that a cluster of three or more stays available. */
  override async restart(options: Partial<RestartOptions> = {}): Promise<void> {
    for (const broker of this.#brokers) await broker.restart({ timeout: stopMs, ...options });
  }
}
