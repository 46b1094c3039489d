// test: what the overview records while no page is open, and what it cannot check.
import { expect, test } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { testConsole } from "./api-client.ts";
import { recorder } from "./security-fixture.ts";

test("records from its start, and reports a registry that is down or refuses", {
  timeout: 60_000,
}, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("orders", { partitions: 1 });
  await cluster.admin().alterGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 0 }]);
  let status = 503;
  await using registry = await recorder((_, response) => response.writeHead(status).end());
  const sampledMs: number[] = [];
  await using listener = await recorder((_, response) => {
    sampledMs.push(Date.now());
    response.writeHead(404).end();
  });
  const connection = { ...cluster.connection, schemaRegistry: `http://${registry.address}` };
  await using shown = await testConsole({ connection, http: [listener.address] });
  const { api } = shown;
  // The second round of samples has begun.
  await expect.poll(() => sampledMs.at(-1)! - sampledMs[0]!).toBeGreaterThan(4_000);
  const askedMs = Date.now();
  const { points } = (await (await api.cluster.traffic.$get()).json()).data;
  const { history } = (await (await api.read.groups.one.$post({ json: { group: "billing" } })).json()).data;
  for (const [first] of [points, history]) expect(first!.atMs).toBeLessThan(askedMs - 1_000);

  const checks = async () => await (await api.cluster.checks.$get()).json();
  await expect.poll(checks).toMatchObject({ troubles: [{ title: "The schema registry is unavailable." }] });
  status = 401;
  const unchecked = [expect.stringMatching(/^The schema registry: /)];
  await expect.poll(checks).toMatchObject({ troubles: [], unchecked });
});
