// test: the parts name existing files and paths, and every test file runs in exactly one of them.
import { globSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { root } from "../support/tidy/source-tree.ts";
import { filesOf, parts } from "./parts.ts";
import { usesRealProcesses } from "./real-processes.ts";

describe("the parts", () => {
  it("have different names, and existing test files that belong to no other part", () => {
    expect(new Set(parts.map(({ name }) => name)).size).toBe(parts.length);
    const globs = parts.flatMap(({ files }) => files ?? []);
    expect(globs.filter((glob) => globSync(glob, { cwd: root }).length === 0)).toEqual([]);
    expect(filesOf(parts).filter((file, index, all) => all.indexOf(file) !== index)).toEqual([]);
  });

  it("keep tests with processes, containers and foreign clients out of npm test", () => {
    const named = filesOf(parts);
    const heavy = "test/{process,conformance,containers,deploy,kubernetes,package}/**/*.test.ts";
    const left = globSync(heavy, { cwd: root }).filter((file) => !named.includes(file));
    expect(left).toEqual(["test/conformance/everyday.test.ts"]);
  });

  it("cover paths that exist", () => {
    const paths = parts.flatMap(({ covers }) => covers);
    expect(
      paths.filter((path) => globSync(`${path}${path.endsWith("/") ? "*" : ""}`, { cwd: root }).length === 0),
    ).toEqual([]);
  });
});

describe("a failed file", () => {
  it.each([
    "test/everyday/kill.test.ts",
    "test/process/kill-brokers.test.ts",
    "test/containers/cluster.test.ts",
    "connect/runtime/herder.cluster.test.ts",
  ])("is repeated if it uses real processes or brokers: %s", (file) => {
    expect(usesRealProcesses(file)).toBe(true);
  });

  it.each([
    "base/real/disk.test.ts",
    "cluster/log/cleaning/clean-log.test.ts",
    "test/everyday/clusters.test.ts",
    "test/scenarios/raft-random.test.ts",
    "test/sim/regression-seeds.test.ts",
    "test/streams/cluster/generated.test.ts",
    "test/streams/cluster/handover-crash.test.ts",
  ])("is not repeated if it is a unit test or a simulation: %s", (file) => {
    expect(globSync(file, { cwd: root })).toHaveLength(1);
    expect(usesRealProcesses(file)).toBe(false);
  });
});
