import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { parts } from "./test/parts/parts.ts";
import { Recorder, recordVariable, SkipReporter } from "./test/parts/record.ts";
import { seedVariable, testSeed } from "./test/parts/seed.ts";

const root = fileURLToPath(new URL(".", import.meta.url));
const record = process.env[recordVariable];
const other = parts.flatMap(({ files }) => files ?? []);

// Node loads the sources itself, as it does outside of tests. That is faster than Vite's module runner, and
// the workers and the processes they start share the compiled code.
const native = { viteModuleRunner: false, nodeLoader: false };
process.env.NODE_COMPILE_CACHE ??= join(tmpdir(), "node-compile-cache");

/**
 * Tests of code that takes its clock, disk and network from an env and has no global state. They share their
 * workers, since starting one and loading the sources takes longer than most of these files.
 */
const sharing = [
  "{proto,cluster,client,streams,registry}/**/*.test.ts",
  "test/{broker,scenarios,streams}/**/*.test.ts",
];

/** Tests that call `vi.resetModules` or `vi.mock`, which need Vite's module runner. Each is in a part. */
const reloading = ["testing/fake-timers.test.ts"];

export default defineConfig({
  test: {
    reporters: [new SkipReporter(), "default", ...(record === undefined ? [] : [new Recorder(record, root)])],
    setupFiles: ["test/parts/set-up.ts"],
    env: { [seedVariable]: String(testSeed) },
    maxWorkers: 2,
    projects: [
      {
        extends: true,
        test: {
          name: "everyday",
          include: ["{base,services,connect,testing,testcontainers,console,cli,bench,test}/**/*.test.ts"],
          exclude: ["**/node_modules/**", ...other, ...sharing],
          experimental: native,
        },
      },
      {
        extends: true,
        test: {
          name: "everyday-shared",
          include: sharing,
          exclude: ["**/node_modules/**", ...other],
          isolate: false,
          experimental: native,
        },
      },
      { extends: true, test: { name: "reloading", include: reloading } },
      {
        extends: true,
        test: {
          name: "parts",
          include: other,
          exclude: ["**/node_modules/**", ...reloading],
          experimental: native,
        },
      },
    ],
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // Conditions are waited for on slow machines too.
    expect: { poll: { timeout: 45_000, interval: 25 } },
    pool: "forks",
    // Of tests of one file that run side by side.
    maxConcurrency: 2,
  },
});
