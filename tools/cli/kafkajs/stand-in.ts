// The files of the stand-in: a package named `kafkajs` that re-exports Ottla's replacement. OpenTelemetry
// patches a package only if it has that name and a version that it knows. They mention no version of Ottla,
// so a project keeps its tarball when it upgrades.
import * as replacement from "../../../client/kafkajs/index.ts";

/** `import` finds the named exports of CommonJS only if the file assigns each one by name. */
const assignments = (names: readonly string[], from = "api"): string =>
  names.map((name) => `exports.${name} = ${from}.${name};`).join("\n");

/** `provider` is the package that has the replacement. Returns the texts by their path. */
export function standInFiles(provider: string): Record<string, string> {
  const names = Object.keys(replacement).sort();
  const script = (...lines: string[]): string =>
    `"use strict";\nconst api = require("${provider}/kafkajs");\n${lines.join("\n")}\n`;
  const manifest = {
    name: "kafkajs",
    version: "2.2.4",
    description: `A stand-in that loads ${provider}/kafkajs`,
    license: "Apache-2.0",
    private: true,
    type: "commonjs",
    main: "index.js",
    types: "types/index.d.ts",
    peerDependencies: { [provider]: "*" },
    // The project chooses where that package comes from. A required peer would be fetched from the registry.
    peerDependenciesMeta: { [provider]: { optional: true } },
  };
  return {
    "package.json": `${JSON.stringify(manifest, null, 2)}\n`,
    // Some tracers replace the class by hooking src/index.js.
    "index.js": script(
      'exports.Kafka = require("./src");',
      assignments(names.filter((one) => one !== "Kafka")),
    ),
    "types/index.d.ts": `export * from "${provider}/kafkajs";\n`,
    // Programs import these inner files of kafkajs for what its index exports too.
    "src/index.js": script("module.exports = api.Kafka;"),
    "src/errors.js": script(
      assignments(names.filter((name) => name.startsWith("KafkaJS"))),
      'const rebalancing = ["REBALANCE_IN_PROGRESS", "NOT_COORDINATOR_FOR_GROUP", "ILLEGAL_GENERATION"];',
      "exports.isRebalancing = (error) => rebalancing.includes(error.type);",
      "exports.isKafkaJSError = (error) => error instanceof api.KafkaJSError;",
    ),
    "src/consumer/assignerProtocol.js": script(
      assignments(["MemberMetadata", "MemberAssignment"], "api.AssignerProtocol"),
    ),
    "src/consumer/assigners/index.js": script(assignments(["roundRobin"], "api.PartitionAssigners")),
    "src/producer/partitioners/index.js": script(
      assignments(
        ["DefaultPartitioner", "JavaCompatiblePartitioner", "LegacyPartitioner"],
        "api.Partitioners",
      ),
    ),
    "src/protocol/message/compression/index.js": script(
      "exports.Types = api.CompressionTypes;",
      "exports.Codecs = api.CompressionCodecs;",
    ),
  };
}
