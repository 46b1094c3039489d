// test: an instance crashes while it hands a task over, on a simulated cluster.
import { describe, expect, it } from "vitest";
import { watchRejections } from "../../../base/virtual/ambient.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { topic } from "../../../client/topics/topic.ts";
import { runUntil } from "../../support/until.ts";
import { Brokers } from "../generated/cluster/brokers.ts";
import { Machine } from "../generated/cluster/machine.ts";

describe("a task that is being handed over", () => {
  it("gets an owner if its old one restarts before the follow-up rebalance", async ({ onTestFinished }) => {
    const errors: unknown[] = [];
    const onError = (error: unknown): void => void errors.push(error);
    onTestFinished(watchRejections(onError));
    const world = createVirtualWorld({ seed: "handover", logLevel: "error" });
    const brokers = new Brokers(world, 1, onError);
    const { bootstrap } = brokers;
    await runUntil(world, () => brokers.areReady);
    const admin = new AdminClient(world.addNode("test").start(), { bootstrap });
    await world.run(admin.createTopics([{ name: "input", partitions: 2 }]));
    let crashes = 0;
    const machineOf = (name: string): Machine => {
      const machine: Machine = new Machine({
        world,
        name,
        applicationId: "handover",
        define: (app) => {
          app.stream(topic("input")).forEach(() => {});
          return {};
        },
        // The restart comes within the session, so the coordinator returns the previous assignment.
        options: { bootstrap, sessionTimeoutMs: 10_000 },
        callMs: 0,
        folderFaults: 0,
        count: () => {},
        onEvent: ({ kind }) => {
          if (kind === "taskEnded" && crashes++ === 0) machine.crash();
        },
        onEnded: onError,
      });
      machine.startAfter(0);
      return machine;
    };
    const tasksOf = ({ running }: Machine): number => running?.tasks().length ?? 0;
    const first = machineOf("first");
    await runUntil(world, () => tasksOf(first) === 2);
    const second = machineOf("second");
    await runUntil(world, () => crashes > 0);
    await runUntil(world, () => tasksOf(first) === 1 && tasksOf(second) === 1);
    expect(errors).toEqual([]);
  });
});
