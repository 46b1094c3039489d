// test: sample traffic from the console of a real `ottla dev`, and the names that it must leave alone.
import { expect, it, vi } from "vitest";
import { Admin } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";
import { signalBroker } from "../../tools/cli/launch/cluster-folder.ts";
import { sampleGroups, sampleTopics } from "../../tools/operations/tool-topics.ts";
import { ottla } from "../process/command.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { testConsole } from "./api-client.ts";
import { devWithConsole, pollOptions } from "./dev-console.ts";

it("runs through a failover, resumes on its own topics, and is removed", { timeout: 280_000 }, async () => {
  using folder = temporaryFolder("ottla-samples-");
  await using dev = await devWithConsole(["--data", folder.path]);
  await using admin = new Admin({ bootstrap: `127.0.0.1:${dev.port}` });
  const { samples } = dev.api;
  const status = async () => await (await samples.status.$get()).json();
  const grows = async (topic: string): Promise<void> => {
    const written = async (): Promise<number> =>
      (await admin.listOffsets({ topic, at: "latest" })).reduce((sum, { offset }) => sum + offset, 0);
    await expect.poll(written, pollOptions).toBeGreaterThan(0);
    await expect.poll(written, pollOptions).toBeGreaterThan((await written()) + 20);
  };
  const empty = { isRunning: false, failure: null, topics: { hasSamples: false, hasUserTopics: false } };
  expect(await status()).toEqual({ ...empty, isElsewhere: false });

  await Promise.all([samples.start.$post(), samples.start.$post()]);
  await grows(sampleTopics.delays);
  expect(await status()).toMatchObject({ isRunning: true, topics: { hasUserTopics: false } });
  expect((await samples.remove.$post({ json: { topics: [], groups: [] } })).status).toBe(409);
  await samples.stop.$post();
  expect(await status()).toMatchObject({ isRunning: false, failure: null, topics: { hasSamples: true } });

  await samples.start.$post();
  await grows(sampleTopics.flights);
  {
    // To a second console, this traffic is like that of a terminal.
    const connection = { bootstrap: `127.0.0.1:${dev.port}` };
    await using other = await testConsole({ connection, runCommand: vi.fn() });
    await expect
      .poll(async () => await (await other.api.samples.status.$get()).json(), pollOptions)
      .toMatchObject({ isRunning: false, isElsewhere: true });
  }
  signalBroker(folder.path, 3, "SIGKILL");
  await grows(sampleTopics.flights);
  await grows(sampleTopics.delays);
  await samples.stop.$post();

  await admin.createTopics([{ name: "orders", replicationFactor: 1 }]);
  const { topics, groups } = await (await samples.data.$get()).json();
  expect(groups).toEqual(Object.values(sampleGroups));
  const json = { topics: [...topics, "orders"], groups: [...groups] };
  // A member that could not leave in time stays until its session ends.
  await expect.poll(async () => (await samples.remove.$post({ json })).status, pollOptions).toBe(200);
  await expect.poll(() => admin.listTopics(), pollOptions).toMatchObject([{ name: "orders" }]);
  expect(await admin.listGroups()).toEqual([]);
});

it("leaves a user's topic of the same name alone", { timeout: 120_000 }, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic(sampleTopics.flights, { partitions: 1 });
  const command = ["demo", "traffic", "--bootstrap", cluster.bootstrap];
  expect(await ottla(command)).toMatchObject({ code: 1, err: expect.stringContaining("is in use") });
  expect(await ottla([...command, "--remove"])).toMatchObject({ code: 0, out: "there is no sample data\n" });
  expect(await cluster.admin().listTopics()).toMatchObject([{ name: sampleTopics.flights }]);

  await using other = await testConsole({ connection: { bootstrap: cluster.bootstrap } });
  expect((await other.api.samples.start.$post()).status).toBe(501);
});

it("leaves the state of a user's application of the same name alone", { timeout: 120_000 }, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const manifest = `${sampleGroups.application}-ottla-manifest`;
  for (const name of ["orders", manifest]) await cluster.createTopic(name, { partitions: 1 });
  const admin = cluster.admin();
  await admin.alterGroupOffsets(sampleGroups.application, [{ topic: "orders", partition: 0, offset: 0 }]);
  const removed = await ottla(["demo", "traffic", "--remove", "--bootstrap", cluster.bootstrap]);
  expect(removed).toMatchObject({ code: 0, out: "there is no sample data\n" });
});

it("writes nothing to another cluster at the ports of a stale folder", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const write = vi.fn();
  const dev = { clusterId: () => "gone", brokers: () => [], signal: write, start: write, changeSpeed: write };
  const { connection } = cluster;
  await using served = await testConsole({ connection, dev, runCommand: write, startCanary: write });
  const { samples, benchmark, failover } = served.api;
  const plan = { partitions: [1], seconds: 5, warmupSeconds: 1, recordBytes: 100, acks: "all" as const };
  const refusal = { kind: "conflict", message: expect.stringContaining("Another cluster") };
  expect(await (await samples.start.$post()).json()).toEqual(refusal);
  expect(await (await samples.remove.$post({ json: { topics: [], groups: [] } })).json()).toEqual(refusal);
  expect(await (await benchmark.start.$post({ json: plan })).json()).toEqual(refusal);
  expect(await (await failover.canary.renew.$post({ json: {} })).json()).toMatchObject({ problem: refusal });
  expect(write).not.toHaveBeenCalled();
});
