// test: slow synchronous functions leave heartbeats, commits and rebalances their turn, wherever they run.
import { describe, expect, it } from "vitest";
import { string, topic } from "../../../client/index.ts";
import { tumbling } from "../../../streams/index.ts";
import { type Define, input, keys, output, VirtualFixture } from "./virtual-fixture.ts";

/** Applies `slow` to each of the input's records, in different places. */
const topologies: Record<string, (app: Parameters<Define>[0], slow: <T>(value: T) => T) => unknown> = {
  "input records": (app, slow) => app.stream(input).mapValues(slow).to(output),
  "a codec": (app, slow) => {
    const { name, encode, decode } = string();
    const value = { name, encode, decode: (bytes: Uint8Array | null) => slow(decode(bytes)) };
    app
      .stream(topic(input.name, { key: string(), value }))
      .mapValues((text) => text)
      .to(output);
  },
  "cached updates": (app, slow) =>
    app.stream(input).groupByKey().count("counts").toStream().mapValues(slow).mapValues(String).to(output),
  "final results": (app, slow) =>
    app
      .stream(input)
      .groupByKey()
      .window(tumbling({ sizeMs: 1_000, graceMs: 0, emit: "final" }))
      .count("counts")
      .toStream()
      .peek(slow),
};

describe("a slow synchronous function", () => {
  it.each(Object.keys(topologies))("never makes the tasks restart: %s", async (name) => {
    const fixture = await VirtualFixture.open();
    await fixture.send([...keys(400, { timestamp: 1 }), { key: "last", timestamp: 5_000 }]);
    let calls = 0;
    const define: Define = (app, spend) =>
      topologies[name]!(app, (value) => {
        calls++;
        spend(40);
        return value;
      });
    const { logged } = await fixture.start("a", define, { guarantee: "exactlyOnce" });
    await fixture.untilCommitted(401);
    expect([calls, logged]).toEqual([name === "final results" ? 400 : 401, []]);
  });

  it("commits although each call takes a third of the transaction timeout", async () => {
    const fixture = await VirtualFixture.open();
    await fixture.send(keys(8));
    const define: Define = (app, spend) =>
      app
        .stream(input)
        .peek(() => spend(3_300))
        .to(output);
    const { logged } = await fixture.start("a", define, { guarantee: "exactlyOnce" });
    await fixture.untilCommitted(8);
    expect(logged).toEqual([]);
  });

  it("gets past the record at which it suddenly becomes very slow", async () => {
    const fixture = await VirtualFixture.open();
    await fixture.send([...keys(100), ...keys(10, { value: "slow" })]);
    const define: Define = (app, spend) => app.stream(input).peek((v) => spend(v === "slow" ? 4_000 : 0));
    const { eventsOf } = await fixture.start("a", define);
    await fixture.untilCommitted(110, 120_000);
    expect(eventsOf("restarted").length).toBeLessThan(2);
  });

  it("is timed from its first call, although idle tasks have had their turn before", async () => {
    const fixture = await VirtualFixture.open(6);
    await fixture.send(keys(12, { partition: 5 }));
    const define: Define = (app, spend) =>
      app
        .stream(input)
        .peek(() => spend(1_500))
        .to(output);
    const { logged } = await fixture.start("a", define, { guarantee: "exactlyOnce" });
    await fixture.untilCommitted(12);
    expect(logged).toEqual([]);
  });

  it("shares the time between a timer that is always due and the input", async () => {
    const fixture = await VirtualFixture.open();
    await fixture.send(keys(50));
    let ticks = 0;
    await fixture.start("a", (app, spend) =>
      app.stream(input).process("ticker", {
        open: ({ every }) => {
          every({ clock: "wall", everyMs: 10 }, () => spend(30 + 0 * ticks++));
          return () => spend(30);
        },
      }),
    );
    await fixture.untilCommitted(50);
    expect(ticks).toBeGreaterThan(20);
  });

  it("hands tasks over and closes in time, however many updates its backlog causes", async () => {
    const fixture = await VirtualFixture.open(2);
    await fixture.send(keys(3_000));
    const define: Define = (app, spend) =>
      app
        .stream(input)
        .groupByKey()
        .count("counts")
        .toStream()
        .peek(() => spend(50));
    const first = await fixture.start("a", define);
    await fixture.untilCommitted(1);
    const second = await fixture.start("b", define);
    await fixture.until(() => second.eventsOf("taskStarted").length > 0);
    await fixture.brokers.run(first.running.close());
    expect(await fixture.committed()).toBeLessThan(3_000);
    expect([first.logged, second.logged]).toEqual([[], []]);
  });

  it("lets a rebalance finish although it turns slow with a full cache, and then catches up", async () => {
    const fixture = await VirtualFixture.open(2);
    let callMs = 0;
    const define: Define = (app, spend) =>
      app
        .stream(input)
        .groupByKey()
        .count("counts")
        .toStream()
        .peek(() => spend(callMs));
    const first = await fixture.start("a", define);
    await fixture.send(keys(2_000));
    await fixture.untilCommitted(2_000);
    callMs = 100;
    await fixture.send(keys(1_000));
    const second = await fixture.start("b", define);
    await fixture.until(() => second.eventsOf("taskStarted").length > 0, 40_000);
    await fixture.untilCommitted(3_000, 70_000);
    expect(first.eventsOf("restarted").length).toBeLessThan(2);
  });

  it("keeps polling while it works off full buffers", async () => {
    const fixture = await VirtualFixture.open();
    await fixture.send(keys(200, { value: "x".repeat(100_000) }));
    const { logged } = await fixture.start("a", (app, spend) => app.stream(input).peek(() => spend(4_500)));
    await fixture.untilCommitted(75, 400_000);
    expect(logged).toEqual([]);
  });

  it("is named, with the option to raise, if one call outlasts the session timeout", async () => {
    const fixture = await VirtualFixture.open();
    await fixture.send(keys(1));
    const { eventsOf } = await fixture.start("a", (app, spend) =>
      app.stream(input).peek(() => spend(15_000)),
    );
    await fixture.until(() => eventsOf("restarted").length > 0);
    expect(eventsOf("restarted")[0]!.error.message).toMatch(
      /task 0_0 blocked the event loop for 15\d+ ms at offset 0 of input-0.*raise sessionTimeoutMs \(10000\)/,
    );
  });
});
