// test: one share group on three brokers in virtual time, driven by raw requests. The topic's leader is not
// the group's coordinator.
import { expect } from "vitest";
import { Connection } from "../../client/connection/connection.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import { ProducerClient } from "../../client/producer/producer.ts";
import { findTopic, type TopicImage } from "../../cluster/metadata/image.ts";
import { offsetsTopic } from "../../cluster/metadata/internal-topics.ts";
import { errorName } from "../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import { kafkaPort } from "../sim/sim-node.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

export const groupId = "workers";
type Settings = Record<string, string | number>;

export class ShareFixture {
  readonly cluster: VirtualBrokers;

  constructor(cluster: VirtualBrokers) {
    this.cluster = cluster;
  }

  static async start(group: Settings = {}, broker: Settings = {}): Promise<ShareFixture> {
    const cluster = await VirtualBrokers.start(3, { "offsets.topic.num.partitions": 1, ...broker });
    const fixture = new ShareFixture(cluster);
    await cluster.run(cluster.admin.listGroupOffsets("creates the topic"));
    const others = [1, 2, 3].filter((id) => id !== fixture.coordinator);
    const configs = { "min.insync.replicas": "1", "unclean.leader.election.enable": "true" };
    await cluster.run(cluster.admin.createTopics([{ name: "jobs", replicaAssignments: [others], configs }]));
    await fixture.configure({ "share.assignment.interval.ms": 0, ...group });
    await fixture.heartbeat();
    return fixture;
  }

  topic(name = "jobs"): TopicImage {
    const images = this.cluster.nodes.flatMap(({ running }) => running?.image ?? []);
    return findTopic(images.sort((one, other) => other.end - one.end)[0]!, name)!;
  }

  get leader(): number {
    return this.topic().partitions[0]!.leader;
  }

  get coordinator(): number {
    return this.topic(offsetsTopic).partitions[0]!.leader;
  }

  async configure(set: Settings): Promise<void> {
    await this.cluster.run(
      this.cluster.admin.alterConfigs([{ subject: { type: "group", name: groupId }, set }]),
    );
    await this.cluster.world.runFor(200);
  }

  connect(nodeId: number): Promise<Connection> {
    const settings = { clientId: "raw", connectTimeoutMs: 10_000, requestTimeoutMs: 100_000 };
    return this.cluster.run(
      Connection.open(this.cluster.env, { host: `n${nodeId}`, port: kafkaPort }, settings),
    );
  }

  async heartbeat(fields: Partial<RequestOf<"ShareGroupHeartbeat">> = {}) {
    const connection = await this.connect(this.coordinator);
    const request = { groupId, memberId: "first", subscribedTopicNames: ["jobs"], ...fields };
    return await this.cluster.run(connection.request(apis.ShareGroupHeartbeat, request));
  }

  /** Writes one batch. */
  async write(
    count: number,
    { bytes = 10, topic = "jobs", partition = 0, gzip = false } = {},
  ): Promise<void> {
    const { env, bootstrap } = this.cluster;
    const producer = new ProducerClient(env, {
      bootstrap,
      lingerMs: 50,
      compression: gzip ? "gzip" : "none",
    });
    const sends = Array.from({ length: count }, (_, at) =>
      producer.send({
        topic,
        partition,
        key: `k${at}`,
        value: env.random.bytes(bytes),
        headers: { own: "yes" },
      }),
    );
    await this.cluster.run(Promise.all(sends).then(() => producer.close()));
  }

  async offsets() {
    const connection = await this.connect(this.coordinator);
    const request = { groups: [{ groupId, topics: null }], asksForDelivery: true };
    const { groups } = await this.cluster.run(connection.request(apis.DescribeShareGroupOffsets, request));
    return groups[0]!.topics.flatMap(({ partitions }) => partitions);
  }

  /** The key and the headers of each record. */
  async read(topic: string): Promise<Record<string, string>[]> {
    const consumer = new ConsumerClient(this.cluster.env, { bootstrap: this.cluster.bootstrap });
    await this.cluster.run(consumer.assign([{ topic, from: "earliest" }]));
    const records = await this.cluster.run(Array.fromAsync(consumer.readToEnd()));
    return records.map(({ key, headers }) =>
      Object.fromEntries(
        [{ key: "key", value: key }, ...headers].map((one) => [one.key, `${Buffer.from(one.value ?? [])}`]),
      ),
    );
  }

  async worker(memberId: string): Promise<Worker> {
    return new Worker(this, await this.connect(this.leader), memberId);
  }

  async crash(role: "leader" | "coordinator"): Promise<void> {
    const before = this[role];
    this.cluster.node(before).crash({ kind: "process" });
    await this.cluster.until(`another ${role} takes over`, () => ![before, -1].includes(this[role]));
    await this.cluster.world.runFor(500);
  }
}

class Worker {
  readonly connection: Connection;
  last!: ResponseOf<"ShareFetch">;
  readonly #fixture: ShareFixture;
  readonly #memberId: string;
  #epoch = 0;

  constructor(fixture: ShareFixture, connection: Connection, memberId: string) {
    this.#fixture = fixture;
    this.connection = connection;
    this.#memberId = memberId;
  }

  /** Returns an error's name, or ranges such as "3-5#2" for the second delivery of offsets 3 to 5. */
  async fetch(maxRecords = 1_000, maxWaitMs = 0): Promise<string> {
    const request = { ...this.#request([]), maxRecords, maxWaitMs, shareAcquireMode: 1 };
    this.last = await this.#fixture.cluster.run(this.connection.request(apis.ShareFetch, request));
    if (this.last.errorCode !== 0) return errorName(this.last.errorCode);
    const { errorCode, acquiredRecords } = this.last.responses[0]!.partitions[0]!;
    if (errorCode !== 0) return errorName(errorCode);
    return acquiredRecords
      .map((one) => `${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`)
      .join(" ");
  }

  /** Claims records of the last fetch, without advancing the time. */
  sendClaim(firstOffset: number, lastOffset: number): Promise<ResponseOf<"ShareFetch">> {
    const { stateEpoch, logEpoch } = this.last.responses[0]!.partitions[0]!;
    const claims = [{ firstOffset, lastOffset, stateEpoch, logEpoch }];
    const request = { ...this.#request([], claims), maxRecords: 0, wantsExtensions: true };
    return this.connection.request(apis.ShareFetch, request);
  }

  /** Returns an error's name, or the granted ranges. */
  async reclaim(firstOffset: number, lastOffset: number): Promise<string> {
    const { responses } = await this.#fixture.cluster.run(this.sendClaim(firstOffset, lastOffset));
    const { errorCode, reclaimed } = responses[0]!.partitions[0]!;
    if (errorCode !== 0) return errorName(errorCode);
    return reclaimed.map((one) => `${one.firstOffset}-${one.lastOffset}`).join(" ");
  }

  async acknowledge(firstOffset: number, lastOffset: number, type: number, expected = "NONE"): Promise<void> {
    const request = {
      ...this.#request([{ firstOffset, lastOffset, acknowledgeTypes: [type] }]),
      isRenewAck: true,
    };
    const { responses } = await this.#fixture.cluster.run(
      this.connection.request(apis.ShareAcknowledge, request),
    );
    expect(errorName(responses[0]!.partitions[0]!.errorCode)).toBe(expected);
  }

  #request(acknowledgementBatches: object[], claims: object[] = []) {
    const partitions = [{ acknowledgementBatches, claims }];
    const topics = [{ topicId: this.#fixture.topic().topicId, partitions }];
    return { groupId, memberId: this.#memberId, shareSessionEpoch: this.#epoch++, topics };
  }
}
