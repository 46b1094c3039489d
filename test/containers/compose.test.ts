// test: compose files for Apache Kafka's image, with the name of Ottla's image. Clients on the host and in
// the containers' network reach every broker, replicas are in sync, and records are written and read.

import { describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { inSync } from "../process/running-cluster.ts";
import { ComposeProject, combinedNodes, isolatedNodes, singleNode } from "./compose.ts";
import { findCompose, findDocker } from "./docker.ts";

const found = await findDocker();
const compose = findCompose();
const missing = found.missing ?? compose.missing;
const name = "compose files for Apache Kafka's image";

/** Free ports of the host. */
const freePorts = (count: number): Promise<number[]> =>
  Promise.all(Array.from({ length: count }, () => freePort("0.0.0.0")));

/** Writes and reads a topic with a replica on each broker, over ports of the host. */
async function expectServing(ports: readonly number[]): Promise<void> {
  const bootstrap = ports.map((port) => `localhost:${port}`).join(",");
  const replicationFactor = ports.length;
  await using admin = new Admin({ bootstrap });
  await expect.poll(async () => (await admin.describeCluster()).brokers).toHaveLength(ports.length);
  await admin.createTopics([{ name: "flights", partitions: 3, replicationFactor }]);
  await inSync(admin, "flights", replicationFactor);
  await using producer = new Producer({ bootstrap });
  const sent = Array.from({ length: 100 }, (_, n) => `flight ${n}`);
  await Promise.all(sent.map((value) => producer.send({ topic: "flights", key: value, value })));
  await using consumer = new Consumer({ bootstrap });
  await consumer.assign([{ topic: "flights", from: "earliest" }]);
  const read: string[] = [];
  for await (const { value } of consumer.readToEnd()) read.push(Buffer.from(value ?? []).toString());
  expect(read.toSorted()).toEqual(sent.toSorted());
}

describe(name, { ...skipWhen(missing), timeout: 120_000 }, () => {
  process.env.IMAGE = found.image;

  it("one node", async () => {
    const [port] = await freePorts(1);
    using project = new ComposeProject(compose, singleNode(port!));
    project.must("up", "-d");
    await expectServing([port!]);
    const log = project.must("logs", "--no-color");
    expect(log).toContain("KAFKA_HEAP_OPTS has no effect: it is for a JVM");
    const listed = ["exec", "-T", "alone", "ottla", "topic", "list", "--bootstrap", "alone:19092"];
    expect(project.must(...listed)).toContain("flights");
    // As in health checks, with the names and paths of other images.
    for (const tool of ["kafka-topics", "/opt/bitnami/kafka/bin/kafka-topics.sh"]) {
      const command = ["exec", "-T", "alone", tool, "--list", "--bootstrap-server", "alone:19092"];
      expect(project.must(...command)).toContain("flights");
    }
  });

  it("a worker of Connect beside a node", async () => {
    const [port] = await freePorts(1);
    const worker = `  connect:
    image: \${IMAGE}
    command: [connect, run, --group, workers]
    restart: unless-stopped
    environment: { KAFKA_BOOTSTRAP: "alone:19092" }
`;
    using project = new ComposeProject(compose, singleNode(port!) + worker);
    project.must("up", "-d");
    const inWorker = (command: string): string => project.must("exec", "-T", "connect", "sh", "-c", command);
    const answers = (command: string, text: string): Promise<void> =>
      expect.poll(() => inWorker(command)).toContain(text);
    await answers("ottla connect list", "there are no connectors");
    const config = JSON.stringify({ name: "made", "connector.class": "generator", topic: "made" });
    inWorker(`echo '${config}' > /tmp/made.json && ottla connect apply /tmp/made.json`);
    await answers("ottla connect status made", "RUNNING");
    await answers("ottla consume made --from-beginning --max 1", "orderid");
  });

  it("three combined nodes", async () => {
    const ports = await freePorts(3);
    using project = new ComposeProject(compose, combinedNodes(ports));
    project.must("up", "-d");
    await expectServing(ports);
  });

  it("three controllers and three brokers", async () => {
    const ports = await freePorts(3);
    using project = new ComposeProject(compose, isolatedNodes(ports));
    project.must("up", "-d");
    await expectServing(ports);
    const quorum = ["exec", "-T", "holds-2", "ottla", "cluster", "quorum", "--bootstrap", "holds-1:19092"];
    expect(project.must(...quorum).match(/voter|leader, /g)?.length ?? 0).toBeGreaterThanOrEqual(2);
  });
});
