// test: the config topic is read as Kafka Connect reads it.
import { describe, expect, it } from "vitest";
import { casesOf } from "../../test/connect/case-data.ts";
import { ConfigState, configRecords } from "./config-state.ts";

describe("the config topic", () => {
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

  it("remembers how many tasks may still write until they are fenced", () => {
    const state = new ConfigState();
    const records = [
      configRecords.connector("c", {}),
      ...configRecords.tasks("c", [{}, {}, {}]),
      ...configRecords.tasks("c", []),
      ...configRecords.tasks("c", [{}]),
    ];
    for (const [offset, record] of records.entries()) state.apply(offset, record);
    expect(state.get("c")).toMatchObject({ possibleWriters: 3, fencedTasks: null });
    state.apply(records.length, configRecords.fencing("c", 1));
    expect(state.get("c")).toMatchObject({ possibleWriters: 1, fencedTasks: 1 });
  });

  it("has no tasks of a deleted connector after compaction has removed the tombstones", () => {
    const state = new ConfigState();
    const deleted = configRecords.deletion("c").map(({ key }) => key);
    const kept = configRecords.tasks("c", [{}]).filter(({ key }) => !deleted.includes(key));
    for (const [at, record] of [...kept, configRecords.connector("c", {})].entries()) state.apply(at, record);
    expect(state.get("c")!.tasks).toEqual([]);
  });

  it("survives a commit record with a huge number of tasks", () => {
    const state = new ConfigState();
    state.apply(0, configRecords.connector("c", {}));
    state.apply(1, { key: "commit-c", value: { tasks: 2_147_483_647 } });
    expect(state.get("c")).toMatchObject({ isInconsistent: true, tasks: [] });
  });
});
