#!/usr/bin/env node
// entry: stands in for the Kafka tools that Compose files use to check a broker and create topics. When
// invoked under such a tool's name, with or without ".sh", it runs the equivalent `ottla` command. For
// anything unsupported, it fails and names the command to use; docs/guide/from-kafka.md lists them all.
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const flag = { type: "boolean" };
const value = { type: "string" };
const values = { type: "string", multiple: true };

/** Kafka's tools retry for a minute, and scripts rely on that to wait for a broker. */
const waitSeconds = "60";

/** The `ottla` equivalents of the options that take a value. */
const names = {
  "bootstrap-server": "--bootstrap",
  "command-config": "--command-config",
  partitions: "--partitions",
  "replication-factor": "--replication",
  config: "--config",
};

function optionsFrom(given) {
  const passed = Object.entries(names).flatMap(([name, ours]) =>
    [given[name] ?? []].flat().flatMap((text) => [ours, text]),
  );
  return [...passed, "--wait", waitSeconds];
}

const actions = ["create", "list", "describe", "alter", "delete"];

function topicCommand(given) {
  const asked = actions.filter((action) => given[action]);
  if (asked.length !== 1) throw new Error(`give one of ${actions.map((action) => `--${action}`).join(", ")}`);
  const [action] = asked;
  if (action === "list") return ["topic", "list", "--names", ...optionsFrom(given)];
  if (given.topic === undefined) throw new Error(`--${action} needs --topic NAME`);
  const ifNotExists = given["if-not-exists"] ? ["--if-not-exists"] : [];
  return ["topic", action, given.topic, ...ifNotExists, ...optionsFrom(given)];
}

/** For each tool, the `ottla` command that replaces it and, if supported, how to translate its arguments. */
export const tools = {
  "kafka-topics": {
    instead: "ottla topic",
    options: {
      ...Object.fromEntries([...actions, "if-not-exists", "exclude-internal"].map((name) => [name, flag])),
      topic: value,
      "bootstrap-server": value,
      "command-config": value,
      partitions: value,
      "replication-factor": value,
      config: values,
    },
    commandFor: topicCommand,
  },
  "kafka-broker-api-versions": {
    instead: "ottla cluster status --reachable",
    options: { "bootstrap-server": value, "command-config": value },
    commandFor: (given) => ["cluster", "status", "--reachable", ...optionsFrom(given)],
  },
  "kafka-acls": { instead: "ottla acl" },
  "kafka-configs": { instead: "ottla config" },
  "kafka-console-consumer": { instead: "ottla consume TOPIC" },
  "kafka-console-producer": { instead: "ottla produce TOPIC" },
  "kafka-consumer-groups": { instead: "ottla group" },
};

/** Returns the arguments for `ottla`, or throws an error that names the command to use instead. */
export function translate(tool, args) {
  const { instead, options, commandFor } = tools[tool];
  const remedy = `use \`${instead}\` (\`${instead.replace(/ [A-Z]+$/, "")} --help\`)`;
  if (commandFor === undefined) throw new Error(`${tool} is not in this image: ${remedy}`);
  try {
    return commandFor(parseArgs({ args, options }).values);
  } catch (error) {
    const [reason] = error.message.split(". ");
    throw new Error(`${tool}: ${reason}. Only basic options are supported: ${remedy}`);
  }
}

const called = basename(process.argv[1] ?? "").replace(/\.sh$/, "");
if (Object.hasOwn(tools, called)) {
  const launcher = new URL("../bin/ottla.mjs", import.meta.url);
  try {
    process.argv.splice(
      1,
      Number.POSITIVE_INFINITY,
      fileURLToPath(launcher),
      ...translate(called, process.argv.slice(2)),
    );
    await import(launcher);
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    process.exitCode = 2;
  }
}
