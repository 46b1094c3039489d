// test: retry and dead-letter topics with patterns, several groups and large records, against a real broker.
import { expect, it, vi } from "vitest";
import type { ConsumerRecord } from "../../client/consumer/consumer-record.ts";
import { deadLetter, retryTopics } from "../../client/run/failure-policy.ts";
import { runPipeline } from "../../client/run/pipeline.ts";
import { Shop, textOf } from "./shop-fixture.ts";

/** Notes where it was called, and fails for values that begin with "bad". */
function handlerOf(seen: string[]): (record: ConsumerRecord) => void {
  return ({ topic, value }) => {
    seen.push(`${topic} ${textOf(value).slice(0, 4)}`);
    if (textOf(value).startsWith("bad")) throw new Error("no price");
  };
}

it.each([[["orders"]], [/^orders/]])("two groups on %s handle only their own failures", async (topics) => {
  const shop = await Shop.open(["bad"]);
  const billing: string[] = [];
  const shipping: string[] = [];
  const onError = retryTopics({ delaysMs: [100] }).orElse(deadLetter());
  await shop.run(() => ({ eachRecord: handlerOf(billing), onError }), {}, topics);
  const eachRecord = ({ topic }: ConsumerRecord): unknown => shipping.push(topic);
  await shop.run(() => ({ eachRecord, onError }), { groupId: "shipping" }, topics);
  await shop.pass(20_000);
  expect([billing, shipping]).toEqual([["orders bad", "orders-retry-1 bad"], ["orders"]]);
  const names = (await shop.cluster.run(shop.cluster.admin.listTopics())).map(({ name }) => name);
  expect(names.filter((name) => name.startsWith("orders"))).toEqual([
    "orders",
    "orders-dlq",
    "orders-retry-1",
  ]);
});

it("a run waits for a topic that does not exist yet", async () => {
  const shop = await Shop.open(null);
  await shop.run(() => ({ eachRecord: handlerOf([]), onError: deadLetter() }));
  await shop.create("orders", ["bad"]);
  await shop.pass(3_000);
  expect([shop.errors, await shop.read("orders-dlq")]).toEqual([[], ["bad"]]);
});

it.each([
  ["run", "new"],
  ["run", "small"],
  ["pipeline", "new"],
  ["pipeline", "small"],
])("a %s moves a record of 2 MB to a %s dead-letter topic", async (way, deadLetterTopic) => {
  const shop = await Shop.open(["bad".padEnd(2_000_000, "x"), "next"]);
  if (deadLetterTopic === "small") await shop.create("orders-dlq", [], 1_000_000);
  const seen: string[] = [];
  const options = { eachRecord: handlerOf(seen), onError: deadLetter() };
  const { env, bootstrap } = shop.cluster;
  if (way === "run") await shop.run(() => options);
  else {
    const pipeline = runPipeline(env, { bootstrap, groupId: "billing", from: ["orders"], ...options });
    pipeline.catch((error: Error) => shop.errors.push(error));
  }
  await shop.pass(5_000);
  expect([shop.errors, seen.at(-1)]).toEqual([[], "orders next"]);
  expect((await shop.read("orders-dlq")).map(({ length }) => length)).toEqual([2_000_000]);
});

it("a run without retry topics does not read those of the run before it", async () => {
  const shop = await Shop.open([]);
  const stop = new AbortController();
  const onError = retryTopics({ delaysMs: [100] });
  const consumer = await shop.run(() => ({ eachRecord: () => {}, onError, signal: stop.signal }));
  stop.abort();
  await shop.write("orders-retry-1", ["a"]);
  await shop.write("orders", ["b"]);
  const seen: string[] = [];
  void consumer.run({ eachRecord: handlerOf(seen) });
  await shop.pass(3_000);
  expect([seen, consumer.assignment()]).toEqual([["orders b"], [{ topic: "orders", partition: 0 }]]);
});

it("a pipeline creates its dead-letter topic again", async () => {
  const shop = await Shop.open(["bad1"]);
  const { env, bootstrap, admin } = shop.cluster;
  const options = { groupId: "billing", from: ["orders"], eachRecord: handlerOf([]), onError: deadLetter() };
  runPipeline(env, { bootstrap, ...options }).catch((error: Error) => shop.errors.push(error));
  await shop.pass(3_000);
  await shop.cluster.run(admin.deleteTopics(["orders-dlq"]));
  await shop.write("orders", ["bad2"]);
  await shop.pass(20_000);
  expect([shop.errors, await shop.read("orders-dlq")]).toEqual([[], ["bad2"]]);
});

it.each([
  ["without its second delay", "billing", retryTopics({ delaysMs: [100] }), ["orders-retry-2"]],
  ["without the stage", "billing", deadLetter(), ["orders-retry-2"]],
  ["with other names", "billing", retryTopics({ delaysMs: [100, 100], name: renamed }), ["orders-retry-2"]],
  ["with the same policy", "billing", retryTopics({ delaysMs: [100, 600_000] }), []],
  ["of a group that has no retries there", "shipping", deadLetter(), []],
])("a run %s warns of exactly the retries that it strands", async (_how, groupId, onError, stranded) => {
  const shop = await Shop.open(["bad"]);
  const former = retryTopics({ delaysMs: [100, 600_000] });
  const shipping = await shop.run(() => ({ eachRecord: () => {}, onError: former }), { groupId: "shipping" });
  await shop.cluster.run(shipping.commit().then(() => shipping.close()));
  const billing = await shop.run(() => ({ eachRecord: handlerOf([]), onError: former }), {
    autoCommit: true,
  });
  await shop.cluster.run(billing.close());
  using warn = vi.spyOn(shop.cluster.env.log, "warn");
  await shop.run(() => ({ eachRecord: () => {}, onError }), { groupId });
  const warnings = warn.mock.calls.filter(([, text]) => text.includes("has retries"));
  expect([shop.errors, warnings.map(([facts]) => facts.topic)]).toEqual([[], stranded]);
});

function renamed(topic: string, level: number): string {
  return `again.${level}.${topic}`;
}

it.each([
  ["other names", retryTopics({ delaysMs: [3_600_000], name: renamed }), "again.1.orders"],
  ["only dead letters", deadLetter(), "orders-dlq"],
])("the consumer's next run, with %s, leaves the former retry topic alone", async (_how, onError, added) => {
  const shop = await Shop.open(["bad"]);
  const stop = new AbortController();
  const first = { eachRecord: handlerOf([]), onError: retryTopics({ delaysMs: [3_600_000] }) };
  const consumer = await shop.run(() => ({ ...first, signal: stop.signal }), { autoCommit: true });
  await shop.pass(15_000);
  stop.abort();
  await shop.pass(1_000);
  const seen: string[] = [];
  void consumer.run({ eachRecord: handlerOf(seen), onError });
  await shop.pass(15_000);
  const names = (await shop.cluster.run(shop.cluster.admin.listTopics())).map(({ name }) => name);
  expect([seen, names.filter((name) => name.includes("orders")).sort()]).toEqual([
    [],
    [added, "orders", "orders-retry-1"].sort(),
  ]);
});
