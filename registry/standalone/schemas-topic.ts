// shell: the topic of a standalone registry. Creates or checks it, and follows its committed records.
import type { ClientEnv } from "../../base/ports/env.ts";
import { SharedRounds } from "../../base/shared-rounds.ts";
import { sleep, withTimeout } from "../../base/with-timeout.ts";
import { asError, ClientError, type ConnectionConfig, isRetriable } from "../../client/core.ts";
import {
  AdminClient,
  Announcements,
  ConsumerClient,
  ensureTopic,
  isHttpUrl,
  ProducerClient,
  readMemberData,
} from "../../client/shells.ts";
import { replay } from "../core/replay.ts";
import { emptyState, type RegistryState } from "../core/state.ts";

const pollMs = 5;
const retryMs = 200;
/** Bounds the records that requests for unknown ids can cause. */
const barrierGapMs = 100;
/** Registries ignore it. It is not the key that holds the highest ids. */
const barrierKey = Buffer.from('{"keytype":"NOOP","subject":"ottla-barrier","magic":0}');
/** Its value has the URL of the node that was last chosen to write. Registries ignore it too. */
const writerKey = Buffer.from('{"keytype":"NOOP","subject":"ottla-writer","magic":0}');
const uncleanSetting = "unclean.leader.election.enable";

export interface NodeDeps {
  readonly env: ClientEnv;
  readonly connection: ConnectionConfig;
  readonly topic: string;
  /** How long one step of a request may wait for the cluster. */
  readonly timeoutMs: number;
  /** The node cannot continue. */
  readonly onError: (error: Error) => void;
}

export class SchemasTopic {
  /** The nodes that have proved that they may write to the topic. */
  readonly writers: Announcements;
  readonly #deps: NodeDeps;
  readonly #admin: AdminClient;
  readonly #consumer: ConsumerClient;
  readonly #producer: ProducerClient;
  readonly #ends = new SharedRounds(() => this.#inTime(this.#findEnd()).then((end) => this.readUpTo(end)));
  readonly #barriers = new SharedRounds(() => this.#passBarrier());
  #state = emptyState;
  #lastBarrierMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;
  #following: Promise<void> = Promise.resolve();

  constructor(deps: NodeDeps) {
    const { env, connection } = deps;
    this.#deps = deps;
    this.#admin = new AdminClient(env, connection);
    this.#consumer = new ConsumerClient(env, {
      ...connection,
      isolation: "readCommitted",
      offsetReset: "error",
    });
    this.#producer = new ProducerClient(env, { ...connection, lingerMs: 0 });
    this.writers = new Announcements(env.clock, (url) => {
      const value = Buffer.from(JSON.stringify({ url }));
      return this.#producer.send({ topic: deps.topic, partition: 0, key: writerKey, value });
    });
  }

  /** The same object until a record arrives. */
  get state(): RegistryState {
    return this.#state;
  }

  /** Starts to follow the topic, and resolves with the cluster's id. Null means up to three replicas. */
  async open(replicationFactor: number | null): Promise<string> {
    const { topic } = this.#deps;
    const { clusterId, brokers } = await this.#admin.describeCluster();
    if (topic === "_schemas") await this.#checkBrokersRegistry(brokers[0]!.id);
    const topics = await this.#admin.listTopics({ internal: true });
    if (!topics.some(({ name }) => name === topic)) {
      await ensureTopic(this.#admin, {
        name: topic,
        partitions: 1,
        replicationFactor: replicationFactor ?? Math.min(3, brokers.length),
        configs: { "cleanup.policy": "compact", [uncleanSetting]: "false" },
      });
    }
    await this.#checkTopic();
    await this.#consumer.assign([{ topic, partition: 0, from: "earliest" }]);
    this.#following = this.#follow();
    return clusterId;
  }

  /**
   * Reads up to the log's end. The last stable offset would not do: it can precede a transaction whose commit
   * has been acknowledged. Rejects after the timeout.
   */
  catchUp(): Promise<void> {
    return this.#inTime(this.#ends.join());
  }

  /**
   * Like `catchUp`, but writes a record and reads up to it. In Apache Kafka a deposed leader can report a
   * stale end offset, whereas only the current leader can acknowledge a write.
   */
  catchUpWithProof(): Promise<void> {
    return this.#inTime(this.#barriers.join());
  }

  /** Resolves once every record before `end` is in the state or was aborted. Rejects after the timeout. */
  async readUpTo(end: number): Promise<void> {
    const { env, topic, timeoutMs } = this.#deps;
    const deadlineMs = env.clock.monotonicMs() + timeoutMs;
    // Sleeps first, so that a batch that the consumer has just handed out has been replayed.
    do {
      await sleep(env.clock, pollMs);
      if (this.#isClosed) throw new ClientError("CLOSED", "the registry is stopping");
      if (this.#consumer.position({ topic, partition: 0 }) >= end) return;
    } while (env.clock.monotonicMs() < deadlineMs);
    throw this.#timedOut();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#consumer.close(), this.#producer.close({ timeoutMs: 0 }), this.#admin.close()]);
    await this.#following;
  }

  async #checkBrokersRegistry(id: number): Promise<void> {
    // A user who may not describe the broker's configuration can still run a registry.
    const [broker] = await this.#admin.describeConfigs([{ type: "broker", id }]).catch(() => []);
    const url = broker?.configs.find(({ name }) => name === "ottla.schemas.url")?.value;
    if (!url) return;
    const text = `the brokers already serve a registry from _schemas, at ${url}; use that, or another topic`;
    throw new ClientError("INVALID_OPTION", text);
  }

  async #checkTopic(): Promise<void> {
    const { topic } = this.#deps;
    const count = (await this.#admin.describeTopics([topic]))[0]!.partitions.length;
    if (count !== 1) {
      const text = `the topic ${topic} has ${count} partitions, but needs exactly 1; use another topic`;
      throw new ClientError("INVALID_OPTION", text);
    }
    const [found] = await this.#admin.describeConfigs([{ type: "topic", name: topic }]);
    const setting = (wanted: string) => found?.configs.find(({ name }) => name === wanted)?.value;
    if (setting(uncleanSetting)?.toLowerCase() === "true") {
      const problem = `the topic ${topic} has ${uncleanSetting}=true and could give out an id twice`;
      throw new ClientError("INVALID_OPTION", `${problem}; set it to false`);
    }
    const policy = setting("cleanup.policy");
    if (policy === "compact") return;
    const text = `the topic ${topic} has cleanup.policy=${policy} and would lose schemas; set it to compact`;
    throw new ClientError("INVALID_OPTION", text);
  }

  async #follow(): Promise<void> {
    const { env, onError } = this.#deps;
    const md5 = (data: Uint8Array): Uint8Array => env.hashes.hash("md5", data);
    while (!this.#isClosed) {
      try {
        for await (const { records } of this.#consumer.batches()) {
          const changes = records.filter(({ key, value }) => {
            if (key === null || !writerKey.equals(key)) return key === null || !barrierKey.equals(key);
            const writer = readMemberData<{ url: string }>(value, ({ url }) => isHttpUrl(url));
            if (writer !== null) this.writers.add(writer.url);
            return false;
          });
          this.#state = replay(this.#state, changes, md5);
        }
      } catch (error) {
        if (this.#isClosed) return;
        if (!isRetriable(error)) return onError(asError(error));
        await sleep(env.clock, retryMs);
      }
    }
  }

  async #findEnd(): Promise<number> {
    const [end] = await this.#admin.listOffsets({ topic: this.#deps.topic, partition: 0, at: "latest" });
    return end!.offset;
  }

  async #passBarrier(): Promise<void> {
    const { env, topic } = this.#deps;
    await sleep(env.clock, Math.max(0, this.#lastBarrierMs + barrierGapMs - env.clock.monotonicMs()));
    this.#lastBarrierMs = env.clock.monotonicMs();
    const sent = this.#producer.send({ topic, partition: 0, key: barrierKey, value: null });
    const { offset } = await this.#inTime(sent);
    // A repeated request can be acknowledged without an offset.
    await this.readUpTo(offset < 0 ? await this.#inTime(this.#findEnd()) : offset);
  }

  #inTime<T>(work: Promise<T>): Promise<T> {
    return withTimeout(this.#deps.env.clock, this.#deps.timeoutMs, work, (): never => {
      throw this.#timedOut();
    });
  }

  #timedOut(): ClientError {
    const { topic, timeoutMs } = this.#deps;
    return new ClientError("TIMED_OUT", `the end of ${topic} was not reached within ${timeoutMs} ms`);
  }
}
