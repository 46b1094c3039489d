// test: three broker processes with a small heap, a full schema registry and many partitions. Anonymous
// callers may do everything, except with subjects that begin with "denied". Broker 1 leads `_schemas`, and
// requests go to broker 3, so a change is decided on both.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Agent, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { parseProperties } from "../../base/formats/properties.ts";
import { freePort } from "../../base/real/free-ports.ts";
import { Producer } from "../../client/index.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import type { DevClusterOptions } from "../../tools/cli/launch/dev-cluster.ts";
import { createTopic, inSync, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { seedRecords, times } from "./expensive-schemas.ts";
import { ThreadHolds } from "./thread-hold.ts";

export type Listener = "registry" | "monitoring";

export interface HttpResult {
  readonly status: number;
  /** The beginning of the body. */
  readonly text: string;
}

/** Its subject is one of those that share a schema. */
export const validatedTopic = "shared-9999";
const served = 3;
const settings = {
  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "allow.everyone.if.no.acl.found": "true",
};

export class HttpFixture implements AsyncDisposable {
  readonly holds: ThreadHolds;
  readonly running: RunningCluster;
  readonly #ports: Record<Listener, number>;

  private constructor(holds: ThreadHolds, running: RunningCluster, registry: number) {
    this.holds = holds;
    this.running = running;
    this.#ports = { registry, monitoring: Number(running.cluster.broker(served).http.split(":")[1]) };
  }

  static async start(options: Partial<Pick<DevClusterOptions, "launcherOf" | "settings">> = {}) {
    const holds = new ThreadHolds();
    const all = { ...options, settings: { ...settings, ...options.settings } };
    const running = await runCluster({ ...all, brokers: 3, environment: holds.environment });
    const fixture = new HttpFixture(holds, running, await freePort());
    try {
      await fixture.#fill();
      await fixture.#turnRegistryOn();
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
    return fixture;
  }

  get pids(): number[] {
    const { cluster } = this.running;
    return cluster.brokers.map(({ id, pid }) => {
      if (pid === 0) throw new Error(`broker ${id} has ended: ${cluster.lastOutput(id)}`);
      return pid;
    });
  }

  /** `what` is a method and a path. It reads the whole response, unless that is a stream of events. */
  send(listener: Listener, what: string, body?: Buffer): Promise<HttpResult> {
    const [method, path] = what.split(" ");
    const target = { host: "127.0.0.1", port: this.#ports[listener], agent: new Agent({ keepAlive: true }) };
    const headers = { "content-type": "application/json" };
    return new Promise<HttpResult>((resolve, reject) => {
      const sent = httpRequest({ ...target, method, path, headers }, (response) => {
        let text = "";
        const done = (): void => resolve({ status: response.statusCode!, text });
        response.on("data", (chunk: Buffer) => {
          text ||= chunk.toString("utf8", 0, 400);
          if (response.headers["content-type"] === "text/event-stream") done();
        });
        response.on("end", done).on("error", reject);
      });
      sent.on("error", reject).end(body);
    }).finally(() => target.agent.destroy());
  }

  /** Pipelines a request without a body, and disconnects as soon as the first response begins. */
  async pipeline(listener: Listener, what: string, count: number): Promise<void> {
    const socket = connect({ host: "127.0.0.1", port: this.#ports[listener] });
    socket.write(`${what} HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n`.repeat(count));
    await once(socket, "readable");
    socket.destroy();
  }

  /** Sends batches to the first partitions of a topic, in one request. Returns their error codes. */
  async produce(name: string, batches: readonly Uint8Array[]): Promise<number[]> {
    const port = Number(this.running.cluster.broker(served).kafka.split(":")[1]);
    const topicData = [{ name, partitionData: batches.map((records, index) => ({ index, records })) }];
    const body = { acks: 1, timeoutMs: 120_000, topicData };
    const socket = connect({ host: "127.0.0.1", port });
    socket.write(encodeRequest({ api: apis.Produce, version: 9, correlationId: 1, clientId: "", body }));
    const splitter = new FrameSplitter({ frameBytesMax: 2 ** 30, lend: false });
    for await (const chunk of socket) {
      for (const frame of splitter.push(chunk)) {
        const { responses } = decodeResponse(apis.Produce, 9, frame).body;
        return responses[0]!.partitionResponses.map(({ errorCode }) => errorCode);
      }
    }
    throw new Error("the broker closed the connection");
  }

  /** Of the metadata log, and of partitions on all brokers. */
  async leaders(): Promise<string[]> {
    const { admin } = this.running;
    const topics = await admin.describeTopics(["_schemas", "replicated"]);
    const { leaderId, leaderEpoch } = await admin.describeQuorum();
    const all = [{ leader: leaderId, leaderEpoch }, ...topics.flatMap(({ partitions }) => partitions)];
    return all.map((one) => `broker ${one.leader} in epoch ${one.leaderEpoch}`);
  }

  async #fill(): Promise<void> {
    const { admin, cluster } = this.running;
    const configs = { "cleanup.policy": "compact", "max.message.bytes": "2097152" };
    await admin.createTopics([{ name: "_schemas", replicaAssignments: [[1]], configs }]);
    await createTopic(admin, "replicated", 3, 3);
    const acl = { principal: "User:ANONYMOUS", host: "*", operation: "ALL", permission: "DENY" } as const;
    await admin.createAcls([
      { ...acl, resourceType: "TOPIC", resourceName: "denied", patternType: "PREFIXED" },
    ]);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    const sent: Promise<unknown>[] = [];
    for (const record of seedRecords()) {
      sent.push(producer.send({ topic: "_schemas", ...record }));
      if (sent.length >= 5_000 || record.value.length > 500_000) await Promise.all(sent.splice(0));
    }
    await Promise.all(sent);
  }

  async #turnRegistryOn(): Promise<void> {
    const { admin, cluster } = this.running;
    await cluster.stopBroker(served);
    const own = parseProperties(readFileSync(cluster.folder.propertiesPath(served), "utf8"));
    cluster.folder.writeProperties(served, {
      ...Object.fromEntries(own.map(({ name, value }) => [name, value])),
      "ottla.schemas.listener": `127.0.0.1:${this.#ports.registry}`,
    });
    cluster.startBroker(served);
    await cluster.ready({ timeoutMs: 120_000 });
    await inSync(admin, "replicated", 3);
    // It also fills the metrics and the timeline.
    const configs = { "confluent.value.schema.validation": "true" };
    await admin.createTopics([
      { name: validatedTopic, replicaAssignments: times(100, () => [served]), configs },
    ]);
    await inSync(admin, validatedTopic, 1);
    await until(
      "all brokers know the registry",
      async () => (await this.send("registry", "GET /")).status === 200,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { cluster } = this.running;
    cluster.prepareToStop();
    await Promise.all([...cluster.running.keys()].map((id) => cluster.kill(id)));
    await this.running[Symbol.asyncDispose]();
    this.holds[Symbol.dispose]();
  }
}
