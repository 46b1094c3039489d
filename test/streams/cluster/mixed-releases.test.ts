// test: instances of the release f302874 and of this one share a group, whichever leads it, and continue from
// each other's commits. The console shows what each of them publishes.
import { join } from "node:path";
import { expect, it } from "vitest";
import * as client from "../../../client/index.ts";
import * as streams from "../../../streams/index.ts";
import { Cluster } from "../../../testing/index.ts";
import { testConsole } from "../../console/api-client.ts";
import { wordCount } from "../../console/streams-fixture.ts";
import { skipWhen } from "../../parts/missing.ts";
import { temporaryFolder } from "../../process/running-cluster.ts";
import { earlierRelease, isInHistory } from "../../upgrade/earlier-release.ts";

const commit = "f302874";
const missing = isInHistory(commit) ? null : `the clone lacks the commit ${commit}`;
const soon = <T>(read: () => T) => expect.poll(read, { timeout: 40_000, interval: 100 });

it.for(["earlier", "current"])(
  "the %s release leads",
  { ...skipWhen(missing), timeout: 120_000 },
  async (leader) => {
    using release = earlierRelease(commit);
    using folder = temporaryFolder("ottla-mixed-");
    const earlier = await release.load<typeof client & typeof streams>("client/index.ts", "streams/index.ts");
    const libraries = [earlier, { ...client, ...streams }];
    if (leader === "current") libraries.reverse();
    await using cluster = await Cluster.start({ brokers: 1 });
    const { bootstrap } = cluster;
    for (const name of ["lines", "totals"]) await cluster.createTopic(name, { partitions: 2 });
    await using shown = await testConsole({ connection: { bootstrap } });
    const view = async () =>
      (await (await shown.api.streams.application.$get({ query: { name: "words" } })).json()).data;
    const start = (at: number) =>
      wordCount(libraries[at]!).start({
        bootstrap,
        stateFolder: join(folder.path, `${at}`),
        guarantee: "exactlyOnce",
        keepsTasks: false,
      });
    const producer = cluster.producer();
    const totals = client.topic("totals", { key: client.string(), value: client.int64() });
    const countsReach = async (count: number): Promise<void> => {
      for (const partition of [0, 1])
        await producer.send({ topic: "lines", key: "k", partition, value: "a b c d -" });
      await soon(async () => {
        await using consumer = cluster.consumer({ isolation: "readCommitted" });
        await consumer.assign([{ topic: "totals" }]);
        const records = await Array.fromAsync(consumer.readToEnd());
        return [
          ...new Map(
            records.map(({ key, value }) => [String(key), Number(totals.value.decode(value!))]),
          ).values(),
        ];
      }).toEqual([count, count, count, count]);
    };
    const showsOnly = (which: string) =>
      soon(view).toMatchObject(
        which === "earlier"
          ? {
              graph: null,
              outline: expect.stringContaining("read lines"),
              drops: [],
              tasks: Array(4).fill({ state: "assigned", dropped: null }),
            }
          : { outline: null, graph: { subTopologies: [{}, {}] }, tasks: Array(4).fill({ state: "running" }) },
      );

    await using first = await start(0);
    await countsReach(2);
    await showsOnly(leader);
    await using _second = await start(1);
    await soon(async () => (await view()).instances.map(({ tasks }) => tasks.length)).toEqual([2, 2]);
    await countsReach(4);
    await first.close();
    await countsReach(6);
    await showsOnly(leader === "earlier" ? "current" : "earlier");
  },
);
