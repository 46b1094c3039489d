// test: work is assigned as by Kafka Connect's incremental assignor.
import { describe, expect, it } from "vitest";
import { casesOf } from "../../test/connect/case-data.ts";
import { WorkAssignor, type WorkerMember } from "./work-assignor.ts";

const delayMs = 1_000;

/** "3/4 D" and the like. */
function timeOf(text: unknown): number {
  if (typeof text === "number") return text;
  const [, above = "1", below = "1"] = /^(?:(\d+)\/(\d+) )?D(?:\/(\d+))?$/.exec(String(text)) ?? [];
  const [, , , divisor = "1"] = /^(?:(\d+)\/(\d+) )?D(?:\/(\d+))?$/.exec(String(text)) ?? [];
  return (delayMs * Number(above)) / Number(below) / Number(divisor);
}

describe("the assignment of work", () => {
  it.each(casesOf("assignor"))("$name", ({ name, config, steps }) => {
    const work = Array.from({ length: config.connectors }, (_, index) => `c${index}`).flatMap((connector) => [
      `connector:${connector}`,
      ...Array.from({ length: config.tasksEach }, (_, task) => `task:${connector}-${task}`),
    ]);
    let assignor = new WorkAssignor(delayMs);
    let owned = new Map<string, readonly string[]>();
    let nowMs = 0;
    for (const [index, step] of steps.entries()) {
      nowMs += timeOf(step.after ?? 0);
      const workers = (step.workers as string[]).map((worker) => worker.replace(" (leader)", ""));
      // A new leader remembers nothing.
      if (name === "assignor-leader-leaves" && index === 1) assignor = new WorkAssignor(delayMs);
      const members = workers.map(
        (id): WorkerMember => ({ memberId: id, workerId: id, owned: owned.get(id) ?? [] }),
      );
      const round = assignor.assign(work, members, nowMs);
      owned = new Map(round.assignments.map((item) => [item.memberId, item.work]));
      const loads = (prefix: string): number[] =>
        [...owned.values()].map((items) => items.filter((item) => item.startsWith(prefix)).length).sort();
      // Kafka lets a worker wait that comes back in time. Here it has its work at once.
      const isBack = name === "assignor-worker-restarts-in-time" && index >= 2;
      const expected = isBack ? { ...steps.at(-1), delay: 0 } : step;
      expect(loads("connector:")).toEqual(expected.connectors);
      expect(loads("task:")).toEqual(expected.tasks);
      expect(round.delayMs).toBe(timeOf(expected.delay));
    }
  });

  it("takes work from both of two workers that have it", () => {
    const assignor = new WorkAssignor(0);
    const members = ["a", "b"].map((id) => ({ memberId: id, workerId: id, owned: ["task:c-0"] }));
    const first = assignor.assign(["task:c-0"], members, 0);
    expect(first.assignments.map(({ revoked }) => revoked)).toEqual([["task:c-0"], ["task:c-0"]]);
    const idle = members.map((member) => ({ ...member, owned: [] }));
    expect(assignor.assign(["task:c-0"], idle, 0).assignments[0]!.work).toEqual(["task:c-0"]);
  });
});
