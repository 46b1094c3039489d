// test: which Streams instances and Connect workers are replaced before their session timeout.
import { expect, it } from "vitest";
import type { Socket } from "../../base/ports/network.ts";
import type { VirtualNode } from "../../base/virtual/node.ts";
import { readConnection } from "../../client/core.ts";
import { disconnectGraceConfig } from "../../cluster/metadata/group-configs.ts";
import { WorkerGroup } from "../../connect/runtime/worker-group.ts";
import { type Define, input, VirtualFixture } from "../streams/cluster/virtual-fixture.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

/** Returns a function that kills the process, without the random resets of a simulated crash. */
function startKillable(machine: VirtualNode): () => void {
  const { network } = machine.start();
  const connect = network.connect.bind(network);
  const sockets: Socket[] = [];
  network.connect = async (options) => {
    const socket = await connect(options);
    sockets.push(socket);
    return socket;
  };
  return () => {
    for (const socket of sockets) socket.end();
    machine.crash({ kind: "process" });
  };
}

it.each([
  { options: { guarantee: "exactlyOnce" }, afterMs: 2_000, tasks: 2 },
  { options: { guarantee: "exactlyOnce", keepsTasks: true }, afterMs: 9_000, tasks: 1 },
  { options: { guarantee: "atLeastOnce" }, afterMs: 9_000, tasks: 1 },
] as const)(
  "Streams with $options: the survivor has $tasks of 2 tasks",
  async ({ options, afterMs, tasks }) => {
    const fixture = await VirtualFixture.open(2, { [disconnectGraceConfig]: 1_000 });
    const { world } = fixture.brokers;
    const define: Define = (app) => app.stream(input).forEach(() => {});
    const kill = startKillable(world.addNode("first"));
    await fixture.start("first", define, options);
    const { running } = await fixture.start("second", define, options);
    await fixture.until(() => running.tasks().length === 1);
    await world.runFor(1_000);
    kill();
    await world.runFor(afterMs);
    expect(running.tasks()).toHaveLength(tasks);
  },
);

it("a Connect worker keeps its session, because its tasks may run until that expires", async () => {
  const { world, bootstrap } = await VirtualBrokers.start(1, { "ottla.group.disconnect.grace.ms": 1_000 });
  let workers = 0;
  const [kill] = ["first", "second"].map((name) => {
    const kill = startKillable(world.addNode(name));
    new WorkerGroup({
      env: world.node(name).env,
      connection: readConnection("worker", { bootstrap }),
      groupId: "workers",
      sessionTimeoutMs: 10_000,
      heartbeatMs: 500,
      data: () => new Uint8Array(),
      assign: (members) => {
        workers = members.length;
        return Promise.resolve(new Map());
      },
      onAssigned: () => {},
      onLost: (reason) => expect.fail(reason),
      onError: ({ message }) => expect.fail(message),
    }).start();
    return kill;
  });
  await world.runFor(5_000);
  expect(workers).toBe(2);
  kill!();
  await world.runFor(9_000);
  expect(workers).toBe(2);
  await world.runFor(3_000);
  expect(workers).toBe(1);
});
