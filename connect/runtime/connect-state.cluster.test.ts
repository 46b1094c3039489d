// test: a worker reads all offsets and configurations although the brokers report old ends, as deposed
// leaders of Apache Kafka do.
import { expect, it, vi } from "vitest";
import type { ClientEnv } from "../../base/ports/env.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { DeposedLeaders } from "../../test/support/fakes/deposed-leaders.ts";
import { Cluster } from "../../testing/index.ts";
import { readWorkerSettings } from "../config/worker-settings.ts";
import { configRecords } from "../state/config-state.ts";
import { offsetRecord } from "../state/offset-table.ts";
import { ConnectState } from "./connect-state.ts";

function stateOf(env: ClientEnv, { bootstrap }: Cluster): ConnectState & AsyncDisposable {
  const settings = readWorkerSettings({ "bootstrap.servers": bootstrap, "group.id": "connect" });
  const onError = (error: Error): never => expect.unreachable(error.message);
  const state = new ConnectState({ env, settings, onConfigChange: () => {}, onError });
  return Object.assign(state, { [Symbol.asyncDispose]: () => state.close() });
}

it("a worker finds the latest offsets and configurations behind old ends", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using writer = stateOf(realClientEnv(), cluster);
  await writer.open();
  await writer.writeOffsets([offsetRecord("orders", { table: "orders" }, { id: 7 })]);
  await writer.writeConfigs([configRecords.connector("orders", { topic: "orders" })]);

  const leaders = new DeposedLeaders();
  leaders.reportsOldEnds = true;
  leaders.hold("Fetch", "Produce");
  await using reader = stateOf(leaders.env, cluster);
  await reader.open();
  const offsets = reader.offsetsOf("orders");
  const config = reader.readConfigs().then(() => reader.configs.get("orders")?.config);
  let hasAnswered = false;
  void Promise.all([offsets, config]).then(() => {
    hasAnswered = true;
  });
  await vi.waitFor(() => expect(hasAnswered || leaders.isHolding("Produce")).toBe(true));
  leaders.release();
  expect(await offsets).toEqual([{ partition: { table: "orders" }, offset: { id: 7 } }]);
  expect(await config).toEqual({ topic: "orders" });

  // All that other readers see of it are tombstones with keys in Kafka Connect's format.
  const consumer = cluster.consumer();
  await consumer.assign([{ topic: "connect-offsets" }, { topic: "connect-configs" }]);
  const records = await Array.fromAsync(consumer.readToEnd());
  const added = records.filter(({ key }) => !String(key).includes("orders"));
  expect(new Set(added.map(({ key, value }) => `${key} ${value}`))).toEqual(
    new Set(['["__ottla-read-barrier",{}] null', "target-state-__ottla-read-barrier null"]),
  );
});

it("a worker does not start if retention could delete its offsets", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("connect-offsets", { partitions: 1 });
  await using refused = stateOf(realClientEnv(), cluster);
  await expect(refused.open()).rejects.toThrow("connect-offsets has cleanup.policy=delete");
  await cluster
    .admin()
    .alterConfigs([{ subject: { type: "topic", name: "connect-offsets" }, set: { "retention.ms": "-1" } }]);
  await using accepted = stateOf(realClientEnv(), cluster);
  await accepted.open();
});
