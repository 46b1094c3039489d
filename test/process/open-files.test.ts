// test: a broker with far more partitions, segments and clients than it may open files. Needs prlimit, which
// Linux has.
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { describe, expect, it, vi } from "vitest";
import { Consumer, Producer } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { createTopic, inSync, runCluster, temporaryFolder } from "./running-cluster.ts";

const hasPrlimit = spawnSync("prlimit", ["--version"]).status === 0;
const options = { ...skipWhen(hasPrlimit ? null : "prlimit is not installed"), timeout: 240_000 };

const partitions = 300;
const pollOptions = { timeout: 60_000, interval: 100 };

/** A broker that starts with this limit. */
async function limitedBroker(folder: string, limit: number) {
  const launcher = join(folder, "limited.mjs");
  writeFileSync(
    launcher,
    `import { execFileSync } from "node:child_process";
     execFileSync("prlimit", ["--pid", String(process.pid), "--nofile=${limit}"]);
     await import(${JSON.stringify(new URL("../../bin/ottla.mjs", import.meta.url).href)});`,
  );
  const settings = { "log.cleaner.backoff.ms": "200", "offsets.topic.num.partitions": "1" };
  const running = await runCluster({ brokers: 1, launcherOf: () => launcher, settings });
  const log = (): string => readFileSync(running.cluster.folder.logPath(1), "utf8");
  return { running, log };
}

/** Each record has a later timestamp than `segment.ms` allows, so it begins a segment. */
async function writeRound(producer: Producer, round: number): Promise<void> {
  const timestamp = Date.now() - 60_000 + round * 5_000;
  await producer.sendBatch(
    Array.from({ length: partitions }, (_, partition) => ({
      topic: "wide",
      partition,
      timestamp,
      key: `${partition}/${round}`,
      value: "x",
    })),
  );
}

async function expectRounds(bootstrap: string, rounds: number): Promise<void> {
  await using consumer = new Consumer({
    bootstrap,
    groupId: "g",
    offsetReset: "earliest",
    autoCommit: false,
  });
  await consumer.subscribe(["wide"]);
  const keys = new Set<string>();
  for await (const { key } of consumer.records({ signal: AbortSignal.timeout(60_000) }))
    if (keys.add(String(key)).size === rounds * partitions) break;
  expect(keys.size).toBe(rounds * partitions);
}

const configs = { "segment.ms": "1000", "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" };

describe("the open file limit", options, () => {
  it("does not bound partitions and segments, and clients cannot use it up", async () => {
    using folder = temporaryFolder("ottla-limit-");
    const broker = await limitedBroker(folder.path, 256);
    await using running = broker.running;
    const { cluster, admin } = running;
    expect(broker.log()).toContain("the open file limit is low");
    await admin.createTopics([{ name: "wide", partitions, configs }]);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    await writeRound(producer, 0);

    const [host, port] = cluster.bootstrap.split(":");
    const sockets = Array.from({ length: 300 }, () => connect(Number(port), host).on("error", () => {}));
    try {
      await vi.waitFor(() => expect(broker.log()).toContain("refused client connections"), pollOptions);
      await writeRound(producer, 1);
    } finally {
      for (const socket of sockets) socket.destroy();
    }

    for (const [index, stop] of [() => cluster.kill(1), () => cluster.stopBroker(1)].entries()) {
      await stop();
      cluster.startBroker(1);
      await cluster.ready({ timeoutMs: 60_000 });
      await inSync(admin, "wide", 1);
      await writeRound(producer, 2 + index);
    }
    await expectRounds(cluster.bootstrap, 4);
    await admin.deleteTopics(["wide"]);
    await createTopic(admin, "next", 1, 1);
    await producer.send({ topic: "next", value: "x" });
    expect(broker.log()).not.toMatch(/EMFILE|failed/);
  });

  it("is no disk failure when it is reached unexpectedly", async () => {
    using folder = temporaryFolder("ottla-limit-");
    const broker = await limitedBroker(folder.path, 4_096);
    await using running = broker.running;
    const { cluster, admin } = running;
    await admin.createTopics([{ name: "wide", partitions, configs }]);
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    await producer.send({ topic: "wide", partition: 0, key: "0/0", value: "x" });
    const setLimit = (limit: number) =>
      execFileSync("prlimit", ["--pid", String(cluster.running.get(1)!.pid), `--nofile=${limit}:`]);
    setLimit(100);
    for (const round of [0, 1, 2]) await writeRound(producer, round);
    expect(broker.log()).toContain("has reached its open file limit");
    setLimit(4_096);
    await expectRounds(cluster.bootstrap, 3);
    expect(broker.log()).not.toContain("log directory failed");
  });
});
