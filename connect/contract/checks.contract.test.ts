// test: the contract suite passes correct connectors, and fails those with a planted fault.
import { appendFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { suiteFolder } from "../../test/support/folders.ts";
import { Cluster } from "../../testing/index.ts";
import { type ContractChange, checkSink, checkSource } from "../index.ts";

const folder = suiteFolder();
const entry = new URL("../index.ts", import.meta.url).href;
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(() => cluster?.stop());

function ownConnector(topic: string, kind: "source" | "sink", body: string) {
  const file = join(folder, `${topic}.jsonl`);
  const module = join(folder, `${topic}.mjs`);
  writeFileSync(file, "");
  writeFileSync(
    module,
    `import { appendFileSync, existsSync, readFileSync } from "node:fs";
     import { ${kind} } from "${entry}";
     const file = ${JSON.stringify(file)};
     const lines = () => readFileSync(file, "utf8").split("\\n").slice(0, -1);
     let isFirstRead = true;
     export default ${kind}({ ${body} });`,
  );
  const config = { "connector.class": module, ...(kind === "source" ? { "poll.interval.ms": 20 } : {}) };
  return { file, options: { bootstrap: cluster.bootstrap, topic, config } };
}

function checkOwnSource(topic: string, from: string, timeoutMs?: number) {
  const body = `start: { line: 0 }, async *read({ offset }) {
    const from = ${from};
    isFirstRead = false;
    const values = lines().slice(from).map((line) => JSON.parse(line));
    yield values.map((value, at) => ({ value, offset: { line: from + at + 1 } }));
  }`;
  const { file, options } = ownConnector(topic, "source", body);
  return checkSource({
    ...options,
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    write: (changes) => appendFileSync(file, changes.map((item) => `${JSON.stringify(item)}\n`).join("")),
  });
}

function checkOwnSink(topic: string, whenRefused: string, timeoutMs?: number) {
  const body = `async write(records, { reject }) {
    if (existsSync(file + ".locked")) { ${whenRefused}; return; }
    appendFileSync(file, records.map(({ value }) => JSON.stringify(value) + "\\n").join(""));
  }`;
  const { file, options } = ownConnector(topic, "sink", body);
  const lines = (): string[] => readFileSync(file, "utf8").split("\n").slice(0, -1);
  return checkSink({
    ...options,
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
    refusal: { begin: () => writeFileSync(`${file}.locked`, ""), end: () => rmSync(`${file}.locked`) },
    read: () => lines().map((line) => JSON.parse(line) as ContractChange),
  });
}

describe.concurrent("the contract suite", { timeout: 300_000 }, () => {
  it("passes a correct source", async () => {
    expect((await checkOwnSource("good-source", "offset.line")).changes).toBeGreaterThan(20);
  });

  it("works on a secured cluster", async () => {
    await using secured = await Cluster.start({ brokers: 1, secure: true });
    const { ssl, sasl } = secured.connection;
    const worker = {
      "security.protocol": "SASL_SSL",
      "ssl.ca.pem": ssl!.ca,
      "sasl.mechanism": sasl!.mechanism,
      "sasl.username": sasl!.username,
      "sasl.password": sasl!.password,
    };
    const body = `async write(records) {
      appendFileSync(file, records.map(({ value }) => JSON.stringify(value) + "\\n").join(""));
    }`;
    const { file, options } = ownConnector("secured-sink", "sink", body);
    const lines = (): string[] => readFileSync(file, "utf8").split("\n").slice(0, -1);
    const read = () => lines().map((line) => JSON.parse(line) as ContractChange);
    const { changes } = await checkSink({ ...options, ...secured.connection, worker, read });
    expect(changes).toBeGreaterThan(20);
  });

  it("passes a correct sink", async () => {
    expect((await checkOwnSink("good-sink", 'throw new Error("read-only")')).changes).toBeGreaterThan(20);
  });

  it("fails a source that repeats a record after a graceful stop", async () => {
    const from = "isFirstRead ? Math.max(0, offset.line - 1) : offset.line";
    await expect(checkOwnSource("repeating", from)).rejects.toThrow(/seed \d+\): 1 repeated/);
  });

  it("fails a source that loses what is written while it is stopped for a disturbance", async () => {
    const body = `start: { line: 0 }, async *read({ offset }) {
      const all = lines().map((line, at) => ({ value: JSON.parse(line), offset: { line: at + 1 } }));
      const skips = isFirstRead && existsSync(file + ".altered");
      isFirstRead = false;
      yield all.slice(offset.line).map((record) => (skips ? { offset: record.offset } : record));
    }`;
    const { file, options } = ownConnector("altered", "source", body);
    const check = checkSource({
      ...options,
      timeoutMs: 15_000,
      write: (changes) => appendFileSync(file, changes.map((item) => `${JSON.stringify(item)}\n`).join("")),
      disturbances: { "a change": (isStopped) => isStopped && writeFileSync(`${file}.altered`, "") },
    });
    await expect(check).rejects.toThrow(/After a change while stopped .* missing/);
  });

  it("fails a sink that cannot take a replay after a reset", async () => {
    const body = `async write(records) {
      if (records.some(({ offset, value }) => offset === 0 && lines().includes(JSON.stringify(value))))
        throw new Error("duplicate key");
      appendFileSync(file, records.map(({ value }) => JSON.stringify(value) + "\\n").join(""));
    }`;
    const { file, options } = ownConnector("reset", "sink", body);
    const lines = (): string[] => readFileSync(file, "utf8").split("\n").slice(0, -1);
    const read = () => lines().map((line) => JSON.parse(line) as ContractChange);
    await expect(checkSink({ ...options, timeoutMs: 15_000, reset: true, read })).rejects.toThrow(
      "After a reset",
    );
  });

  it("fails a sink that takes a refusal for bad records", async () => {
    const rejecting = 'for (const record of records) await reject(record, "read-only")';
    await expect(checkOwnSink("dropping", rejecting, 15_000)).rejects.toThrow(/After a refusal .* missing/);
  });
});
