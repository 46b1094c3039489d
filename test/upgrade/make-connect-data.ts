// test: creates connect-N.tar.gz: the broker data and the files that a given commit leaves after the
// connectors of stored-connectors.ts have copied six rows.
//
//     node test/upgrade/make-connect-data.ts COMMIT N
import { mkdirSync, writeFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type * as Clusters from "../process/running-cluster.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { pack, scriptArguments } from "./archives.ts";
import { allUpTo, arrived, feed, type Pipeline, topicsOf } from "./connect-pipelines.ts";
import { storedSettings } from "./contents.ts";
import { earlierRelease } from "./earlier-release.ts";
import {
  connectorsOf,
  createFiles,
  heldConnectors,
  inFolder,
  startWorkers,
  storedPipelines,
} from "./stored-connectors.ts";
import { firstWithFlags, flagsOf, raiseFlags } from "./stored-flags.ts";

const { commit, number } = scriptArguments();
using release = earlierRelease(commit);
using folder = temporaryFolder("ottla-connect-data-");
const { runCluster } = await release.load<typeof Clusters>("test/process/running-cluster.ts");
{
  using _inside = inFolder(folder.path);
  await using running = await runCluster({ brokers: 1, path: folder.path, settings: storedSettings(1) });
  const { admin } = running;
  const { bootstrap } = running.cluster;
  const inGroup = storedPipelines("group");
  const standalone = storedPipelines("standalone");
  const pipelines = [...inGroup, ...standalone];
  const configOf = ({ config, read }: Pipeline) =>
    read === undefined ? config : { ...config, topics: "rows" };
  const copy = async (ids: readonly number[]): Promise<void> => {
    await feed(bootstrap, pipelines, ids);
    let found = {};
    const hasArrived = async (): Promise<boolean> => {
      found = await arrived(bootstrap, pipelines);
      return isDeepStrictEqual(found, allUpTo(ids.at(-1)!, pipelines));
    };
    await until(`rows ${ids} arrive`, hasArrived, { intervalMs: 200, state: () => JSON.stringify(found) });
  };
  const topics = topicsOf(pipelines);
  await admin.createTopics(topics.map((name) => ({ name, partitions: 1 })));
  for (const name of topics) await admin.waitForTopic(name);
  for (const mode of ["group", "standalone"] as const) createFiles(mode);
  mkdirSync("connectors");
  for (const one of standalone)
    writeFileSync(`connectors/${one.name}.json`, JSON.stringify({ name: one.name, ...configOf(one) }));

  await using workers = await startWorkers(bootstrap, release.launcher);
  const { group } = workers;
  for (const one of inGroup) await group.create(one.name, configOf(one));
  await copy([1, 2, 3]);
  // The config topic then also holds a replaced configuration and a deleted connector.
  await group.create(inGroup[0]!.name, { ...configOf(inGroup[0]!), "batch.size": 10 });
  await group.create("deleted", { "connector.class": "generator", topic: "rows", iterations: 0 });
  await group.request("DELETE", "/connectors/deleted");
  await copy([4, 5, 6]);
  for (const { name, action, state } of heldConnectors) {
    await group.request("PUT", `/connectors/${name}/${action}`);
    await until(`${name} is ${state}`, async () => (await connectorsOf(group))[name]?.state === state);
  }
  if (number >= firstWithFlags) {
    await raiseFlags(running, group);
    writeFileSync("flags.json", JSON.stringify(await flagsOf(group), null, 1));
  }
  writeFileSync("connectors.json", JSON.stringify(await connectorsOf(group), null, 1));
  await workers.stop();
}
pack(`connect-${number}`, folder.path, release);
