// test: next-release.diff fits the sources. The rolling upgrade that needs it does not run on every commit.
import { execFileSync } from "node:child_process";
import { expect, it } from "vitest";
import { nextRelease } from "./next-release.ts";

it("builds the simulated next release", { timeout: 60_000 }, () => {
  using next = nextRelease();
  const help = execFileSync(process.execPath, [next.launcher, "start", "--help"], { encoding: "utf8" });
  expect(help).toContain("ottla start");
});
