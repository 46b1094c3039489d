// test: how long a follower waits for a silent leader.
import { expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import type { PeerCaller } from "../../proto/peer/peer-api.ts";
import { topicId } from "../../test/support/replication/virtual-cluster.ts";
import type { FollowerRole } from "./follower-role.ts";
import { PullClient, type PullClientHost } from "./pull-client.ts";

/** How many streams are opened within this time to a leader that sends nothing. */
async function streamsOpened(seconds: number, batchBytesMax: number): Promise<number> {
  const { world, env } = virtualEnv({ seed: 1 });
  const { clock, random } = env;
  let opened = 0;
  const openPull = () => {
    opened++;
    return { start: () => {}, send: () => {}, close: () => {} };
  };
  const log = { info: () => {}, debug: () => {} };
  const host = {
    clock,
    random,
    log,
    peerAddressOf: () => null,
    connect: () => ({ openPull }) as unknown as PeerCaller,
  };
  const client = new PullClient({ ...host, identity: () => ({}) } as unknown as PullClientHost, 1);
  const id = { topicId, partition: 0 };
  client.add({ id, batchBytesMax, startRound: () => {}, position: () => ({}) } as unknown as FollowerRole);
  for (let second = 0; second < seconds; second++) {
    await world.runFor(1_000);
    client.tick(clock.monotonicMs());
  }
  return opened;
}

it("replaces a silent stream, but not while a large batch may be on its way", async () => {
  expect(await streamsOpened(5, 1 << 20)).toBe(1);
  expect(await streamsOpened(9, 1 << 20)).toBe(2);
  expect(await streamsOpened(29, 30_000_000)).toBe(1);
  expect(await streamsOpened(34, 30_000_000)).toBe(2);
  // With the largest limit for batches, a dead stream still ends.
  expect(await streamsOpened(125, 2 ** 31 - 1)).toBe(2);
});

it("warns once a minute about a leader that it cannot reach, with the address and the setting", async () => {
  const { world, env } = virtualEnv({ seed: 1 });
  const { clock, random } = env;
  const warnings: string[] = [];
  const openPull = () => ({
    start: ({ onClose }: { onClose(error: Error): void }) => onClose(new Error("ECONNREFUSED")),
  });
  const host = {
    clock,
    random,
    log: {
      debug: () => {},
      warn: (facts: { error: string }, text: string) => warnings.push(`${facts.error}: ${text}`),
    },
    peerAddressOf: () => "wrong:9093",
    connect: () => ({ openPull }),
  };
  const client = new PullClient(host as unknown as PullClientHost, 4);
  client.add({ id: { topicId, partition: 0 } } as FollowerRole);
  const countAfter = async (seconds: number): Promise<number> => {
    for (let second = 0; second < seconds; second++) {
      await world.runFor(1_000);
      client.tick(clock.monotonicMs());
    }
    return warnings.length;
  };
  expect([await countAfter(4), client.isStalled]).toEqual([0, false]);
  // Stale DNS can explain the first minute.
  expect([await countAfter(50), client.isStalled]).toEqual([0, true]);
  expect([await countAfter(50), await countAfter(20)]).toEqual([1, 2]);
  expect(warnings[0]).toMatch(/^ECONNREFUSED: .*broker 4 at wrong:9093.*ottla.peer.advertised.listener/);
});
