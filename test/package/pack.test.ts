// test: the packed package, installed and used in projects: the examples of docs/guide/testing.md and of
// groups, and small ones.
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { expectConsoleIn } from "./console-pages.ts";
import {
  InstalledProject,
  install,
  must,
  type PackageFolder,
  pack,
  type Ran,
  root,
} from "./installed-project.ts";
import { jestSuites } from "./kafkajs-programs.ts";

let folder: PackageFolder;

beforeAll(() => {
  folder = pack();
}, 120_000);

afterAll(() => folder?.remove());

/** Expects exit code 0, and returns the output. */
function output(ran: Ran): string {
  expect(ran.status, ran.output).toBe(0);
  return ran.output;
}

function project(name: string, files: string | Record<string, string>, tools: string[] = []) {
  return new InstalledProject(folder, { name, files, tools });
}

/** Needs `Cluster` and `Admin`, and defines `outcomes`. */
const secureExchange = `
  const cluster = await Cluster.start({ brokers: 1, secure: true });
  const admin = new Admin(cluster.connection);
  await cluster.createTopic("orders", { partitions: 1 });
  const shop = await cluster.addUser("shop", { roles: ["producer:orders"] });
  await cluster.producer(shop).send({ topic: "orders", value: "x" });
  const outcomes = (await admin.listTopics()).map(({ name }) => name);
  outcomes.push(await cluster.admin({ ssl: true }).listTopics().catch((error) => error.code));
  await admin.close();
  await cluster.stop();`;

const jestSuite = `
  const { Admin, ClientError, json, string, topic } = require("ottla");
  const { Cluster } = require("ottla/testing");
  const orders = topic("orders", { key: string(), value: json() });

  test.each(["memory", "disk"])("writes and reads, with data in %s", async (data) => {
    const cluster = await Cluster.start({ brokers: 3, data });
    try {
      await cluster.createTopic(orders, { partitions: 1 });
      for (const compression of ["none", "gzip", "snappy", "lz4", "zstd"])
        await cluster.producer({ compression }).send({ topic: orders, key: compression, value: {} });
      await cluster.leaderOf("orders").kill();
      const producer = cluster.producer({ transactionalId: "orders" });
      const key = new TextEncoder().encode("bytes");
      await producer.transaction((tx) => void tx.send({ topic: "orders", key, value: Buffer.from("{}") }));
      const consumer = cluster.consumer({ topics: [orders], groupId: "g", offsetReset: "earliest" });
      await consumer.subscribe([orders]);
      const keys = [];
      for await (const record of consumer) if (keys.push(record.key) === 6) break;
      expect(keys).toEqual(["none", "gzip", "snappy", "lz4", "zstd", "bytes"]);
    } finally {
      await cluster.stop();
    }
  }, 60000);

  test("shares its error classes between entries, and works with fake timers", async () => {
    jest.useFakeTimers();
    const cluster = await Cluster.start({ brokers: 1 });
    try {
      const sent = cluster.producer({ unknownTopicMs: 50 }).send({ topic: "nowhere", value: "x" });
      await expect(sent).rejects.toBeInstanceOf(ClientError);
    } finally {
      await cluster.stop();
      jest.useRealTimers();
    }
  }, 60000);

  test("starts a secure cluster", async () => {
    ${secureExchange}
    expect(outcomes).toEqual(["orders", "TLS_FAILED"]);
  }, 60000);

  test("loads Streams, the schema codecs and tracing", () => {
    require("ottla/otel").instrument().disable();
    expect(Object.keys(require("ottla/schemas"))).toContain("registered");
    expect(Object.keys(require("ottla/streams"))).not.toEqual([]);
  });`;

describe("the package, installed", { timeout: 120_000 }, () => {
  it("in a TypeScript project: its types are right, and its tests with vitest pass", () => {
    const tools = ["typescript", "@types/node", "vitest"];
    const typed = project("typed", join(root, "examples/testing/vitest"), tools);
    expect(output(typed.node("node_modules/typescript/bin/tsc", "--noEmit"))).toBe("");
    expect(output(typed.node("node_modules/vitest/vitest.mjs", "run"))).toMatch(/Tests +4 passed/);
  });

  it("in a JavaScript project: its tests with node:test pass", () => {
    const plain = project("plain", join(root, "examples/testing/node-test"));
    expect(output(plain.node("--test"))).toMatch(/pass 3\b/);
  });

  it("in the examples of groups: their types are right, and their tests pass", () => {
    const groups = project("groups", join(root, "examples/groups"), ["typescript", "@types/node"]);
    expect(output(groups.node("node_modules/typescript/bin/tsc", "--noEmit"))).toBe("");
    expect(output(groups.node("--test"))).toMatch(/pass 7\b/);
  });

  it("in the examples of streams: their types are right, and their tests pass", () => {
    const streams = project("streams", join(root, "examples/streams"), ["typescript", "@types/node"]);
    expect(output(streams.node("node_modules/typescript/bin/tsc", "--noEmit"))).toBe("");
    expect(output(streams.node("--test"))).toMatch(/pass 6\b/);
  });

  it("in a project with a connector of its own: types, a try-out, and a worker", () => {
    const events = `
      import { integer, source, text } from "ottla/connect";
      export default source({
        options: { person: text("Whose events"), count: integer("How many", 3) },
        start: { next: 0 },
        async *read({ options, offset }) {
          for (let next = offset.next; next < options.count; next++)
            yield { key: options.person, value: { next }, offset: { next: next + 1 } };
        },
      });`;
    const main = `
      import { ConnectWorker, tryOut } from "ottla/connect";
      import { Cluster } from "ottla/testing";
      import events from "./events.ts";
      const { records } = await tryOut(events, { options: { person: "Grete" }, max: 2 });
      console.log(records.length);
      const cluster = await Cluster.start({ brokers: 1 });
      const settings = {
        "bootstrap.servers": cluster.bootstrap,
        listeners: "http://127.0.0.1:0",
        connectors: "./events.ts",
      };
      const worker = await ConnectWorker.start({ settings });
      const config = { "connector.class": "events", topic: "events", person: "Karl", count: "5" };
      await worker.put({ name: "events", config, initialState: "RUNNING" });
      const admin = cluster.admin();
      await admin.waitForTopic("events", { timeoutMs: 10_000 });
      const consumer = cluster.consumer();
      await consumer.assign([{ topic: "events" }]);
      let count = 0;
      for await (const _record of consumer) if (++count === 5) break;
      console.log(count);
      await worker.close();
      await cluster[Symbol.asyncDispose]();`;
    const compilerOptions = {
      module: "nodenext",
      strict: true,
      noEmit: true,
      allowImportingTsExtensions: true,
    };
    const files = {
      "package.json": '{ "type": "module" }',
      "tsconfig.json": JSON.stringify({
        compilerOptions: { ...compilerOptions, target: "esnext", types: ["node"] },
      }),
      "events.ts": events,
      "main.ts": main,
    };
    const own = project("connected", files, ["typescript", "@types/node"]);
    expect(output(own.node("node_modules/typescript/bin/tsc", "-p", "."))).toBe("");
    const lines = output(own.node("main.ts"))
      .split("\n")
      .filter((line) => !line.startsWith("{"));
    expect(lines).toEqual(["2", "5", ""]);
  });

  it("in a project with testcontainers: its containers extend those of that package", () => {
    const main = `
      import { GenericContainer, type StartedTestContainer } from "testcontainers";
      import { OttlaContainer, type StartedOttlaContainer } from "ottla/testcontainers";
      const container: GenericContainer = new OttlaContainer("ottla:1").withBrokers(3).withKraft();
      export async function start(): Promise<string> {
        const started: StartedOttlaContainer = await new OttlaContainer().withEnvironment({}).start();
        const brokers: readonly StartedTestContainer[] = started.getBrokers();
        return started.getBootstrapServers() + brokers.length;
      }
      console.log(container instanceof GenericContainer);`;
    const compilerOptions = { module: "nodenext", strict: true, noEmit: true, skipLibCheck: true };
    const files = {
      "package.json": '{ "type": "module" }',
      "tsconfig.json": JSON.stringify({ compilerOptions: { ...compilerOptions, types: ["node"] } }),
      "main.ts": main,
    };
    const tools = ["typescript", "@types/node", "testcontainers"];
    const contained = project("contained", files, tools);
    expect(output(contained.node("node_modules/typescript/bin/tsc", "-p", "."))).toBe("");
    expect(output(contained.node("main.ts"))).toBe("true\n");
  });

  it("in a CommonJS project", () => {
    const common = project("commonjs", {
      "package.json": '{ "type": "commonjs" }',
      "main.js": `
        const { Cluster } = require("ottla/testing");
        const { Admin } = require("ottla");
        async function main() {
          const cluster = await Cluster.start({ brokers: 1 });
          const admin = new Admin({ bootstrap: cluster.bootstrap });
          console.log((await admin.describeCluster()).brokers.length);
          await admin.close();
          await cluster.stop();
        }
        main();`,
    });
    expect(output(common.node("main.js"))).toBe("1\n");
  });

  it("has each class once in a program that both imports and requires it", () => {
    const mixed = project("mixed", {
      "package.json": '{ "type": "commonjs" }',
      "main.js": 'import("ottla").then(({ Admin }) => console.log(Admin === require("ottla").Admin));',
    });
    expect(output(mixed.node("main.js"))).toBe("true\n");
  });

  it("with a secure cluster", () => {
    const main = `
      import { Admin } from "ottla";
      import { Cluster } from "ottla/testing";
      ${secureExchange}
      console.log(outcomes.join());`;
    const secure = project("secure", { "package.json": "{}", "main.mjs": main });
    expect(output(secure.node("main.mjs"))).toBe("orders,TLS_FAILED\n");
  });

  describe("in a project with Jest", () => {
    let jest: string;

    beforeAll(() => {
      jest = join(install(folder, "jest@30"), "node_modules/jest/bin/jest.js");
    }, 300_000);

    it("where only Connect needs a flag", { timeout: 300_000 }, () => {
      const connect = 'test("loads", () => expect(require("ottla/connect").tryOut).toBeDefined());';
      const files = { "package.json": "{}", "orders.test.js": jestSuite, "connect.test.js": connect };
      const tested = project("jest", files, ["@opentelemetry/api"]);
      expect(output(tested.node(jest, "orders"))).toMatch(/Tests: +5 passed/);
      expect(output(tested.node("--experimental-vm-modules", jest))).toMatch(/Tests: +6 passed/);
    });

    it.each(["ottla/kafkajs", "kafkajs"])("whose tests use, mock and spy on %s", (specifier) => {
      const tested = project(`jest-${specifier}`, { "package.json": "{}", ...jestSuites(specifier) });
      output(tested.node("node_modules/ottla/bin/ottla.mjs", "kafkajs", "pack", "--for", "ottla"));
      const standIn = join(tested.path, "node_modules/kafkajs");
      mkdirSync(standIn);
      must("tar", ["-xzf", "kafkajs-on-ottla.tgz", "-C", standIn, "--strip-components=1"], tested.path);
      expect(output(tested.node(jest, "--runInBand"))).toMatch(/Tests: +5 passed/);
    });
  });

  it("loads no gRPC and no store with the client, nor with clusters in memory", () => {
    const script = (body: string): string => `
      import { registerHooks } from "node:module";
      const loaded = [];
      registerHooks({ load: (url, context, next) => { loaded.push(url); return next(url, context); } });
      ${body}
      console.log(JSON.stringify(loaded));`;
    const empty = project("empty", {
      "package.json": '{ "type": "module" }',
      "client.js": script('await import("ottla");'),
      "testing.js": script(`
        const { Cluster } = await import("ottla/testing");
        await using cluster = await Cluster.start();
        await cluster.createTopic("texts");
        await cluster.producer().send({ topic: "texts", value: "x" });
        await cluster.broker(1).kill();`),
    });
    /** The loaded files, and the modules that the bundles of the package contain. */
    const loaded = (file: string): string[] => {
      const urls = JSON.parse(output(empty.node(file))) as string[];
      const modules = urls
        .filter((url) => /ottla\/dist\//.test(url))
        .flatMap((url) => [...readFileSync(new URL(url), "utf8").matchAll(/^\/\/ (\S+\.ts)$/gm)])
        .map((match) => match[1]!);
      expect(modules.length).toBeGreaterThan(30);
      return [...urls, ...modules];
    };
    const heavy = /grpc|protobufjs|prom-client|classic-level|\/level\/|\bpino/;
    const client = loaded("client.js");
    const testing = loaded("testing.js");
    const own = /^(services|cluster)\//;
    expect(client.filter((one) => heavy.test(one) || own.test(one))).toEqual([]);
    // Each of these would add milliseconds to the import, and a client may never need it.
    const late = ["node:child_process", "node:crypto", "node:fs", "node:zlib"];
    expect(client).toContain("node:net");
    expect(client.filter((one) => /kafkajs|otel|opentelemetry/.test(one.replace(empty.path, "")))).toEqual(
      [],
    );
    expect(client.filter((one) => late.includes(one))).toEqual([]);
    expect(testing.filter((one) => heavy.test(one))).toEqual([]);
    // A cluster in memory has brokers, so this shows that the patterns match.
    expect(testing.filter((one) => own.test(one))).not.toEqual([]);
  });

  it("reports a version of Node that is too old", () => {
    const older = project("older", {
      "package.json": '{ "type": "module" }',
      // Node 20 lacks this, and every client needs it.
      "older.cjs": "delete Promise.withResolvers;",
      "main.js": 'import "ottla";',
    });
    const { status, output: message } = older.node("--require", "./older.cjs", "main.js");
    expect(status).toBe(1);
    expect(message).toContain("ottla needs Node 24 or newer");
    expect(message).toContain("npm i -D node@24");
  });

  it("includes a working command", () => {
    const command = project("command", { "package.json": "{}" });
    expect(output(command.node("node_modules/ottla/bin/ottla.mjs", "help"))).toContain("ottla dev");
  });

  it("serves the console, with sample traffic and a benchmark", { timeout: 240_000 }, async () => {
    await expectConsoleIn(project("console", { "package.json": "{}" }).path);
  });
});
