// Builds the package `ottla-client` in packages/ottla-client/, from the sources of `ottla`,
// `ottla/kafkajs` and `ottla/otel`. `npm run pack:client` runs it.
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundle, root } from "./build/bundle.ts";
import { writeDeclarations } from "./build/declarations.ts";
import { kafkajsDeclarations, writeKafkajsEntry } from "./build/kafkajs-entry.ts";
import { bundleLibraries, clientLibraries, writeLicenses } from "./build/vendor.ts";

/** node:zlib has zstd since 22.15 and 23.8. */
const versionCheck = `{
  const [major, minor] = process.versions.node.split(".").map(Number);
  if (major < 22 || (major === 22 && minor < 15) || (major === 23 && minor < 8))
    throw new Error("ottla-client needs Node 22.15, 24 or newer, and this is Node " + process.versions.node);
}`;

const folder = join(root, "packages/ottla-client");
const dist = join(folder, "dist");
/** The entries whose declarations are generated from the sources. */
const declared = { index: "client/index.ts", otel: "otel/index.ts" };
const entries = { ...declared, "kafkajs/index": "kafkajs/index.ts" };

rmSync(dist, { recursive: true, force: true });
const [esm, cjs, vendor] = await Promise.all([
  bundle({ dist, format: "esm", entries, chunks: "chunks", versionCheck }),
  bundle({ dist, format: "cjs", entries, chunks: "chunks", versionCheck }),
  bundleLibraries(dist, clientLibraries),
  writeDeclarations(Object.values(declared), join(dist, "types")),
]);
writeKafkajsEntry(dist, { esm: "kafkajs/index.js", cjs: "kafkajs/index.cjs" });
writeLicenses(dist, [...esm, ...cjs, ...vendor, kafkajsDeclarations]);
// Both module systems can import CommonJS declarations, so one copy serves both.
writeFileSync(join(dist, "types/package.json"), '{ "type": "commonjs" }\n');
for (const [name, source] of Object.entries(declared)) {
  const types = `/// <reference lib="esnext.disposable" />
/// <reference types="node" />
export * from "./types/${source.replace(/ts$/, "js")}";
`;
  for (const extension of ["d.ts", "d.cts"]) writeFileSync(join(dist, `${name}.${extension}`), types);
}
cpSync(join(root, "LICENSE"), join(folder, "LICENSE"));
