// test: which test files use real processes. Only those are repeated after a failure, because their timing is
// up to the machine. A unit test or a simulation that fails once has found a bug.
import { withFixtures } from "./fixtures.ts";
import { filesOf, parts } from "./parts.ts";

/** The other files of `npm test`, and those of `components`, are unit tests, even if they call a program. */
export const processTestsOfNpmTest = ["test/everyday/kill.test.ts", "test/conformance/everyday.test.ts"];

/** Packages and product code that start processes, or brokers on real sockets and clocks. */
const starters = [
  "node:child_process",
  "testcontainers",
  "tools/cli/launch/",
  "connect/contract/",
  "services/embedded/",
  "testing/",
];

/** These start processes only to run deterministic code: simulations, generated inputs, the compiler. */
const deterministic =
  /^test\/(sim\/|parts\/|streams\/generated\/|type-assertions\.|package\/build\.)|generated\./;

/** True if the file, or a fixture that it imports, starts processes or real brokers. */
export function usesRealProcesses(file: string): boolean {
  const repeatable = parts.filter(({ name }) => name !== "components");
  if (![...processTestsOfNpmTest, ...filesOf(repeatable)].includes(file)) return false;
  return withFixtures(file, (path) => deterministic.test(path))
    .flatMap(({ imports, packages }) => [...imports, ...packages])
    .some((name) => starters.some((start) => name.startsWith(start)));
}
