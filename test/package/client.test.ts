// test: the package `ottla-client`, installed by npm: on Node 22, bundled, and beside `ottla`.
import { execFile, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { cpSync, globSync, mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import kafkajs from "kafkajs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { exchange, inferredMessage, mixed, traced, withSchemas } from "./client-programs.ts";
import {
  InstalledProject,
  install,
  must,
  type PackageFolder,
  pack,
  packClient,
  root,
} from "./installed-project.ts";
import { everyDeclaredName, everyImportForm, exchangePrograms } from "./kafkajs-programs.ts";
import { lineAtTopOf, tracesOfBadOption } from "./stack-traces.ts";
import { switchToStandIn } from "./stand-in-project.ts";

const slow = { timeout: 120_000 };

let folder: PackageFolder;
let client: PackageFolder;
let tarball: string;
let project: string;
let node22: string;
let esbuild: string;

beforeAll(() => {
  folder = pack();
  client = packClient();
  tarball = client.tarball;
  project = install(folder, tarball);
  writeFileSync(join(project, "main.mjs"), `import * as client from "ottla-client";${exchange}`);
  writeFileSync(join(project, "main.cjs"), `const client = require("ottla-client");${exchange}`);
  // The oldest supported version. Its install script fetches the binary for this platform.
  node22 = join(install(folder, "node@22.15.0", { runsScripts: true }), "node_modules/node/bin/node");
  esbuild = join(install(folder, "esbuild@0"), "node_modules/.bin/esbuild");
}, 400_000);

afterAll(() => {
  folder?.remove();
  client?.remove();
});

describe("the package", slow, () => {
  it("installs less than 10 MB, and nothing that has an install script", () => {
    const files = globSync("node_modules/**", { cwd: project });
    expect(files.reduce((sum, file) => sum + statSync(join(project, file)).size, 0)).toBeLessThan(10e6);
    expect(readFileSync(join(project, "package-lock.json"), "utf8")).not.toContain("hasInstallScript");
    for (const file of ["README.md", "LICENSE", "dist/licenses.txt"])
      expect(files).toContain(join("node_modules/ottla-client", file));
  });

  it("names source files and lines in stack traces", () => {
    for (const trace of tracesOfBadOption("ottla-client", project))
      expect(lineAtTopOf(trace, "ottla-client")).toMatch(/new ClientError.* must be given/);
  });

  it("has the license of kafkajs' declarations, but no copy of kafkajs or OpenTelemetry", () => {
    const licenses = readFileSync(join(project, "node_modules/ottla-client/dist/licenses.txt"), "utf8");
    expect(licenses).toMatch(/^## kafkajs 2\.2\.4 \(MIT\)\n\nThe MIT License/m);
    expect(licenses).not.toContain("@opentelemetry");
    expect(globSync("node_modules/{kafkajs,@opentelemetry}", { cwd: project })).toEqual([]);
  });

  it.each([["publint", "--strict"], ["attw"]])("passes %s", (tool, ...args) => {
    must(join(root, "node_modules/.bin", tool), [tarball, ...args], project);
  });

  it("compiles and loads /schemas without any other package", () => {
    writeFileSync(join(project, "alone.mts"), 'import { avro } from "ottla-client/schemas"; avro("int");');
    const types = ["--typeRoots", join(root, "node_modules/@types")];
    const options = ["--strict", "--module", "node16", "--target", "es2022", ...types];
    must(join(root, "node_modules/.bin/tsc"), [...options, "alone.mts"], project);
    must(node22, ["alone.mjs"], project);
    const licenses = readFileSync(join(project, "node_modules/ottla-client/dist/licenses.txt"), "utf8");
    expect(licenses).toMatch(/^## @bufbuild\/protobuf [^#]*Copyright 2008 Google/m);
  });

  it("reports a version of Node that is too old", () => {
    const script = `
      Object.defineProperty(process.versions, "node", { value: "22.14.0" });
      require("ottla-client");`;
    const { stderr } = spawnSync(node22, ["--eval", script], { cwd: project, encoding: "utf8" });
    expect(stderr).toContain("ottla-client needs Node 22.15, 24 or newer, and this is Node 22.14.0");
  });
});

/** A JKS trust store with one certificate. Its digest is only checked if there is a password. */
function trustStore(pem: string): Buffer {
  const { raw } = new X509Certificate(pem);
  const length = raw.length.toString(16).padStart(8, "0");
  // A trusted certificate: the alias "ca", a date, and the type "X.509".
  const entry = `00000002 0002 6361 ${"00".repeat(8)} 0005 582e353039 ${length}`;
  const head = Buffer.from(`feedfeed 00000002 00000001 ${entry}`.replaceAll(" ", ""), "hex");
  return Buffer.concat([head, raw, Buffer.alloc(20)]);
}

describe("on Node 22, with TLS, SCRAM, all codecs, a transaction and a group", slow, () => {
  let cluster: Cluster;
  let runs = 0;

  beforeAll(async () => {
    cluster = await Cluster.start({ brokers: 1, secure: true });
    writeFileSync(join(folder.path, "trust.jks"), trustStore(String(cluster.connection.ssl!.ca)));
  }, slow.timeout);

  afterAll(() => cluster?.stop());

  /** Returns the log. */
  async function expectExchange(program: string[], variables: Record<string, string> = {}): Promise<string> {
    const args = [JSON.stringify(cluster.connection), join(folder.path, "trust.jks"), `texts-${runs++}`];
    const options = { env: variables, timeout: 100_000 };
    const { stdout, stderr } = await promisify(execFile)(node22, [...program, ...args], options);
    expect(stdout).toBe("22 none,gzip,snappy,lz4,zstd,transaction\n");
    return stderr;
  }

  it.each([["main.mjs"], ["main.cjs", "--no-experimental-require-module"]])(
    "runs %s",
    async (file, ...flags) => {
      expect(await expectExchange([...flags, join(project, file)])).toMatch(
        /^\{"level":"warn".*for the log/m,
      );
    },
  );

  it.each([
    ["main.mjs", "esm"],
    ["main.mjs", "cjs", "--minify"],
    ["main.cjs", "cjs"],
    ["main.cjs", "esm", "--minify"],
  ])("runs %s, bundled by esbuild as %s", async (file, format, ...flags) => {
    // No folder above it has node_modules.
    const bundle = join(folder.path, `bundle-${runs}.${format === "esm" ? "mjs" : "cjs"}`);
    const args = [file, "--bundle", "--platform=node", `--format=${format}`, `--outfile=${bundle}`, ...flags];
    const { status, stderr } = spawnSync(esbuild, args, { cwd: project, encoding: "utf8" });
    expect({ status, stderr }).toEqual({ status: 0, stderr: expect.not.stringContaining("WARNING") });
    expect(await expectExchange([bundle], { AS_TERMINAL: "1" })).toMatch(/WARN.*for the log/s);
  });
});

describe("the entry points for kafkajs, schemas and OpenTelemetry, on Node 22", slow, () => {
  let cluster: Cluster;
  let path: string;
  let runs = 0;

  beforeAll(async () => {
    cluster = await Cluster.start({ brokers: 1 });
    // The oldest supported version.
    path = install(folder, "@opentelemetry/api@1.9.0");
    cpSync(join(project, "node_modules"), join(path, "node_modules"), { recursive: true });
    for (const name of ["node_modules/zod", "node_modules/@bufbuild/protobuf"])
      cpSync(join(root, name), join(path, name), { recursive: true });
    const files = {
      "schemas.cjs": withSchemas("ottla-client", "ottla-client"),
      ...exchangePrograms("ottla-client/kafkajs"),
      "forms.mjs": everyImportForm("ottla-client/kafkajs"),
      "traced.cjs": traced,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(path, name), text);
  }, slow.timeout);

  afterAll(() => cluster?.stop());

  async function run(...program: string[]): Promise<string> {
    const args = [...program, cluster.bootstrap, `texts-${runs++}`];
    return (await promisify(execFile)(node22, args, { cwd: path, timeout: 100_000 })).stdout.trimEnd();
  }

  it("export the names of kafkajs, however they are loaded", async () => {
    expect(await run("forms.mjs")).toBe(Object.keys(kafkajs).sort().join());
  });

  it.each([
    ["kafkajs.mjs", "cjs", "1,2,3,4"],
    ["kafkajs.cjs", "esm", "1,2,3,4"],
    ["schemas.cjs", "cjs", "done"],
    ["schemas.cjs", "esm", "done"],
    ["traced.cjs", "cjs", "send"],
  ])("run %s, also bundled as %s", async (file, format, expected) => {
    expect(await run("--no-experimental-require-module", file)).toBe(expected);
    const bundle = join(folder.path, `entry-${runs}.${format === "esm" ? "mjs" : "cjs"}`);
    const flags = ["--bundle", "--minify", "--platform=node", `--format=${format}`, `--outfile=${bundle}`];
    must(esbuild, [file, ...flags], path);
    expect(await run(bundle)).toBe(expected);
  });
});

describe("behind the stand-in for kafkajs", slow, () => {
  it.each([
    ["npm", "npm@10.9.4", "bin/npm-cli.js", ["ci"]],
    ["pnpm", "pnpm@10.34.10", "bin/pnpm.cjs", ["install", "--frozen-lockfile"]],
    ["yarn", "@yarnpkg/cli-dist@4.19.0", "bin/yarn.js", ["install", "--immutable"]],
  ])(
    "reaches a library that depends on another version, with %s",
    (name, specifier, script, fromLockFile) => {
      const program = join(
        install(folder, specifier),
        "node_modules",
        specifier.replace(/@[\d.]+$/, ""),
        script,
      );
      const path = mkdtempSync(join(folder.path, `${name}-`));
      const library = mkdtempSync(join(folder.path, "library-"));
      const manifest = { name: "library", version: "1.0.0", dependencies: { kafkajs: "1.16.0" } };
      writeFileSync(join(library, "package.json"), JSON.stringify(manifest));
      writeFileSync(join(library, "index.js"), 'module.exports = require("kafkajs");');
      must("npm", ["pack", "--pack-destination", path], library);
      cpSync(tarball, join(path, "client.tgz"));
      const dependencies = { library: "file:./library-1.0.0.tgz", "ottla-client": "file:./client.tgz" };
      writeFileSync(join(path, "package.json"), JSON.stringify({ dependencies }));
      const check = `const { Kafka } = require("ottla-client/kafkajs");
      console.log(require("library").Kafka === Kafka, require("kafkajs").Kafka === Kafka);`;
      writeFileSync(join(path, "check.js"), check);

      const shell = switchToStandIn(path, { name, program, fromLockFile }, join(root, "bin/ottla.mjs"));
      expect(shell(name === "yarn" ? "yarn node check.js" : "node check.js")).toBe("true true\n");
    },
  );
});

describe("beside ottla", slow, () => {
  let both: InstalledProject;

  beforeAll(() => {
    const compilerOptions = { module: "nodenext", target: "esnext", strict: true, noEmit: true };
    const files = {
      "package.json": '{ "type": "module" }',
      "tsconfig.json": JSON.stringify({ compilerOptions }),
      "one.ts": mixed("ottla", "ottla-client"),
      "other.ts": mixed("ottla-client", "ottla"),
      "common.cts": 'import client = require("ottla-client"); export type Producer = client.Producer;',
      "names.cts": everyDeclaredName("ottla-client/kafkajs"),
      "names.mts": everyDeclaredName("ottla-client/kafkajs"),
      "message.cts": inferredMessage("ottla-client"),
      "message.mts": inferredMessage("ottla-client"),
      "one.cjs": withSchemas("ottla", "ottla-client"),
      "other.cjs": withSchemas("ottla-client", "ottla"),
      "schemas.ts": `
        import * as a from "ottla/schemas";
        import * as b from "ottla-client/schemas";
        export const same: [typeof a, typeof b] = [b, a];`,
      "traced.ts": `
        import * as a from "ottla/otel";
        import * as b from "ottla-client/otel";
        export const same: [typeof a, typeof b] = [b, a];`,
    };
    both = new InstalledProject(folder, {
      name: "both",
      files,
      tools: ["typescript", "@types/node", "@opentelemetry/api", "zod"],
    });
    const name = "node_modules/ottla-client";
    cpSync(join(project, name), join(both.path, name), { recursive: true });
  });

  it("has the same types, and its declarations compile", () => {
    expect(both.node("node_modules/typescript/bin/tsc")).toEqual({ status: 0, output: "" });
  });

  it.each(["one.cjs", "other.cjs"])("shares the codecs of all schema formats: %s", async (file) => {
    await using cluster = await Cluster.start({ brokers: 1 });
    const args = [file, cluster.bootstrap, "mixed"];
    expect((await promisify(execFile)(process.execPath, args, { cwd: both.path })).stdout).toBe("done\n");
  });

  it.each(["one.ts", "other.ts"])("shares classes, errors, codecs and offsets: %s", (file) => {
    expect(both.node(file)).toEqual({ status: 0, output: expect.stringMatching(/^done$/m) });
  });
});
