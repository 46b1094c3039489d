// test: three broker processes with ACLs and a small heap, with topics, groups and a transaction for the
// requests to name. The user "admin" may do everything, and "nobody" has no ACL.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { realCodecs } from "../../base/real/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { type ApiDefinition, type ApiName, apis, type ResponseOf } from "../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import type { DevClusterOptions } from "../../tools/cli/launch/dev-cluster.ts";
import { type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { plainModule } from "../security/login-fixture.ts";
import { until } from "../support/until.ts";
import { ThreadHolds } from "./thread-hold.ts";

export type User = "admin" | "nobody";
export type Role = "controller" | "groups" | "transactions";

/** All its partitions are on the active controller, as are those of the topics `name-0` to `name-199`. */
export const wideTopic = { name: "wide", partitions: 500 };
const smallTopics = 200;
/** It has a committed offset, with the longest metadata, for each partition of the wide topic. */
export const knownGroup = "group";
export const knownTransaction = "transaction";

const settings = {
  "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,PEERS:PLAINTEXT",
  "controller.listener.names": "PEERS",
  "sasl.enabled.mechanisms": "PLAIN",
  "listener.name.clients.plain.sasl.jaas.config": `${plainModule} required user_admin="a" user_nobody="n";`,
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users": "User:admin",
  "auto.create.topics.enable": "false",
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
  "group.initial.rebalance.delay.ms": "0",
  "ottla.log.level": "warn",
};

export function frameOf(name: ApiName, body: object, version: number = apis[name].offered!.max): Uint8Array {
  const api: ApiDefinition = apis[name];
  return encodeRequest({ api, version, correlationId: 1, clientId: "expensive", body });
}

export function smallBatch(): Uint8Array {
  return buildBatch({ codecs: realCodecs, records: [{ key: null, value: Buffer.from("v"), timestamp: 1 }] });
}

export class Connection implements Disposable {
  readonly #socket: Socket;
  readonly #waiting: ((frame: Uint8Array | null) => void)[] = [];

  private constructor(socket: Socket) {
    this.#socket = socket;
    const splitter = new FrameSplitter({ frameBytesMax: 2 ** 31 - 1, lend: false });
    socket.on("error", () => {});
    socket.on("data", (chunk: Buffer) => {
      for (const frame of splitter.push(chunk)) this.#waiting.shift()!(frame);
    });
    socket.on("close", () => {
      for (const resolve of this.#waiting.splice(0)) resolve(null);
    });
  }

  static async open(port: number, user: User): Promise<Connection> {
    const socket = connect({ host: "127.0.0.1", port, noDelay: true });
    await once(socket, "connect");
    const connection = new Connection(socket);
    await connection.call("SaslHandshake", { mechanism: "PLAIN" });
    const authBytes = Buffer.from(`\0${user}\0${user[0]}`);
    const { errorCode } = await connection.call("SaslAuthenticate", { authBytes });
    if (errorCode !== 0) throw new Error(`${user} cannot log in: error ${errorCode}`);
    return connection;
  }

  /** Resolves with the response, or with null if the broker closes the connection. */
  send(frame: Uint8Array): Promise<Uint8Array | null> {
    if (this.#socket.destroyed) return Promise.resolve(null);
    this.#socket.write(frame);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  async call<Name extends ApiName>(
    name: Name,
    body: object,
    version: number = apis[name].offered!.max,
  ): Promise<ResponseOf<Name>> {
    const frame = await this.send(frameOf(name, body, version));
    if (frame === null) throw new Error(`${name}: the broker closed the connection`);
    return decodeResponse(apis[name] as ApiDefinition, version, frame).body as ResponseOf<Name>;
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }
}

export class RequestFixture implements AsyncDisposable {
  readonly holds: ThreadHolds;
  readonly brokers: Record<Role, number> = { controller: 1, groups: 1, transactions: 1 };
  producer = { producerId: -1, producerEpoch: -1 };
  wideTopicId = "";
  readonly #running: RunningCluster;

  private constructor(holds: ThreadHolds, running: RunningCluster) {
    this.holds = holds;
    this.#running = running;
  }

  static async start(options: Partial<Pick<DevClusterOptions, "settings" | "launcherOf">>) {
    const holds = new ThreadHolds();
    const running = await runCluster({
      ...options,
      brokers: 3,
      settings: { ...settings, ...options.settings },
      settingsOf: ({ kafka }) => ({ listeners: `CLIENTS://${kafka}` }),
      environment: holds.environment,
    });
    const fixture = new RequestFixture(holds, running);
    try {
      await fixture.#createTopics();
      await fixture.#startCoordinators();
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
    return fixture;
  }

  get pids(): number[] {
    return this.#running.cluster.brokers.map(({ id, pid }) => {
      if (pid === 0) throw new Error(`broker ${id} has ended: ${this.#running.cluster.lastOutput(id)}`);
      return pid;
    });
  }

  connect(role: Role, user: User = "admin"): Promise<Connection> {
    const { kafka } = this.#running.cluster.broker(this.brokers[role]);
    return Connection.open(Number(kafka.split(":")[1]), user);
  }

  /** Creates topics whose partitions are all on the active controller. */
  async createTopics(names: readonly string[], partitions: number): Promise<void> {
    using admin = await this.connect("controller");
    const brokerIds = [this.brokers.controller];
    const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds,
    }));
    const topics = names.map((name) => ({ name, numPartitions: -1, replicationFactor: -1, assignments }));
    const response = await admin.call("CreateTopics", { topics, timeoutMs: 60_000 });
    const failed = response.topics.find(({ errorCode }) => errorCode !== 0);
    if (failed !== undefined) throw new Error(String(failed.errorMessage));
  }

  /** The leader and its epoch, for the metadata log and for partitions that all brokers replicate. */
  async leaders(): Promise<string[]> {
    using admin = await this.connect("controller");
    const { topics } = await admin.call("Metadata", { topics: [{ name: "replicated" }] });
    const all = [await quorumOf(admin), ...topics[0]!.partitions];
    return all.map(({ leaderId, leaderEpoch }) => `broker ${leaderId} in epoch ${leaderEpoch}`);
  }

  /** The lines of all brokers' logs that report an unexpected failure of a request. */
  loggedErrors(): string[] {
    const { brokers, folder } = this.#running.cluster;
    const lines = brokers.flatMap(({ id }) => readFileSync(folder.logPath(id), "utf8").split("\n"));
    return lines
      .filter((line) => /"level":"error".*"component":"kafka-listener"/.test(line))
      .map((line) => line.slice(0, 500));
  }

  async #createTopics(): Promise<void> {
    using admin = await this.connect("controller");
    this.brokers.controller = (await quorumOf(admin)).leaderId;
    const topics = [{ name: "replicated", numPartitions: 3, replicationFactor: 3 }];
    await admin.call("CreateTopics", { topics, timeoutMs: 60_000 });
    await this.createTopics([wideTopic.name], wideTopic.partitions);
    await this.createTopics(
      Array.from({ length: smallTopics }, (_, index) => `name-${index}`),
      1,
    );
    using leader = await this.connect("controller");
    this.wideTopicId = (await leader.call("Metadata", { topics: [wideTopic] })).topics[0]!.topicId;
    const topicData = [{ name: wideTopic.name, partitionData: [{ index: 0, records: smallBatch() }] }];
    await leader.call("Produce", { acks: -1, timeoutMs: 60_000, topicData });
  }

  async #startCoordinators(): Promise<void> {
    using admin = await this.connect("controller");
    for (const [keyType, role] of (["groups", "transactions"] as const).entries()) {
      this.brokers[role] = await until(`${role} have a coordinator`, async () => {
        const { coordinators } = await admin.call("FindCoordinator", { keyType, coordinatorKeys: ["key"] });
        return Math.max(0, coordinators[0]!.nodeId);
      });
    }
    using groups = await this.connect("groups");
    const partitions = Array.from({ length: wideTopic.partitions }, (_, partitionIndex) => {
      return { partitionIndex, committedMetadata: "m".repeat(4_096) };
    });
    await until("the offsets are committed", async () => {
      const commit = { groupId: knownGroup, topics: [{ name: wideTopic.name, partitions }] };
      const { topics } = await groups.call("OffsetCommit", commit);
      return topics[0]!.partitions.every(({ errorCode }) => errorCode === 0);
    });
    using transactions = await this.connect("transactions");
    this.producer = await until("the producer has an id", async () => {
      const request = { transactionalId: knownTransaction, transactionTimeoutMs: 900_000 };
      const { errorCode, producerId, producerEpoch } = await transactions.call("InitProducerId", request);
      return errorCode === 0 && { producerId, producerEpoch };
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { cluster } = this.#running;
    cluster.prepareToStop();
    await Promise.all([...cluster.running.keys()].map((id) => cluster.kill(id)));
    await this.#running[Symbol.asyncDispose]();
    this.holds[Symbol.dispose]();
  }
}

async function quorumOf(admin: Connection): Promise<{ leaderId: number; leaderEpoch: number }> {
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  return (await admin.call("DescribeQuorum", { topics })).topics[0]!.partitions[0]!;
}
