// test: next-release.diff fits the sources. The rolling upgrade that needs it does not run on every commit.
import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { nextRelease } from "./next-release.ts";

it("builds the simulated next release", { timeout: 60_000 }, () => {
  using next = nextRelease();
  const version = execFileSync(process.execPath, [next.launcher, "--version"], { encoding: "utf8" });
  expect(version).toMatch(/\d+\.\d+\.\d+/);
});
