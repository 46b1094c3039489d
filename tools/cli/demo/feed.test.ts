// test: the demo's producer finishes its input, and every wait for it ends, whatever the brokers answer.
import { describe, expect, it } from "vitest";
import type { Producer } from "../../../client/index.ts";
import { Cluster } from "../../../testing/cluster.ts";
import { anyEventTime } from "./failover.ts";
import { Deliveries, startFeed } from "./feed.ts";

const source = Array.from({ length: 20 }, (_, number) => ({ number, key: "k", value: "v", timestamp: 1 }));

function fed(respond: (number: number) => Error | null) {
  const deliveries = new Deliveries();
  let next = 0;
  const enqueue: Producer["enqueue"] = (_record, onDelivered) => {
    const error = respond(next++);
    queueMicrotask(() => onDelivered!(error, error === null ? delivery : null));
    return undefined;
  };
  const delivery = { topic: "t", partition: 0, offset: 0, timestamp: 1 };
  const producer = { enqueue } as Producer;
  const feed = startFeed({ producer, source, topic: "t", deliveries, perSecond: 1e6, heldBack: 5 });
  return { feed, deliveries };
}

it("holds back the last records until they are released", async () => {
  const { feed, deliveries } = fed(() => null);
  await feed.until(() => deliveries.acknowledged.size === 15);
  expect(deliveries.sent).toBe(15);
  feed.release();
  await feed.done;
  expect(deliveries.sent).toBe(20);
});

it("says at once which record was refused, and why", async () => {
  const { feed, deliveries } = fed((number) => (number === 3 ? new Error("too late") : null));
  const wait = feed.until(() => deliveries.acknowledged.size === 15);
  await expect(wait).rejects.toThrow("record 3 of the input was refused: too late");
});

it("has a topic that takes records of next year, and keeps those of 2001", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("demo", { configs: anyEventTime });
  await cluster.createTopic("plain");
  const old = Date.parse("2001-01-01");
  const later = Date.now() + 400 * 86_400_000;
  const producer = cluster.producer();
  for (const timestamp of [old, later])
    expect(await producer.send({ topic: "demo", value: "x", timestamp })).toMatchObject({ timestamp });
  await expect(producer.send({ topic: "plain", value: "x", timestamp: later })).rejects.toThrow();
});

describe("deliveries", () => {
  it("measures the longest wait between answers", () => {
    const deliveries = new Deliveries();
    for (let n = 0; n < 4; n++) deliveries.noteSent(100);
    deliveries.noteAcknowledged(0, 110);
    deliveries.noteAcknowledged(1, 500);
    deliveries.noteAcknowledged(2, 510);
    expect(deliveries.longestGap()).toEqual({ ms: 390, endedMs: 500 });
    expect(deliveries.inFlight()).toBe(1);
  });

  it("does not count time in which nothing was in flight", () => {
    const deliveries = new Deliveries();
    deliveries.noteSent(0);
    deliveries.noteAcknowledged(0, 5);
    deliveries.noteSent(10_000);
    deliveries.noteAcknowledged(1, 10_007);
    expect(deliveries.longestGap().ms).toBe(7);
  });
});
