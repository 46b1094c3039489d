// test: runs before each test file.
import { flushCompileCache } from "node:module";
import fc from "fast-check";
import { afterAll, vi } from "vitest";
import { testSeed } from "./seed.ts";

// Without a seed, fast-check takes one from the clock.
fc.configureGlobal({ seed: testSeed });

const environment = { ...process.env };

// The next file may run in the same worker.
afterAll(() => {
  vi.useRealTimers().restoreAllMocks().unstubAllEnvs().unstubAllGlobals();
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
});

// Node writes its compile cache when a process exits, but vitest kills its workers.
afterAll(() => flushCompileCache());
