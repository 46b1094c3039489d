// test: the watermarks for which a lookup waits, from the offsets that upstream tasks have committed.
import { expect, it } from "vitest";
import { string, topic } from "../../client/core.ts";
import { StreamsDefinition } from "../dsl/definition.ts";
import { planFor } from "../plan/plan.ts";
import { epochName } from "../task/holds.ts";
import { highestMark } from "../task/stream-time.ts";
import { Flow } from "../topology/flow.ts";
import { encodeMetadata } from "./commit/commit-metadata.ts";
import { Positions, Watermarks } from "./watermarks.ts";

const finished = Number.POSITIVE_INFINITY;
const subscriptions = "app-homes-subscriptions-repartition";

/** `poll` returns the watermark behind the last link. Every partition is committed up to offset 5. */
function setUp(): (epoch: number, subscriptionsEnd: number) => number {
  const app = new StreamsDefinition("app");
  const named = (name: string) => topic(name, { key: string(), value: string() });
  const counts = app
    .table(named("people"))
    .join(app.table(named("cities")), { name: "homes", foreignKey: (city) => city, join: (city) => city })
    .groupBy("by-city", (city) => city, string())
    .count("counts");
  app.stream(named("visits")).join(counts, (visit) => visit);
  const plan = planFor(app, new Map(["people", "cities", "visits"].map((name) => [name, 1])));
  const settings = { canLag: () => true, isPartitioned: () => false, followsClock: false };
  const flow = new Flow(app.graph.topology.operators, settings);
  const watermarks = new Watermarks(plan, flow, [...flow.awaited.values()].flat(), "lookup");
  const partitions = watermarks.topics.map((name) => ({ topic: name, partition: 0, offset: 5 }));
  return (epoch, subscriptionsEnd) => {
    const operators = new Map([[highestMark + epochName, epoch]]);
    const metadata = encodeMetadata({ time: 0, operators }, {}, () => {});
    const ends = partitions.map((each) =>
      each.topic === subscriptions ? { ...each, offset: subscriptionsEnd } : each,
    );
    watermarks.advance(
      new Positions(partitions.map((each) => ({ ...each, metadata }))),
      ends,
      () => finished,
    );
    return watermarks.at(partitions.at(-1)!, finished);
  };
}

it("pass a whole chain of links in one poll, unless one of them has a backlog", () => {
  expect([setUp()(1, 5), setUp()(1, 6)]).toEqual([finished, -1]);
});

it("cover later subscriptions only if the join has lost its superseded values", () => {
  const poll = setUp();
  expect([poll(1, 5), poll(1, 6), poll(2, 6)]).toEqual([finished, finished, -1]);
});
