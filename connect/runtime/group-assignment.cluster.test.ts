// test: a leader finishes a rebalance without a write, whichever config version another member reports.
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { connectionRules } from "../../client/options/connection-options.ts";
import { readOptions } from "../../client/options/read-options.ts";
import { Cluster } from "../../testing/index.ts";
import { ConnectWorker } from "../worker.ts";
import { WorkerGroup } from "./worker-group.ts";

const topic = "connect-configs";

it.each([
  { member: "counts barriers", version: 1 },
  { member: "is ahead of the log", version: 100 },
])("a rebalance writes nothing to the config topic when a member $member", async ({ version }) => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const { bootstrap } = cluster;
  await using stack = new AsyncDisposableStack();
  const leader = await ConnectWorker.start({
    settings: {
      "bootstrap.servers": bootstrap,
      "group.id": "connect",
      listeners: "http://127.0.0.1:0",
      "heartbeat.interval.ms": 100,
      "offset.storage.partitions": 1,
      "status.storage.partitions": 1,
    },
  });
  stack.defer(() => leader.close());
  await cluster.producer().send({ topic, key: "target-state-__ottla-read-barrier", value: null });

  const assigned = Promise.withResolvers<Uint8Array>();
  const member = new WorkerGroup({
    env: realClientEnv(),
    connection: readOptions("worker", connectionRules, { bootstrap }),
    groupId: "connect",
    sessionTimeoutMs: 10_000,
    heartbeatMs: 100,
    data: () => Buffer.from(JSON.stringify({ workerId: "other", url: leader.localUrl, version, owned: [] })),
    assign: () => expect.unreachable("the worker that joined first leads"),
    onAssigned: assigned.resolve,
    onLost: (reason) => assigned.reject(new Error(reason)),
    onError: assigned.reject,
  });
  stack.defer(() => member.close());
  member.start();

  const orders: unknown = JSON.parse(new TextDecoder().decode(await assigned.promise));
  expect(await cluster.admin().listOffsets({ topic, at: "latest" })).toMatchObject([{ offset: 1 }]);
  expect(orders).toMatchObject({ version: 1 });
});
