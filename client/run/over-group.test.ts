// test: runs of two members of a group, from the first record to the dead-letter topic: the second one joins,
// the first one leaves, and every record is processed or moved, and committed.
import { describe, expect, it } from "vitest";
import { GroupFixture, type Protocol } from "../../test/support/fakes/group-fixture.ts";
import { deadLetter, retry, retryTopics } from "./failure-policy.ts";

const partitions = [0, 1, 2, 3];
const protocols: Protocol[] = ["classic", "consumer"];

describe.each(protocols)("a run in a group of the %s protocol", (protocol) => {
  it("processes or moves every record while members join and leave", { timeout: 60_000 }, async () => {
    const fixture = new GroupFixture(protocol, { partitions: partitions.length });
    const { clock } = fixture.cluster.client;
    const seen: string[] = [];
    const letters = (): number => {
      const { topics } = fixture.cluster;
      return topics.has("t-dlq") ? fixture.cluster.log("t-dlq", 2).records().length : 0;
    };
    const committed = (topic: string): number[] =>
      partitions.map((partition) => fixture.groups.committed("g", topic, partition));
    const write = (count: number): void => {
      for (const partition of partitions) fixture.write("t", partition, count);
    };
    const start = (id: string) => {
      const consumer = fixture.make();
      const running = consumer.subscribe(["t"]).then(() =>
        consumer.run({
          order: "key",
          graceMs: 200,
          closeTimeoutMs: 1_000,
          onError: retry({ attempts: 2, backoffMs: 10 })
            .orElse(retryTopics({ delaysMs: [2_000] }))
            .orElse(deadLetter()),
          eachRecord: async (record, { attempt, origin }) => {
            seen.push(`${id} ${record.topic} ${record.partition} ${record.offset} ${attempt}`);
            await new Promise<void>((resolve) => void clock.after(5, resolve));
            if (origin.partition === 1 && attempt < 3) throw new Error("later");
            if (origin.partition === 2) throw new Error("never");
          },
        }),
      );
      return { consumer, running };
    };

    write(5);
    const one = start("one");
    await fixture.until(() => letters() === 5);
    await fixture.until(() => committed("t").join() === "5,5,5,5");
    await fixture.until(() => committed("t-retry-1").slice(1, 3).join() === "5,5");
    const two = start("two");
    await fixture.until(() => [one, two].every(({ consumer }) => consumer.assignment().length === 4));
    write(5);
    await fixture.until(() => letters() === 10 && committed("t").join() === "10,10,10,10");
    expect(seen.some((one) => one.startsWith("two"))).toBe(true);
    await fixture.world.run(one.consumer.close());
    await fixture.world.run(one.running);
    write(2);
    await fixture.until(() => letters() === 12 && committed("t").join() === "12,12,12,12");
    // Only handlers failed, so no call was repeated.
    expect(new Set(seen.map((one) => one.slice(4))).size).toBe(seen.length);
    await fixture.world.run(two.consumer.close());
    await fixture.world.run(two.running);
    await fixture.close();
  });

  it("leaves unprocessed records to the next reader when it is stopped", async () => {
    const fixture = new GroupFixture(protocol, { partitions: 1 });
    const consumer = fixture.make();
    const stop = new AbortController();
    const handled: number[] = [];
    await fixture.world.run(consumer.subscribe(["t"]));
    fixture.write("t", 0, 6);
    const running = consumer.run({
      signal: stop.signal,
      graceMs: 50,
      closeTimeoutMs: 100,
      eachRecord: async ({ offset }) => {
        if (offset === 3) await new Promise(() => {});
        handled.push(offset);
      },
    });
    await fixture.until(() => handled.length === 3);
    stop.abort();
    await fixture.world.run(running);
    const again: number[] = [];
    const reading = (async () => {
      for await (const { offset } of consumer) again.push(offset);
    })();
    await fixture.until(() => again.length === 3);
    expect([handled, again]).toEqual([
      [0, 1, 2],
      [3, 4, 5],
    ]);
    await fixture.world.run(consumer.close());
    await fixture.world.run(reading);
    await fixture.close();
  });
});
