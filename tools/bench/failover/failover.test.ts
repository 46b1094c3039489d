// test: a broker that was made to fail runs again after the measurement, whatever happened.
import { expect, it } from "vitest";
import { withOutage } from "./failover.ts";

function fakeCluster() {
  const calls: string[] = [];
  const call = (name: string) => async (id: number) => void calls.push(`${name} ${id}`);
  return { calls, kill: call("kill"), terminate: call("terminate"), revive: call("revive") };
}

it("starts the broker again after the measurement", async () => {
  const cluster = fakeCluster();
  const measured = withOutage(cluster, { broker: 2, isGraceful: true }, async (strike) => {
    await strike();
    return 17;
  });
  await expect(measured).resolves.toBe(17);
  expect(cluster.calls).toEqual(["terminate 2", "revive 2"]);
});

it("starts the broker again after a failed measurement, once it has ended", async () => {
  const cluster = fakeCluster();
  const ended = Promise.withResolvers<void>();
  const kill = async (id: number) => {
    await ended.promise;
    await cluster.kill(id);
  };
  const measured = withOutage({ ...cluster, kill }, { broker: 1 }, async (strike) => {
    void strike();
    setImmediate(() => ended.resolve());
    throw new Error("no write within 60000 ms");
  });
  await expect(measured).rejects.toThrow("no write within 60000 ms");
  expect(cluster.calls).toEqual(["kill 1", "revive 1"]);
});

it("leaves a broker alone that was not made to fail", async () => {
  const cluster = fakeCluster();
  const measured = withOutage(cluster, { broker: 1 }, async () => {
    throw new Error("no topic");
  });
  await expect(measured).rejects.toThrow("no topic");
  expect(cluster.calls).toEqual([]);
});
