// Builds the package `ottla` in dist/. build-client.ts builds `ottla-client`.
//
// The library, the command line, threads and child processes are one graph of ES modules. Their entry points
// and data files have the same paths as in the sources, and the code is in dist/chunks/.
// dist/cjs/ has the library as CommonJS, for loaders that cannot `require` an ES module, such as Jest's. Node
// itself never loads it ("module-sync" in package.json), so a program that both imports and requires the
// package has each class once.
//
// npm runs this automatically when it packs or installs a clone, also for `npm install git+...` (see
// "prepare" in package.json). `npm ci` does not set npm_package_resolved, and builds nothing. `npx ottla` in
// a clone installs a link to it: npm_package_resolved is "null" then, and nothing is built, because the
// sources run as they are.
import { execFile } from "node:child_process";
import { cpSync, globSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";
import { bundle, root } from "./build/bundle.ts";
import { writeDeclarations } from "./build/declarations.ts";
import { kafkajsDeclarations, writeKafkajsEntry } from "./build/kafkajs-entry.ts";
import { bundleLibraries, bundleProtobuf, clientLibraries, writeLicenses } from "./build/vendor.ts";

/** Without it, older versions of Node load the package and fail at the first call of a client. */
const versionCheck = `if (typeof Promise.withResolvers !== "function") {
  const found = "ottla needs Node 24 or newer, and this is Node " + process.versions.node;
  throw new Error(found + ". For this project: npm i -D node@24, and start it with npm run or npx.");
}`;

const library = {
  "cjs/client": "client/index.ts",
  "cjs/streams": "streams/index.ts",
  "cjs/schemas": "registry/index.ts",
  "cjs/connect": "connect/index.ts",
  "cjs/testing": "testing/index.ts",
  "cjs/testcontainers": "testing/testcontainers/index.ts",
  "cjs/kafkajs": "client/kafkajs/index.ts",
  "cjs/otel": "client/otel/index.ts",
};
/** `ottla/kafkajs` has the declarations of kafkajs. */
const declared = Object.fromEntries(
  Object.entries(library)
    .filter(([name]) => name !== "cjs/kafkajs")
    .map(([name, file]) => [basename(name), file]),
);

const dist = join(root, "dist");
const find = (...patterns: string[]): string[] => globSync(patterns, { cwd: root }).sort();

/** Files that are started by their path: the command line, threads, child processes and preloaded modules. */
const programs = find(
  "tools/cli/main.ts",
  "{tools,connect,registry,services}/**/*-main.ts",
  "{tools,registry}/**/{ottla-passes,pattern-thread,probe,streams-instance,stuck-disk}.ts",
);
const entries = [...Object.values(library), ...programs];

/** An entry's path in dist/. Some were released without the folder that their sources are in. */
function outputOf(file: string): string {
  return file.replace(/^\w+\/(?=\w+\/(index|main)\.ts$)/, "").replace(/\.ts$/, "");
}

/** Those that need only a part of the client come before it. Each further file splits the others' chunks. */
const quickToLoad = [
  "tools/cli/main.ts",
  "registry/index.ts",
  "services/cleaning/thread-main.ts",
  "services/compression/thread-main.ts",
  "registry/decisions/thread-main.ts",
  "tools/cli/records/produce.ts",
  "tools/cli/launch/dev.ts",
  "tools/cli/node/start.ts",
  ...Object.values(library).filter((file) => file !== "registry/index.ts"),
  "connect/real/thread-main.ts",
  "services/start.ts",
];

rmSync(dist, { recursive: true, force: true });
for (const file of find("proto/**/*.proto", "tools/bench/kafka/*.{sh,xml}", "tools/bench/**/*.java"))
  cpSync(join(root, file), join(dist, file));
// Users copy these scripts from the path at which they were released.
cpSync(join(dist, "tools/bench/kafka"), join(dist, "bench/kafka"), { recursive: true });
const pages = [join(root, "scripts/build-console.ts"), join(dist, "tools/console/static")];
const [esm, cjs, vendor] = await Promise.all([
  bundle({
    dist,
    format: "esm",
    entries: Object.fromEntries(entries.map((file) => [outputOf(file), file])),
    chunks: "chunks",
    quickToLoad,
    versionCheck,
  }),
  // A secure test cluster needs jose, which exists only as an ES module.
  bundle({ dist, format: "cjs", entries: library, chunks: "cjs", versionCheck, contained: ["jose"] }),
  bundleLibraries(dist, [...clientLibraries, "prom-client"]),
  bundleProtobuf(dist, "dependency"),
  writeDeclarations(declared, dist),
  promisify(execFile)(process.execPath, pages),
]);
writeKafkajsEntry(dist, { esm: "kafkajs/index.js", cjs: "cjs/kafkajs.cjs" });
writeLicenses(dist, [...esm, ...cjs, ...vendor, kafkajsDeclarations]);
