// test: which instance gets which task.
import { describe, expect, it } from "vitest";
import { assignTasks, type Instance, type TaskToAssign } from "./task-assignment.ts";

function tasks(subTopologies: number, partitions: number, hasStores = true): TaskToAssign[] {
  return Array.from({ length: subTopologies * partitions }, (_, index) => {
    const subTopology = Math.floor(index / partitions);
    return { name: `${subTopology}_${index % partitions}`, subTopology, partitions: [], hasStores };
  });
}

function instance(id: string, owned: readonly string[] = [], stored: Record<string, number> = {}): Instance {
  return { id, owned: new Set(owned), stored };
}

const names = (assignment: ReturnType<typeof assignTasks>): Record<string, string[]> =>
  Object.fromEntries([...assignment.tasks].map(([id, given]) => [id, given.map(({ name }) => name).sort()]));

describe("task assignment", () => {
  it("balances the tasks, overall and per sub-topology", () => {
    const assignment = assignTasks(tasks(2, 4), [instance("a"), instance("b")], 0);
    expect([...assignment.tasks.values()].map((given) => given.length)).toEqual([4, 4]);
    for (const given of assignment.tasks.values())
      expect(given.filter(({ subTopology }) => subTopology === 0)).toHaveLength(2);
  });

  it("leaves tasks where they are", () => {
    const before = { a: ["0_0", "0_3"], b: ["0_1", "0_2"] };
    const assignment = assignTasks(tasks(1, 4), [instance("a", before.a), instance("b", before.b)], 0);
    expect(names(assignment)).toEqual(before);
  });

  it("assigns unowned tasks to the instances that have their state", () => {
    const stored = { "0_0": 500_000, "0_1": 500_000 };
    const assignment = assignTasks(tasks(1, 4), [instance("a"), instance("b", [], stored)], 0);
    expect(names(assignment)).toEqual({ a: ["0_2", "0_3"], b: ["0_0", "0_1"] });
  });

  it("a new instance first gets a warm-up replica, and then the task", () => {
    const stored = Object.fromEntries(["0_0", "0_1", "0_2", "0_3"].map((name) => [name, 100_000]));
    const old = instance("a", Object.keys(stored), stored);
    const first = assignTasks(tasks(1, 4), [old, instance("b")], 0);
    expect(names(first)).toEqual({ a: Object.keys(stored), b: [] });
    const warmUps = first.warmUps.get("b")!;
    expect(warmUps).toHaveLength(2);
    const ready = Object.fromEntries(warmUps.map((name) => [name, 95_000]));
    const second = assignTasks(tasks(1, 4), [old, instance("b", [], ready)], 0);
    expect(names(second).b).toEqual([...warmUps].sort());
    expect(second.warmUps.get("b")).toEqual([]);
  });

  it("gives a task without an owner to its standby, and balances through a warm-up replica", () => {
    const standby = instance("b", ["0_1"], { "0_0": 100_000, "0_1": 100_000 });
    const assignment = assignTasks(tasks(1, 2), [instance("a"), standby], 1);
    expect(names(assignment)).toEqual({ a: [], b: ["0_0", "0_1"] });
    expect(assignment.warmUps.get("a")).toEqual(["0_0"]);
  });

  it("stateless tasks move at once", () => {
    const all = tasks(1, 4, false);
    const old = instance(
      "a",
      all.map(({ name }) => name),
    );
    expect([...assignTasks(all, [old, instance("b")], 1).tasks.values()].map(({ length }) => length)).toEqual(
      [2, 2],
    );
  });

  it("places standby replicas on other instances", () => {
    const assignment = assignTasks(tasks(1, 3), [instance("a"), instance("b"), instance("c")], 1);
    for (const [id, given] of assignment.tasks)
      for (const { name } of given) expect(assignment.standbys.get(id)).not.toContain(name);
    expect([...assignment.standbys.values()].flat().sort()).toEqual(["0_0", "0_1", "0_2"]);
  });
});
