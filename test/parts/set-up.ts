// test: runs before each test file.
import { flushCompileCache } from "node:module";
import fc from "fast-check";
import { afterAll } from "vitest";
import { testSeed } from "./seed.ts";

// Without a seed, fast-check takes one from the clock.
fc.configureGlobal({ seed: testSeed });

// Node writes its compile cache when a process exits, but vitest kills its workers.
afterAll(() => flushCompileCache());
