// test: a source and a sink that have raised a flag. Neither finds its problem again, so the flags that a
// later release shows are the stored ones.
import { writeFileSync } from "node:fs";
import { Producer } from "../../client/index.ts";
import type { Workers } from "../process/connect/workers.ts";
import type { RunningCluster } from "../process/running-cluster.ts";
import { until, untilEqual } from "../support/until.ts";

/** The number of the first data set "connect" that has flags. */
export const firstWithFlags = 4;
export const storedFlags = {
  "flagged-source": "missing-lines:log",
  "flagged-sink": "deleted-unread:trimmed",
};

interface Status {
  readonly tasks: readonly object[];
  readonly flags?: readonly { readonly id: string }[];
}

async function statusOf(workers: Workers, name: string): Promise<Status> {
  return (await workers.request("GET", `/connectors/${name}/status`)).body as Status;
}

export async function flagsOf(workers: Workers): Promise<{ readonly id: string }[]> {
  const statuses = await Promise.all(Object.keys(storedFlags).map((name) => statusOf(workers, name)));
  return statuses.flatMap(({ flags = [] }) => flags);
}

export async function raiseFlags({ cluster, admin }: RunningCluster, workers: Workers): Promise<void> {
  await admin.createTopics(["trimmed", "replaced"].map((name) => ({ name, partitions: 1 })));
  await using producer = new Producer({ bootstrap: cluster.bootstrap });
  await producer.sendBatch(["1", "2", "3"].map((value) => ({ topic: "trimmed", value })));
  await admin.alterGroupOffsets("connect-flagged-sink", [{ topic: "trimmed", partition: 0, offset: 1 }]);
  await admin.deleteRecords([{ topic: "trimmed", partition: 0, before: 2 }]);
  await workers.create("flagged-sink", {
    "connector.class": "file-sink",
    topics: "trimmed",
    file: "trimmed.log",
  });

  const file = "replaced.log";
  const copyLine = async (line: string, start: () => Promise<unknown>): Promise<void> => {
    writeFileSync(file, line);
    await start();
    const offsets = async () => (await workers.request("GET", "/connectors/flagged-source/offsets")).body;
    await until("the line is copied", async () =>
      JSON.stringify(await offsets()).includes(`"position":${line.length}`),
    );
  };
  await copyLine("the first content\n", () =>
    workers.create("flagged-source", { "connector.class": "file-source", topic: "replaced", file }),
  );
  await workers.request("PUT", "/connectors/flagged-source/stop");
  await untilEqual(async () => (await statusOf(workers, "flagged-source")).tasks, []);
  await copyLine("another\n", () => workers.request("PUT", "/connectors/flagged-source/resume"));
  await untilEqual(async () => (await flagsOf(workers)).map(({ id }) => id), Object.values(storedFlags));
}
