// test: what `ottla watch` shows when brokers die one after the other, the bootstrap server first, and when
// the canary topic is deleted. The brokers have no HTTP here, so all data come by the Kafka protocol.

import { describe, expect, it } from "vitest";
import { probeConnections } from "../../../test/support/fakes/connection-probe.ts";
import { until } from "../../../test/support/until.ts";
import { Cluster } from "../../../testing/index.ts";
import { canaryTopic } from "../../operations/tool-topics.ts";
import { Gatherer } from "./gather.ts";
import type { WatchState } from "./state.ts";

async function stateWhere(gatherer: Gatherer, isSo: (state: WatchState) => boolean): Promise<WatchState> {
  const probe = () => {
    const state = gatherer.state();
    return isSo(state) && state;
  };
  return until("the expected state", probe, { state: () => JSON.stringify(gatherer.state()) });
}

const written = ({ canary }: WatchState): number => canary?.acknowledged ?? 0;

describe("what a watcher gathers", () => {
  it("is fetched with every connection option", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    using probe = probeConnections();
    const connection = { bootstrap: cluster.bootstrap, ...probe.option };
    const gatherer = new Gatherer({
      connection,
      http: [],
      topic: null,
      writes: true,
      requestTimeoutMs: 5_000,
    });
    try {
      await gatherer.poll();
      await stateWhere(gatherer, (state) => written(state) > 0);
    } finally {
      await gatherer.close();
    }
    expect(probe.reached).not.toEqual([]);
    expect(probe.missed).toEqual([]);
  }, 60_000);

  it("survives the end of the bootstrap server; without a quorum there is no controller", {
    timeout: 120_000,
  }, async () => {
    await using cluster = await Cluster.start({ brokers: 3 });
    await cluster.createTopic("orders", { partitions: 3, replicationFactor: 3 });
    const [first, second] = cluster.brokers;
    const gatherer = new Gatherer({
      connection: { bootstrap: first!.address },
      http: [],
      topic: null,
      writes: true,
      requestTimeoutMs: 500,
    });
    try {
      await gatherer.poll();
      expect(gatherer.state().controller).toBe(cluster.controllerId());
      await stateWhere(gatherer, (state) => written(state) > 5);

      await cluster.admin().deleteTopics([canaryTopic]);
      const { acknowledged } = gatherer.state().canary!;
      await stateWhere(gatherer, (state) => written(state) > acknowledged + 5);
      expect((await cluster.admin().listTopics({ internal: true })).map(({ name }) => name)).toContain(
        canaryTopic,
      );

      await first!.kill();
      await stateWhere(gatherer, ({ brokers }) => brokers[0]!.state === "silent");
      const before = written(gatherer.state());
      const after = await stateWhere(
        gatherer,
        (state) => written(state) > before + 5 && state.controller > 1,
      );
      expect(after.canary!.trouble).toBeNull();
      expect(after.notes).toEqual([]);

      await second!.kill();
      const lost = await stateWhere(gatherer, ({ controller }) => controller < 0);
      expect(lost.brokers.map(({ isController }) => isController)).toEqual([false, false, false]);
      expect(lost.notes).toEqual([]);
      expect(lost.partitions).toHaveLength(3);
    } finally {
      await gatherer.close();
    }
  });
});
