// test: each setting of a worker is honoured, causes a warning, or prevents the start.
import { expect, it } from "vitest";
import type { Config } from "../options.ts";
import { readWorkerSettings } from "./worker-settings.ts";

const warned = (config: Config): string[] => [...readWorkerSettings(config).warnings.keys()];

/** The active lines that Kafka's connect-standalone.properties and connect-distributed.properties share. */
const shipped = {
  "bootstrap.servers": "localhost:9092",
  "key.converter": "org.apache.kafka.connect.json.JsonConverter",
  "value.converter": "org.apache.kafka.connect.json.JsonConverter",
  "key.converter.schemas.enable": "true",
  "value.converter.schemas.enable": "true",
  "offset.flush.interval.ms": "10000",
  "plugin.path": "/usr/share/java",
};

it("accepts the worker files that come with Kafka", () => {
  const standalone = { ...shipped, "offset.storage.file.filename": "/tmp/connect.offsets" };
  expect(warned(standalone)).toEqual(expect.arrayContaining(["offset.storage.file.filename", "plugin.path"]));
  const topics = ["offset", "config", "status"].flatMap((name) => [
    [`${name}.storage.topic`, `connect-${name}`],
    [`${name}.storage.replication.factor`, "1"],
  ]);
  const distributed = { ...shipped, "group.id": "connect-cluster", ...Object.fromEntries(topics) };
  expect(warned(distributed).filter((key) => key !== "offset.flush.interval.ms")).toEqual(["plugin.path"]);
});

it.each([
  ["security.protocol", "SASL_SSL"],
  ["rest.writers", "ada"],
  ["rest.advertised.listener", "https"],
  ["rest.extension.classes", "com.example.SingleSignOn"],
  ["ssl.truststore.location", "/a.jks"],
  ["sasl.mechanism", "PLAIN"],
  ["rest.extension.classes", "BasicAuthSecurityRestExtension"],
  ["listeners", "https://:8443"],
  ["listeners", "http://:8083,https://:8443"],
  ["listeners.https.ssl.client.auth", "required"],
  ["admin.listeners", "http://127.0.0.1:8084"],
  ["files.alowed", "/data"],
  ["config.providers.file.param.allowed.path", "/run"],
  ["config.providers.env.param.allowed.paths", "/run"],
])("refuses %s=%s", (key, value) => {
  expect(() => readWorkerSettings({ [key]: value })).toThrow(key);
});

it("warns about settings that have no effect", () => {
  expect(warned({ "security.protocol": "plaintext", "rest.extension.classes": "" })).toEqual([]);
  expect(warned({ colour: "red" })).toEqual(["colour"]);
  expect(warned({ listeners: "http://:1,http://:2", "rest.port": "3" })).toEqual(["listeners", "rest.port"]);
  expect(warned({ "config.storage.topic": "configs" })).toEqual(["config.storage.topic"]);
  const vault = { "config.providers": "vault", "config.providers.vault.class": "com.example.Vault" };
  expect(warned(vault)).toEqual(["config.providers.vault.class"]);
});
