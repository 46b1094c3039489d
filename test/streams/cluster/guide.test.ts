// test: all examples of the Streams guide compile, and those that need a cluster work with one.
import { execFile, spawnSync } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { int64, string, topic } from "../../../client/index.ts";
import { Cluster } from "../../../testing/index.ts";
import { type Example, examples, GuideProject, root, shownBootstrap } from "../guide-examples.ts";

const [wordCount, ...others] = examples;

function run(example: Example, project: GuideProject, cluster: Cluster) {
  expect(example.code).toContain(shownBootstrap);
  const file = project.save("example.ts", example.code.replaceAll(shownBootstrap, cluster.bootstrap));
  const running = promisify(execFile)(process.execPath, [file], { cwd: project.path });
  onTestFinished(() => void running.child.kill("SIGKILL"));
  return running;
}

describe("the Streams guide", () => {
  it("has examples that compile", () => {
    using project = new GuideProject();
    for (const { name, code } of examples) project.save(`${name}.ts`, code);
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    const { status, stdout } = spawnSync(process.execPath, [tsc], { cwd: project.path, encoding: "utf8" });
    expect(stdout).toBe("");
    expect(status).toBe(0);
  });

  it("starts with a program that counts words until Ctrl-C", async () => {
    using project = new GuideProject();
    await using cluster = await Cluster.start({ brokers: 1 });
    const counts = topic("counts", { key: string(), value: int64() });
    for (const name of ["lines", "counts"]) await cluster.createTopic(name, { partitions: 4 });
    await cluster.producer().send({ topic: "lines", value: "to be or not to be" });
    const running = run(wordCount!, project, cluster);
    const consumer = cluster.consumer({ topics: [counts] });
    await consumer.assign([{ topic: counts, from: "earliest" }]);
    const latest: Record<string, number> = {};
    const read = async (): Promise<void> => {
      for await (const { key, value } of consumer) {
        latest[key] = value;
        if (Object.values(latest).reduce((sum, count) => sum + count) >= 6) break;
      }
    };
    await Promise.race([read(), running]);
    expect(latest).toEqual({ to: 2, be: 2, or: 1, not: 1 });
    running.child.kill("SIGINT");
    await running;
  });

  it.each(others.filter(({ needsCluster }) => needsCluster))(
    "prints the output of $name",
    async (example) => {
      using project = new GuideProject();
      await using cluster = await Cluster.start({ brokers: 1 });
      expect((await run(example, project, cluster)).stdout).toBe(example.output);
    },
  );
});
