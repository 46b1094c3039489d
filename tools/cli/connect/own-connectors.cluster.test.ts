// test: a user's own connector, named by its path, in a CommonJS project such as `npm init` creates.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, cpSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { runMain } from "../../../test/support/commands/run-main.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/index.ts";

const bin = fileURLToPath(new URL("../../../bin/ottla.mjs", import.meta.url));
const entry = fileURLToPath(new URL("../../../connect/index.ts", import.meta.url));
const root = suiteFolder();
const project = join(root, "a, b");
const folder = join(project, "connectors");
let cluster: Cluster;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project, path)), { recursive: true });
  writeFileSync(join(project, path), text);
}

beforeAll(async () => {
  write("package.json", '{ "name": "shop", "type": "commonjs" }');
  write("node_modules/ottla/package.json", '{ "exports": { "./connect": "./connect.mjs" } }');
  write("node_modules/ottla/connect.mjs", `export * from ${JSON.stringify(entry)};`);
  mkdirSync(folder);
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(() => cluster?.[Symbol.asyncDispose]());

const argsOf = (...args: string[]): string[] => [bin, "connect", ...args, "--bootstrap", cluster.bootstrap];

it("previews a module that imports another and leaves a timer running", async () => {
  write("other/word.ts", 'export const word: string = "imported";');
  write(
    "other/events.ts",
    `import { source } from "ottla/connect";
    import { word } from "./word.ts";
    setInterval(() => {}, 1000);
    export const events = source({ async *read() { yield { value: word }; } });`,
  );
  write("other/c.json", '{ "name": "c", "connector.class": "./events.ts#events", "topic": "t" }');
  const args = argsOf("preview", join(project, "other/c.json"));
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: root, timeout: 50_000 });
  expect(stdout).toMatch(/would write.*imported/);
});

it("runs what `new` writes in threads, and plans and applies it from another copy", {
  timeout: 120_000,
}, async () => {
  const names = ["ts", "mts", "js", "mjs", "cjs"].map((extension) => [`from-${extension}`, extension]);
  for (const [name, extension] of names)
    await runMain(["connect", "new", "source", join(folder, `${name}.${extension}`)]);
  await runMain(["connect", "new", "sink", join(folder, "out.ts")]);
  await cluster.createTopic("greetings", { partitions: 1 });
  const worker = spawn(process.execPath, argsOf("run", folder, "--listen", "127.0.0.1:0"), { cwd: root });
  const exited = once(worker, "exit");
  try {
    let log = "";
    worker.stderr.on("data", (chunk) => (log += chunk));
    await expect.poll(() => log, { timeout: 90_000 }).toMatch(/received greetings-0-4|^ottla: /m);
    expect(log).toContain("received");
    const url = /ready: (\S+)/.exec(log)![1]!;
    const ask = (...args: string[]) => runMain(["connect", ...args, "--url", url]);
    await expect.poll(async () => (await ask("status")).out.match(/task 0 +RUNNING/g)).toHaveLength(6);

    const copy = join(root, "copy/connectors");
    cpSync(project, dirname(copy), { recursive: true });
    expect((await ask("plan", "--check", copy)).code).toBe(0);
    appendFileSync(join(copy, "more.properties"), "name=more\nconnector.class=./from-ts.ts\ntopic=more\n");
    expect((await ask("apply", copy)).out).toBe("more  created\n");

    await runMain(["connect", "new", "source", join(copy, "unloaded.ts")]);
    expect((await ask("apply", copy)).err).toMatch(/shop\/connectors\/unloaded\.ts.*--connectors/);
  } finally {
    worker.kill();
    await exited;
  }
});
