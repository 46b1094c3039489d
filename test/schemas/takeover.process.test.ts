// test: the brokers take over from a registry that runs beside them, as the manual describes for Confluent's.
// The standalone registry plays that part: it writes the same records to `_schemas`.
import { appendFileSync } from "node:fs";
import { expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { serveRegistry } from "../../registry/standalone/serve.ts";
import { EverythingAtWork, fewPartitions } from "../operator/everything-at-work.ts";
import { allInSync, runCluster } from "../process/running-cluster.ts";
import { call } from "./registry-calls.ts";

it("the brokers take over a registry's schemas, with everything at work", { timeout: 400_000 }, async () => {
  await using running = await runCluster({ brokers: 3, settings: fewPartitions });
  const { cluster, admin } = running;
  const { bootstrap } = cluster;
  const former = await serveRegistry({
    env: realClientEnv({ logLevel: "error" }),
    connection: { bootstrap },
    topic: "_schemas",
    groupId: "schema-registry",
    host: "127.0.0.1",
    port: 0,
  });
  await using serving = new AsyncDisposableStack();
  serving.defer(() => former.close());
  await using work = await EverythingAtWork.start({ bootstrap, schemaRegistry: former.url });
  // The workload keeps registering schemas, which nobody can do until the first broker has restarted.
  await work.pause();
  const subjects: string[] = (await call(former.url, "GET /subjects")).json;
  expect(subjects).not.toEqual([]);
  await serving.disposeAsync();

  for (const id of [1, 2, 3]) {
    await cluster.stopBroker(id);
    appendFileSync(cluster.folder.propertiesPath(id), "ottla.schemas.listener=127.0.0.1:0\n");
    cluster.startBroker(id);
    await cluster.ready({ timeoutMs: 60_000, only: id });
    await allInSync(admin);
    await (id === 1 ? work.resume({ bootstrap }) : work.progress());
  }
  await work.finish();
  // A broker reads `_schemas`, and has metrics about it, only once its registry has been asked something.
  for (const { id, http } of cluster.brokers) {
    const [described] = await admin.describeConfigs([{ type: "broker", id }]);
    const url = described!.configs.find(({ name }) => name === "ottla.schemas.url")!.value!;
    expect((await call(url, "GET /subjects")).json).toEqual(expect.arrayContaining(subjects));
    expect(await (await fetch(`http://${http}/metrics`)).text()).toContain("ottla_schemas_skipped_records 0");
  }
});
