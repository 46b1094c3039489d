// test: a project that has switched from kafkajs to the stand-in and the packed package: its imports, its
// types, and the libraries that load kafkajs themselves.
import { execFile } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { promisify } from "node:util";
import kafkajs from "kafkajs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { type PackageFolder, pack, root } from "./installed-project.ts";
import { libraries, libraryPrograms, topics } from "./kafkajs-libraries.ts";
import { everyDeclaredName, everyImportForm } from "./kafkajs-programs.ts";
import { switchToStandIn } from "./stand-in-project.ts";

const slow = { timeout: 120_000 };

let folder: PackageFolder;
let project: string;
let cluster: Cluster;

function write(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
}

async function node(...args: string[]): Promise<string> {
  const running = promisify(execFile)(process.execPath, args, { cwd: project, timeout: 100_000 });
  const { stdout } = await running.catch((error) => {
    throw new Error(`${error.message}\n${error.stdout}`);
  });
  return stdout.trimEnd();
}

beforeAll(async () => {
  folder = pack();
  project = mkdtempSync(join(folder.path, "switched-"));
  const dependencies = { ...libraries, kafkajs: "2.2.4", ottla: `file:${folder.tarball}` };
  // TypeScript 7 has no "node10" resolution.
  const devDependencies = { typescript: "5.9.3", "@types/node": "24.19.2" };
  write({ "package.json": JSON.stringify({ dependencies, devDependencies }), ...libraryPrograms });
  switchToStandIn(project, { name: "npm", fromLockFile: ["ci"] }, "node_modules/ottla/bin/ottla.mjs");
  cluster = await Cluster.start({ brokers: 1 });
  for (const topic of topics) await cluster.createTopic(topic, { partitions: 1 });
}, 400_000);

afterAll(async () => {
  await cluster?.stop();
  folder?.remove();
});

describe("imports", slow, () => {
  it.each(["ottla/kafkajs", "kafkajs"])(
    "%s exports the names of kafkajs, however it is loaded",
    async (name) => {
      write({ "forms.mjs": everyImportForm(name) });
      expect(await node("forms.mjs")).toBe(Object.keys(kafkajs).sort().join());
    },
  );

  it("the stand-in and its inner files have the objects of ottla/kafkajs", async () => {
    const errors = Object.keys(createRequire(import.meta.url)("kafkajs/src/errors")).sort();
    const script = `
      import assert from "node:assert/strict";
      import { createRequire } from "node:module";
      import * as errors from "kafkajs/src/errors.js";
      import api from "ottla/kafkajs";
      const require = createRequire(import.meta.url);
      assert.deepEqual(require("kafkajs"), api);
      assert.equal(require("kafkajs/package.json").version, "2.2.4");
      assert.equal(require("kafkajs/src"), api.Kafka);
      assert.deepEqual(require("kafkajs/src/consumer/assignerProtocol"), { ...api.AssignerProtocol });
      assert.deepEqual(require("kafkajs/src/consumer/assigners"), { ...api.PartitionAssigners });
      assert.deepEqual(require("kafkajs/src/producer/partitioners"), { ...api.Partitioners });
      assert.equal(require("kafkajs/src/protocol/message/compression").Codecs, api.CompressionCodecs);
      assert.equal(errors.KafkaJSTimeout, api.KafkaJSTimeout);
      const error = new api.KafkaJSProtocolError({ message: "late", type: "ILLEGAL_GENERATION" });
      assert(errors.isKafkaJSError(error) && !errors.isKafkaJSError(new Error()));
      assert(errors.isRebalancing(error) && !errors.isRebalancing(new Error()));
      console.log(Object.keys(errors.default).sort().join());`;
    write({ "inner.mjs": script });
    expect(await node("inner.mjs")).toBe(errors.join());
  });
});

describe("every declared name compiles and exists", slow, () => {
  const typescript5 = "node_modules/typescript/bin/tsc";
  const typescript7 = join(root, typescript5);

  it.each([
    ["node10", "commonjs", "ts", typescript5],
    ["node16", "node16", "cts", typescript7],
    ["node16", "node16", "mts", typescript7],
    ["bundler", "esnext", "mts", typescript7],
  ])(
    "with the resolution %s and the module format %s, in a .%s file",
    async (resolution, module, type, tsc) => {
      const names = [`direct-${resolution}.${type}`, `stand-in-${resolution}.${type}`] as const;
      // Node's ES modules cannot import a folder.
      const path = type === "mts" && resolution === "node16" ? "types/index.js" : "types";
      const inner = `export type { Producer as Inner } from "kafkajs/${path}";`;
      const options = { module, moduleResolution: resolution, target: "es2022", strict: true };
      const compilerOptions = { ...options, esModuleInterop: true, types: ["node"] };
      write({
        [names[0]]: everyDeclaredName("ottla/kafkajs"),
        [names[1]]: everyDeclaredName("kafkajs") + inner,
        "tsconfig.json": JSON.stringify({ compilerOptions, files: names }),
      });
      expect(await node(tsc)).toBe("");
      for (const name of names) expect(await node(name.replace(/ts$/, "js"))).toBe("[]");
    },
  );
});

// The expected results are those of kafkajs 2.2.4.
describe("libraries", slow, () => {
  const resultOf = async (file: string) =>
    JSON.parse(await node("--require", "./telemetry.cjs", file, cluster.bootstrap, cluster.schemaRegistry));

  it("NestJS delivers events, replies and errors, with their trace context", async () => {
    expect(await resultOf("nest.mjs")).toEqual({
      order: { item: "tea" },
      reply: { sum: 6 },
      failure: "nothing to add",
      spans: [
        "process ordered 1 in send ordered 1",
        "process sum in send sum",
        "process sum.reply in send sum.reply",
        "send ordered 1",
        "send sum",
        "send sum.reply in process sum",
      ],
    });
  });

  it("OpenTelemetry's instrumentation records each operation once, and its metrics", async () => {
    const { spans, counts, requests } = await resultOf("traced.mjs");
    expect(spans).toEqual([
      "poll batched",
      "process batched c in poll batched from send batched c",
      "process single a in send single a",
      "process single b in send single b",
      "process single d in send single d",
      "process single e in send single e",
      "send batched c",
      "send single a",
      "send single b",
      "send single d in transaction",
      "send single e in transaction",
      "transaction",
    ]);
    expect(counts).toEqual([5, 5, 5]);
    for (const api of [
      "Metadata",
      "Produce",
      "EndTxn",
      "GroupCoordinator",
      "JoinGroup",
      "Fetch",
      "OffsetCommit",
    ])
      expect(requests).toContain(`${api} ${cluster.bootstrap}`);
  });

  it("@kafkajs/confluent-schema-registry encodes and decodes with Ottla's registry", async () => {
    expect(await resultOf("schemas.mjs")).toEqual({ id: 7 });
  });
});
