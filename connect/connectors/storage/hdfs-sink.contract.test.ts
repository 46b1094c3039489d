// test: hdfs-sink keeps the contract on Hadoop.
import { expect, it } from "vitest";
import { flap } from "../../../test/connect/flap.ts";
import { missingHdfs, startHdfs } from "../../../test/connect/servers/hdfs.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { Cluster } from "../../../testing/index.ts";
import { checkSink, Relay } from "../../index.ts";

it("hdfs-sink stores each record exactly once", { ...skipWhen(missingHdfs), timeout: 400_000 }, async () => {
  await using server = await startHdfs();
  await using cluster = await Cluster.start({ brokers: 1 });
  await using relay = await Relay.start(server.port);
  const folder = await server.createFolder();
  const setOwner = (owner: string) => () => server.request("PUT", folder, `op=SETOWNER&owner=${owner}`);
  await server.request("PUT", folder, "op=SETPERMISSION&permission=700");
  await checkSink({
    bootstrap: cluster.bootstrap,
    topic: "orders",
    config: {
      "connector.class": "hdfs-sink",
      "hdfs.url": `http://127.0.0.1:${relay.port}${folder}`,
      "hdfs.user": "writer",
      "flush.size": 50,
      "rotate.schedule.interval.ms": 2_000,
    },
    outage: relay,
    refusal: { begin: setOwner("other"), end: setOwner("writer") },
    disturbances: { "a server that fails now and then": () => flap(relay) },
    exactlyOnce: true,
    read: async () =>
      [...(await server.files(folder, (name) => !name.startsWith("_"))).values()].flatMap((bytes) =>
        `${bytes}`
          .split("\n")
          .slice(0, -1)
          .map((line) => JSON.parse(line)),
      ),
  });
  const temporary = async (): Promise<string[]> =>
    [...(await server.files(folder)).keys()].filter((path) => path.includes("/_"));
  expect(await temporary()).toEqual([]);
});
