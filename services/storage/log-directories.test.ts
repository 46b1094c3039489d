// test: with ottla.flush.policy=os committed offsets are still durable, and after a restart of the machine a
// replica reports that it may have lost records. Also, when logs use the sync journal.
import { describe, expect, it } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import { emptyImage } from "../../cluster/metadata/image.ts";
import { metadataVersionFeature } from "../../cluster/metadata/metadata-version.ts";
import { openDirectory } from "../../test/support/log/log-model.ts";
import { TopicConfigs } from "../config/dynamic-settings.ts";
import { resolveConfig } from "../config/node-config.ts";
import { mayHaveLostWrites } from "./log-directories.ts";

function policyOf(topic: string, policy: "durable" | "os"): string {
  const config = resolveConfig({ overrides: ["node.id=1", `ottla.flush.policy=${policy}`] });
  return new TopicConfigs(config, () => emptyImage).partitionConfig(topic).flushPolicy;
}

it.each([
  { overrides: [], level: 5, usesJournal: true },
  { overrides: ["ottla.sync.journal.enable=false"], level: 5, usesJournal: false },
  { overrides: [], level: 4, usesJournal: false },
])("the sync journal with $overrides at level $level: $usesJournal", ({ overrides, level, usesJournal }) => {
  const config = resolveConfig({ overrides: ["node.id=1", ...overrides] });
  const image = { ...emptyImage, features: new Map([[metadataVersionFeature, level]]) };
  expect(new TopicConfigs(config, () => image).logConfig("orders").usesJournal).toBe(usesJournal);
});

describe("flush policy", () => {
  it("of committed offsets is always durable", () => {
    expect([policyOf("orders", "durable"), policyOf("orders", "os")]).toEqual(["durable", "os"]);
    const ofOffsets = [policyOf("__consumer_offsets", "durable"), policyOf("__consumer_offsets", "os")];
    expect(ofOffsets).toEqual(["durable", "durable"]);
  });

  it("os: a replica may have lost records after a crash of the machine, not of the process", async () => {
    const world = createVirtualWorld({ seed: 1 });
    const node = world.addNode("n1");
    const { directory } = await openDirectory(world, node);
    // The contents of an empty folder may have been lost.
    expect(mayHaveLostWrites(directory, "os")).toBe(true);
    node.crash({ kind: "process" });
    const afterProcess = (await openDirectory(world, node)).directory;
    expect(mayHaveLostWrites(afterProcess, "os")).toBe(false);
    node.crash({ kind: "power", cutMode: "lost" });
    const afterMachine = (await openDirectory(world, node)).directory;
    expect(mayHaveLostWrites(afterMachine, "os")).toBe(true);
    expect(mayHaveLostWrites(afterMachine, "durable")).toBe(false);
    // A clean stop writes everything to the disk.
    await world.run(afterMachine.close(), { withinMs: 5_000 });
    node.crash({ kind: "power", cutMode: "lost" });
    const afterStop = (await openDirectory(world, node)).directory;
    expect(mayHaveLostWrites(afterStop, "os")).toBe(false);
  });

  it("of the process that crashed decides, until the controller knows", async () => {
    const world = createVirtualWorld({ seed: 1 });
    const node = world.addNode("n1");
    await openDirectory(world, node, undefined, { usesOsPolicy: true });
    node.crash({ kind: "power" });
    const options = { path: "/data", clusterId: "cluster", nodeId: 1, onFailed: () => {} };
    await world.run(LogDirectory.open({ ...options, env: node.start() }), { withinMs: 5_000 });
    node.crash({ kind: "power" });
    expect(mayHaveLostWrites((await openDirectory(world, node)).directory, "durable")).toBe(true);
    node.crash({ kind: "power" });
    expect(mayHaveLostWrites((await openDirectory(world, node)).directory, "durable")).toBe(false);
  });
});
