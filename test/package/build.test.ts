// test: the packed package is complete, and its types resolve.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { barrels } from "../support/tidy/rules.ts";
import { readTree } from "../support/tidy/source-tree.ts";
import { inferredMessage } from "./client-programs.ts";
import { InstalledProject, must, type PackageFolder, pack, root } from "./installed-project.ts";
import { lineAtTopOf, tracesOfBadOption } from "./stack-traces.ts";

let packed: PackageFolder;

beforeAll(() => {
  packed = pack();
}, 300_000);

afterAll(() => packed?.remove());

it.each([
  ["publint", ["--strict"]],
  ["attw", []],
])("%s finds no problem", { timeout: 300_000 }, (tool, args) => {
  const { status, stdout, stderr } = spawnSync(
    join(root, "node_modules/.bin", tool),
    [packed.tarball, ...args],
    {
      encoding: "utf8",
    },
  );
  expect(status, `${stdout}${stderr}`).toBe(0);
});

it.for(["node16", "nodenext"])(
  "compiles from both module systems under %s",
  { timeout: 120_000 },
  (module) => {
    const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
    const entries = Object.keys(exports).filter((path) => !path.endsWith(".json"));
    const all = entries.map((path, index) => `export * as entry${index} from "ottla${path.slice(1)}";`);
    const files = {
      "tsconfig.json": JSON.stringify({ compilerOptions: { module, target: "es2022", strict: true } }),
      "all.cts": all.join("\n"),
      "all.mts": all.join("\n"),
      "message.cts": inferredMessage("ottla"),
      "message.mts": inferredMessage("ottla"),
      "app.cts": 'import { Streams } from "ottla/streams"; export const app = new Streams("app");',
      "main.mts": `
      import { Streams } from "ottla/streams";
      import "./all.cjs";
      import { app } from "./app.cjs";
      console.log((app satisfies Streams) instanceof Streams);`,
    };
    const tools = ["typescript", "@types/node", "testcontainers", "@opentelemetry/api"];
    const project = new InstalledProject(packed, { name: module, files, tools });
    expect(project.node("node_modules/typescript/bin/tsc")).toEqual({ status: 0, output: "" });
    expect(project.node("main.mjs")).toEqual({ status: 0, output: "true\n" });
  },
);

it("runs its command from a folder whose name is special in a URL", () => {
  const folder = join(dirname(packed.tarball), `C# a%20b ${process.pid}`);
  mkdirSync(folder);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  must("tar", ["-xzf", packed.tarball], folder);
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  expect(must(process.execPath, ["package/bin/ottla.mjs", "--version"], folder)).toMatch(/^\d+\.\d+/);
});

it("names source files and lines in stack traces, of the library and of the command", () => {
  const project = new InstalledProject(packed, { name: "traces", files: {}, tools: [] });
  for (const trace of tracesOfBadOption("ottla", project.path))
    expect(lineAtTopOf(trace, "ottla")).toMatch(/new ClientError.* must be given/);
  const args = ["node_modules/ottla/bin/ottla.mjs", "demo", "streams", "--input", "x"];
  const env = { ...process.env, OTTLA_STACK: "1" };
  const { stderr } = spawnSync(process.execPath, args, { cwd: project.path, env, encoding: "utf8" });
  expect(lineAtTopOf(stderr, "ottla")).toContain("new UsageError(");
});

it("consults no source map for a failed gRPC call in the command, which would delay a failover", () => {
  const program = `
    import { SourceMap } from "node:module";
    import { resolve } from "node:path";
    import { mock } from "node:test";
    await import("./node_modules/ottla/bin/ottla.mjs");
    const { Client, credentials } = await import("@grpc/grpc-js");
    const lookups = mock.method(SourceMap.prototype, "findEntry").mock;
    const client = new Client("unix:" + resolve("missing"), credentials.createInsecure());
    client.makeUnaryRequest("/a/b", Buffer.from, String, "", (error) => {
      console.log(error.stack, "lookups:", lookups.callCount());
      client.close();
    });`;
  const project = new InstalledProject(packed, { name: "grpc", files: { "call.mjs": program }, tools: [] });
  const { output } = project.node("call.mjs", "--version");
  expect(output).toMatch(/^Error: 14 UNAVAILABLE.*\n {4}at /m);
  expect(output).toContain("lookups: 0\n");
});

it("has the changelog, and every source file that is started by its path instead of imported", () => {
  const tree = readTree();
  const imported = new Set(tree.flatMap(({ imports }) => imports));
  const programs = tree
    .map(({ path }) => path)
    .filter(
      (path) =>
        !imported.has(path) && !/^(test|scripts|tools\/console\/pages)\/|\.(test|config)\.ts$/.test(path),
    )
    .filter((path) => !barrels.includes(path))
    .map((path) => `dist/${path.replace(/\.ts$/, ".js")}`);
  expect(programs).toContain("dist/connect/real/thread-main.js");
  const files = must("tar", ["-tzf", packed.tarball], root).split("\n");
  const released = ["dist/cli/main.js", "dist/bench/kafka/up.sh"];
  expect(
    [...programs, ...released, "CHANGELOG.md"].filter((file) => !files.includes(`package/${file}`)),
  ).toEqual([]);
});
