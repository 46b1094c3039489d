#!/usr/bin/env node
// entry: the `ottla` command. Runs the TypeScript sources in a clone, and the built files in an installed package.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import module from "node:module";
import { fileURLToPath } from "node:url";

const at = (path) => fileURLToPath(new URL(path, import.meta.url));
const [major] = process.versions.node.split(".").map(Number);

if (major < 24) {
  // A clone has Node 24 as a dev dependency, for machines with an older version.
  const own = at("../node_modules/node/bin/node");
  if (existsSync(own) && !process.env.OTTLA_NODE) {
    const run = spawn(own, [at("./ottla.mjs"), ...process.argv.slice(2)], {
      stdio: "inherit",
      env: { ...process.env, OTTLA_NODE: own },
    });
    // Signals are passed on to the process that does the work. Ctrl-C in a terminal reaches both without this.
    for (const signal of ["SIGTERM", "SIGHUP", "SIGINT"])
      process.on(signal, () => (signal === "SIGINT" && process.stdin.isTTY) || run.kill(signal));
    const [code] = await once(run, "exit");
    process.exit(code ?? 1);
  }
  process.stderr.write(
    `ottla: Node ${process.versions.node} is too old: Ottla needs Node 24 or newer. ` +
      "For this project: npm i -D node@24\n",
  );
  process.exit(2);
}

// The first process of a container ignores signals without a handler, and loading takes a moment.
// A mirror may also wait long for its clusters, and has nothing to save.
if (
  process.pid === 1 &&
  (process.argv[2] === "container" || process.argv.slice(2, 4).join(" ") === "mirror run")
)
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(0));

// A broker syncs 48 files at once; libuv reads this when its thread pool starts, at the first asynchronous file operation.
process.env.UV_THREADPOOL_SIZE ??= "64";

// Later starts on a machine use the code that the first one compiled, which saves a third of the loading time.
module.enableCompileCache();

// OTTLA_BUILT=1 runs the build of a clone, to measure what users get.
const isClone = existsSync(at("../tools/cli/main.ts")) && !process.env.OTTLA_BUILT;
// Stack traces name the source files instead of the bundles. Bun lacks this function.
if (!isClone && module.setSourceMapsSupport) {
  module.setSourceMapsSupport(true, { nodeModules: true });
  // grpc-js formats traces for every failed call, and Node blocks while it decodes the maps for the first one.
  // That would stall the other nodes just when one has died, so errors from grpc-js keep their plain traces.
  const mapped = Error.prepareStackTrace;
  if (mapped)
    Error.prepareStackTrace = (error, frames) =>
      /@grpc[\\/]grpc-js/.test(frames[0]?.getFileName() ?? "")
        ? [Error.prototype.toString.call(error), ...frames].join("\n    at ")
        : mapped(error, frames);
}
const { main } = await import(isClone ? "../tools/cli/main.ts" : "../dist/cli/main.js");
await main(process.argv.slice(2));
