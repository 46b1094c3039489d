// test: a flag outlasts its task and its worker, names its repair, and stops the task only on request.
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { runRepair } from "../../test/connect/routine-work/copies.ts";
import { TestWorker, valuesOf } from "../../test/connect/test-worker.ts";
import { runMain } from "../../test/support/commands/run-main.ts";
import { Cluster } from "../../testing/index.ts";
import { type Connector, sink, source } from "../connector.ts";
import type { Flag } from "../flags.ts";
import { secret, text } from "../options.ts";
import { flagRecord } from "../state/flag-table.ts";

let cluster: Cluster;
let count = 0;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const gap: Flag = { id: "gap:it's 2", problem: "Item 2 is incomplete." };

/** Yields the numbers below `state.end`, flags number 2, and clears the flag at number 5. */
function numbers(state = { end: 4 }, flag = gap): Connector {
  return source({
    options: { unit: text("A unit.", null), token: secret("A token.", null) },
    start: { next: 1 },
    async *read({ offset, flags }) {
      for (let value = offset.next; value < state.end; value++) {
        if (value === 2) flags.raise(flag);
        if (value === 5) flags.clear(flag.id);
        yield { value, offset: { next: value + 1 } };
      }
    },
  });
}

async function run(connector: Connector, config = {}, name = `flagged-${count++}`) {
  const worker = await TestWorker.start(cluster, { [name]: connector });
  const input = connector.kind === "source" ? { topic: name, "poll.interval.ms": 20 } : { topics: name };
  await worker.put(name, { ...input, ...config });
  const ids = async (): Promise<string[]> => (await worker.flags(name)).map(({ id }) => id);
  return Object.assign(worker, { name, ids, values: () => valuesOf(cluster, name) });
}

describe("a flag", () => {
  it("is shown by the next worker, and in a metric, until its connector clears it", async () => {
    const state = { end: 4 };
    const first = await run(numbers(state));
    const { name } = first;
    await expect.poll(() => first.offsets(name)).toEqual([{ next: 4 }]);
    const flags = await first.flags(name);
    const dismiss = `ottla connect dismiss ${name} 'gap:it'\\''s 2'`;
    expect(flags).toEqual([{ ...gap, repair: "", dismiss, since: expect.stringMatching(/^\d{4}-.*Z$/) }]);
    await first[Symbol.asyncDispose]();

    await using second = await run(numbers(state), {}, name);
    await expect.poll(() => second.state(name)).toBe("RUNNING");
    expect(await second.flags(name)).toEqual(flags);
    const metrics = await (await fetch(`${second.worker.localUrl}/metrics`)).text();
    expect(metrics).toContain(`kafka_connect_connector_flag_count{connector="${name}"} 1`);
    state.end = 6;
    await expect.poll(second.ids).toEqual([]);
    await expect.poll(second.values).toEqual([1, 2, 3, 4, 5]);
  });

  it.each([{}, { "exactly.once.support": "required" }])(
    "is stored before the offset that passes it (%o)",
    async (config) => {
      const state = { end: 2 };
      await using worker = await run(numbers(state), config);
      await expect.poll(() => worker.offsets(worker.name)).toEqual([{ next: 2 }]);
      const write = vi.spyOn(worker.worker.herder.state, "writeOffsets").mockRejectedValue(new Error("down"));
      state.end = 4;
      await expect.poll(() => write.mock.calls.length).toBeGreaterThan(1);
      expect(await worker.offsets(worker.name)).toEqual([{ next: 2 }]);
      write.mockRestore();
      await expect.poll(() => worker.offsets(worker.name)).toEqual([{ next: 4 }]);
      expect(await worker.ids()).toEqual([gap.id]);
    },
  );

  it("can be dismissed, and hides secrets", async () => {
    const flag = { id: "gap", problem: "The server refuses s3cr3t-token.", repair: "login s3cr3t-token" };
    await using worker = await run(numbers({ end: 4 }, flag), { token: "s3cr3t-token" });
    await expect.poll(worker.ids).toEqual(["gap"]);
    expect(JSON.stringify(await worker.flags(worker.name))).not.toContain("s3cr3t");
    const dismiss = () => worker.request("POST", `/ottla/connectors/${worker.name}/dismiss`, { flag: "gap" });
    await dismiss();
    expect(await worker.ids()).toEqual([]);
    await expect(dismiss()).rejects.toThrow("has no flag gap");
  });

  it("that an option settles is cleared when the option changes", async () => {
    await using worker = await run(numbers({ end: 4 }, { ...gap, set: ["unit", "ms"] }));
    const { name } = worker;
    await expect.poll(() => worker.offsets(name)).toEqual([{ next: 4 }]);
    expect((await worker.flags(name))[0]?.repair).toBe(`ottla connect set ${name} unit=ms`);
    await worker.request("PATCH", `/connectors/${name}/config`, { unit: "s" });
    await expect.poll(worker.ids).toEqual([]);
  });

  it("shows an option that accepts a loss as the way to dismiss it", async () => {
    await using worker = await run(numbers({ end: 4 }, { ...gap, set: ["unit", "any"], accepts: true }));
    const { name } = worker;
    const dismiss = `ottla connect set ${name} unit=any`;
    await expect.poll(() => worker.flags(name)).toMatchObject([{ ...gap, repair: "", dismiss }]);
    const { out } = await runMain(["connect", "status", name, "--url", worker.worker.localUrl]);
    expect(out).toContain(`\n  No command repairs it. To dismiss it: ${dismiss}`);
    await runRepair(worker, dismiss);
    await expect.poll(worker.ids).toEqual([]);
  });

  it.each([
    ["ottla connect dismiss shop old", false],
    ["ottla connect set shop accept.lossy.values=true", false],
    ["ottla connect set shop 'accept.stale.rows+=public.my table'", false],
    ["ottla connect set shop value.converter.null.as.empty=true", false],
    ["ottla connect set shop interval.handling.mode=numeric", false],
    ["ottla connect set shop interval.handling.mode=string", true],
    ["ottla connect snapshot shop accept.orders", true],
  ])("that release 0.5 stored with `%s` has a repair: %s", async (repair, isRepair) => {
    await using worker = await run(numbers({ end: 2 }));
    const { name } = worker;
    await expect.poll(() => worker.offsets(name)).toEqual([{ next: 2 }]);
    const flag = { id: "old", problem: "It is old.", repair, since: "2026-01-01T00:00:00.000Z" };
    await worker.worker.herder.state.writeOffsets([flagRecord(name, flag.id, flag)]);
    const shown = isRepair
      ? { dismiss: `ottla connect dismiss ${name} old` }
      : { repair: "", dismiss: repair };
    await expect.poll(() => worker.flags(name)).toEqual([{ ...flag, ...shown }]);
  });
});

describe("with errors.stop.on.flag", () => {
  const config = { "errors.stop.on.flag": true };

  it("a source stays failed on any worker, until it is restarted", async () => {
    const first = await run(numbers(), config);
    const { name } = first;
    await expect.poll(() => first.state(name)).toMatch(/^FAILED: Item 2 is incomplete\. To continue/);
    await first[Symbol.asyncDispose]();

    await using second = await run(numbers(), config, name);
    await expect.poll(() => second.state(name)).toMatch(/^FAILED: Item 2 is incomplete/);
    expect(await second.values()).toEqual([1]);
    await second.request("POST", `/connectors/${name}/restart?includeTasks=true`);
    await expect.poll(second.values).toEqual([1, 2, 3]);
    expect(await second.ids()).toEqual([gap.id]);
  });

  it("the failure names the flag's own repair", async () => {
    await using worker = await run(numbers({ end: 4 }, { ...gap, repair: "refill 2" }), config);
    await expect.poll(() => worker.state(worker.name)).toMatch(/To repair it, run: refill 2\. To continue/);
  });

  it("a flag is dismissed only after a restart, and stops the task again if it returns", async () => {
    let raisesAgain = false;
    const recurring = source({
      start: { next: 1 },
      async *read({ offset, flags }) {
        if (offset.next === 1 || raisesAgain) flags.raise(gap);
        yield { offset: { next: 2 } };
      },
    });
    await using worker = await run(recurring, config);
    const { name } = worker;
    const dismiss = () => worker.request("POST", `/ottla/connectors/${name}/dismiss`, { flag: gap.id });
    await expect.poll(worker.ids).toEqual([gap.id]);
    await expect(dismiss()).rejects.toThrow("Restart the connector");
    await worker.request("POST", `/connectors/${name}/restart?includeTasks=true`);
    await expect.poll(() => worker.offsets(name)).toEqual([{ next: 2 }]);
    await dismiss();
    raisesAgain = true;
    await expect.poll(() => worker.state(name)).toMatch(/^FAILED: Item 2 is incomplete/);
  });

  it("a sink fails before the flagged record, even if it catches the error", async () => {
    const name = `flagged-${count++}`;
    await using admin = cluster.admin();
    await admin.createTopics([{ name, partitions: 1 }]);
    await using producer = cluster.producer();
    await producer.send({ topic: name, value: "1" });
    const careless = sink({
      write(_records, { flags }) {
        try {
          flags.raise(gap);
        } catch {
          throw new Error("something else");
        }
      },
    });
    await using worker = await run(careless, config, name);
    await expect.poll(() => worker.state(name)).toMatch(/^FAILED: Item 2 is incomplete/);
    expect(await worker.offsets(name)).not.toContainEqual({ kafka_offset: 1 });
    await worker.request("POST", `/connectors/${name}/tasks/0/restart`);
    await expect.poll(() => worker.offsets(name)).toEqual([{ kafka_offset: 1 }]);
  });
});
