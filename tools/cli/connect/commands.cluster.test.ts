// test: `ottla connect` as a user types it: a first file, a preview, plan and apply, status and logs.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { ConnectWorker, secret, source, text } from "../../../connect/index.ts";
import { runMain } from "../../../test/support/commands/run-main.ts";
import { suiteFolder } from "../../../test/support/folders.ts";
import { Cluster } from "../../../testing/index.ts";

const folder = suiteFolder();
const pipelines = join(folder, "pipelines");
const vault = source({
  options: { pin: secret("A secret.", null), url: text("A URL.", null) },
  async *read({ options, warn }) {
    warn(`The PIN ${options.pin} is \u001b[2Jweak.`);
    yield [];
  },
});
let cluster: Cluster;
let worker: ConnectWorker;

beforeAll(async () => {
  mkdirSync(pipelines);
  cluster = await Cluster.start({ brokers: 1 });
  const settings = { "bootstrap.servers": cluster.bootstrap, listeners: "http://127.0.0.1:0" };
  worker = await ConnectWorker.start({ tasks: "here", settings, connectors: { vault } });
});

afterAll(async () => {
  await worker?.close();
  await cluster?.[Symbol.asyncDispose]();
});

async function connect(...args: string[]): Promise<string> {
  const { code, out, err } = await runMain(["connect", ...args]);
  if (code !== 0) throw new Error(err);
  return out;
}
const ask = (command: string, ...args: string[]) => connect(command, ...args, "--url", worker.localUrl);
const write = (name: string, json: unknown) => writeFileSync(join(pipelines, name), JSON.stringify(json));

describe("a first connector", () => {
  it("begins with a file that `new` writes, which it does not write over", async () => {
    const file = join(folder, "first.json");
    await connect("new", "file-source", file);
    expect(JSON.parse(readFileSync(file, "utf8"))).toMatchObject({ "connector.class": "file-source" });
    await expect(connect("new", "file-source", file)).rejects.toThrow("already exists");
    await expect(connect("new", "file-sorce")).rejects.toThrow("there is no connector file-sorce");
  });

  it("shows what a sink would write, and writes nothing", async () => {
    await cluster.createTopic("greetings", { partitions: 1 });
    await cluster.producer().send({ topic: "greetings", value: "hello" });
    const file = join(folder, "sink.json");
    const target = join(folder, "greetings.txt");
    const given = { name: "greet", "connector.class": "file-sink", topics: "greetings", file: target };
    writeFileSync(file, JSON.stringify({ ...given, "value.converter": "StringConverter" }));
    const out = await connect("preview", file, "--bootstrap", cluster.bootstrap);
    expect(out).toContain(`${target}: hello`);
    expect(() => readFileSync(target)).toThrow("ENOENT");
  });
});

describe("many connectors", () => {
  const template = {
    template: "lines",
    parameters: { name: {}, batch: { default: "100" } },
    config: {
      "connector.class": "file-source",
      file: join(folder, "{{name}}.txt"),
      topic: "lines.{{name}}",
      "batch.size": "{{batch}}",
    },
  };
  const use = (names: string[]) => ({ use: "lines", name: "read-{{name}}", for: { name: names } });

  it("are planned and applied from a folder with a template", async () => {
    write("template.json", template);
    write("all.json", use(["a", "b"]));
    expect(await ask("plan", pipelines)).toBe("read-a  new\nread-b  new\n");
    await expect(ask("plan", "--check", pipelines)).rejects.toThrow("differ from their files");
    expect(await ask("apply", pipelines)).toBe("read-a  created\nread-b  created\n");
    expect(await ask("plan", "--check", pipelines)).toBe("read-a  up to date\nread-b  up to date\n");
    expect(await ask("list")).toMatch(/read-a .*\n?.*read-b/s);
  });

  it("change and go with their files", async () => {
    write("all.json", { ...use(["a"]), batch: 500 });
    const expected = "read-a  changes\n  batch.size: 100 → 500\nread-b  not defined in any file\n";
    expect(await ask("plan", pipelines)).toBe(expected);
    expect(await ask("apply", pipelines)).toBe("read-a  changed\n");
    expect(await ask("apply", "--delete", pipelines)).toBe("read-b  deleted\n");
    expect(JSON.parse(await ask("list", "--json"))).toEqual(["read-a"]);
  });

  it("stay as they are when one file has a mistake", async () => {
    write("all.json", { ...use(["a", "c"]), batch: 600 });
    write("bad.json", { name: "zz", "connector.class": "file-source" });
    await expect(ask("apply", pipelines)).rejects.toThrow(/zz: .*"topic".*nothing was changed/);
    expect(await ask("plan", pipelines)).toContain("batch.size: 500 → 600");
    rmSync(join(pipelines, "bad.json"));
  });

  it.each([
    [{ use: "lynes" }, "all.json: there is no template lynes in these files; choose from lines"],
    [{ use: "lines" }, "all.json: template lines needs the parameter name"],
    [{ use: "lines", nam: "a" }, "all.json: template lines has no parameter nam; it has name, batch"],
  ])("names the mistake in %j", async (json, message) => {
    write("all.json", json);
    await expect(ask("plan", pipelines)).rejects.toThrow(message);
  });
});

describe("plan and apply", () => {
  const file = join(folder, "one.json");
  const save = (json: object) => writeFileSync(file, JSON.stringify(json));
  const base = { name: "one", "connector.class": "vault", topic: "vault" };

  it("create a connector in its initial state, and report settings that have no effect", async () => {
    save({ ...base, pin: "first-pin", colour: "red", initial_state: "STOPPED" });
    expect(await ask("plan", file)).toContain("one  new\n  warning: colour has no effect.");
    const { out, err } = await runMain(["connect", "apply", file, "--url", worker.localUrl]);
    expect([out, err]).toEqual(["one  created\n", expect.stringContaining("warning: one: colour has no")]);
    await expect.poll(() => ask("status", "one")).toMatch(/one +STOPPED/);
  });

  it("hide secret options and the passwords in URLs, and keep control characters visible", async () => {
    save({
      ...base,
      pin: "second-pin",
      url: "postgres://app:url-password@db/shop",
      colour: "\u001b[2J\nred",
    });
    const text = await ask("plan", file);
    expect(text).toContain("pin: [hidden] → [hidden]\n  url: (none) → postgres://app:[hidden]@db/shop");
    expect(text).toContain("colour: red → \\u001b[2J\\nred");
    expect(text + (await ask("plan", "--json", file))).not.toMatch(/-pin|url-password/);
    await ask("delete", "one");
  });

  it("treat any name as text", async () => {
    for (const name of ["constructor", "a/b?c#d %41"]) {
      save({ ...base, name, initial_state: "STOPPED" });
      expect(await ask("apply", file)).toBe(`${name}  created\n`);
      expect(await ask("plan", file)).toContain(`${name}  up to date`);
      await ask("delete", name);
    }
  });
});

it("previews a sink of a missing topic without creating it", async () => {
  const file = join(folder, "missing.json");
  writeFileSync(file, JSON.stringify({ name: "m", "connector.class": "file-sink", topics: "missing" }));
  await expect(connect("preview", file, "--bootstrap", cluster.bootstrap)).rejects.toThrow("missing");
  expect((await worker.herder.state.admin.listTopics()).map(({ name }) => name)).not.toContain("missing");
});

it("previews a pattern that matches many topics", async () => {
  const names = Array.from({ length: 40 }, (_, at) => `many.${at + 10}`);
  await Promise.all(names.map((name) => cluster.createTopic(name, { partitions: 1 })));
  await cluster
    .producer()
    .sendBatch([names[0]!, names.at(-1)!].map((topic) => ({ topic, value: `in ${topic}` })));
  const file = join(folder, "many.json");
  const config = {
    "topics.regex": "many\\..*",
    file: join(folder, "many.txt"),
    "value.converter": "StringConverter",
  };
  writeFileSync(file, JSON.stringify({ name: "m", "connector.class": "file-sink", ...config }));
  const out = await connect("preview", file, "--bootstrap", cluster.bootstrap);
  for (const value of ["in many.10", "in many.49"]) expect(out).toContain(value);
});

it("status shows the warnings of a task and of its configuration, without secrets", async () => {
  await worker.put({
    name: "weak",
    config: { "connector.class": "vault", topic: "t", pin: "pin-1234", hue: "red" },
    initialState: "RUNNING",
  });
  await expect
    .poll(() => ask("status", "weak"))
    .toMatch(/weak, task 0: warning: The PIN \[hidden\] is \S+weak/);
  const text = await ask("status", "weak");
  expect(text).toContain("weak: warning: hue has no effect");
  expect(text).not.toContain("\u001b");
  await ask("delete", "weak");
});

it("status and logs say what a connector does, and stop ends its tasks", async () => {
  writeFileSync(join(folder, "a.txt"), "one\ntwo\n");
  await expect.poll(() => ask("status", "read-a")).toMatch(/task 0 +RUNNING .* 2 .* \d+ s ago/);
  expect(await ask("logs")).toContain("read-a");
  await ask("stop", "read-a");
  await expect.poll(() => ask("status", "read-a")).not.toContain("task 0");
  await expect(ask("status", "read-z")).rejects.toThrow("read-z");
  await ask("delete", "read-a");
  expect(await ask("list")).toBe("there are no connectors\n");
});
