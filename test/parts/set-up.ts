// test: runs before each test file.
import { flushCompileCache } from "node:module";
import fc from "fast-check";
import { afterAll } from "vitest";
import { restoreGlobals } from "./globals.ts";
import { testSeed } from "./seed.ts";

// Without a seed, fast-check takes one from the clock.
fc.configureGlobal({ seed: testSeed });

// Not in afterAll, which does not run for a file that fails to load or skips all its tests.
restoreGlobals();

// Node writes its compile cache when a process exits, but vitest kills its workers.
afterAll(() => flushCompileCache());
