// test: a stateful task keeps committing after its idle input was deleted, and commits no offset of it.
import { describe, expect, it, vi } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { json, string, topic } from "../../client/index.ts";
import { Streams, store } from "../../streams/index.ts";
import { readStreamsOptions } from "../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../streams/runtime/running-streams.ts";
import { Cluster } from "../../testing/index.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";

const codecs = { key: string(), value: string() };
const idle = topic("archive", codecs);
const busy = topic("clicks", codecs);
const pollOptions = { timeout: 10_000, interval: 10 };

/** Changes its store with each record, and by a timer for each element of `ticks`. */
function counter(ticks: number[]): Streams {
  const app = new Streams("counter");
  const totals = store("totals", { key: string(), value: json<number>() });
  app
    .stream(idle)
    .merge(app.stream(busy))
    .process<string, number, { totals: typeof totals }>("count", {
      stores: { totals },
      open: ({ stores, every }) => {
        const add = (): void => stores.totals.set("ann", (stores.totals.get("ann") ?? 0) + 1);
        every({ everyMs: 10, clock: "wall" }, () => ticks.splice(0).forEach(add));
        return add;
      },
    });
  return app;
}

describe.concurrent("a stateful task whose idle input is deleted", { timeout: 30_000 }, () => {
  it.for([
    ["exactlyOnce", 0],
    ["atLeastOnce", 0],
    ["exactlyOnce", 2],
  ] as const)("commits only its other input: %s, created again %i times", async ([guarantee, times]) => {
    await using cluster = await Cluster.start({ brokers: 1 });
    const admin = cluster.admin();
    const producer = cluster.producer();
    for (const each of [idle, busy]) {
      await cluster.createTopic(each, { partitions: 1 });
      await producer.send({ topic: each, key: "ann", value: "click" });
    }
    const ticks: number[] = [];
    const events: string[] = [];
    const settings = readStreamsOptions("start", {
      bootstrap: cluster.bootstrap,
      guarantee,
      commitIntervalMs: 20,
      idleWaitMs: 0,
      onEvent: ({ kind }) => events.push(kind),
    });
    const env = realClientEnv();
    const warn = vi.fn();
    const log = Object.assign(Object.create(env.log), { warn });
    await using _running = new RunningStreams({ ...env, log }, memoryDisks(), counter(ticks), settings);
    const offsets = () => admin.listGroupOffsets("counter");
    await vi.waitFor(
      async () => expect(await offsets()).toMatchObject([{ offset: 1 }, { offset: 1 }]),
      pollOptions,
    );

    await admin.deleteTopics([idle.name]);
    for (let created = 1; created <= times; created++) {
      if (created > 1) await admin.deleteTopics([idle.name]);
      warn.mockClear();
      await cluster.createTopic(idle, { partitions: 1 });
      const noticed = [expect.anything(), expect.stringContaining("was recreated")];
      await vi.waitFor(() => expect(warn).toHaveBeenCalledWith(...noticed), pollOptions);
    }
    await producer.send({ topic: busy, key: "ann", value: "click" });
    const onlyBusy = [{ topic: busy.name, offset: 2 }];
    await vi.waitFor(async () => expect(await offsets()).toMatchObject(onlyBusy), pollOptions);

    const [before] = await offsets();
    ticks.push(1);
    await vi.waitFor(async () => expect(await offsets()).not.toEqual([before]), pollOptions);
    expect(await offsets()).toMatchObject(onlyBusy);
    expect(events).not.toContain("restarted");
  });
});
