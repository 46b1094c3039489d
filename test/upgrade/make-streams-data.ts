// test: creates streams-N.tar.gz: the broker data and the state folder that a given commit leaves after it
// has processed the first half of the input of streams-program.ts.
//
//     node test/upgrade/make-streams-data.ts COMMIT N
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath, pathToFileURL } from "node:url";
import { type Admin, Producer } from "../../client/index.ts";
import { runCluster, temporaryFolder } from "../process/running-cluster.ts";
import { storedSettings } from "./contents.ts";
import { earlierRelease, run } from "./earlier-release.ts";
import {
  applicationId,
  backlogged,
  firstHalf,
  inputTopics,
  sendInputs,
  storedProgram,
  streamOutputs,
  tableOutputs,
} from "./streams-program.ts";

/** True once the inputs are consumed, and records wait in exactly the three backlogged topics. */
async function isSettled(admin: Admin): Promise<boolean> {
  const offsets = await admin.listGroupOffsets(applicationId);
  const waiting: string[] = [];
  for (const { name } of await admin.listTopics()) {
    if (!inputTopics.includes(name) && !name.endsWith("-repartition")) continue;
    const [end] = await admin.listOffsets({ topic: name, at: "latest" });
    if (end!.offset > (offsets.find(({ topic }) => topic === name)?.offset ?? 0)) waiting.push(name);
  }
  return waiting.length === 3 && waiting.every((name) => backlogged.test(name));
}

async function main(commit: string | undefined, number: string | undefined): Promise<void> {
  if (commit === undefined || !/^\d+$/.test(number ?? ""))
    throw new Error("usage: node test/upgrade/make-streams-data.ts COMMIT N");
  using folder = temporaryFolder("ottla-streams-data-");
  using release = earlierRelease(commit);
  const load = (path: string) => import(pathToFileURL(join(dirname(release.launcher), "..", path)).href);
  const api = { ...(await load("client/index.ts")), ...(await load("streams/index.ts")) };
  const { path } = folder;
  {
    const settings = storedSettings(1);
    await using running = await runCluster({
      brokers: 1,
      path,
      settings,
      launcherOf: () => release.launcher,
    });
    const { admin, cluster } = running;
    const { bootstrap } = cluster;
    const names = [...inputTopics, ...tableOutputs, ...streamOutputs];
    await admin.createTopics(names.map((name) => ({ name, partitions: 1, configs: { "retention.ms": -1 } })));
    for (const name of names) await admin.waitForTopic(name);
    await using producer = new Producer({ bootstrap });
    await sendInputs(producer, firstHalf);
    await using _application = await storedProgram(api, true).start({
      bootstrap,
      stateFolder: join(path, "state"),
      guarantee: "exactlyOnce",
      onError: api.retry({ attempts: 1_000 }),
    });
    const untilMs = Date.now() + 60_000;
    while (!(await isSettled(admin))) {
      if (Date.now() >= untilMs) throw new Error("the application did not process its input within 60 s");
      await sleep(200);
    }
  }
  const archive = fileURLToPath(new URL(`streams-${number}.tar.gz`, import.meta.url));
  const excluded = ["broker.log", "server.properties", "LOG"].map((name) => `--exclude=${name}`);
  run("tar", ["-czf", archive, ...excluded, "-C", path, "."]);
  process.stdout.write(`${archive}\n`);
}

await main(process.argv[2], process.argv[3]);
