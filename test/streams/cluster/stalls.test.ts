// test: an application that ends or stops committing says so, and says why.
import { describe, expect, it } from "vitest";
import { retry } from "../../../client/index.ts";
import type { Table } from "../../../streams/index.ts";
import { type Define, type Instance, input, keys, output, VirtualStage } from "./virtual-fixture.ts";

const counting =
  (name: string, onTable: (table: Table<string, number>) => void = () => {}): Define =>
  (app) =>
    onTable(app.stream(input).groupByKey().count(name));

/** Waits for a stall, ends it with `mend`, and returns its reason once the recovery is reported. */
async function stallOf(stage: VirtualStage, instance: Instance, mend: () => unknown): Promise<string> {
  await stage.until(() => instance.eventsOf("stalled").length > 0, 100_000);
  expect(instance.eventsOf("resumed")).toEqual([]);
  await mend();
  await stage.until(() => instance.eventsOf("resumed").length > 0);
  const { reason, forMs } = instance.eventsOf("stalled")[0]!;
  expect(forMs).toBeGreaterThanOrEqual(60_000);
  expect(instance.logged).toContain(`the application makes no progress: ${reason}`);
  return reason;
}

describe("an error after the start", () => {
  it("is logged and reported", async () => {
    const stage = await VirtualStage.open();
    const { eventsOf, logged } = await stage.start("a", counting("counts"));
    await stage.brokers.run(stage.brokers.admin.createPartitions([{ topic: input.name, partitions: 2 }]));
    await stage.until(() => eventsOf("failed").length > 0);
    expect(logged).toEqual([`the application has stopped: ${eventsOf("failed")[0]!.error.message}`]);
    expect(logged[0]).toContain("had 1 partitions and now has 2");
  });
});

describe("a stall", () => {
  it("names a record that is retried, although other tasks commit", async () => {
    const stage = await VirtualStage.open(2);
    await stage.send([0, 1].map((partition) => ({ key: `k${partition}`, partition })));
    let isBroken = true;
    const define: Define = (app) =>
      app.stream(input).peek((_, key) => {
        if (isBroken && key === "k1") throw new Error("no database");
      });
    const instance = await stage.start("a", define, { onError: retry({ attempts: 1_000 }) });
    expect(await stallOf(stage, instance, () => (isBroken = false))).toMatch(
      /^task 0_1: input-1 at offset 0 has failed \d+ times, and onError retries it: .*no database$/,
    );
  });

  it("names an async call", async () => {
    const stage = await VirtualStage.open();
    await stage.send(keys(1));
    const { promise, resolve } = Promise.withResolvers<string>();
    const instance = await stage.start("a", (app) =>
      app
        .stream(input)
        .mapValuesAsync(() => promise, { timeoutMs: 500_000 })
        .to(output),
    );
    expect(await stallOf(stage, instance, () => resolve("done"))).toMatch(
      /async call of .* has not returned/,
    );
  });

  it("names the cause of restarts in a loop", async () => {
    const stage = await VirtualStage.open();
    await stage.send(keys(1));
    let callMs = 15_000;
    const instance = await stage.start("a", (app, spend) => app.stream(input).peek(() => spend(callMs)));
    expect(await stallOf(stage, instance, () => (callMs = 0))).toMatch(
      /^the tasks have restarted \d+ times.*raise sessionTimeoutMs/,
    );
  });

  it("names brokers that are away", async () => {
    const stage = await VirtualStage.open();
    const instance = await stage.start("a", counting("counts"));
    await stage.brokers.run(instance.running.ready());
    stage.brokers.node(1).machine.pause(80_000);
    expect(await stallOf(stage, instance, () => {})).toMatch(/^the brokers do not answer/);
  });

  it("is not reported without input, without tasks, or after a single restart", async () => {
    const stage = await VirtualStage.open();
    await stage.send(keys(1));
    const instances = [
      await stage.start("a", counting("counts")),
      await stage.start("b", counting("counts")),
    ];
    await stage.untilCommitted(1);
    for (const { node } of instances) node.pause(15_000);
    await stage.brokers.world.runFor(100_000);
    expect(instances.flatMap(({ eventsOf }) => eventsOf("restarted"))).not.toEqual([]);
    expect(instances.flatMap(({ eventsOf }) => eventsOf("stalled"))).toEqual([]);
  });
});

describe("while another version of the topology has all tasks", () => {
  it("queries and stalls name that as the reason, and the instance is ready", async () => {
    const stage = await VirtualStage.open();
    const old = await stage.start("a", counting("old"));
    await stage.brokers.run(old.running.ready());
    let table!: Table<string, number>;
    const next = await stage.start(
      "b",
      counting("new", (made) => (table = made)),
    );
    await stage.brokers.run(next.running.ready());
    const finding = stage.brokers.run(next.running.find(table, "k", { timeoutMs: 100 }));
    await expect(finding).rejects.toThrow(/another version of the application leads the group/);
    const reason = await stallOf(stage, next, () => stage.brokers.run(old.running.close()));
    expect(reason).toMatch(/^another version/);
  });

  it("the loss of a topic that only the waiting version uses does not call for a reset", async () => {
    const stage = await VirtualStage.open();
    await stage.brokers.run((await stage.start("a", counting("new"))).running.ready());
    const { eventsOf, running } = await stage.start("b", counting("old"));
    await stage.brokers.run(running.ready());
    await stage.brokers.run(stage.brokers.admin.deleteTopics(["app-old-changelog"]));
    await stage.until(() => eventsOf("failed").length > 0);
    expect(eventsOf("failed")[0]!.error.message).toMatch(/while another version .* replace this instance$/);
  });
});
