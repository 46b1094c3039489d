// test: standby replicas and restores over hours of virtual time: what they keep, delete and have to read.
import { describe, expect, it } from "vitest";
import { sleep } from "../../../base/with-timeout.ts";
import { Streams, session, type Table, tumbling } from "../../../streams/index.ts";
import { planApplicationReset, resetApplication } from "../../../streams/inspect/reset.ts";
import { planFor } from "../../../streams/plan/plan.ts";
import { StateFolder } from "../../../streams/runtime/restore/state-folder.ts";
import { listTopics } from "../../../streams/runtime/topics/topic-owners.ts";
import type { StateDisk, StateDisks } from "../../../streams/state/state-disk.ts";
import { type Define, type Instance, input, keys, VirtualStage } from "./virtual-fixture.ts";

const minuteMs = 60_000;
/** Few heartbeats, so that minutes pass quickly. */
const calm = { sessionTimeoutMs: 60_000, standbyReplicas: 1 };
const counting: Define = (app) => app.stream(input).groupByKey().count("counts");
const changelog = "app-counts-changelog";

/** Disks whose writes first wait for `before`, and whose entries the test can count. */
function watched(stage: VirtualStage, before: () => Promise<void> | void = () => {}) {
  let opened: StateDisk;
  const disks: StateDisks = {
    open: async (folder) => {
      const disk = await stage.disks.open(folder);
      let queue = Promise.resolve();
      const inTurn = (run: () => Promise<void>): Promise<void> => (queue = queue.then(before).then(run));
      opened = disk;
      return {
        get: (key) => disk.get(key),
        entries: (from, to) => disk.entries(from, to),
        close: () => disk.close(),
        write: (changes) => inTurn(() => disk.write(changes)),
        deleteRange: (from, to) => inTurn(() => disk.deleteRange(from, to)),
      };
    },
  };
  const count = async (): Promise<number> =>
    (await Array.fromAsync(opened.entries(Buffer.of(2), Buffer.of(4)))).flat().length;
  return { disks, count };
}

const hasTask = ({ running }: Instance): boolean => running.tasks().some(({ isRestoring }) => !isRestoring);

describe("a standby replica", () => {
  it("deletes expired windows, sessions and join records", async () => {
    const stage = await VirtualStage.open();
    const define: Define = (app) => {
      const stream = app.stream(input);
      stream
        .groupByKey()
        .window(tumbling({ sizeMs: 100 }))
        .count("windows");
      stream
        .groupByKey()
        .window(session({ gapMs: 100 }))
        .count("sessions");
      stream.join(stream.mapValues(String).codecs({ value: input.value }), {
        name: "pairs",
        beforeMs: 100,
        afterMs: 100,
        join: (one) => one,
      });
    };
    const active = await stage.start("a", define, calm);
    await stage.until(() => hasTask(active));
    const { disks, count } = watched(stage);
    await stage.start("b", define, { ...calm, disks });
    await stage.brokers.world.runFor(30_000);
    for (let round = 1; round <= 10; round++) {
      await stage.send(keys(5, { timestamp: round * 1_000 }));
      await stage.untilCommitted(round * 5);
    }
    await stage.brokers.world.runFor(2_000);
    // Four stores with five keys, for the last two rounds.
    expect(await count()).toBe(40);
  });

  it("takes over after a long quiet time without a full restore", async () => {
    const stage = await VirtualStage.open();
    const options = { ...calm, changelogConfigs: { "delete.retention.ms": `${5 * minuteMs}` } };
    const active = await stage.start("a", counting, { ...options, guarantee: "exactlyOnce" });
    await stage.send(keys(100));
    await stage.untilCommitted(100);
    const standby = await stage.start("b", counting, { ...options, guarantee: "exactlyOnce" });
    await stage.brokers.world.runFor(4 * minuteMs);
    await stage.brokers.run(standby.running.close());
    await stage.send(keys(3));
    await stage.untilCommitted(103);
    await stage.brokers.run(active.running.close());
    const next = await stage.start("b", counting, options);
    await stage.until(() => hasTask(next));
    expect(next.eventsOf("restoring").at(-1)!.done).toBeLessThan(10);
  });
});

describe("the state folder", () => {
  it("is not offered to the group's leader after a reset", async () => {
    const stage = await VirtualStage.open();
    const { env, admin, bootstrap } = stage.brokers;
    const wait = <T>(work: Promise<T>): Promise<T> => stage.brokers.run(work);
    await stage.send(keys(10));
    const first = await stage.start("a", counting, calm);
    await stage.untilCommitted(10);
    await wait(first.running.close());
    const folder = await StateFolder.open(env, stage.disks, "a", "app");
    const app = new Streams("app");
    counting(app, () => {});
    const plan = planFor(app, new Map([[input.name, 1]]), null);
    expect(folder.storedTasks(plan, await wait(listTopics(admin)))).toEqual({ "0_0": 10 });
    const access = { env, admin, connection: { bootstrap } };
    await wait(resetApplication(access, await wait(planApplicationReset(access, "app"))));
    await stage.start("b", counting, calm);
    expect(folder.storedTasks(plan, await wait(listTopics(admin)))).toEqual({});
  });

  it("loses the state of removed stores and of tasks that have moved away", async () => {
    const stage = await VirtualStage.open(2);
    await stage.send([0, 1].flatMap((partition) => keys(10, { partition })));
    const both: Define = (app) =>
      ["counts", "removed"].map((name) => app.stream(input).groupByKey().count(name));
    const old = await stage.start("a", both);
    await stage.untilCommitted(20);
    await stage.brokers.run(old.running.close());
    const { disks, count } = watched(stage);
    await stage.start("a", counting, { ...calm, standbyReplicas: 0, disks });
    await stage.start("b", counting, { ...calm, standbyReplicas: 0 });
    await stage.brokers.world.runFor(5 * minuteMs);
    expect(await count()).toBe(40);
    await stage.brokers.world.runFor(8 * minuteMs);
    expect(await count()).toBe(10);
  });
});

describe("a restore", () => {
  it("writes many small batches together", async () => {
    const stage = await VirtualStage.open();
    const first = await stage.start("a", counting);
    for (let count = 1; count <= 40; count++) {
      await stage.send(keys(1));
      await stage.untilCommitted(count);
    }
    await stage.brokers.run(first.running.close());
    let writes = 0;
    const { disks } = watched(stage, () => sleep(stage.brokers.env.clock, 10 + 0 * writes++));
    await stage.brokers.run((await stage.start("b", counting, { disks })).running.ready());
    expect(writes).toBeLessThan(12);
  });

  it("that outlasts delete.retention.ms does not bring deleted keys back", async () => {
    const stage = await VirtualStage.open(1, { "log.cleaner.backoff.ms": 500 });
    let table!: Table<string, string>;
    const define: Define = (app) => {
      table = app.table(input, { name: "counts" });
    };
    const first = await stage.start("a", define);
    let sent = 0;
    const send = async (...records: Parameters<VirtualStage["send"]>[0]): Promise<void> => {
      await stage.send(records);
      await stage.untilCommitted((sent += records.length));
    };
    await send({ key: "deleted" });
    // More than the consumer fetches ahead.
    for (const { key } of keys(12)) await send({ key, value: "x".repeat(900_000) });
    await send({ key: "deleted", value: null });
    await stage.brokers.run(first.running.close());
    const { admin, world, env } = stage.brokers;
    const set = { "delete.retention.ms": "1000", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0" };
    const stalled = Promise.withResolvers<void>();
    let second: Instance | null = null;
    const { disks } = watched(stage, () =>
      second?.eventsOf("restoring").length ? stalled.promise : undefined,
    );
    await stage.brokers.run(
      admin.alterConfigs([
        { subject: { type: "topic", name: changelog }, set: { "delete.retention.ms": "1000" } },
      ]),
    );
    second = await stage.start("b", define, { disks });
    await stage.until(() => second.eventsOf("restoring").length > 0);
    await stage.brokers.run(admin.alterConfigs([{ subject: { type: "topic", name: changelog }, set }]));
    for (let round = 0; round < 4; round++) {
      await stage.send([{ key: "roll", timestamp: env.clock.wallMs() }], { ...input, name: changelog });
      await world.runFor(5_000);
    }
    stalled.resolve();
    await stage.brokers.run(second.running.ready());
    expect([second.running.get(table, "deleted"), second.running.get(table, "k0")?.length]).toEqual([
      null,
      900_000,
    ]);
    expect(second.logged.at(-1)).toContain("delete.retention.ms");
  });
});
