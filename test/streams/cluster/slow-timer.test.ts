// test: a wall-clock timer whose work takes longer than its interval, on a simulated cluster.
import { describe, expect, it } from "vitest";
import { string } from "../../../client/topics/codecs.ts";
import { topic } from "../../../client/topics/topic.ts";
import type { StreamsDefinition } from "../../../streams/dsl/definition.ts";
import { simulate } from "../generated/cluster/simulation.ts";

const input = topic("input", { key: string(), value: string() });
const output = topic("output", { key: string(), value: string() });

function define(app: StreamsDefinition, call: () => Promise<void>): Record<string, never> {
  app
    .stream(input)
    .process<string, string>("ticker", {
      open: ({ forward, every }) => {
        every({ clock: "wall", everyMs: 50 }, () => forward("timer", "tick"));
        return (value, key) => forward(key, value);
      },
    })
    .mapValuesAsync((value) => call().then(() => value), { concurrency: 1 })
    .to(output);
  return {};
}

describe("a timer whose async calls take longer than its interval", () => {
  it("does not keep the task from its input", async () => {
    const values = ["one", "two", "three"];
    const record = { topic: input.name, partition: 0, key: Buffer.from("record"), timestamp: 1 };
    const result = await simulate({
      seed: "slow timer",
      applicationId: "slow-timer",
      define,
      topics: [
        { name: input.name, partitions: 1, role: "source", isCompacted: false },
        { name: output.name, partitions: 1, role: "sink", isCompacted: false },
      ],
      steps: values.map((value) => [{ ...record, value: Buffer.from(value) }]),
      backlog: 0,
      finalWaitsMs: [],
      options: { guarantee: "exactlyOnce" },
      brokers: 1,
      instances: 1,
      callMs: 300,
      faultKinds: [],
      faults: 0,
      folderFaults: 0,
      compactsChangelogs: false,
      mayEndWith: () => false,
    });
    expect(result?.failure).toBeNull();
    const written = result!.records.map(({ value }) => Buffer.from(value!).toString());
    expect(written.filter((value) => value !== "tick")).toEqual(values);
    expect(written).toContain("tick");
  });
});
