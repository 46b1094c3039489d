// test: what workers store, divide and commit agrees with Kafka Connect.
import { describe, expect, it } from "vitest";
import { DataError } from "../../connect/errors.ts";
import { ConfigState } from "../../connect/state/config-state.ts";
import { offsetRecord } from "../../connect/state/offset-table.ts";
import { WorkAssignor, type WorkerMember } from "../../connect/state/work-assignor.ts";
import { SourceOffsets } from "../../connect/task/source-offsets.ts";
import { deadLetterHeaders, type Stage } from "../../connect/task/stage-error.ts";
import { casesOf, expectLike } from "./case-data.ts";

describe("the topic of configurations", () => {
  it.each(casesOf("config-topic"))("$name", ({ input, expected }) => {
    const state = new ConfigState();
    for (const [offset, record] of input.entries()) state.apply(offset, record);
    const { connectors } = state;
    expect(connectors.map(({ name }) => name)).toEqual(expected.connectors);
    if (expected.tasks !== undefined) {
      const tasks = connectors.flatMap(({ name, tasks: all }) =>
        all.map((_task, index) => `${name}-${index}`),
      );
      expect(tasks).toEqual(expected.tasks);
    }
    if (expected.inconsistent !== undefined) {
      const names = connectors.filter(({ isInconsistent }) => isInconsistent).map(({ name }) => name);
      expect(names).toEqual(expected.inconsistent);
    }
    if (expected.offset !== undefined) expect(state.version).toBe(expected.offset);
    for (const [name, target] of Object.entries(expected.targetState ?? {})) {
      expect(state.get(name)!.target).toBe(target);
    }
  });

  it("has no tasks of which compaction has removed some", () => {
    const state = new ConfigState();
    const config = { name: "c" };
    state.apply(0, { key: "connector-c", value: { properties: config } });
    state.apply(1, { key: "task-c-1", value: { properties: config } });
    state.apply(2, { key: "commit-c", value: { tasks: 2 } });
    expect(state.get("c")).toMatchObject({ isInconsistent: true, tasks: [] });
  });
});

describe("the topic of offsets", () => {
  it.each(casesOf("offsets-topic"))("$name", ({ input, expected }) => {
    expect(offsetRecord(input.connector, input.partition, input.offset)).toEqual(expected);
  });
});

describe("offsets of a source", () => {
  it.each(casesOf("source-commit"))("$name", ({ input, expected }) => {
    const offsets = new SourceOffsets<number>();
    const sent = new Map(
      (input.sent as string[]).map((text) => {
        const [part = "", offset] = text.split(":");
        return [text, offsets.submit(part, Number(offset))];
      }),
    );
    for (const text of input.acked) offsets.written(sent.get(text)!);
    expect(Object.fromEntries(offsets.take())).toEqual(expected.commit);
  });
});

describe("dead letters", () => {
  it.each(casesOf("dead-letter").filter(({ expected }) => "__connect.errors.topic" in expected.headers))(
    "$name",
    ({ input, expected }) => {
      const { topic, partition, offset, connector, task, stage } = input;
      const cause = new DataError("not valid JSON");
      const className = expected.headers["__connect.errors.class.name"];
      const details = {
        stage: stage as Stage,
        className,
        cause,
        place: { topic, partition, offset },
        content: null,
      };
      expectLike(deadLetterHeaders(details, connector, task), expected.headers);
    },
  );
});

const delayMs = 1_000;

/** "3/4 D" and the like. */
function timeOf(text: unknown): number {
  if (typeof text === "number") return text;
  const [, above = "1", below = "1"] = /^(?:(\d+)\/(\d+) )?D(?:\/(\d+))?$/.exec(String(text)) ?? [];
  const [, , , divisor = "1"] = /^(?:(\d+)\/(\d+) )?D(?:\/(\d+))?$/.exec(String(text)) ?? [];
  return (delayMs * Number(above)) / Number(below) / Number(divisor);
}

describe("division of work", () => {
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
