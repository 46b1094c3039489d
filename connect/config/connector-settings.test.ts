// test: settings that a connector's kind never reads are reported.
import { expect, it } from "vitest";
import { knownConnectors } from "../connectors/known-connectors.ts";
import { transforms } from "../transforms/known-transforms.ts";
import { readConnectorSettings } from "./connector-settings.ts";

const schema = '{"type":"string"}';

it.each([
  ["file-source", "ottla.tasks", "2", true],
  ["file-source", "value.converter.schema.content", schema, true],
  ["file-sink", "value.converter.schema.content", schema, false],
  ["file-sink", "value.converter.decimal.format", "NUMERIC", true],
  ["file-sink", "value.converter.decimal.format", "BASE64", false],
  ["file-source", "value.converter.decimal.format", "NUMERIC", false],
])("%s with %s=%s warns: %s", (name, key, value, warns) => {
  const type = knownConnectors.find(name)!;
  const config = { "value.converter": "JsonConverter", [key]: value };
  expect(readConnectorSettings(type, config, { config: {}, transforms }).warnings.has(key)).toBe(warns);
  expect(readConnectorSettings(type, {}, { config, transforms }).warnings.has(key)).toBe(false);
});

it.each([
  ["file-sink", "errors.deadletterqueue.topic", "errors.deadletterqueue.topic.name"],
  ["file-sink", "errors.deadletter.topic.name", "errors.deadletterqueue.topic.name"],
  ["file-sink", "consumer.override.isolation.levl", "consumer.override.isolation.level"],
  ["file-sink", "consumer.override.group.di", "consumer.override.group.id"],
  ["file-sink", "consumer.isolation.level", "consumer.override.isolation.level"],
  ["file-sink", "isolation.level", "consumer.override.isolation.level"],
  ["file-source", "exactly.once.source.support", "exactly.once.support"],
  ["file-source", "producer.acks", "producer.override.acks"],
  ["file-source", "tolerance", "errors.tolerance"],
])("%s refuses %s and suggests %s", (name, key, meant) => {
  const config = { [key]: "x" };
  const { problems } = readConnectorSettings(knownConnectors.find(name)!, config, { config: {}, transforms });
  expect(problems.get(key)).toContain(`mean ${meant}?`);
});

it.each([
  ["file-source", "topic"],
  ["folder-source", "topic"],
  ["s3-source", "topic"],
  ["generator", "kafka.topic"],
  ["http-source", "kafka.topic"],
  ["http-source", "topic"],
])("%s refuses an invalid %s, unless a transform may rename it", (name, key) => {
  const problem = (config: Record<string, string>) =>
    readConnectorSettings(knownConnectors.find(name)!, config, { config: {}, transforms }).problems.get(key);
  expect(problem({ [key]: "other # comment" })).toContain("a topic name has up to 249");
  expect(problem({ [key]: "other" })).toBeUndefined();
  const router = {
    "transforms.r.type": "RegexRouter",
    "transforms.r.regex": ".*",
    "transforms.r.replacement": "t",
  };
  expect(problem({ [key]: "a b", transforms: "r", ...router })).toBeUndefined();
});
