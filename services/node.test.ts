// test: a node takes part in Raft while its broker recovers its logs.
import { expect, it } from "vitest";
import type { Host } from "../base/ports/env.ts";
import { createVirtualWorld } from "../base/virtual/world.ts";
import { LogDirectory } from "../cluster/log/directories/log-directory.ts";
import type { Peers } from "../proto/peer/peer-api.ts";
import { logConfig, topicId } from "../test/support/log/log-model.ts";
import { resolveConfig } from "./config/node-config.ts";
import { startNode } from "./node.ts";

const clusterId = "AAAAAAAAAAAAAAAAAAAAAw";
const logs = 20;

const config = resolveConfig({
  environment: {},
  overrides: [
    ...["node.id=1", "process.roles=broker,controller", "log.dirs=/data", `cluster.id=${clusterId}`],
    ...["listeners=PLAINTEXT://n1:9092", "controller.quorum.voters=1@n1:1"],
  ],
});

/** A log directory as `kill -9` leaves it. */
async function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const machine = world.addNode("n1");
  const env = machine.start();
  const opening = LogDirectory.open({ env, path: "/data", clusterId, nodeId: 1, onFailed: () => {} });
  const directory = await world.run(opening, { withinMs: 10_000 });
  for (let partition = 0; partition < logs; partition++)
    directory.openLog({ topicName: "flights", partition }, topicId, logConfig);
  env.disk.makeDirectory("/data/__cluster_metadata-0");
  machine.crash({ kind: "process" });
  return { world, env: machine.start() };
}

it("takes part in Raft before its logs are recovered", async () => {
  const { world, env } = await fixture();
  const recovered: { log: string; takesPart: boolean }[] = [];
  const host: Host = {
    bootId: env.host.bootId,
    halt: env.host.halt,
    during: (work, log, run) => {
      if (work === "log-recovery") recovered.push({ log, takesPart: node.raft.status() !== null });
      return run();
    },
  };
  const noPeers: Peers = {
    connect: () => {
      throw new Error("there is no other node");
    },
  };
  const node = await world.run(startNode(config, { ...env, host }, noPeers), { withinMs: 10_000 });
  expect(recovered).toEqual([]);
  await world.run(node.recover(), { withinMs: 10_000 });
  expect(new Set(recovered.map(({ log }) => log)).size).toBe(logs);
  expect(recovered.filter(({ takesPart }) => !takesPart)).toEqual([]);
});
