// test: the step of deploy/Dockerfile that installs the image's dependencies, with npm but without Docker.
import { copyFileSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { temporaryFolder } from "../process/running-cluster.ts";
import { root } from "../support/tidy/source-tree.ts";
import { run } from "./tools.ts";

type Packages = Record<string, { version: string; integrity: string }>;

const drivers = ["pg", "mysql2", "@aws-sdk/client-s3", "hyparquet-writer"];
const lockIn = (path: string): { packages: Packages } => JSON.parse(readFileSync(path, "utf8"));

function install(folder: string, lock: object) {
  const dockerfile = readFileSync(join(root, "deploy/Dockerfile"), "utf8").replaceAll("\\\n", " ");
  const [, argument, step] = /^ARG (CONNECTORS=.*)\nRUN .* npm run build && (.*); }$/m.exec(dockerfile)!;
  copyFileSync(join(root, "package.json"), join(folder, "package.json"));
  writeFileSync(join(folder, "package-lock.json"), JSON.stringify(lock));
  symlinkSync(join(root, "scripts"), join(folder, "scripts"));
  const script = `cd "$1" && PATH=$2:$PATH && export npm_config_prefer_offline=true ${argument} && ${step}`;
  return run("sh", ["-c", script, "sh", folder, dirname(process.execPath)]);
}

describe("the image's dependencies", { timeout: 120_000 }, () => {
  it("are the lock file's, with drivers that load and without the tools of development", () => {
    using scratch = temporaryFolder("ottla-drivers-");
    const lock = lockIn(join(root, "package-lock.json"));
    expect(install(scratch.path, lock)).toMatchObject({ status: 0 });
    const installed = lockIn(join(scratch.path, "node_modules/.package-lock.json")).packages;
    for (const [path, { version, integrity }] of Object.entries(installed))
      expect(lock.packages[path], path).toMatchObject({ version, integrity });
    for (const name of ["vitest", "testcontainers"])
      expect(installed[`node_modules/${name}`]).toBeUndefined();
    const program = join(scratch.path, "load.mjs");
    writeFileSync(program, drivers.map((name) => `import "${name}";`).join("\n"));
    expect(run(process.execPath, [program])).toMatchObject({ status: 0, stderr: "" });
  });

  it("are refused if a driver does not match its hash", () => {
    using scratch = temporaryFolder("ottla-drivers-");
    const lock = lockIn(join(root, "package-lock.json"));
    lock.packages["node_modules/pg"]!.integrity = `sha512-${Buffer.alloc(64).toString("base64")}`;
    expect(install(scratch.path, lock)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("EINTEGRITY"),
    });
  });
});
