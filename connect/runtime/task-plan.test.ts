// test: the tasks of a connector follow its parts and, with tasks.max=auto, the lag of a sink.
import { describe, expect, it } from "vitest";
import { knownConnectors } from "../connectors/known-connectors.ts";
import { partitionsOf, SinkScaler, sourceTasks, taskClassOf } from "./task-plan.ts";

const pollMs = 10_000;

describe("tasks.max=auto", () => {
  /** A group whose tasks each write `perTask` records a second; returns the number of tasks at each look. */
  function play(arriving: readonly number[], { perTask = 1_000, partitions = 6 } = {}): number[] {
    const scaler = new SinkScaler();
    let tasks = 1;
    let committed = 0;
    let end = 0;
    return arriving.map((perSecond, look) => {
      end += perSecond * (pollMs / 1_000);
      committed = Math.min(end, committed + perTask * tasks * (pollMs / 1_000));
      const each = Array.from({ length: partitions }, (_, index) => ({
        committed: index === 0 ? committed : 0,
        lag: index === 0 ? end - committed : 0,
      }));
      tasks = scaler.wantedTasks(tasks, each, look * pollMs);
      return tasks;
    });
  }
  const times = (count: number, value: number): number[] => Array<number>(count).fill(value);

  it("adds tasks while records wait, and takes them away when they are idle", () => {
    const counts = play([...times(30, 3_000), ...times(60, 0)]);
    expect(Math.max(...counts)).toBeGreaterThanOrEqual(4);
    expect(counts.at(-1)).toBe(1);
  });

  it("never has more tasks than partitions", () => {
    expect(Math.max(...play(times(60, 100_000), { partitions: 3 }))).toBe(3);
  });

  it("keeps its tasks under a steady load", () => {
    expect(new Set(play(times(60, 900)))).toEqual(new Set([1]));
  });

  it("adds none while nothing is written: the other side is down", () => {
    expect(new Set(play(times(60, 1_000), { perTask: 0 }))).toEqual(new Set([1]));
  });
});

describe("parts of a source", () => {
  const tables = (...names: string[]) => names.map((table) => ({ table }));
  const names = (tasks: readonly Readonly<Record<string, string>>[]) =>
    tasks.map((task) => partitionsOf(task).map(({ table }) => table));

  it("stay with their task when others come and go", () => {
    const before = sourceTasks({}, "jdbc-source", tables("a", "b", "c", "d"), 2, []);
    expect(names(before)).toEqual([
      ["a", "c"],
      ["b", "d"],
    ]);
    const after = sourceTasks({}, "jdbc-source", tables("b", "c", "d", "e"), 2, before);
    expect(names(after)).toEqual([
      ["c", "e"],
      ["b", "d"],
    ]);
  });

  it("have no more tasks than parts", () => {
    expect(sourceTasks({}, "jdbc-source", tables("a"), 8, [])).toHaveLength(1);
  });
});

it.each([
  ["file-source", "org.apache.kafka.connect.file.FileStreamSourceTask"],
  ["JdbcSinkConnector", "io.confluent.connect.jdbc.sink.JdbcSinkTask"],
  ["io.debezium.connector.jdbc.JdbcSinkConnector", "io.debezium.connector.jdbc.JdbcSinkConnectorTask"],
  ["Hdfs3Sink", "io.confluent.connect.hdfs3.Hdfs3SinkTask"],
])("the task.class of %s is %s", (given, taskClass) => {
  expect(taskClassOf(knownConnectors.find(given)!, given)).toBe(taskClass);
});
