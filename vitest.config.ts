import { tmpdir } from "node:os";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { componentTests, parts } from "./test/parts/parts.ts";
import { processTestsOfNpmTest } from "./test/parts/real-processes.ts";
import { Progress, Recorder, SkipReporter } from "./test/parts/reporters.ts";
import { recordVariable } from "./test/parts/results.ts";
import { seedVariable, testSeed } from "./test/parts/seed.ts";

/** Set by test/parts/run-files.ts. Programs that the tests start must not append to that file. */
const record = process.env[recordVariable];
delete process.env[recordVariable];

const inParts = parts.flatMap(({ files }) => files ?? []);

// Node loads the sources itself, as it does outside of tests. That is faster than Vite's module runner, and
// the workers and the processes they start share the compiled code.
const native = { viteModuleRunner: false, nodeLoader: false };
process.env.NODE_COMPILE_CACHE ??= join(tmpdir(), "node-compile-cache");

/**
 * The files of `npm test` share their workers, because starting one and loading the sources takes longer than
 * most tests. These need a process to themselves: they change globals, or may be repeated after a failure and
 * so must not get the late errors of other files.
 */
const isolated = ["base/virtual/world.test.ts", "base/real/env.test.ts", ...processTestsOfNpmTest];

/** Tests that call `vi.resetModules` or `vi.mock`, which need Vite's module runner. Each is in a part. */
const reloading = ["testing/fake-timers.test.ts"];

export default defineConfig({
  test: {
    reporters:
      record === undefined ? [new SkipReporter(), "default"] : [new Progress(), new Recorder(record)],
    ...(record !== undefined && { allowOnly: false }),
    setupFiles: ["test/parts/set-up.ts"],
    // A developer's current profile must not lead the tests to a real cluster.
    env: { [seedVariable]: String(testSeed), OTTLA_PROFILE: "" },
    maxWorkers: 2,
    projects: [
      {
        extends: true,
        test: {
          name: "everyday",
          include: ["**/*.test.ts"],
          // The part `package` runs the examples' tests, in projects of their own.
          exclude: ["**/node_modules/**", "examples/**", ".*/**", ...inParts, ...isolated],
          isolate: false,
          experimental: native,
        },
      },
      { extends: true, test: { name: "everyday-isolated", include: isolated, experimental: native } },
      {
        extends: true,
        test: { name: "components", include: [...componentTests], isolate: false, experimental: native },
      },
      { extends: true, test: { name: "reloading", include: reloading } },
      {
        extends: true,
        test: {
          name: "parts",
          include: inParts,
          exclude: ["**/node_modules/**", ...reloading, ...componentTests],
          experimental: native,
        },
      },
    ],
    coverage: {
      include: ["{base,client,cluster,connect,proto,registry,services,streams,testing,tools}/**/*.ts"],
      exclude: ["**/*.test.ts", "**/generated/**", "client/package/**", "tools/console/pages/**"],
      reporter: ["text-summary", "html", "lcovonly"],
      reportOnFailure: true,
    },
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // Conditions are waited for on slow machines too.
    expect: { poll: { timeout: 45_000, interval: 25 } },
    pool: "forks",
    // Of tests of one file that run side by side.
    maxConcurrency: 2,
  },
});
