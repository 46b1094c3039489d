// test: a benchmark passes its whole connection value to the clients that it creates for a running cluster.
import { expect, it } from "vitest";
import { probeConnections } from "../../../test/support/fakes/connection-probe.ts";
import { Cluster } from "../../../testing/index.ts";
import { writtenOnce } from "../load/write-each.ts";
import { withTopic } from "../topics.ts";
import { existingCluster } from "./clusters.ts";

it("passes an unknown connection option to every client", async () => {
  await using brokers = await Cluster.start({ brokers: 1 });
  using probe = probeConnections();
  // These brokers have no HTTP listener. Naming their own port keeps the lookup from guessing another one.
  const { cluster } = await existingCluster(
    { bootstrap: brokers.bootstrap, ...probe.option },
    { metrics: [brokers.bootstrap] },
  );
  const ends = await withTopic(cluster, { partitions: 2, replicas: 1, flush: "os" }, (topic) =>
    writtenOnce(cluster.connection, topic),
  );
  expect(ends).toEqual([1, 1]);
  expect(probe.reached).not.toEqual([]);
  expect(probe.missed).toEqual([]);
});
