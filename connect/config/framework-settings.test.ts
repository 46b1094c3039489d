// test: each framework option and client override is honoured, refused or reported.
import { describe, expect, it } from "vitest";
import type { Config } from "../options.ts";
import { readFrameworkSettings } from "./framework-settings.ts";
import { readWorkerSettings } from "./worker-settings.ts";

function read(kind: "source" | "sink", config: Config, worker: Config = {}) {
  const base = { name: "c", "connector.class": "c", ...(kind === "sink" ? { topics: "t" } : {}) };
  return readFrameworkSettings(kind, { ...base, ...config }, worker);
}

const policy = "connector.client.config.override.policy";
const required = { "exactly.once.support": "required" };

type Case = [kind: "source" | "sink", key: string, value: string, config?: Config, worker?: Config];

describe("a connector", () => {
  it.each<Case>([
    ["sink", "tasks.max", "2147483647"],
    ["sink", "topics", "a b"],
    ["sink", "consumer.override.security.protocol", "SASL_SSL"],
    ["sink", "consumer.override.isolation.level", "committed"],
    ["sink", "consumer.override.group.id", "workers", {}, { "group.id": "workers" }],
    ["sink", "admin.override.sasl.jaas.config", "secret"],
    ["source", "producer.override.ssl.truststore.location", "/a"],
    ["source", "producer.override.compression.type", "zip"],
    ["source", "producer.override.bootstrap.servers", "a:b"],
    ["source", "producer.override.partitioner.class", "com.example.Mine"],
    ["source", "producer.override.linger.ms", "1", {}, { [policy]: "None" }],
    ["source", "producer.override.linger.ms", "1", {}, { [policy]: "Principal" }],
    ["source", "exactly.once.support", "required", {}, { "exactly.once.source.support": "disabled" }],
    ["source", "exactly.once.support", "required", {}, { "exactly.once.source.support": "preparing" }],
    ["source", "exactly.once.support", "required", { "producer.override.acks": "1" }],
    ["source", "transaction.boundary", "connector", required],
    ["source", "offsets.storage.topic", "t", { topic: "t" }],
    ["source", "topic.creation.default.partitions", "many"],
    ["source", "topic.creation.default.replication.factor", "0"],
  ])("that is a %s is refused with %s=%s", (kind, key, value, config = {}, worker = {}) => {
    expect([...read(kind, { ...config, [key]: value }, worker).problems.keys()]).toEqual([key]);
  });

  it.each<Case>([
    ["sink", "tasks.max.enforce", "false"],
    ["sink", "errors.deadletterqueue.topic.name", "letters"],
    ["sink", "consumer.override.enable.auto.commit", "true"],
    ["sink", "producer.override.linger.ms", "5"],
    ["source", "consumer.override.max.poll.records", "5"],
    ["source", "admin.override.bootstrap.servers", "elsewhere:9092"],
    ["source", "producer.override.send.buffer.bytes", "1"],
    ["source", "transaction.boundary", "interval"],
    ["source", "topic.creation.unlisted.partitions", "3"],
  ])("that is a %s gets a warning for %s=%s", (kind, key, value) => {
    const { problems, warnings } = read(kind, { [key]: value });
    expect([[...problems.keys()], [...warnings.keys()]]).toEqual([[], [key]]);
  });

  it("overrides the worker's client settings as far as the allowlist permits", () => {
    const worker = {
      [policy]: "org.apache.kafka.connect.connector.policy.AllowlistConnectorClientConfigOverridePolicy",
      "connector.client.config.override.allowlist": "isolation.level",
      "consumer.isolation.level": "read_uncommitted",
      "consumer.fetch.min.bytes": "7",
    };
    const { settings, problems } = read(
      "sink",
      { "consumer.override.isolation.level": "READ_COMMITTED" },
      worker,
    );
    expect([problems.size, settings.clients.consumer]).toEqual([
      0,
      { isolation: "readCommitted", minBytes: 7 },
    ]);
  });

  it("creates a topic with the settings of its group", () => {
    const { creationOf } = read("source", {
      "topic.creation.groups": "state",
      "topic.creation.default.partitions": "6",
      "topic.creation.state.include": "state-.*",
      "topic.creation.state.exclude": "state-x",
      "topic.creation.state.cleanup.policy": "compact",
    }).settings;
    const plain = { partitions: 6, replicas: -1, configs: {} };
    expect(creationOf("state-a")).toEqual({ ...plain, configs: { "cleanup.policy": "compact" } });
    expect(creationOf("state-x")).toEqual(plain);
  });
});

it.each([
  ["producer.security.protocol", "SASL_SSL"],
  ["consumer.ssl.key.password", "secret"],
  ["exactly.once.source.support", "yes"],
  [policy, "com.example.Mine"],
  ["connector.client.config.override.allowlist", "linger.ms"],
])("a worker is refused with %s=%s", (key, value) => {
  expect(() => readWorkerSettings({ [key]: value })).toThrow(key);
});
