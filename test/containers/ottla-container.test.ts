// test: OttlaContainer as test suites use it: one broker, in a network of the suite, with settings. It
// leaves nothing behind when it does not start, and handles ports that are in use.

import { createServer } from "node:net";
import { GenericContainer, getContainerRuntimeClient, Network, Wait } from "testcontainers";
import { describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import { OttlaContainer } from "../../testing/testcontainers/index.ts";
import { isPortTaken, NodeContainer, randomClusterId } from "../../testing/testcontainers/node-container.ts";
import { skipWhen } from "../parts/missing.ts";
import { findDocker } from "./docker.ts";

const found = await findDocker();

/** The names of all containers, stopped ones too. */
async function containerNames(): Promise<string[]> {
  const { container } = await getContainerRuntimeClient();
  const all = await container.dockerode.listContainers({ all: true });
  return all.flatMap(({ Names }) => Names);
}

describe("OttlaContainer", { ...skipWhen(found.missing), timeout: 60_000 }, () => {
  it("is one broker by default, at the mapped port of the Kafka container", async () => {
    await using container = await new OttlaContainer().withEnvironment({ KAFKA_NUM_PARTITIONS: "4" }).start();
    const bootstrap = container.getBootstrapServers();
    expect(bootstrap).toBe(`${container.getHost()}:${container.getMappedPort(9093)}`);
    expect(container.getBrokers()).toHaveLength(1);
    await using admin = new Admin({ bootstrap });
    await admin.createTopics([{ name: "orders" }]);
    expect((await admin.describeTopics(["orders"]))[0]!.partitions).toHaveLength(4);
    await using producer = new Producer({ bootstrap });
    await producer.send({ topic: "orders", value: "a hat" });
    await container.restart();
    expect(container.getBootstrapServers()).toBe(bootstrap);
    await using consumer = new Consumer({ bootstrap });
    await consumer.assign([{ topic: "orders", from: "earliest" }]);
    const read: string[] = [];
    for await (const { value } of consumer.readToEnd()) read.push(Buffer.from(value ?? []).toString());
    expect(read).toEqual(["a hat"]);
  });

  it("is reachable from other containers of its network", async () => {
    await using network = await new Network().start();
    const name = `broker-${randomClusterId()
      .replaceAll(/[^a-z0-9]/gi, "")
      .toLowerCase()}`;
    await using container = await new OttlaContainer().withNetwork(network).withName(name).start();
    expect(container.getNetworkBootstrapServers()).toBe(`${name}:9092`);
    const asking = ["topic", "create", "seen", "--bootstrap", container.getNetworkBootstrapServers()];
    await using client = await new GenericContainer(found.image)
      .withNetwork(network)
      .withCommand(asking)
      .withWaitStrategy(Wait.forLogMessage("created seen"))
      .start();
    expect(client.getName()).not.toBe(container.getName());
    await using admin = new Admin({ bootstrap: container.getBootstrapServers() });
    expect((await admin.listTopics()).map(({ name: topic }) => topic)).toContain("seen");
  });

  it("uses the host port that the test sets", async () => {
    const port = await freePort("0.0.0.0");
    const configured = new OttlaContainer().withExposedPorts({ container: 9093, host: port });
    await using container = await configured.start();
    expect(container.getMappedPort(9093)).toBe(port);
    await using admin = new Admin({ bootstrap: `localhost:${port}` });
    expect((await admin.describeCluster()).brokers).toHaveLength(1);
  });

  it("leaves nothing behind when it does not start, and gives the reason", async () => {
    const wrong = new OttlaContainer().withBrokers(3).withName("ottla-wrong").withEnvironment({
      KAFKA_NUM_PARTITIONS: "many",
    });
    await expect(wrong.start()).rejects.toThrow('num.partitions: the value is "many"');
    expect((await containerNames()).filter((one) => one.includes("ottla-wrong"))).toEqual([]);
    expect(() => new OttlaContainer().withBrokers(0)).toThrow("from 1 to 9");
    expect(() => new OttlaContainer().withReuse()).toThrow("cannot be reused");
  });

  it("recognizes the error for a port that is in use", async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, "0.0.0.0", resolve));
    const { port } = server.address() as { port: number };
    const node = new NodeContainer(found.image).withName("ottla-taken");
    try {
      const options = { id: 1, clusterId: randomClusterId(), hosts: ["localhost"], network: undefined };
      await node.configure({ ...options, ports: { clients: port, http: port } });
      const failure = await node.start().catch((error: unknown) => error);
      expect(isPortTaken(failure)).toBe(true);
    } finally {
      await node.removeCreated();
      server.close();
    }
    expect((await containerNames()).filter((one) => one.includes("ottla-taken"))).toEqual([]);
  });
});
