// test: the configurations that result from compose files for the images of Confluent, Bitnami and Apache,
// and for ZooKeeper, when only the image's name is changed.
import { describe, expect, it } from "vitest";
import { settingsOf } from "../../test/support/container-settings.ts";
import type { ContainerFacts } from "./container-environment.ts";
import { resolveConfig } from "./node-config.ts";

type Environment = Record<string, string>;

function configOf(environment: Environment, facts: Partial<ContainerFacts> = {}) {
  return resolveConfig({ environment: settingsOf(environment, facts).environment });
}

/** NAME host:port -> advertised host:port */
function addressesOf({ listeners }: ReturnType<typeof configOf>): string[] {
  return listeners.map(
    (one) => `${one.name} ${one.host}:${one.port} -> ${one.advertisedHost}:${one.advertisedPort}`,
  );
}

describe("a compose file for ZooKeeper", () => {
  const node = {
    KAFKA_BROKER_ID: "1",
    KAFKA_ZOOKEEPER_CONNECT: "zookeeper:2181",
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
    KAFKA_ADVERTISED_LISTENERS: "INSIDE://broker:29092,OUTSIDE://localhost:9092",
    KAFKA_INTER_BROKER_LISTENER_NAME: "INSIDE",
  };

  it("with one broker works without it, and listens on the advertised port", () => {
    const config = configOf(node);
    expect(config).toMatchObject({ nodeId: 1, isController: true });
    expect(addressesOf(config)).toEqual([
      "INSIDE 0.0.0.0:29092 -> broker:29092",
      "OUTSIDE 0.0.0.0:9092 -> localhost:9092",
    ]);
    expect(config.peerListener).toEqual({ host: "0.0.0.0", port: 9093 });
    expect(config.warnings.join()).toContain("ZooKeeper is not needed");
  });

  it("with several brokers is refused, since each would be a cluster of its own", () => {
    const second = { ...node, KAFKA_BROKER_ID: "2" };
    expect(() => configOf(second)).toThrow("KAFKA_CONTROLLER_QUORUM_VOTERS");
    expect(configOf({ ...second, KAFKA_CONTROLLER_QUORUM_VOTERS: "1@a:9093,2@b:9093" }).voters).toHaveLength(
      2,
    );
  });
});

describe("listeners that are only advertised", () => {
  it("leave the controller its port", () => {
    const advertising = { KAFKA_NODE_ID: "2", KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://b:9093" };
    const voters = { KAFKA_CONTROLLER_QUORUM_VOTERS: "1@a:29093,2@b:29094" };
    expect(configOf({ ...advertising, ...voters }).peerListener.port).toBe(29_094);
    expect(configOf(advertising).peerListener.port).toBe(9094);
    const server = { KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: "b:7000" };
    expect(configOf({ ...advertising, ...server }).peerListener.port).toBe(7000);
    const both = { KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://b:9092,CTRL://b:9095" };
    const named = configOf({ ...both, KAFKA_CONTROLLER_LISTENER_NAMES: "CTRL" });
    expect(named.peerAdvertised).toEqual({ host: "b", port: 9095 });
  });

  it("are those of the node's roles", () => {
    const shared = {
      KAFKA_NODE_ID: "1",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@a:29093",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://b:9092",
    };
    const controller = configOf({ ...shared, KAFKA_PROCESS_ROLES: "controller" });
    expect([controller.listeners, controller.peerListener.port]).toEqual([[], 29_093]);
    const broker = configOf({ ...shared, KAFKA_NODE_ID: "4", KAFKA_PROCESS_ROLES: "broker" });
    expect(addressesOf(broker)).toEqual(["PLAINTEXT 0.0.0.0:9092 -> b:9092"]);
  });
});

describe("a compose file for Bitnami's image", () => {
  it("has KAFKA_CFG_ before the names of settings; other variables win over these", () => {
    const environment = {
      KAFKA_ENABLE_KRAFT: "yes",
      KAFKA_KRAFT_CLUSTER_ID: "abcdefghijklmnopqrstuv",
      KAFKA_CFG_NODE_ID: "0",
      KAFKA_CFG_PROCESS_ROLES: "controller,broker",
      KAFKA_CFG_LISTENERS: "PLAINTEXT://:9092,CONTROLLER://:9093",
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: "0@kafka:9093",
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_NUM_PARTITIONS: "4",
      KAFKA_CFG_NUM_PARTITIONS: "3",
      KAFKA_CFG_NUM_PARTITION: "2",
    };
    const config = configOf(environment);
    expect(config).toMatchObject({ nodeId: 0, partitionsDefault: 4, clusterId: "abcdefghijklmnopqrstuv" });
    expect(addressesOf(config)).toEqual(["PLAINTEXT 0.0.0.0:9092 -> c0ffee:9092"]);
    expect(settingsOf(environment).warnings).toEqual([
      expect.stringContaining("KAFKA_CFG_NUM_PARTITION was ignored"),
    ]);
  });
});

describe("settings that Ottla does not have", () => {
  it("cause different messages: without effect, unknown, unused", () => {
    const { warnings } = settingsOf({
      KAFKA_METRIC_REPORTERS: "x",
      KAFKA_SSL_KEYSTORE_FILENAME: "x",
      KAFKA_CREATE_TOPICS: "x",
    });
    expect(warnings).toEqual([
      "KAFKA_METRIC_REPORTERS has no effect in Ottla",
      expect.stringContaining("KAFKA_CREATE_TOPICS was ignored: create.topics is not a setting"),
      "KAFKA_SSL_KEYSTORE_FILENAME has no effect: no listener has TLS",
    ]);
  });
});

describe("a CLUSTER_ID that is a name", () => {
  it("becomes the same id on every node and at every start, which is logged", () => {
    const named = { CLUSTER_ID: "orderly-kafka-cluster-001" };
    const { clusterId } = configOf(named);
    expect(clusterId).toBe("DVkDpbak2WtFqxVEendFLQ");
    expect(configOf({ ...named, KAFKA_NODE_ID: "1" }, { isFormatted: () => true }).clusterId).toBe(clusterId);
    expect(settingsOf(named).notes).toEqual([expect.stringContaining(`${clusterId}, derived from the text`)]);
    // Without the container image, such a name is reported as a typing error.
    const environment = { KAFKA_NODE_ID: "1", KAFKA_CLUSTER_ID: "orderly-kafka-cluster-001" };
    expect(() => resolveConfig({ environment })).toThrow("22 characters");
  });
});

describe("data", () => {
  function logDirs(mounted: string[], facts: Partial<ContainerFacts> = {}, environment: Environment = {}) {
    const found = settingsOf(environment, { mounted: ["/", "/var/lib/ottla", ...mounted], ...facts });
    return [found.environment.KAFKA_LOG_DIRS, ...found.notes, ...found.warnings];
  }

  it("is on the volume that is mounted for Kafka's image, which is logged", () => {
    for (const volume of [
      "/var/lib/kafka/data",
      "/tmp/kraft-combined-logs",
      "/tmp/kafka-logs",
      "/bitnami/kafka",
    ])
      expect(logDirs([volume])).toEqual([
        `${volume}/ottla`,
        `data goes to ${volume}/ottla, since a volume is mounted at ${volume}`,
      ]);
    expect(logDirs(["/etc/kafka"])).toEqual(["/var/lib/ottla"]);
  });

  it("is where a setting says, mounted or not", () => {
    expect(logDirs(["/bitnami/kafka"], {}, { KAFKA_LOG_DIRS: "/a,/b" })).toEqual(["/a,/b"]);
    const file = "log.dir=/mine\n";
    expect(logDirs(["/bitnami/kafka"], { file })).toEqual([undefined]);
  });

  it("is in the default folder when the volume cannot be used, with a warning", () => {
    const [folder, warning] = logDirs(["/tmp/kafka-logs"], {
      isFormatted: (path) => path === "/var/lib/ottla",
    });
    expect(folder).toBe("/var/lib/ottla");
    expect(warning).toContain("already has its data there");
    const moved = { isFormatted: () => true };
    expect(logDirs(["/tmp/kafka-logs"], moved)[0]).toBe("/tmp/kafka-logs/ottla");
    expect(logDirs(["/tmp/kafka-logs"], { isWritable: () => false })[1]).toContain("cannot write there");
    expect(logDirs(["/tmp/kafka-logs", "/bitnami"])[1]).toContain("mounted at /tmp/kafka-logs and /bitnami");
  });
});
