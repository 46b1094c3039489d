// test: fetch.sh downloads Kafka once, and never caches an incomplete download. Java and Maven are fakes.
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";

/** Writes the broker's jar to the folder named in the last argument, and exits with $MAVEN_EXIT. */
const fakeMaven = `#!/bin/sh
for last; do :; done
touch "\${last#*=}/kafka_2.13-0.jar"
exit "$MAVEN_EXIT"
`;

function setUp() {
  const folder = mkdtempSync(join(tmpdir(), "ottla kafka-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const bin = join(folder, "bin");
  mkdirSync(bin);
  writeFileSync(join(bin, "mvn"), fakeMaven, { mode: 0o755 });
  writeFileSync(join(bin, "java"), "#!/bin/sh\n", { mode: 0o755 });
  const fetch = (mavenExit: number, variables: Record<string, string> = {}) => {
    const env = {
      PATH: `${bin}:${process.env.PATH}`,
      HOME: folder,
      MAVEN_EXIT: `${mavenExit}`,
      ...variables,
    };
    return spawnSync("bash", [join(import.meta.dirname, "fetch.sh")], { env, encoding: "utf8" });
  };
  return { folder, fetch };
}

describe("fetch.sh", () => {
  it("downloads into the cache folder once", () => {
    const { folder, fetch } = setUp();
    const first = fetch(0);
    expect(first.stdout.replace(folder, "~")).toMatch(/^~\/\.cache\/ottla\/kafka-[\d.]+\/libs\n$/);
    expect(readdirSync(first.stdout.trimEnd())).toEqual(["kafka_2.13-0.jar"]);
    expect(fetch(1)).toMatchObject({ status: 0, stdout: first.stdout, stderr: "" });
  });

  it("keeps nothing of a failed download", () => {
    const { folder, fetch } = setUp();
    const home = { KAFKA_ANCHOR_HOME: join(folder, "own") };
    const failed = fetch(1, home);
    expect(failed).toMatchObject({ status: 1, stderr: expect.stringContaining("Maven could not download") });
    expect(readdirSync(home.KAFKA_ANCHOR_HOME)).toEqual([]);
    expect(dirname(fetch(0, home).stdout)).toBe(home.KAFKA_ANCHOR_HOME);
  });
});
