// test: workers of this release continue from the configurations and offsets that an earlier one has stored.
// make-connect-data.ts creates the archives; test/connect/upgrade.test.ts covers connectors with servers.
import { readFileSync } from "node:fs";
import { describe, expect, it, onTestFailed } from "vitest";
import { ottla } from "../process/command.ts";
import { runCluster } from "../process/running-cluster.ts";
import { dataSets, unpack } from "./archives.ts";
import { allUpTo, arrived, feed } from "./connect-pipelines.ts";
import { storedSettings } from "./contents.ts";
import {
  connectorsOf,
  heldConnectors,
  inFolder,
  startWorkers,
  storedPipelines,
} from "./stored-connectors.ts";
import { firstWithFlags, flagsOf, storedFlags } from "./stored-flags.ts";

const pollOptions = { timeout: 60_000, interval: 200 };

describe.each(dataSets("connect"))("the connectors in %s", (dataSet) => {
  it("keep their configurations and states, and lose and repeat nothing", { timeout: 180_000 }, async () => {
    using folder = unpack(dataSet);
    using _inside = inFolder(folder.path);
    await using running = await runCluster({ brokers: 1, path: folder.path, settings: storedSettings(1) });
    const { bootstrap } = running.cluster;
    const pipelines = [...storedPipelines("group"), ...storedPipelines("standalone")];
    const held = pipelines.filter((one) => heldConnectors.some(({ name }) => name === one.name));
    const found = () => expect.poll(() => arrived(bootstrap, pipelines), pollOptions);
    // These rows wait while no worker runs, so a connector that starts at the end misses them.
    await feed(bootstrap, pipelines, [7, 8, 9]);

    await using workers = await startWorkers(bootstrap);
    const { group, standalone } = workers;
    onTestFailed(() => void process.stderr.write(`${group.lastLines}\n${standalone.lastLines}`));
    await found().toEqual({ ...allUpTo(9, pipelines), ...allUpTo(6, held) });
    const stored = JSON.parse(readFileSync("connectors.json", "utf8"));
    await expect.poll(() => connectorsOf(group), pollOptions).toEqual(stored);
    for (const { name } of held) await group.request("PUT", `/connectors/${name}/resume`);
    await feed(bootstrap, pipelines, [10, 11, 12]);
    await found().toEqual(allUpTo(12, pipelines));
    if (Number(dataSet.split("-")[1]) < firstWithFlags) return;
    // Release 0.5 reported the command that dismisses a flag as its repair.
    const flags = JSON.parse(readFileSync("flags.json", "utf8")).map((flag: { repair: string }) =>
      flag.repair.startsWith("ottla connect dismiss ") ? { ...flag, repair: "", dismiss: flag.repair } : flag,
    );
    expect(await flagsOf(group)).toMatchObject(flags);
    for (const flag of Object.entries(storedFlags))
      expect(
        await ottla(["connect", "dismiss", ...flag, "--url", `http://127.0.0.1:${group.ports[0]}`]),
      ).toMatchObject({ code: 0 });
    await expect.poll(() => flagsOf(group), pollOptions).toEqual([]);
  });
});
