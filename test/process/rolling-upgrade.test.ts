// test: three brokers are upgraded one by one under load: from the first release, from recent ones and back,
// and to the next one and back. Raising the metadata version brings new features, keeps out older releases,
// and can be undone.
import { describe, expect, it } from "vitest";
import { type ConsumerRecord, Producer } from "../../client/index.ts";
import { knownVersions, requiredVersion } from "../../cluster/metadata/metadata-version.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { EverythingAtWork, fewPartitions } from "../operator/everything-at-work.ts";
import { skipWhen } from "../parts/missing.ts";
import { earlierRelease, isInHistory, recentReleases } from "../upgrade/earlier-release.ts";
import { nextRelease } from "../upgrade/next-release.ts";
import { BackgroundReader } from "./background-reader.ts";
import { ottla, ottlaJson } from "./command.ts";
import { allInSync, createTopic, type RunningCluster, runCluster } from "./running-cluster.ts";
import { readWhole } from "./transactions/committed-reader.ts";

const topic = "orders";
const ids = [1, 2, 3];
const { max: level } = knownVersions;
const firstRelease = "9ec5baf";
/** The highest metadata version of the first release. */
const firstLevel = 2;
const forWork = { brokers: 3, schemas: true, settings: fewPartitions };

interface Levels {
  broker: number;
  supportedMax: number;
  finalized: number;
}

describe("a rolling upgrade", () => {
  const missing = isInHistory(firstRelease)
    ? null
    : `${firstRelease} is not in the history of this clone (git fetch --unshallow)`;

  it("from the first release, under load, brings transactions", {
    ...skipWhen(missing),
    timeout: 300_000,
  }, async () => {
    using first = earlierRelease(firstRelease);
    const launchers = new Map(ids.map((id) => [id, first.launcher]));
    await using running = await runCluster({ brokers: 3, launcherOf: (id) => launchers.get(id) });
    const { cluster, admin } = running;
    const { bootstrap } = cluster;
    for (const name of [topic, "transfers"]) await createTopic(admin, name, 6, 3);
    const load = new SteadyLoad({ bootstrap, topic, perSecond: 300, keys: 50 });
    const reader = new BackgroundReader({ bootstrap, topic });
    for (const id of ids) {
      await load.progress(100);
      await replaceBroker(running, id, () => launchers.delete(id));
    }
    const transfer = async (): Promise<void> => {
      await using producer = new Producer({ bootstrap, transactionalId: "teller" });
      await producer.transaction((transaction) => {
        for (const key of ["from", "to"]) void transaction.send({ topic: "transfers", key, value: "5" });
      });
    };
    await expect(transfer()).rejects.toThrow("ottla cluster upgrade");
    const upgraded = await ottlaJson(["cluster", "upgrade", "--bootstrap", bootstrap]);
    expect(upgraded).toMatchObject({ from: firstLevel, to: level, done: true });
    expect(level).toBeGreaterThanOrEqual(requiredVersion.transactions);
    await transfer();
    const keys: string[] = [];
    const note = ({ key }: ConsumerRecord) => void keys.push(String(Buffer.from(key!)));
    await readWhole(bootstrap, "transfers", "readCommitted", note);
    expect(keys.sort()).toEqual(["from", "to"]);
    await finish(load, reader);
  });

  it.for(recentReleases)(
    "from the release %s and back, with everything at work",
    {
      ...skipWhen(missing),
      timeout: 480_000,
    },
    async (commit) => {
      using last = earlierRelease(commit);
      const launchers = new Map(ids.map((id) => [id, last.launcher]));
      await using running = await runCluster({ ...forWork, launcherOf: (id) => launchers.get(id) });
      await using work = await EverythingAtWork.start({ bootstrap: running.cluster.bootstrap });
      for (const id of ids) {
        await replaceBroker(running, id, () => launchers.delete(id));
        await work.progress();
      }
      for (const id of ids) await replaceBroker(running, id, () => launchers.set(id, last.launcher));
      await work.finish();
    },
  );

  it("to the next release and back, with everything at work", { timeout: 480_000 }, async () => {
    using next = nextRelease();
    const launchers = new Map<number, string>();
    await using running = await runCluster({ ...forWork, launcherOf: (id) => launchers.get(id) });
    const { cluster, admin } = running;
    const at = ["--bootstrap", cluster.bootstrap];
    await using work = await EverythingAtWork.start({ bootstrap: cluster.bootstrap });
    const replace = (id: number, launcher: string | null): Promise<void> =>
      replaceBroker(running, id, () => {
        if (launcher === null) launchers.delete(id);
        else launchers.set(id, launcher);
      });
    const levels = (): Promise<Levels[]> => ottlaJson(["cluster", "features", ...at]);

    for (const id of ids) {
      await replace(id, next.launcher);
      await work.progress();
      const refused = await ottla(["cluster", "upgrade", "--to", String(level + 1), ...at]);
      if (id < 3) expect(refused).toMatchObject({ code: 1, err: expect.stringContaining(String(level)) });
      else expect(refused.code).toBe(0);
      if (id === 3) await ottlaJson(["cluster", "downgrade", ...at]);
    }
    expect((await levels()).map(({ supportedMax, finalized }) => [supportedMax, finalized])).toEqual(
      ids.map(() => [level + 1, level]),
    );
    for (const id of ids) {
      await replace(id, null);
      await work.progress();
    }
    expect((await levels()).map(({ supportedMax }) => supportedMax)).toEqual(ids.map(() => level));

    for (const id of ids) await replace(id, next.launcher);
    expect(await ottlaJson(["cluster", "upgrade", ...at])).toMatchObject({
      from: level,
      to: level + 1,
      done: true,
    });
    launchers.delete(2);
    await cluster.stopBroker(2);
    const old = cluster.startBroker(2);
    expect((await old.exited).code).not.toBe(0);
    expect(cluster.lastOutput(2)).toMatch(/metadata.version|newer release/);
    await work.progress();
    expect(await ottlaJson(["cluster", "downgrade", ...at])).toMatchObject({ from: level + 1, to: level });
    launchers.set(2, next.launcher);
    cluster.startBroker(2);
    await cluster.ready({ timeoutMs: 60_000, only: 2 });
    await allInSync(admin);

    await work.finish();
  });
});

/** Ends the load, and expects that nothing failed, and that all is there and was read. */
async function finish(load: SteadyLoad, reader: BackgroundReader): Promise<void> {
  await load.stop();
  await reader.waitFor(load.acknowledged.size);
  await reader.stop();
  expect(load.failures).toEqual([]);
  expect(reader.failures).toEqual([]);
  expect(await load.verdict()).toMatchObject({ missing: [], duplicated: [], outOfOrder: [], holds: true });
}

/** Stops a broker, calls `setRelease`, starts it, and waits until all replicas are in sync. */
async function replaceBroker(
  { cluster, admin }: RunningCluster,
  id: number,
  setRelease: () => void,
): Promise<void> {
  await cluster.stopBroker(id);
  setRelease();
  cluster.startBroker(id);
  await cluster.ready({ timeoutMs: 60_000, only: id });
  await allInSync(admin);
}
