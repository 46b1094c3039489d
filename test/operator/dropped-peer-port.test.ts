// test: the peer port of the active controller swallows everything, with real processes and gRPC: connections
// stay open, and new ones are never answered. Its own connections work. handover.test.ts has the other cases.
import { expect, it } from "vitest";
import { freeFirstPort, freePort } from "../../base/real/free-ports.ts";
import { Admin, Producer } from "../../client/index.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { OneWayProxy } from "../../tools/cli/launch/proxied-cluster.ts";
import { inSync, temporaryFolder } from "../process/running-cluster.ts";
import { until } from "../support/until.ts";

const ids = [1, 2, 3];
/** The proxy takes every connection for one of this node. */
const anybody = 0;

it("a controller whose port drops everything hands over the metadata and its partition", {
  timeout: 180_000,
}, async () => {
  using folder = temporaryFolder("ottla-dropped-");
  await using stack = new AsyncDisposableStack();
  const firstPort = await freeFirstPort("127.0.0.1", ids.length);
  const proxy = new OneWayProxy(() => anybody);
  stack.defer(() => proxy.close());
  const addresses = new Map<number, string>();
  for (const id of ids) {
    const port = await freePort();
    await proxy.listen(port, portsOf(firstPort, id).peer, id);
    addresses.set(id, `127.0.0.1:${port}`);
  }
  const cluster = await DevCluster.start({
    path: folder.path,
    brokers: ids.length,
    firstPort,
    settings: { "controller.quorum.voters": ids.map((id) => `${id}@${addresses.get(id)}`).join(",") },
    settingsOf: ({ id }) => ({ "ottla.peer.advertised.listener": addresses.get(id)! }),
  });
  stack.defer(async () => {
    proxy.restoreAll();
    await cluster.stop();
  });
  await cluster.ready({ timeoutMs: 60_000 });
  const admin = stack.use(new Admin({ bootstrap: cluster.bootstrap }));
  const producer = stack.use(new Producer({ bootstrap: cluster.bootstrap, requestTimeoutMs: 5_000 }));
  const { leaderId: sick } = await admin.describeQuorum();
  await admin.createTopics([{ name: "t", replicaAssignments: [[sick, ...ids.filter((id) => id !== sick)]] }]);
  await producer.send({ topic: "t", value: "before" });

  proxy.cut(anybody, sick);
  await producer.send({ topic: "t", value: "after" });
  const hasMoved = async (): Promise<boolean> => (await admin.describeQuorum()).leaderId !== sick;
  await until("another controller is active", hasMoved, { retriesErrors: true, intervalMs: 200 });
  // It is still a good follower.
  await inSync(admin, "t", 3);
  expect((await admin.describeTopics(["t"]))[0]!.partitions[0]!.leader).not.toBe(sick);
});
