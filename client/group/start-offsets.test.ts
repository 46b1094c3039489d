// test: where a group with offsetReset "latest" begins: at the log end of partitions that existed when it
// started, and at the first record of partitions that were added later.
import { describe, expect, it } from "vitest";
import { GroupStage, type Protocol, type Reading } from "../../test/support/fakes/group-fixture.ts";
import type { BrokerPattern } from "./group-options.ts";

const minuteMs = 60_000;

class LatestStage extends GroupStage {
  constructor(protocol: Protocol, partitions = 2) {
    super(protocol, { partitions });
    for (let partition = 0; partition < partitions; partition++) this.writeNow("t", partition, 3, -600);
  }

  begin(subscribe: readonly string[] | RegExp | BrokerPattern = ["t"], autoCommit = true): Reading {
    return this.read({ offsetReset: "latest", subscribe, autoCommit });
  }

  writeNow(topic: string, partition: number, count = 1, minutes = 0): void {
    this.write(topic, partition, count, this.cluster.client.clock.wallMs() + minutes * minuteMs);
  }

  /** Creates or recreates a topic with one record, whose timestamp is ancient. */
  create(topic: string): void {
    this.cluster.topics.delete(topic);
    this.cluster.addTopic(topic, 1);
    this.write(topic);
  }

  async runOnce(subscribe: readonly string[] | RegExp | BrokerPattern): Promise<void> {
    const one = this.begin(subscribe);
    await this.settled([one]);
    await this.world.run(one.consumer.close());
  }

  /** Of partition 0 of "t". */
  storedMetadata(): string {
    const [topic] = this.groups.shard.offsets.fetch("g", [{ name: "t", partitionIndexes: [0] }]);
    return topic!.partitions[0]!.metadata ?? "";
  }

  warnings(): string[] {
    const lines = this.world.logs.tail(2_000).split("\n");
    return lines.filter((line) => line.includes(" client warn "));
  }

  /** Waits until each member has a position in all of its partitions. */
  async settled(readings: readonly Reading[], topic = "t"): Promise<void> {
    await this.until(
      () =>
        this.isDivided(readings, topic) &&
        readings.every(({ consumer }) => consumer.lag().every(({ position }) => position >= 0)),
    );
  }

  async seen(readings: readonly Reading[], expected: readonly string[]): Promise<void> {
    const all = (): string[] => readings.flatMap(({ seen }) => seen).sort();
    await this.until(() => all().length >= expected.length);
    // Records that should not be read would arrive in this time.
    await this.world.runFor(3_000);
    expect(all()).toEqual(expected);
  }
}

describe.each(["classic", "consumer"] as const)(
  "a group that begins at the end (%s protocol)",
  (protocol) => {
    it.each([true, false])(
      "reads added partitions from their first record (autoCommit %s)",
      async (isAuto) => {
        const stage = new LatestStage(protocol);
        const one = stage.begin(["t"], isAuto);
        await stage.settled([one]);
        stage.cluster.addPartitions("t", 1);
        // The timestamps of records do not show when the partition was created.
        stage.write("t", 2, 2);
        await stage.settled([one]);
        stage.writeNow("t", 0);
        await stage.seen([one], ["t 0 3", "t 2 0", "t 2 1"]);
        await stage.close();
      },
    );

    it("reads a topic that was created after the subscription from its first record", async () => {
      const stage = new LatestStage(protocol);
      const one = stage.begin(["t", "later"]);
      await stage.settled([one]);
      stage.cluster.addTopic("later", 1);
      stage.write("later", 0, 2);
      await stage.seen([one], ["later 0 0", "later 0 1"]);
      await stage.close();
    });

    it("reads new topics of a pattern from their first record, and old ones from the end", async () => {
      const patterns = [/^t/, ...(protocol === "consumer" ? [{ re2: "t.*" }] : [])];
      for (const pattern of patterns) {
        const stage = new LatestStage(protocol);
        const one = stage.begin(pattern);
        await stage.settled([one]);
        stage.cluster.addTopic("t-new", 1);
        stage.write("t-new", 0, 2);
        await stage.seen([one], ["t-new 0 0", "t-new 0 1"]);
        await stage.close();
      }
    });

    it("reads a topic that was deleted and created again from its first record", async () => {
      const stage = new LatestStage(protocol);
      const one = stage.begin();
      await stage.settled([one]);
      stage.cluster.topics.delete("t");
      await stage.until(() => one.consumer.assignment().length === 0);
      stage.cluster.addTopic("t", 2);
      stage.write("t", 0, 2);
      await stage.seen([one], ["t 0 0", "t 0 1"]);
      await stage.close();
    });

    it("reads partitions that were added during its restart from their first record", async () => {
      const stage = new LatestStage(protocol);
      const before = stage.begin();
      await stage.settled([before]);
      stage.cluster.addPartitions("t", 1);
      stage.writeNow("t", 2, 2);
      // The group goes on reading the other partitions, past the time of the new records.
      stage.writeNow("t", 0);
      await stage.until(() => before.seen.includes("t 0 3"));
      if (!before.seen.includes("t 2 0")) await stage.world.run(before.consumer.close());
      const after = stage.begin();
      await stage.seen([before, after], ["t 0 3", "t 2 0", "t 2 1"]);
      await stage.close();
    });

    it("reads partitions that were added in hours of downtime from their first record", async () => {
      const stage = new LatestStage(protocol);
      const before = stage.begin();
      await stage.settled([before]);
      stage.writeNow("t", 0, 1, -300);
      await stage.until(() => before.seen.length === 1);
      await stage.world.run(before.consumer.close());
      stage.cluster.addPartitions("t", 2);
      stage.writeNow("t", 2, 1, -200);
      stage.writeNow("t", 3, 1, -100);
      stage.writeNow("t", 1, 1, -50);
      const after = stage.begin();
      await stage.seen([before, after], ["t 0 3", "t 1 3", "t 2 0", "t 3 0"]);
      await stage.close();
    });

    it("reads partitions that were added while a member joined from their first record", async () => {
      const stage = new LatestStage(protocol);
      const one = stage.begin();
      await stage.settled([one]);
      stage.cluster.addPartitions("t", 2);
      stage.writeNow("t", 2, 1);
      stage.writeNow("t", 3, 1);
      const two = stage.begin();
      await stage.settled([one, two]);
      await stage.seen([one, two], ["t 2 0", "t 3 0"]);
      await stage.close();
    });

    it("starts at the end of a new topic that existed when its members started together", async () => {
      const stage = new LatestStage(protocol);
      stage.cluster.addTopic("new", 4);
      for (const partition of [0, 1, 2, 3]) stage.writeNow("new", partition, 2);
      // The second member looks up its log ends after the first has committed its own.
      let asked = 0;
      stage.cluster.fault = ({ api }) =>
        api === "ListOffsets" && ++asked === 2 ? { kind: "delay", ms: 500 } : null;
      const members = [stage.begin(["new"]), stage.begin(["new"])];
      await stage.settled(members, "new");
      for (const partition of [0, 3]) stage.writeNow("new", partition);
      await stage.seen(members, ["new 0 2", "new 3 2"]);
      await stage.close();
    });

    it("starts at the end of an old partition that the group never committed", async () => {
      const stage = new LatestStage(protocol);
      const before = stage.begin(["t"], false);
      await stage.settled([before]);
      await stage.world.run(before.consumer.commit([{ topic: "t", partition: 0, offset: 3 }]));
      await stage.world.run(before.consumer.close());
      stage.writeNow("t", 1);
      const one = stage.begin();
      await stage.settled([one]);
      stage.writeNow("t", 1);
      await stage.seen([one], ["t 1 4"]);
      expect(stage.warnings()).toMatchObject([expect.stringContaining("skipping existing records")]);
      await stage.close();
    });

    it("takes the highest committed partition for the last old one if another client committed", async () => {
      const stage = new LatestStage(protocol, 3);
      stage.groups.commit("g", "t", 1, 3);
      await stage.seen([stage.begin()], ["t 2 0", "t 2 1", "t 2 2"]);
      await stage.close();
    });

    it("reads a topic that matches the pattern and has no offsets if another client committed", async () => {
      const stage = new LatestStage(protocol, 1);
      stage.groups.commit("g", "t", 0, 3);
      stage.create("t-new");
      await stage.seen([stage.begin(/^t/)], ["t-new 0 0"]);
      await stage.close();
    });

    const subscriptions = [
      ["t", "t-new", "t-again"],
      /^t/,
      ...(protocol === "consumer" ? [{ re2: "t.*" }] : []),
    ];
    it.each(subscriptions.map((one) => [one]))(
      "reads all that came into being while it was stopped: %o",
      async (subscription) => {
        const stage = new LatestStage(protocol);
        stage.create("t-again");
        await stage.runOnce(subscription);
        stage.cluster.addPartitions("t", 1);
        stage.write("t", 2);
        stage.create("t-new");
        stage.create("t-again");
        await stage.world.runFor(20 * minuteMs);
        await stage.seen([stage.begin(subscription)], ["t 2 0", "t-again 0 0", "t-new 0 0"]);
        expect(stage.warnings()).toEqual([]);
        await stage.close();
      },
    );

    it.each([[["t", "u"]], [/^[tu]/]])("skips an old topic that %o adds, with one warning", async (wider) => {
      const stage = new LatestStage(protocol);
      stage.cluster.addTopic("u", 3);
      await stage.runOnce(/^t/);
      for (const partition of [0, 1, 2]) stage.writeNow("u", partition, 2);
      const one = stage.begin(wider);
      await stage.settled([one], "u");
      await stage.seen([one], []);
      expect(stage.warnings()).toMatchObject([expect.stringMatching(/skipping existing.*records\W+6/)]);
      await stage.close();
    });

    it("remembers a change of the subscription although no offset has moved", async () => {
      const stage = new LatestStage(protocol);
      await stage.runOnce(["t"]);
      await stage.runOnce(["t", "later"]);
      stage.create("later");
      await stage.seen([stage.begin(["t", "later"])], ["later 0 0"]);
      await stage.close();
    });

    it("tells new topics from old ones if a mark has no room for all", async () => {
      const stage = new LatestStage(protocol);
      for (let n = 0; n < 60; n++) stage.create(`t${n}`);
      await stage.runOnce(/^t/);
      stage.create("t-new");
      stage.create("t30");
      await stage.seen([stage.begin(/^t/)], ["t-new 0 0", "t30 0 0"]);
      expect(stage.storedMetadata().length).toBeLessThan(600);
      await stage.close();
    });

    it("reports that it skips a recreated topic that took all its offsets with it", async () => {
      const stage = new LatestStage(protocol);
      await stage.runOnce(["t"]);
      stage.create("t");
      const one = stage.begin();
      await stage.seen([one], []);
      expect(one.events.filter(({ kind }) => kind === "startedAtEnd")).toMatchObject([
        { partitions: [{ topic: "t", partition: 0, offset: 1, skipped: 1 }] },
      ]);
      await stage.close();
    });

    it("warns about skipped records if offsetReset was not set", async () => {
      const stage = new LatestStage(protocol);
      await stage.settled([stage.read({ offsetReset: undefined as never })]);
      await stage.world.runFor(100);
      expect(stage.warnings()).toHaveLength(1);
      await stage.close();
    });

    it("does not use an offset whose mark names an earlier topic, unless it was mirrored", async () => {
      for (const isMirrored of [false, true]) {
        const stage = new LatestStage(protocol, 1);
        await stage.runOnce(["t"]);
        const mark = stage.storedMetadata();
        stage.create("t");
        stage.write("t", 0, 3);
        stage.groups.commit("g", "t", 0, 3, isMirrored ? mark.replace(/ \w+/, " other") : mark);
        await stage.seen([stage.begin()], isMirrored ? ["t 0 3"] : ["t 0 0", "t 0 1", "t 0 2", "t 0 3"]);
        await stage.close();
      }
    });

    it("hides its marks, keeps the application's metadata, and commits nothing unasked", async () => {
      const stage = new LatestStage(protocol, 1);
      const { consumer } = stage.begin(["t"], false);
      await stage.world.runFor(5_000);
      expect(stage.cluster.count("OffsetCommit")).toBe(0);
      await stage.world.run(consumer.commit());
      expect(stage.storedMetadata()).not.toBe("");
      expect(await stage.world.run(consumer.committed())).toMatchObject([{ offset: 3, metadata: "" }]);
      await stage.world.run(consumer.commit([{ topic: "t", partition: 0, offset: 3, metadata: "mine" }]));
      await stage.world.run(consumer.close());
      await stage.runOnce(["t"]);
      expect(stage.storedMetadata()).toBe("mine");
    });

    it("starts at the end of a topic that it subscribes to later", async () => {
      const stage = new LatestStage(protocol);
      stage.cluster.addTopic("u", 1);
      stage.writeNow("u", 0, 2, -400);
      const one = stage.begin();
      await stage.settled([one]);
      await stage.world.run(one.consumer.subscribe(["t", "u"]));
      await stage.settled([one], "u");
      stage.writeNow("u", 0);
      await stage.seen([one], ["u 0 2"]);
      await stage.close();
    });

    it("commits its start offset at once", async () => {
      const stage = new LatestStage(protocol, 1);
      const one = stage.begin();
      await stage.settled([one]);
      await stage.until(() => stage.groups.committed("g", "t", 0) === 3);
      expect(stage.cluster.count("OffsetCommit")).toBe(1);
      await stage.close();
    });
  },
);
