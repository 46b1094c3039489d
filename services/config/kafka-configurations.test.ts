// test: configurations made for Apache Kafka. They work here, with warnings about settings without effect;
// those that would silently give a different cluster are refused.
import { describe, expect, it } from "vitest";
import { resolveConfig } from "./node-config.ts";

function resolve(...lines: string[]) {
  return resolveConfig({ file: { name: "server.properties", text: lines.join("\n") } });
}

/** The file that comes with Kafka 4. */
const asShipped = [
  "process.roles=broker,controller",
  "node.id=1",
  "controller.quorum.bootstrap.servers=localhost:9093",
  "listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
  "inter.broker.listener.name=PLAINTEXT",
  "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
  "controller.listener.names=CONTROLLER",
  "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL",
  "num.network.threads=3",
  "log.dirs=/tmp/kraft-combined-logs",
  "offsets.topic.replication.factor=1",
  "share.coordinator.state.topic.replication.factor=1",
  "share.coordinator.state.topic.min.isr=1",
  "transaction.state.log.replication.factor=1",
  "transaction.state.log.min.isr=1",
  "log.retention.hours=168",
];

describe("a server.properties made for Kafka", () => {
  it("works as shipped", () => {
    const config = resolve(...asShipped);
    expect(config.listeners).toMatchObject([{ name: "PLAINTEXT", advertisedHost: "localhost" }]);
    expect(config.peerAdvertised).toEqual({ host: "localhost", port: 9093 });
    expect(config.voters).toMatchObject([{ id: 1, port: 9093 }]);
    expect(config.warnings).toContain(
      "server.properties line 12: share.coordinator.state.topic.replication.factor has no effect in Ottla",
    );
  });

  it("causes a warning for each setting without effect, without passwords in it", () => {
    const old = ["inter.broker.protocol.version=3.6", "log.message.format.version=3.0", "port=9092"];
    const { warnings } = resolve("node.id=1", ...old, "confluent.license.topic.replication.factor=1");
    expect(warnings).toHaveLength(4);
    for (const warning of warnings) expect(warning).toMatch(/line \d: \S+ has no effect in Ottla$/);
    expect(resolve("node.id=1", "ssl.key.password=secret").warnings.join()).not.toContain("secret");
  });

  it("causes a warning that a security setting protects nothing", () => {
    const protecting = ["quota.producer.default=10485760"];
    const { warnings } = resolve("node.id=1", ...protecting);
    expect(warnings).toHaveLength(protecting.length);
    for (const warning of warnings) expect(warning).toContain("It protects nothing");
    const harmless = ["security.inter.broker.protocol=PLAINTEXT", "replication.quota.window.num=11"];
    expect(resolve("node.id=1", ...harmless).warnings.join()).not.toContain("protects nothing");
  });

  it("with an unknown name is refused", () => {
    expect(() => resolve("node.id=1", "log.retention.hour=1")).toThrow(
      "the nearest one is log.retention.hours",
    );
    expect(() => resolve("node.id=1", "zookeeper.conect=a:1")).toThrow('"zookeeper.conect" is not a setting');
  });
});

describe("the controller listener", () => {
  const own = ["node.id=1", "controller.listener.names=CONTROLLER", "listeners=A://:9092,CONTROLLER://:9093"];
  const both = [...own, "listener.security.protocol.map=A:PLAINTEXT,CONTROLLER:PLAINTEXT"];

  it("is advertised to other nodes, unless this node is one of the voters", () => {
    const advertising = [...both, "advertised.listeners=A://out:9092,CONTROLLER://in:19093"];
    expect(resolve(...advertising).peerAdvertised).toEqual({ host: "in", port: 19093 });
    const voters = "controller.quorum.voters=1@here:9093";
    expect(resolve(...advertising, voters).peerAdvertised).toEqual({ host: "here", port: 9093 });
    const wildcard = [...both, "advertised.listeners=A://out:9092,CONTROLLER://0.0.0.0:9093"];
    expect(resolve(...wildcard).peerAdvertised.port).toBe(9093);
  });

  it("can be named by a broker that has none", () => {
    const config = resolve(
      ...["node.id=4", "process.roles=broker", "controller.quorum.voters=1@here:9093"],
      ...["controller.listener.names=CONTROLLER", "advertised.listeners=PLAINTEXT://x:9092,CONTROLLER://x:1"],
    );
    expect(config.peerAdvertised).toEqual({ host: "x", port: 9093 });
  });

  it("needs no entry in the map of protocols", () => {
    // Kafka has this name without an entry too.
    expect(resolve(...own, "listener.security.protocol.map=A:PLAINTEXT").peerListener.port).toBe(9093);
  });
});

describe("a node with settings about others, but without voters", () => {
  const named = "name the controllers in controller.quorum.voters (KAFKA_CONTROLLER_QUORUM_VOTERS)";

  it("is refused when the only bootstrap server is another node", () => {
    const listeners = ["controller.listener.names=C", "listeners=PLAINTEXT://:9092,C://:9093"];
    const asks = (server: string, ...more: string[]) =>
      resolve("node.id=1", ...listeners, `controller.quorum.bootstrap.servers=${server}`, ...more);
    expect(() => asks("kafka-1:9093")).toThrow(named);
    expect(() => asks("localhost:9095")).toThrow("does not look like this node");
    expect(asks("localhost:9093").voters).toHaveLength(1);
    expect(asks("kafka-1:9093", "ottla.advertised.default.host=kafka-1").voters).toHaveLength(1);
    expect(asks("Kafka-1:9093", "advertised.listeners=PLAINTEXT://kafka-1:9092").voters).toHaveLength(1);
    expect(asks("kafka-1:9093", "controller.quorum.voters=2@kafka-1:9093").voters).toMatchObject([{ id: 2 }]);
  });

  it("works without ZooKeeper as node 1, and needs the voters otherwise", () => {
    const zookeeper = "zookeeper.connect=zookeeper:2181";
    expect(resolve("broker.id=1", zookeeper).warnings[0]).toContain("ZooKeeper is not needed");
    expect(() => resolve("broker.id=2", zookeeper)).toThrow(named);
    expect(resolve("broker.id=2", zookeeper, "controller.quorum.voters=1@a:9093").nodeId).toBe(2);
  });
});
