// Builds the package `ottla-client` in client/package/, from the sources of `ottla`,
// `ottla/schemas`, `ottla/kafkajs` and `ottla/otel`. `npm run pack:client` runs it.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { bundle, root } from "./build/bundle.ts";
import { writeDeclarations } from "./build/declarations.ts";
import { kafkajsDeclarations, writeKafkajsEntry } from "./build/kafkajs-entry.ts";
import { bundleLibraries, bundleProtobuf, clientLibraries, writeLicenses } from "./build/vendor.ts";

/** node:zlib has zstd since 22.15 and 23.8. */
const versionCheck = `{
  const [major, minor] = process.versions.node.split(".").map(Number);
  if (major < 22 || (major === 22 && minor < 15) || (major === 23 && minor < 8))
    throw new Error("ottla-client needs Node 22.15, 24 or newer, and this is Node " + process.versions.node);
}`;

const folder = join(root, "client/package");
const dist = join(folder, "dist");
/** The entries whose declarations are generated from the sources. */
const declared = { index: "client/index.ts", schemas: "registry/index.ts", otel: "client/otel/index.ts" };
const entries = { ...declared, "kafkajs/index": "client/kafkajs/index.ts" };
/** As dependencies, this and @bufbuild/protobuf would install 3 MB. */
const contained = ["re2js"];

rmSync(dist, { recursive: true, force: true });
const [esm, cjs, vendor, protobuf] = await Promise.all([
  bundle({ dist, format: "esm", entries, chunks: "chunks", versionCheck, contained }),
  bundle({ dist, format: "cjs", entries, chunks: "chunks", versionCheck, contained }),
  bundleLibraries(dist, clientLibraries),
  bundleProtobuf(dist, "contained"),
  writeDeclarations(declared, dist),
]);
writeKafkajsEntry(dist, { esm: "kafkajs/index.js", cjs: "kafkajs/index.cjs" });
writeLicenses(dist, [...esm, ...cjs, ...vendor, ...protobuf, kafkajsDeclarations]);
cpSync(join(root, "LICENSE"), join(folder, "LICENSE"));
