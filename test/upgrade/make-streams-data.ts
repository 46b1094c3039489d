// test: creates streams-N.tar.gz: the broker data and the state folder that a given commit leaves after it
// has processed the first half of the input of streams-program.ts.
//
//     node test/upgrade/make-streams-data.ts COMMIT N
import { join } from "node:path";
import type * as Decimals from "../../base/decimal.ts";
import type * as Client from "../../client/index.ts";
import type * as Library from "../../streams/index.ts";
import type * as Clusters from "../process/running-cluster.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";
import { pack, scriptArguments } from "./archives.ts";
import { storedSettings } from "./contents.ts";
import { earlierRelease } from "./earlier-release.ts";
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
import { firstWithTags, taggedProgram, taggedTopics } from "./tagged-program.ts";

/** True once the inputs are consumed, and records wait in exactly the three backlogged topics. */
async function isSettled(admin: Client.Admin): Promise<boolean> {
  const offsets = await admin.listGroupOffsets(applicationId);
  const waiting: string[] = [];
  for (const { name } of await admin.listTopics()) {
    if (!inputTopics.includes(name) && !name.endsWith("-repartition")) continue;
    const [end] = await admin.listOffsets({ topic: name, at: "latest" });
    if (end!.offset > (offsets.find(({ topic }) => topic === name)?.offset ?? 0)) waiting.push(name);
  }
  return waiting.length === 3 && waiting.every((name) => backlogged.test(name));
}

const { commit, number } = scriptArguments();
using folder = temporaryFolder("ottla-streams-data-");
using release = earlierRelease(commit);
const api = await release.load<typeof Client & typeof Library & typeof Decimals>(
  "client/index.ts",
  "streams/index.ts",
  "base/decimal.ts",
);
const { runCluster } = await release.load<typeof Clusters>("test/process/running-cluster.ts");
const { path } = folder;
{
  await using running = await runCluster({ brokers: 1, path, settings: storedSettings(1) });
  const { admin, cluster } = running;
  const { bootstrap } = cluster;
  const names = [...inputTopics, ...tableOutputs, ...streamOutputs];
  await admin.createTopics(names.map((name) => ({ name, partitions: 1, configs: { "retention.ms": -1 } })));
  for (const name of names) await admin.waitForTopic(name);
  await using producer = new api.Producer({ bootstrap });
  await sendInputs(producer, firstHalf);
  await using _application = await storedProgram(api, true).start({
    bootstrap,
    stateFolder: join(path, "state"),
    guarantee: "exactlyOnce",
    onError: api.retry({ attempts: 1_000 }),
  });
  await until("the application processes its input", () => isSettled(admin), { intervalMs: 200 });
  if (number >= firstWithTags) {
    await admin.createTopics(Object.values(taggedTopics).map((name) => ({ name, partitions: 1 })));
    await producer.send({ topic: taggedTopics.input, key: "key", value: "1" });
    await using _tagged = await taggedProgram(api).start({ bootstrap, stateFolder: join(path, "state") });
    await until(
      "the values are stored",
      async () => (await admin.listGroupOffsets("tagged"))[0]?.offset === 1,
    );
  }
}
pack(`streams-${number}`, path, release);
