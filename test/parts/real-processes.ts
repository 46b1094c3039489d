// test: which test files use real processes. Only those are repeated after a failure, because their timing is
// up to the machine. A unit test or a simulation that fails once has found a bug.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readSourceFile, root } from "../support/tidy/source-tree.ts";
import { filesOf, parts } from "./parts.ts";

/** The other files of `npm test` are unit tests, even if they call a program. */
const inNpmTest = ["test/everyday/kill.test.ts", "test/conformance/everyday.test.ts"];

/** Packages and product code that start processes, or brokers on real sockets and clocks. */
const starters = [
  "node:child_process",
  "testcontainers",
  "cli/launch/",
  "connect/contract/",
  "services/embedded/",
  "testing/",
];

/** These start processes only to run deterministic code: simulations, generated inputs, the compiler. */
const deterministic =
  /^test\/(sim\/|parts\/|streams\/generated\/|type-assertions\.|package\/build\.)|generated\./;

/** True if the file, or a fixture that it imports, starts processes or real brokers. */
export function usesRealProcesses(file: string): boolean {
  if (![...inNpmTest, ...filesOf(parts)].includes(file)) return false;
  const reached = new Set([file]);
  for (const path of reached) {
    if (deterministic.test(path) || !path.endsWith(".ts") || !existsSync(join(root, path))) continue;
    const { imports, packages } = readSourceFile(path);
    if ([...imports, ...packages].some((name) => starters.some((start) => name.startsWith(start))))
      return true;
    for (const fixture of imports.filter((name) => name.startsWith("test/"))) reached.add(fixture);
  }
  return false;
}
