// entry: writes docs/reference/protocol.md: the tested clients, and the APIs with the versions that brokers
// support. Run it after changing proto/kafka/apis/ or the version of a client; a test fails until then.
import { readFileSync, writeFileSync } from "node:fs";
import type { ApiDefinition } from "../proto/kafka/api.ts";
import { apis } from "../proto/kafka/apis.ts";

const introduction = `# Protocol

<!-- Written by scripts/generate-protocol-doc.ts from proto/kafka/apis/. Change those instead. -->

Ottla's brokers speak the Kafka protocol to clients. This page lists the versions that they name in their
ApiVersions response.

A request for any other API or version closes the connection, as in Kafka. Only ApiVersions itself is
answered, with UNSUPPORTED_VERSION in version 0 (KIP-511). Record batches have format 2 (magic 2); older
message sets are refused with INVALID_RECORD. Compression: gzip, snappy (raw and xerial framing), lz4 frames
and zstd.

`;

function rangeText(min: number, max: number): string {
  return min === max ? `${min}` : `${min}-${max}`;
}

function readText(path: string): string {
  return readFileSync(new URL(`../${path}`, import.meta.url), "utf8");
}

function findVersion(path: string, pattern: RegExp): string {
  const version = pattern.exec(readText(path))?.[1];
  if (version === undefined) throw new Error(`${path} has no version that matches ${pattern}`);
  return version;
}

/**
 * Clients of other projects, with the versions that the tests install and the group protocols that they
 * support.
 */
function testedClients(): readonly (readonly [client: string, version: string, groups: string])[] {
  const { packages } = JSON.parse(readText("package-lock.json")) as {
    packages: Record<string, { version: string }>;
  };
  const npmVersion = (name: string): string => packages[`node_modules/${name}`]!.version;
  const pythonVersion = (name: string): string =>
    findVersion("test/conformance/python/requirements.in", new RegExp(`^${name}(?:\\[.*\\])?==(.*)$`, "m"));
  const javaVersion = findVersion("test/conformance/java/pom.xml", /<version>(.*)<\/version>\s*<exclusions>/);
  const both = "classic, consumer";
  return [
    ["Kafka's client for Java", javaVersion, both],
    ["Kafka's command line tools", javaVersion, "classic"],
    ["confluent-kafka for Python, which is librdkafka", pythonVersion("confluent-kafka"), both],
    ["franz-go", findVersion("test/conformance/go/go.mod", /franz-go v(\S+)$/m), both],
    ["@platformatic/kafka", npmVersion("@platformatic/kafka"), both],
    ["kafkajs", npmVersion("kafkajs"), "classic"],
    ["kafka-python", pythonVersion("kafka-python"), "classic"],
    ["aiokafka", pythonVersion("aiokafka"), "classic"],
    ["kcat, which is librdkafka", "as Debian has it", "classic"],
  ];
}

function clientsTable(): string {
  return `## Clients

Tests run these clients against the brokers. They write and read with every codec, join groups with each
protocol that they have, and list, describe, create, change and delete topics (kcat cannot change any).

| client | version | groups |
|---|---|---|
${testedClients()
  .map((row) => `| ${row.join(" | ")} |\n`)
  .join("")}
`;
}

function offeredTable(definitions: readonly ApiDefinition[]): string {
  const rows = definitions.flatMap(({ key, name, request, offered }) => {
    if (offered === null) return [];
    const { min, max, serveFrom } = offered;
    const note = serveFrom > min ? `versions ${rangeText(min, serveFrom - 1)} are refused [1]` : "";
    const flexible = request.flexibleFrom === null ? "-" : `${request.flexibleFrom}+`;
    return `| ${key} | ${name} | ${rangeText(min, max)} | ${flexible} | ${note} |\n`;
  });
  return `## Offered

| key | API | versions | flexible | note |
|--:|---|---|---|---|
${rows.join("")}
[1] They are in the range because librdkafka up to 2.0.2 enables compression by it. It never sends these
versions.

`;
}

function otherTable(definitions: readonly ApiDefinition[]): string {
  const rows = definitions
    .filter(({ offered }) => offered === null)
    .map(({ key, name, request }) => {
      const { min, max } = request.versions;
      return `| ${key} | ${name} | ${rangeText(min, max)} |\n`;
    });
  return `## Not offered

The codec can encode and decode these, but brokers do not serve them to clients.

| key | API | versions |
|--:|---|---|
${rows.join("")}`;
}

export function protocolDoc(): string {
  const definitions = Object.values<ApiDefinition>(apis).sort((one, other) => one.key - other.key);
  return introduction + clientsTable() + offeredTable(definitions) + otherTable(definitions);
}

if (import.meta.main) {
  writeFileSync(new URL("../docs/reference/protocol.md", import.meta.url), protocolDoc());
}
