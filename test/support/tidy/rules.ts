// test: the rules of the tree: which folders may import which, where external effects are allowed, and size
// limits. An exemption has a reason and a limit, which may only fall.

export const sizes = { fileLines: 600, functionLines: 100, lineLength: 110 };

/** The simulation does not run these folders, so their files have no kind and may use anything. */
export const unsimulated = [
  "tools/cli/",
  "tools/console/",
  "tools/bench/",
  "scripts/",
  "client/kafkajs/",
  "client/otel/",
  "testing/",
  "connect/connectors/",
  "connect/contract/",
];

/** Longest matching folder wins. A folder may always import itself. */
export const mayImport: Readonly<Record<string, readonly string[]>> = {
  base: [],
  proto: ["base"],
  "cluster/log": ["proto", "base"],
  "cluster/metadata": ["proto", "base"],
  "cluster/machine": ["proto", "base"],
  "cluster/raft": ["cluster/log", "cluster/machine", "proto", "base"],
  "cluster/controller": ["cluster/metadata", "cluster/machine", "proto", "base"],
  "cluster/replication": ["cluster/log", "cluster/metadata", "cluster/machine", "proto", "base"],
  "cluster/coordinator": ["cluster/metadata", "cluster/machine", "proto", "base"],
  "cluster/share": ["cluster/coordinator", "cluster/replication", "cluster/metadata", "proto", "base"],
  "cluster/tiering": ["cluster/replication", "cluster/log", "cluster/metadata", "proto", "base"],
  "services/kafka": ["proto", "base"],
  "services/peer": ["proto", "base"],
  "registry/formats": ["proto", "base"],
  "registry/core": ["registry/formats", "proto", "base"],
  "registry/decisions": ["registry/core", "proto", "base"],
  "registry/http": ["registry/core", "proto", "base"],
  registry: ["registry", "client", "proto", "base"],
  services: ["services", "cluster", "registry/core", "registry/decisions", "registry/http", "proto", "base"],
  client: ["proto", "base"],
  "client/kafkajs": ["client", "proto", "base"],
  "client/otel": ["client", "proto", "base"],
  // What the command line and the console share.
  "tools/operations": ["client", "proto", "base"],
  streams: ["client", "registry", "proto", "base"],
  connect: ["client", "registry", "proto", "base"],
  testing: ["services", "client", "proto/security", "base"],
  "testing/testcontainers": [],
  "tools/console": ["tools/operations", "client", "streams", "connect", "registry", "proto", "base"],
  // From the server they may import only types; test/console/build.test.ts checks that.
  "tools/console/pages": ["tools/console", "base"],
  "tools/cli": [
    "tools/cli",
    "services",
    "client",
    "client/kafkajs",
    "tools/operations",
    "streams",
    "connect",
    "registry",
    "tools/console",
    "proto",
    "base",
  ],
  "tools/cli/demo": [
    "tools/cli",
    "tools/bench/load",
    "tools/operations",
    "client",
    "streams",
    "proto",
    "base",
  ],
  "tools/cli/bench": ["tools/cli", "tools/bench", "tools/operations", "base"],
  "tools/bench": [
    "services",
    "client",
    "client/kafkajs",
    "client/otel",
    "tools/operations",
    "streams",
    "connect",
    "registry",
    "testing",
    "proto",
    "base",
  ],
  scripts: ["services", "cluster", "client", "connect", "registry", "proto", "base", "tools/cli"],
  test: [
    "base",
    "proto",
    "cluster",
    "services",
    "client",
    "client/kafkajs",
    "client/otel",
    "tools/operations",
    "streams",
    "connect",
    "registry",
    "testing",
    "testing/testcontainers",
    "tools/console",
    "tools/cli",
    "tools/bench",
    "scripts",
  ],
};

/** These are built on the folder that holds them. Permission to import that folder does not include them. */
export const addOns = ["client/kafkajs", "client/otel", "testing/testcontainers"];

/** The only files and folders through which these folders, apart from their tests, import the client. */
export const clientEntries: Readonly<Record<string, readonly string[]>> = {
  streams: ["client/core.ts", "client/shells.ts"],
  // The contract checks for connector authors run real clients.
  connect: ["client/core.ts", "client/shells.ts", "client/index.ts"],
  "tools/console": ["client/core.ts", "client/shells.ts", "client/index.ts"],
};

/** Files that may use the real environment. */
export const bindsRealEnv = [
  "tools/cli/",
  "tools/bench/",
  "tools/operations/canary/",
  "tools/console/server/",
  "client/kafkajs/link/",
  "client/kafkajs/producer/compression-codecs.ts",
  "client/otel/",
  "client/index.ts",
  "streams/index.ts",
  "testing/cluster-log.ts",
  "connect/index.ts",
  "connect/worker.ts",
  "connect/real/thread-main.ts",
  "services/embedded/embedded-cluster.ts",
  // Only to create certificates.
  "services/embedded/cluster-security.ts",
  "services/start.ts",
  "services/format.ts",
  "services/log-tools/stopped-node.ts",
  // Only the HTTP server and its logins.
  "services/http/server.ts",
  "connect/rest/server.ts",
  "connect/rest/worker-client.ts",
  "connect/real/rest-security.ts",
  "streams/runtime/query-server.ts",
  "streams/runtime/query-deps.ts",
  "services/http/http-security.ts",
  "registry/http/registry-server.ts",
  // Only the size check of snappy blocks.
  "connect/connectors/storage/avro-container.ts",
  // Only the settings and errors of the AWS SDK.
  "connect/connectors/storage/s3-client.ts",
  // Only the TLS handshakes.
  "services/peer/tls.ts",
  // A separate thread with its own disk and codecs.
  "services/cleaning/thread-main.ts",
  "services/compression/thread-main.ts",
  // Only the codecs and hashes: they are deterministic, so the simulation uses the real ones.
  "base/virtual/world.ts",
  // Only the HTTP server and the requests to other nodes.
  "registry/standalone/serve.ts",
  // Only to find free ports.
  "scripts/release/trial.ts",
  "test/",
];

/** Ambient time, timers and randomness, for adapters, entries and tests only. */
export const ambient: readonly RegExp[] = [
  /\bDate\.now\(/,
  /\bnew Date\(\)/,
  /\bMath\.random\(/,
  /\bperformance\.now\(/,
  /\bset(Timeout|Interval|Immediate)\(/,
  /\bprocess\.(hrtime|nextTick|env)\b/,
];

/**
 * Packages without effects, which any kind of file may use. re2js implements the RE2 syntax of subscription
 * patterns, which a core matches.
 */
export const purePackages = [
  "@standard-schema/spec",
  "hdr-histogram-js",
  "fastest-levenshtein",
  "re2js",
  "@bufbuild/protobuf",
  "@bufbuild/protobuf/wire",
  "@bufbuild/protobuf/wkt",
];

export const bannedNameParts = ["manager", "util", "utils", "helper", "helpers", "common", "impl"];

/** The only barrels: what a user imports. */
export const barrels = [
  "client/index.ts",
  "streams/index.ts",
  "connect/index.ts",
  "registry/index.ts",
  "client/kafkajs/index.ts",
  "client/otel/index.ts",
  "testing/index.ts",
  "testing/testcontainers/index.ts",
];

export interface Exemption {
  path: string;
  rule: string;
  allows: number;
  reason: string;
}

export const exemptions: readonly Exemption[] = [
  {
    path: "connect/data/registry/ajv-validation.ts",
    rule: "packages",
    allows: 4,
    reason:
      "ajv has no effects, but it generates code from schemas, so only this converter option may use it.",
  },
  {
    path: "registry/formats/protobuf/library.ts",
    rule: "packages",
    allows: 1,
    reason: "node:module loads a pure package at first use, from code that cannot await",
  },
];
