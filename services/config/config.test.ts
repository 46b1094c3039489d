// test: settings from all sources, the configuration that results from them, and the messages about wrong
// ones.

import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { emptyImage } from "../../cluster/metadata/image.ts";
import { configDoc } from "../../scripts/generate-config-doc.ts";
import { brokerSettingProblem, dynamicNames, TopicConfigs } from "./dynamic-settings.ts";
import { type NodeConfig, resolveConfig } from "./node-config.ts";
import { type TopicSettingName, topicSettings } from "./topic-settings.ts";
import { allSettings, parseProperties } from "./values.ts";

const topicDefault = (config: NodeConfig, name: TopicSettingName) =>
  new TopicConfigs(config, () => emptyImage).value("orders", name);

function resolve(lines: string[], environment: Record<string, string> = {}, overrides: string[] = []) {
  const file = { name: "server.properties", text: ["node.id=1", ...lines].join("\n") };
  return resolveConfig({ file, environment, overrides });
}

describe("properties files", () => {
  it("are parsed as in Java", () => {
    const text = [
      "# comment",
      "! comment",
      "a=1",
      "b : 2",
      "c 3",
      "d=x,\\",
      "   y",
      "e\\=f=g\\u0041\\n",
      "h",
      "",
    ].join("\n");
    expect(parseProperties(text).map(({ name, value, line }) => [name, value, line])).toEqual([
      ["a", "1", 3],
      ["b", "2", 4],
      ["c", "3", 5],
      ["d", "x,y", 6],
      ["e=f", "gA", 8],
      ["h", "", 9],
    ]);
  });

  it("are refused with the line of an invalid escape", () => {
    expect(() => parseProperties("a=1\nb=\\u12")).toThrow("line 2");
  });
});

it("topics have every setting of Kafka 4.3.1, since MirrorMaker resets all that it does not copy", () => {
  const ofKafka = `cleanup.policy compression.gzip.level compression.lz4.level compression.type
    compression.zstd.level delete.retention.ms file.delete.delay.ms flush.messages flush.ms
    follower.replication.throttled.replicas index.interval.bytes leader.replication.throttled.replicas
    local.retention.bytes local.retention.ms max.compaction.lag.ms max.message.bytes
    message.timestamp.after.max.ms message.timestamp.before.max.ms message.timestamp.type
    min.cleanable.dirty.ratio min.compaction.lag.ms min.insync.replicas preallocate remote.log.copy.disable
    remote.log.delete.on.disable remote.storage.enable retention.bytes retention.ms segment.bytes
    segment.index.bytes segment.jitter.ms segment.ms unclean.leader.election.enable`;
  expect(ofKafka.split(/\s+/).filter((name) => !topicSettings.has(name))).toEqual([]);
});

describe("sources of settings", () => {
  it("win over each other: --set, environment, file, defaults", () => {
    expect(resolve([]).partitionsDefault).toBe(1);
    expect(resolve(["num.partitions=2"]).partitionsDefault).toBe(2);
    expect(resolve(["num.partitions=2"], { KAFKA_NUM_PARTITIONS: "3" }).partitionsDefault).toBe(3);
    const all = resolve(["num.partitions=2"], { KAFKA_NUM_PARTITIONS: "3" }, ["num.partitions=4"]);
    expect(all.partitionsDefault).toBe(4);
    expect(all.values.entry("num.partitions")?.source).toBe("override");
  });

  it("include ottla.* names in the environment", () => {
    expect(resolve([], { KAFKA_OTTLA_FLUSH_POLICY: "os" }).flushPolicy).toBe("os");
  });

  it("ignore KAFKA_ variables of scripts and clients", () => {
    const environment = {
      KAFKA_BOOTSTRAP: "x",
      KAFKA_ANCHOR_1: "x",
      KAFKA_HEAP_OPTS: "-Xmx1G",
      KAFKA_OPTS: "x",
    };
    expect(resolve([], environment).warnings).toEqual([]);
  });

  it("warn of a KAFKA_ variable with one wrong letter", () => {
    expect(resolve([], { KAFKA_NUM_PARTITION: "3" }).warnings[0]).toContain("KAFKA_NUM_PARTITIONS");
  });

  it("refuse an unknown name, and suggest the nearest known one", () => {
    expect(() => resolve(["num.partition=3"])).toThrow(
      'server.properties line 2: "num.partition" is not a setting; the nearest one is num.partitions',
    );
    expect(() => resolve([], {}, ["min.insync.replica=1"])).toThrow("min.insync.replicas");
    expect(() => resolve([], {}, ["novalue"])).toThrow("name=value");
  });

  it("accept every spelling of a value that Kafka accepts, and store the simplest one", () => {
    const ratio = "log.cleaner.min.cleanable.ratio";
    const environment = { KAFKA_NUM_PARTITIONS: " 3 ", KAFKA_DELETE_TOPIC_ENABLE: " False " };
    const overrides = [`${ratio}=1.0E-4`, "log.retention.ms=+60000"];
    const { values } = resolve(["ottla.flush.policy=os "], environment, overrides);
    expect([values.get("num.partitions"), values.get("delete.topic.enable")]).toEqual([3, false]);
    expect([values.get(ratio), values.entry(ratio)?.text]).toEqual([0.0001, "0.0001"]);
    expect(values.entry("log.retention.ms")?.text).toBe("60000");
    expect(values.get("ottla.flush.policy")).toBe("os");
    for (const wrong of ["1.0E+4", "-1e-4", "1e", "0,5", "NaN", "0x1"])
      expect(() => resolve([], {}, [`${ratio}=${wrong}`])).toThrow("a number from 0 to 1");
  });

  it("refuse a wrong value and quote it", () => {
    expect(() => resolve(["num.partitions=many"])).toThrow(
      'line 2: num.partitions: the value is "many"; it must be a whole number of at least 1',
    );
    expect(() => resolve(["num.partitions=0"])).toThrow('"0"');
    expect(() => resolve([], { KAFKA_OTTLA_FLUSH_POLICY: "never" })).toThrow("durable, os");
    expect(() => resolve(["delete.topic.enable=1"])).toThrow("true or false");
    expect(() => resolve(["log.cleanup.policy=shred"])).toThrow("delete, compact");
  });

  it("warn of settings without effect that do not have their default", () => {
    expect(resolve(["num.io.threads=8"]).warnings).toEqual([]);
    expect(resolve(["num.io.threads=16"]).warnings[0]).toContain("num.io.threads=16 has no effect");
  });
});

describe("the configuration of a node", () => {
  it("is complete with only a node id, and listens on loopback only", () => {
    const config = resolve([]);
    expect(config.listeners).toEqual([
      {
        name: "PLAINTEXT",
        protocol: "PLAINTEXT",
        host: "127.0.0.1",
        port: 9092,
        advertisedHost: "127.0.0.1",
        advertisedPort: 9092,
      },
    ]);
    expect(config.peerListener).toEqual({ host: "127.0.0.1", port: 9093 });
    expect(config.voters).toEqual([{ id: 1, host: "127.0.0.1", port: 9093, directoryId: null }]);
    expect(config.httpListener).toBeNull();
    expect(topicDefault(config, "retention.ms")).toBe(604_800_000);
    expect(topicDefault(config, "min.insync.replicas")).toBe(2);
  });

  it("has the voters with their directories", () => {
    const directory = "b3sGHfLvQEaWm5NKXaYw2A";
    const voters = `1@a:9093:${directory}, 2@[::1]:9103`;
    const config = resolve([`controller.quorum.voters=${voters}`]);
    expect(config.voters).toEqual([
      { id: 1, host: "a", port: 9093, directoryId: directory },
      { id: 2, host: "::1", port: 9103, directoryId: null },
    ]);
    expect(config.peerAdvertised).toEqual({ host: "a", port: 9093 });
  });

  it("uses the controller listener of a Kafka configuration for other nodes", () => {
    const config = resolve([
      "listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://:9094",
      "advertised.listeners=PLAINTEXT://broker-1:9092",
      "controller.listener.names=CONTROLLER",
      "controller.quorum.voters=1@broker-1:9094",
      "inter.broker.listener.name=PLAINTEXT",
    ]);
    expect(config.listeners).toHaveLength(1);
    expect(config.listeners[0]).toMatchObject({ host: "0.0.0.0", advertisedHost: "broker-1" });
    expect(config.peerListener.port).toBe(9094);
    expect(config.peerAdvertised).toEqual({ host: "broker-1", port: 9094 });
  });

  it("takes the host of the inter-broker listener and a free port for other nodes", () => {
    const listeners = "listeners=OUT://0.0.0.0:9092,IN://0.0.0.0:9093";
    const advertised = "advertised.listeners=OUT://public:9092,IN://inside:9093";
    const rest = [
      "listener.security.protocol.map=OUT:PLAINTEXT,IN:PLAINTEXT",
      "controller.quorum.voters=2@a:1",
      "process.roles=broker",
    ];
    const peers = (...more: string[]) => {
      const { peerListener, peerAdvertised } = resolve([listeners, advertised, ...rest, ...more]);
      return { at: `${peerListener.host}:${peerListener.port}`, as: Object.values(peerAdvertised).join(":") };
    };
    // 9093 is in use.
    expect(peers()).toEqual({ at: "0.0.0.0:9094", as: "public:9094" });
    expect(peers("inter.broker.listener.name=IN")).toEqual({ at: "0.0.0.0:9094", as: "inside:9094" });
    const given = "ottla.peer.listener=0.0.0.0:7000";
    expect(peers("inter.broker.listener.name=in", given)).toEqual({ at: "0.0.0.0:7000", as: "inside:7000" });
    expect(peers("ottla.peer.listener=10.1.1.1:7000").as).toBe("10.1.1.1:7000");
    expect(peers("ottla.peer.advertised.listener=x:1").as).toBe("x:1");
    expect(() => peers("inter.broker.listener.name=MID")).toThrow("MID is not a client listener");
  });

  it("uses the default hosts for listeners without a host", () => {
    const all = ["listeners=PLAINTEXT://:9092", "ottla.listener.default.host=0.0.0.0"];
    expect(() => resolve(all)).toThrow("clients cannot connect to 0.0.0.0");
    const { listeners, peerListener, peerAdvertised, httpListener } = resolve([
      ...all,
      "ottla.advertised.default.host=here",
      "ottla.http.listener=:8080",
    ]);
    expect(listeners[0]).toMatchObject({ host: "0.0.0.0", advertisedHost: "here" });
    expect(peerListener).toEqual({ host: "0.0.0.0", port: 9093 });
    expect(peerAdvertised).toEqual({ host: "here", port: 9093 });
    expect(httpListener).toEqual({ host: "0.0.0.0", port: 8080 });
  });

  it("reports settings that contradict each other", () => {
    expect(() => resolveConfig({})).toThrow("node.id is not set");
    expect(() => resolve(["listeners=PLAINTEXT://0.0.0.0:9092"])).toThrow("advertised.listeners");
    expect(() => resolve(["listeners=INSIDE://:9092"])).toThrow("INSIDE:PLAINTEXT");
    expect(() => resolve(["listeners=A://:1,A://:2"])).toThrow("appears twice");
    expect(() => resolve(["listeners=PLAINTEXT://:70000"])).toThrow('":70000"');
    // A controller that is not one of the voters follows them until it is added.
    expect(resolve(["controller.quorum.voters=2@a:1"]).voters.map(({ id }) => id)).toEqual([2]);
    expect(() => resolve(["process.roles=broker"])).toThrow("controller.quorum.voters is not set");
    expect(() => resolve(["controller.quorum.voters=1@a:1:short"])).toThrow("directoryId");
    expect(() => resolve(["cluster.id=x"])).toThrow("22 characters");
    expect(() => resolve(["broker.session.timeout.ms=300"])).toThrow("at least twice");
    expect(() => resolve(["broker.id=2"])).toThrow("must be the same");
  });

  it("has Kafka's precedence of retention in milliseconds, minutes and hours", () => {
    const of = (...lines: string[]) => String(topicDefault(resolve(lines), "retention.ms"));
    expect(of("log.retention.hours=1")).toBe("3600000");
    expect(of("log.retention.hours=1", "log.retention.minutes=2")).toBe("120000");
    expect(of("log.retention.minutes=2", "log.retention.ms=3")).toBe("3");
    expect(of("log.retention.hours=-1")).toBe("-1");
  });
});

describe("the table of settings", () => {
  it("has each setting once, with a valid default", () => {
    expect(new Set(allSettings.map(({ name }) => name)).size).toBe(allSettings.length);
    for (const { name, type, defaultText, doc } of allSettings) {
      expect(doc).toMatch(/[.]$/);
      if (defaultText !== null) type.parse(name, defaultText);
    }
  });

  it("is up to date in docs/reference/config.md", () => {
    const text = readFileSync(new URL("../../docs/reference/config.md", import.meta.url), "utf8");
    expect(text).toBe(configDoc());
    const names = [...allSettings.map(({ name }) => name), ...topicSettings.keys()];
    expect(names.filter((name) => !text.includes(`\`${name}\``))).toEqual([]);
  });
});

it("has all throttles that kafka-reassign-partitions sets and removes", () => {
  const throttles = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
  ];
  for (const scope of ["broker", "allBrokers"] as const)
    expect(dynamicNames(scope)).toEqual(expect.arrayContaining(throttles));
  expect(throttles.map((name) => brokerSettingProblem(name, "50000000"))).toEqual([null, null, null]);
});
