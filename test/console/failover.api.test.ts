// test: the canary and its limits, on a cluster that has no HTTP listeners, like Apache Kafka.
import { expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { startCanary } from "../../tools/cli/watch/canary.ts";
import type { StartCanary } from "../../tools/console/server/options.ts";
import { canaryTopic } from "../../tools/operations/tool-topics.ts";
import { type TestConsole, testConsole } from "./api-client.ts";

const pollOptions = { timeout: 30_000 };
const lanesOf = async ({ api }: TestConsole) =>
  (await (await api.failover.lanes.$get({ query: { spanMs: "60000" } })).json()).data;
const renew = async ({ api }: TestConsole) =>
  await (await api.failover.canary.renew.$post({ json: {} })).json();

it("runs one canary, only when it is on and a page is open", { timeout: 60_000 }, async () => {
  await using cluster = await Cluster.start();
  let started = 0;
  const counting: StartCanary = (...given) => {
    started++;
    return startCanary(...given);
  };
  await using served = await testConsole({ connection: cluster.connection, startCanary: counting });
  const { failover } = served.api;
  expect(await renew(served)).toMatchObject({ isOn: false, isWriting: false });
  expect(await lanesOf(served)).toMatchObject({ nodes: [], incidents: [], waits: [] });
  expect((await failover.processes.list.$get()).status).toBe(404);
  expect((await failover.processes.change.$post({ json: { id: 1, action: "kill" } })).status).toBe(404);

  await Promise.all([1, 2].map(() => failover.canary.$post({ json: { isOn: true } })));
  expect(started).toBe(1);
  const written = async (): Promise<number> => (await renew(served)) && (await lanesOf(served)).waits.length;
  await expect.poll(written, pollOptions).toBeGreaterThan(1);
  await expect
    .poll(async () => (await lanesOf(served)).canary, pollOptions)
    .toMatchObject({ isWriting: false });
  expect(await renew(served)).toMatchObject({ isOn: true, isWriting: true });
});

it("has the canary writing before the first kill", { timeout: 60_000 }, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const { clusterId } = await cluster.admin().describeCluster();
  const steps: string[] = [];
  const slowToStart: StartCanary = (_admin, _connection, listener) => {
    setTimeout(() => {
      steps.push("written");
      listener.sent(Date.now());
      listener.acknowledged(Date.now());
    }, 100);
    return { stop: async () => {} };
  };
  const signal = (): void => void steps.push("killed");
  const dev = {
    clusterId: () => clusterId,
    brokers: () => [],
    signal,
    start: async () => {},
    changeSpeed: async () => {},
  };
  await using served = await testConsole({ connection: cluster.connection, dev, startCanary: slowToStart });
  await served.api.failover.processes.change.$post({ json: { id: 1, action: "kill" } });
  expect(steps).toEqual(["written", "killed"]);
});

it("never writes from a read-only console", async () => {
  await using cluster = await Cluster.start();
  const dev = {
    clusterId: () => "dev",
    brokers: () => [],
    signal: () => {},
    start: async () => {},
    changeSpeed: async () => {},
  };
  await using served = await testConsole({ connection: cluster.connection, dev, isReadOnly: true });
  expect((await served.api.failover.canary.$post({ json: { isOn: true } })).status).toBe(403);
  expect((await lanesOf(served)).canary).toMatchObject({ isOn: false, isWriting: false });
});

it("switches the canary off if the login may not write", { timeout: 60_000 }, async () => {
  await using cluster = await Cluster.start({ secure: true });
  await using served = await testConsole({ connection: await cluster.addUser("visitor") });
  await served.api.failover.canary.$post({ json: { isOn: true } });
  const problem = { kind: "denied", message: expect.stringContaining(canaryTopic) };
  await expect
    .poll(() => renew(served), pollOptions)
    .toMatchObject({ isOn: false, isWriting: false, problem });
});
