// test: a leader that is paused (SIGSTOP) for longer than its session timeout is fenced and replaced. When
// it continues, it acknowledges no record that the others lack, and gets in sync again. The same holds for
// a leader that is cut off from its peers in one direction.

import { describe, expect, it } from "vitest";
import { Admin } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { until } from "../support/until.ts";
import {
  createTopic,
  inSync,
  type RunningCluster,
  runCluster,
  runProxiedCluster,
} from "./running-cluster.ts";

const topic = "orders";
const intact = { missing: [], duplicated: [], outOfOrder: [], foreign: [], holds: true };

async function leaderOf({ admin }: RunningCluster): Promise<number> {
  return (await admin.describeTopics([topic]))[0]!.partitions[0]!.leader;
}

async function waitForOtherLeader(running: RunningCluster, old: number): Promise<void> {
  const hasMoved = async () => ![-1, old].includes(await leaderOf(running));
  await until(`a broker other than ${old} leads`, hasMoved, { timeoutMs: 30_000 });
}

describe("an unreachable leader", () => {
  it("paused for longer than its session timeout", { timeout: 120_000 }, async () => {
    await using running = await runCluster({ brokers: 3 });
    await createTopic(running.admin, topic, 1, 3);
    const load = new SteadyLoad({ bootstrap: running.cluster.bootstrap, topic, perSecond: 500, keys: 20 });
    for (let round = 0; round < 3; round++) {
      await load.progress(300);
      const leader = await leaderOf(running);
      running.cluster.pause(leader);
      try {
        await waitForOtherLeader(running, leader);
        await load.progress(300);
      } finally {
        running.cluster.resume(leader);
      }
      await inSync(running.admin, topic, 3);
    }
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject(intact);
  });

  it("cut off from its peers in one direction", { timeout: 120_000 }, async () => {
    await using running = await runProxiedCluster({ brokers: 3 });
    const { proxy } = running;
    await createTopic(running.admin, topic, 1, 3);
    const load = new SteadyLoad({ bootstrap: running.bootstrap, topic, perSecond: 500, keys: 20 });
    for (const canReceive of [true, false]) {
      await load.progress(300);
      const leader = await leaderOf(running);
      const rest = [1, 2, 3].filter((id) => id !== leader);
      const others = new Admin({ bootstrap: running.cluster.broker(rest[0]!).kafka });
      for (const other of rest) proxy.cut(canReceive ? leader : other, canReceive ? other : leader);
      // Brokers may disagree about the leader now. Ask one of the others.
      try {
        await waitForOtherLeader({ ...running, admin: others }, leader);
        await new Promise((resolve) => setTimeout(resolve, 2_000));
      } finally {
        proxy.restoreAll();
        await others.close();
      }
      await load.progress(300);
      await inSync(running.admin, topic, 3);
    }
    await load.stop();
    expect(load.failures).toEqual([]);
    expect(await load.verdict()).toMatchObject(intact);
  });
});
