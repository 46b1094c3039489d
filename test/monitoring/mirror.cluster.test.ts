// test: what `cluster status` and the brokers' metrics show of a mirror that runs, and of one that is dead.
import { expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { ottla, ottlaJson, runCommand } from "../process/command.ts";
import { runCluster } from "../process/running-cluster.ts";
import { ageMirrors } from "../support/age-mirrors.ts";

const patient = { timeout: 60_000, interval: 300 };

it("shows a mirror's health without making the cluster unhealthy", { timeout: 180_000 }, async () => {
  await using source = await Cluster.start({ brokers: 1 });
  await using target = await runCluster({ brokers: 3 });
  const { bootstrap, brokers } = target.cluster;
  const status = ["cluster", "status", "--wait", "30", "--bootstrap", bootstrap];
  const series = async (): Promise<string[]> => {
    const texts = brokers.map(({ http }) =>
      fetch(`http://${http}/metrics`).then((one) => one.text(), String),
    );
    return (await Promise.all(texts)).join("\n").match(/^ottla_mirror.*/gm) ?? [];
  };
  const expected = (seconds: string, problems: number) => [
    'ottla_mirror_lag_records{topic="orders"} 0',
    expect.stringMatching(`^ottla_mirror_lag_seconds.* ${seconds}\\b`),
    expect.stringMatching(`^ottla_mirror_report_age_seconds.* ${seconds}\\b`),
    `ottla_mirror_problems ${problems}`,
  ];
  expect(await ottlaJson(status)).not.toHaveProperty("mirrors");
  expect(await series()).toEqual([]);

  // An old transaction that is open in the copy has no coordinator there, but does not hang.
  await source.createTopic("orders", { partitions: 1 });
  const transaction = source.producer({ transactionalId: "open" }).beginTransaction();
  await transaction.send({ topic: "orders", value: "a", timestamp: Date.now() - 3_600_000 });
  await using mirror = runCommand(["mirror", "run", "--from", source.bootstrap, "--bootstrap", bootstrap]);
  await expect.poll(series, patient).toEqual(expected("\\d", 0));
  const [copy] = await target.admin.describeProducers([{ topic: "orders", partition: 0 }]);
  expect(copy!.producers).toMatchObject([{ startOffset: 0 }]);
  expect(await ottlaJson(status)).toMatchObject({ mirrors: { sources: [{ lag: 0 }], problems: [] } });

  expect(await mirror.stop()).toBe(0);
  await ageMirrors({ bootstrap });
  await expect.poll(series, patient).toEqual(expected("3\\d{3}", 1));
  const { code, out } = await ottla(status);
  expect(code).toBe(0);
  expect(out).toContain("1 topic, 1 failing, caught up 1 h ago, last report 1 h ago with lag 0\n");
  expect(out).toContain("mirror problem: orders: no mirror process is running");
  for (const { http } of brokers) expect((await fetch(`http://${http}/healthz`)).status).toBe(200);
  await target.cluster.kill(1);
  await expect.poll(series, patient).toEqual(expected("3\\d{3}", 1));
});
