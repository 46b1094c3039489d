// test: an application restores all of its state although the brokers report old ends, as deposed leaders of
// Apache Kafka do.
import { describe, expect, it, vi } from "vitest";
import type { ClientEnv } from "../../base/ports/env.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { json, string, topic } from "../../client/index.ts";
import { Streams, type StreamsOptions, store } from "../../streams/index.ts";
import { readStreamsOptions } from "../../streams/runtime/run-options.ts";
import { RunningStreams } from "../../streams/runtime/running-streams.ts";
import { Cluster } from "../../testing/index.ts";
import { DeposedLeaders } from "../support/fakes/deposed-leaders.ts";
import { memoryDisks } from "../support/memory-state-disks.ts";

const clicks = topic("clicks", { key: string(), value: string() });
const counts = topic("counts", { key: string(), value: json<number>() });
const changelog = "counter-totals-changelog";
const pollOptions = { timeout: 10_000, interval: 10 };

/** Counts clicks, and the bonus points that a timer finds in `bonus`. */
function counter(bonus: number[] = []): Streams {
  const app = new Streams("counter");
  const totals = store("totals", { key: string(), value: json<number>() });
  app
    .stream(clicks)
    .process<string, number, { totals: typeof totals }>("count", {
      stores: { totals },
      open: ({ stores, forward, every }) => {
        const add = (points: number): void => {
          const total = (stores.totals.get("ann") ?? 0) + points;
          stores.totals.set("ann", total);
          forward("ann", total);
        };
        every({ everyMs: 10, clock: "wall" }, () => bonus.splice(0).forEach(add));
        return () => add(1);
      },
    })
    .to(counts);
  return app;
}

class Fixture implements AsyncDisposable {
  readonly cluster: Cluster;

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  static async open(): Promise<Fixture> {
    const cluster = await Cluster.start({ brokers: 1 });
    for (const each of [clicks, counts]) await cluster.createTopic(each, { partitions: 1 });
    return new Fixture(cluster);
  }

  /** An instance without any local state. */
  start(env: ClientEnv, options: Partial<StreamsOptions>, app: Streams = counter()): RunningStreams {
    const { bootstrap } = this.cluster;
    const settings = readStreamsOptions("start", { bootstrap, commitIntervalMs: 20, ...options });
    return new RunningStreams(env, memoryDisks(), app, settings);
  }

  async click(): Promise<void> {
    await this.cluster.producer().send({ topic: clicks, key: "ann", value: "click" });
  }

  /** The committed results, once there are `count`. */
  async results(count: number): Promise<{ value: number; offset: number }[]> {
    await using consumer = this.cluster.consumer({ isolation: "readCommitted", topics: [counts] });
    await consumer.assign([{ topic: counts }]);
    const found = [];
    for await (const { value, offset } of consumer) if (found.push({ value, offset }) === count) break;
    return found;
  }

  async totals(count: number): Promise<number[]> {
    return (await this.results(count)).map(({ value }) => value);
  }

  /** Runs an instance until it has committed one click. */
  async countOneClick(): Promise<void> {
    await using _running = this.start(realClientEnv(), {});
    await this.click();
    await this.results(1);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.stop();
  }
}

describe.concurrent("an application", { timeout: 30_000 }, () => {
  it.for(["exactlyOnce", "atLeastOnce"] as const)(
    "restores changes behind an old end, %s",
    async (guarantee) => {
      await using fixture = await Fixture.open();
      const bonus: number[] = [];
      await using first = fixture.start(realClientEnv(), { guarantee }, counter(bonus));
      await fixture.click();
      await fixture.results(1);
      // This change is committed without a new input offset.
      bonus.push(10);
      await fixture.results(2);
      await first.close();
      const admin = fixture.cluster.admin();
      const ends = await admin.listOffsets({ topic: changelog, at: "latest" });
      const [committed] = await admin.listGroupOffsets("counter");
      // A transaction marker follows the last change.
      expect(Object.values(JSON.parse(committed!.metadata).c ?? {})).toEqual([ends[0]!.offset - 1]);

      const leaders = new DeposedLeaders();
      leaders.reportsOldEnds = true;
      await using _second = fixture.start(leaders.env, { guarantee });
      await fixture.click();
      await vi.waitFor(() => expect(leaders.oldEndsReported).toBeGreaterThan(0), pollOptions);
      leaders.release();
      expect(await fixture.totals(3)).toEqual([1, 11, 12]);
    },
  );

  it("ends with an error if a changelog stays shorter than what was committed", async () => {
    await using fixture = await Fixture.open();
    await fixture.countOneClick();
    const leaders = new DeposedLeaders();
    leaders.reportsOldEnds = true;
    const { clock } = leaders.env;
    const hurried: ClientEnv["clock"] = {
      wallMs: () => clock.wallMs(),
      monotonicMs: () => clock.monotonicMs(),
      endOfTurn: (run) => clock.endOfTurn(run),
      after: (delayMs, run) => clock.after(delayMs === 250 ? 0 : delayMs, run),
    };
    const running = fixture.start({ ...leaders.env, clock: hurried }, {});
    await expect(running.ended).rejects.toMatchObject({
      code: "STATE_UNUSABLE",
      message: expect.stringContaining(`${changelog}-0 ends at offset 0, but changes up to offset 1 were`),
    });
  });

  it("refuses to start if its changelog was deleted", async () => {
    await using fixture = await Fixture.open();
    await fixture.countOneClick();
    await fixture.cluster.admin().deleteTopics([changelog]);
    await expect(fixture.start(realClientEnv(), {}).ended).rejects.toMatchObject({
      code: "STATE_UNUSABLE",
      message: expect.stringContaining(changelog),
    });
  });

  it("aborts a commit that was waiting for its writes when the group took its tasks", async () => {
    await using fixture = await Fixture.open();
    const leaders = new DeposedLeaders();
    await using running = fixture.start(leaders.env, { guarantee: "exactlyOnce" });
    await running.started();
    // The first commit writes positions, which must not be what is held.
    await fixture.click();
    await fixture.results(1);
    leaders.hold("Produce");
    await fixture.click();
    await vi.waitFor(() => expect(leaders.isHolding("Produce")).toBe(true), pollOptions);
    const admin = fixture.cluster.admin();
    const describeGroup = async () => (await admin.describeGroups(["counter"]))[0]!;
    const { memberId } = (await describeGroup()).members[0]!;
    await admin.removeGroupMembers("counter", { members: [{ memberId }] });
    const hasRejoined = { state: "Stable", members: [expect.anything()] };
    await vi.waitFor(async () => expect(await describeGroup()).toMatchObject(hasRejoined), pollOptions);
    leaders.release();
    // The first result and the aborted one, each with its marker, come before it.
    expect((await fixture.results(2))[1]).toEqual({ value: 2, offset: 4 });
  });
});
