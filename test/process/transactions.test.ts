// test: transactions with real processes, of Ottla's client and of others. Brokers and the processes that
// write are killed with `kill -9` all the time, and readers of committed records see each record once.

import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { until } from "../support/until.ts";
import { inSync, type RunningCluster, runCluster } from "./running-cluster.ts";
import { confluentKafka, kafkajs, messageCopier, ottla } from "./transactions/copier-kinds.ts";
import { CopyRun, noFaults } from "./transactions/copy-run.ts";
import { TransferRun } from "./transactions/transfer-run.ts";

const settings = {
  "group.min.session.timeout.ms": "1000",
  "group.consumer.session.timeout.ms": "3000",
};
const allCorrect = { first: noFaults, second: noFaults, readAlong: noFaults };

let running: RunningCluster;

beforeAll(async () => {
  running = await runCluster({ brokers: 3, settings });
}, 90_000);

afterAll(async () => await running?.[Symbol.asyncDispose]());

/** Starts brokers, and waits until each of them can be killed while the others continue. */
async function start(ids: readonly number[], topics: readonly string[]): Promise<void> {
  for (const id of ids) running.cluster.startBroker(id);
  await running.cluster.ready({ timeoutMs: 60_000 });
  for (const topic of ["__transaction_state", ...topics]) await inSync(running.admin, topic, 3);
}

/** Kills a broker, and starts it again afterwards, also for the next test if this one fails. */
async function withoutBroker(id: number, topics: readonly string[], run: () => Promise<void>): Promise<void> {
  await running.cluster.kill(id);
  try {
    await run();
  } finally {
    await start([id], topics);
  }
}

interface Load {
  readonly flights: number;
  readonly perSecond: number;
}

/** In each round so many flights are copied while a broker and a copier are killed. */
async function copyAndKill(run: CopyRun, rounds: number, { flights, perSecond }: Load): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    run.write(flights, perSecond);
    await run.progress(flights / 10);
    await withoutBroker((round % 3) + 1, ["__consumer_offsets", ...run.topics], async () => {
      await run.copiers[round % run.copiers.length]!.kill();
      await run.progress(flights / 10);
    });
  }
}

describe("records that are copied twice, exactly once", { timeout: 240_000 }, () => {
  it("100,000 flights with Ottla's pipelines", async () => {
    await using run = await CopyRun.start(running, { kind: ottla, copiers: 3, partitions: 6 });
    await pauseOverSession(run, { flights: 5_000, perSecond: 3_000 });
    await copyAndKill(run, 9, { flights: 10_000, perSecond: 3_000 });
    expect(await run.finish()).toEqual(allCorrect);
    expect(await run.aborted()).toBeGreaterThan(0);
    expect(run.copiers.flatMap(({ ends }) => ends)).toEqual([]);
  });

  const others = [
    { kind: kafkajs, flights: 5_000 },
    { kind: confluentKafka, flights: 5_000 },
    { kind: messageCopier, flights: 2_000 },
  ];
  for (const { kind, flights } of others) {
    const { name, missing } = kind;
    it(`thousands of flights with ${name}`, skipWhen(missing), async () => {
      await using run = await CopyRun.start(running, { kind, copiers: 2, partitions: 2 });
      await copyAndKill(run, 3, { flights, perSecond: 2_000 });
      expect(await run.finish()).toEqual(allCorrect);
    });
  }
});

/**
 * Others get the partitions of a copier that stands still, and its transaction is refused afterwards. Twice
 * so many flights are copied.
 */
async function pauseOverSession(run: CopyRun, { flights, perSecond }: Load): Promise<void> {
  const [copier] = run.copiers;
  const members = async () => (await running.admin.describeGroups([run.groups[0]!]))[0]!.members.length;
  run.write(flights, perSecond);
  await run.progress(500);
  const all = await members();
  copier!.pause();
  await until("the paused copier is removed from the group", async () => (await members()) === all - 1);
  run.write(flights, perSecond);
  await run.progress(flights / 2);
  copier!.resume();
  await until("the paused copier is a member again", async () => (await members()) === all);
}

it("transfers between 20 accounts never change the sum", { timeout: 120_000 }, async () => {
  await using run = await TransferRun.start(running, 4);
  for (let round = 0; round < 3; round++) {
    await run.progress(20);
    await withoutBroker((round % 3) + 1, [run.topic], async () => {
      await run.tellers[round]!.kill();
      await run.progress(20);
    });
  }
  await Promise.all([1, 2, 3].map((id) => running.cluster.kill(id)));
  await start([1, 2, 3], [run.topic]);
  await run.progress(20);
  const afterwards = await run.finish();
  expect(afterwards).toMatchObject({ problems: [], halves: [] });
  expect(run.accounts.problems).toEqual([]);
  const committed = run.committed();
  expect(committed.length).toBeGreaterThan(100);
  expect(committed.filter((transfer) => !afterwards.has(transfer))).toEqual([]);
  expect(run.tellers.flatMap(({ ends }) => ends)).toEqual([]);
});
