// test: an application stops before it misses equal keys that other partitioners have placed, and only then.
import { describe, expect, it } from "vitest";
import { murmur2 } from "../../../client/core.ts";
import { string, topic } from "../../../client/index.ts";
import { planApplicationReset, resetApplication } from "../../../streams/inspect/reset.ts";
import { applicationId, type Define, input, keys, output, VirtualFixture } from "./virtual-fixture.ts";

const names = topic("names", { key: string(), value: string() });
const join = (): string => "joined";

/** Each key is `shift` partitions away from where the default partitioner puts it. */
const placed = (shift: number, count = 40, partitions = 4) =>
  keys(count).map(({ key }) => ({
    key,
    partition: ((murmur2(Buffer.from(key)) & 0x7fffffff) + shift) % partitions,
  }));

async function setUp(partitions = 4) {
  const fixture = await VirtualFixture.open(4);
  const { brokers } = fixture;
  const { admin } = brokers;
  const configs = { "cleanup.policy": "compact" };
  await brokers.run(admin.createTopics([{ name: names.name, partitions, configs }]));
  const results = async (): Promise<number> => {
    const ends = await brokers.run(admin.listOffsets({ topic: output.name, at: "latest" }));
    return ends.reduce((sum, { offset }) => sum + offset, 0);
  };
  const failureOf = async (define: Define): Promise<string> => {
    const { eventsOf } = await fixture.start("a", define);
    await fixture.until(() => eventsOf("failed").length > 0);
    return eventsOf("failed")[0]!.error.message;
  };
  /** Returns the warnings. */
  const expectResults = async (define: Define, count: number): Promise<string[]> => {
    const { running, eventsOf, logged } = await fixture.start("a", define);
    await fixture.until(async () => (await results()) >= count || eventsOf("failed").length > 0);
    await brokers.run(running.close());
    expect([await results(), ...eventsOf("failed")]).toEqual([count]);
    return logged;
  };
  const reset = async (): Promise<void> => {
    const access = { env: brokers.env, admin, connection: { bootstrap: brokers.bootstrap } } as never;
    await brokers.run(
      planApplicationReset(access, applicationId).then((plan) => resetApplication(access, plan)),
    );
  };
  return { fixture, failureOf, expectResults, reset, results };
}

const lookup: Define = (app) => app.stream(input).join(app.table(names), join).to(output);

describe("a join stops, with a remedy that works,", () => {
  it("if its stream is placed differently, also when the table is not read again", async () => {
    const { fixture, failureOf, expectResults } = await setUp();
    await fixture.send(placed(0), names);
    await fixture.send(placed(0, 1));
    await expectResults(lookup, 1);
    await fixture.send(placed(1));
    for (const _restart of [1, 2])
      expect(await failureOf(lookup)).toMatch(
        /default partitioner.*repartition\("..."\) to the stream of input/,
      );
    expect(await fixture.committed()).toBe(1);
    await expectResults(
      (app) => app.stream(input).repartition("moved").join(app.table(names), join).to(output),
      41,
    );
  });

  it.for([false, true])("if its table is; the stream is repartitioned: %s", async (isMoved) => {
    const { fixture, failureOf, expectResults, reset, results } = await setUp();
    await fixture.send(placed(1), names);
    await fixture.brokers.world.runFor(10);
    await fixture.send(placed(0));
    const define =
      (isFixed: boolean): Define =>
      (app) => {
        const stream = isMoved ? app.stream(input).repartition("orders") : app.stream(input);
        const table = isFixed
          ? app.table(names).toStream().repartition("moved").toTable("moved-names")
          : app.table(names);
        stream.join(table, join).to(output);
      };
    expect(await failureOf(define(false))).toMatch(/toTable\("..."\) to the table of names, and reset/);
    expect(await results()).toBe(0);
    await reset();
    await expectResults(define(true), 40);
  });
});

it.for([false, true])("a join stops if its misplaced table came first; restarted: %s", async (restarts) => {
  const { fixture, failureOf, results } = await setUp();
  await fixture.send(placed(1), names);
  const { running, eventsOf } = await fixture.start("a", lookup);
  await fixture.brokers.world.runFor(30_000);
  if (restarts) await fixture.brokers.run(running.close());
  await fixture.send(placed(0));
  if (!restarts) await fixture.until(() => eventsOf("failed").length > 0);
  const message = restarts ? await failureOf(lookup) : eventsOf("failed")[0]!.error.message;
  expect(message).toMatch(/a producer of names does not .* to the table of names/);
  expect([await results(), await fixture.committed()]).toEqual([0, 0]);
});

it.for([
  ["a new producer misplaces the stream", placed(1)],
  ["the stream reaches the table's misplaced keys", placed(0, 60).slice(40)],
] as const)("keys that have met do not vouch for later ones: %s", async ([, later]) => {
  const { fixture, results } = await setUp();
  await fixture.send([...placed(0), ...placed(1, 60).slice(40)], names);
  const { eventsOf } = await fixture.start("a", lookup);
  await fixture.brokers.world.runFor(10_000);
  for (let round = 1; round <= 6; round++) {
    await fixture.send(placed(0));
    await fixture.until(async () => (await results()) === 40 * round);
  }
  for (let round = 0; round < 40; round++) await fixture.send(later);
  await fixture.until(() => eventsOf("failed").length > 0);
  expect(eventsOf("failed")[0]!.error.message).toContain("so they never meet");
});

it("an aggregate stops if merged topics of different sizes share a key", async () => {
  const { fixture, failureOf } = await setUp(3);
  await fixture.send(placed(0, 40, 3), names);
  await fixture.send(placed(0));
  const define: Define = (app) => app.stream([input, names]).groupByKey().count("counts");
  expect(await failureOf(define)).toMatch(/different numbers of partitions; add .repartition/);
});

it("a foreign-key join stops only for its right table", async () => {
  const { fixture, failureOf, expectResults } = await setUp();
  const define: Define = (app) =>
    app
      .table(input)
      .join(app.table(names), { name: "joined", foreignKey: () => "k0", join })
      .to(output);
  await fixture.send(placed(0, 1), names);
  await fixture.send(placed(1, 3));
  await expectResults(define, 3);
  await fixture.send(placed(1).slice(1), names);
  expect(await failureOf(define)).toContain("the table of names");
});

describe("a join continues", () => {
  it("in silence if both sides are placed alike", async () => {
    const { fixture, expectResults } = await setUp();
    await fixture.send(placed(1), names);
    await fixture.send(placed(1));
    expect(await expectResults(lookup, 40)).toEqual([]);
  });

  it("if a misplaced key has no partner", async () => {
    const { fixture, expectResults } = await setUp();
    await fixture.send(placed(0), names);
    await fixture.send([placed(1, 41).at(-1)!, ...placed(0)]);
    expect(await expectResults(lookup, 40)).toEqual([expect.stringContaining("input has keys in other")]);
  });

  it("if the table has outdated copies in other partitions", async () => {
    const { fixture, expectResults } = await setUp();
    await fixture.send([...placed(1), ...placed(0)], names);
    await fixture.send(placed(0));
    await expectResults(lookup, 40);
  });
});
