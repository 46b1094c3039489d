// test: the settings that the container image gets from its environment and from a mounted file, its
// defaults, and the variables it ignores.
import { describe, expect, it } from "vitest";
import { settingsOf } from "../../test/support/container-settings.ts";
import { type NodeConfig, resolveConfig } from "./node-config.ts";

type Environment = Record<string, string>;

function configOf(
  environment: Environment,
  file: string | null = null,
  formatted: string[] = [],
): NodeConfig {
  const settings = settingsOf(environment, { file, isFormatted: (folder) => formatted.includes(folder) });
  const mounted = file === null ? undefined : { name: "server.properties", text: file };
  return resolveConfig({ file: mounted, environment: settings.environment });
}

/** As in the compose files for Apache Kafka's image. */
const shared = {
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
  KAFKA_CONTROLLER_QUORUM_VOTERS: "1@controller-1:9093,2@controller-2:9093,3@controller-3:9093",
  KAFKA_INTER_BROKER_LISTENER_NAME: "PLAINTEXT",
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: "0",
};

describe("a container", () => {
  it("without settings is a whole cluster, for clients on the machine", () => {
    const config = configOf({ PATH: "/bin", HOME: "/" });
    expect(config).toMatchObject({ nodeId: 1, isBroker: true, isController: true, clusterId: null });
    expect(config.listeners).toEqual([
      {
        name: "PLAINTEXT",
        protocol: "PLAINTEXT",
        host: "0.0.0.0",
        port: 9092,
        advertisedHost: "localhost",
        advertisedPort: 9092,
      },
    ]);
    expect(config.peerListener).toEqual({ host: "0.0.0.0", port: 9093 });
    expect(config.httpListener).toEqual({ host: "0.0.0.0", port: 8080 });
    expect(config.logDirs).toEqual(["/var/lib/ottla"]);
    expect(config.warnings).toEqual([]);
  });

  it("with a few settings keeps the other defaults", () => {
    const config = configOf({ KAFKA_NUM_PARTITIONS: "6", KAFKA_LOG_DIRS: "/data", CLUSTER_ID: sharedId });
    expect(config).toMatchObject({
      nodeId: 1,
      partitionsDefault: 6,
      logDirs: ["/data"],
      clusterId: sharedId,
    });
    expect(config.listeners[0]!.advertisedHost).toBe("localhost");
  });

  it("of three that are broker and controller", () => {
    const config = configOf({
      ...shared,
      KAFKA_NODE_ID: "1",
      KAFKA_PROCESS_ROLES: "broker,controller",
      KAFKA_LISTENERS: "PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://:9092",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://controller-1:19092,PLAINTEXT_HOST://localhost:29092",
    });
    expect(config.clusterId).toBe(sharedId);
    expect(config.listeners).toMatchObject([
      { name: "PLAINTEXT", host: "0.0.0.0", port: 19092, advertisedHost: "controller-1" },
      { name: "PLAINTEXT_HOST", port: 9092, advertisedHost: "localhost", advertisedPort: 29092 },
    ]);
    expect(config.peerListener).toEqual({ host: "0.0.0.0", port: 9093 });
    expect(config.peerAdvertised).toEqual({ host: "controller-1", port: 9093 });
  });

  it("that is only a controller ignores the inter-broker listener", () => {
    const config = configOf({
      ...shared,
      KAFKA_NODE_ID: "2",
      KAFKA_PROCESS_ROLES: "controller",
      KAFKA_LISTENERS: "CONTROLLER://:9093",
    });
    expect(config.listeners).toEqual([]);
    expect(config.peerAdvertised).toEqual({ host: "controller-2", port: 9093 });
  });

  it("that is only a broker advertises the host of its inter-broker listener to others", () => {
    const config = configOf({
      ...shared,
      KAFKA_NODE_ID: "4",
      KAFKA_PROCESS_ROLES: "broker",
      KAFKA_LISTENERS: "PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
      KAFKA_ADVERTISED_LISTENERS: "PLAINTEXT://broker-1:19092,PLAINTEXT_HOST://localhost:29092",
    });
    expect(config.peerListener).toEqual({ host: "0.0.0.0", port: 19093 });
    expect(config.peerAdvertised).toEqual({ host: "broker-1", port: 19093 });
  });

  it("without advertised listeners advertises its host name", () => {
    const { KAFKA_INTER_BROKER_LISTENER_NAME: _, ...rest } = shared;
    const config = configOf({ ...rest, KAFKA_NODE_ID: "7", KAFKA_PROCESS_ROLES: "broker" });
    expect(config.listeners[0]).toMatchObject({ host: "0.0.0.0", advertisedHost: "c0ffee" });
    expect(config.peerAdvertised).toEqual({ host: "c0ffee", port: 9093 });
  });

  it("prefers the environment to the mounted file, and that to the defaults", () => {
    const file = "node.id=5\nnum.partitions=2\nlog.dirs=/a,/b\nadvertised.listeners=PLAINTEXT://there:9092\n";
    const config = configOf({ KAFKA_NUM_PARTITIONS: "3" }, `${file}listeners=PLAINTEXT://:9092\n`);
    expect(config).toMatchObject({ nodeId: 5, partitionsDefault: 3, logDirs: ["/a", "/b"] });
    expect(config.listeners[0]).toMatchObject({ host: "0.0.0.0", advertisedHost: "there" });
  });

  it("uses the shared cluster id only while its folder has none", () => {
    const several = { ...shared, KAFKA_NODE_ID: "1", KAFKA_LOG_DIRS: "/x" };
    expect(configOf(several).clusterId).toBe(sharedId);
    expect(configOf(several, null, ["/x"]).clusterId).toBeNull();
    expect(configOf({ ...several, CLUSTER_ID: other }, null, ["/x"]).clusterId).toBe(other);
  });

  it("that is one of several needs a node id", () => {
    expect(() => configOf(shared)).toThrow("node.id is not set");
    const servers = { KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: "a:9093,b:9093", KAFKA_NODE_ID: "1" };
    expect(() => configOf(servers)).toThrow("controller.quorum.voters is not set");
  });
});

const sharedId = "5L6g3nShT-eMCtK--X86sw";
const other = "4L6g3nShT-eMCtK--X86sw";

describe("variables that are not settings", () => {
  it("of the JVM do not stop a container, and cause a message", () => {
    const jvm = {
      KAFKA_HEAP_OPTS: "-Xmx1G",
      KAFKA_OPTS: "-Da=b",
      KAFKA_JVM_PERFORMANCE_OPTS: "-server",
      KAFKA_GC_LOG_OPTS: "x",
      KAFKA_LOG4J_LOGGERS: "kafka=WARN",
      KAFKA_JMX_PORT: "9999",
      KAFKA_LOG4J_OPTS: "x",
      KAFKA_TOOLS_LOG4J_LOGLEVEL: "WARN",
      KAFKA_JMX_HOSTNAME: "x",
    };
    const { environment, warnings } = settingsOf(jvm);
    expect(warnings).toHaveLength(Object.keys(jvm).length);
    for (const warning of warnings) expect(warning).toContain("it is for a JVM");
    expect(Object.keys(environment).filter((name) => name in jvm)).toEqual([]);
  });

  it("with an unknown name are errors that suggest the nearest setting", () => {
    const { warnings } = settingsOf({ KAFKA_NUM_PARTITION: "3", KAFKA_MY__OWN___NAME: "x" });
    expect(warnings[0]).toContain("num.partition is not a setting; the nearest one is num.partitions");
    expect(warnings[1]).toContain("my_own-name is not a setting");
  });

  it("include log4j's level, which becomes the log level", () => {
    expect(configOf({ KAFKA_LOG4J_ROOT_LOGLEVEL: "WARN" }).logLevel).toBe("warn");
    const both = { KAFKA_LOG4J_ROOT_LOGLEVEL: "WARN", KAFKA_OTTLA_LOG_LEVEL: "debug" };
    expect(configOf(both).logLevel).toBe("debug");
    expect(settingsOf({ KAFKA_LOG4J_ROOT_LOGLEVEL: "OFF", KAFKA_VERSION: "4.1.0" }).warnings).toEqual([]);
  });
});
