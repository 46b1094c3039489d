// test: the overview, the partition map and the brokers' pages in Chromium, on real broker processes.
import { randomBytes } from "node:crypto";
import { describe, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { devControls } from "../../tools/cli/console/dev-controls.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { runCluster } from "../process/running-cluster.ts";
import { testConsole, testToken } from "./api-client.ts";
import { missingChromium, openConsole } from "./browser.ts";

/** Writes to `topic` until it is disposed of. */
function steadyWrites(bootstrap: string, topic: string): AsyncDisposable {
  const producer = new Producer({ bootstrap });
  const timer = setInterval(() => void producer.send({ topic, value: "x".repeat(900) }).catch(() => {}), 20);
  return {
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      await producer.close();
    },
  };
}

describe("the cluster pages", { ...skipWhen(missingChromium), timeout: 240_000 }, () => {
  it("follow a cluster from empty to busy to down", async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    const dev = devControls(cluster.folder.path);
    await using served = await testConsole({
      connection: { bootstrap: cluster.bootstrap },
      http: cluster.brokers.map(({ http }) => http),
      dev,
      pages: await builtPages(),
    });
    await using tab = await openConsole(`${served.url}/#token=${testToken}`);
    const { page } = tab;
    const text = (pattern: string | RegExp): Promise<void> => page.getByText(pattern).first().waitFor();
    await text("No problems found");
    await text("No topics yet");
    await tab.checkLayout("cluster-empty");

    const sizes = { orders: 12, payments: 6, "page-views": 18, shipments: 3, customers: 6 };
    await admin.createTopics(
      Object.entries(sizes).map(([name, partitions]) => ({ name, partitions, replicationFactor: 3 })),
    );
    {
      await using _writes = steadyWrites(cluster.bootstrap, "orders");
      await page.getByRole("img", { name: /^18 partitions, broker 1 leads 6/ }).waitFor();
      await text(/\d kB\/s/);
      await tab.check("cluster-busy");
    }

    await tab.go("broker?name=3");
    await page.getByRole("button", { name: "Drain" }).click();
    await text(/\d+ replicas cannot be moved/);
    await tab.checkLayout("cluster-drain-impossible");
    await admin.createTopics([{ name: "uneven", replicaAssignments: [[1], [1], [1], [1], [1], [1]] }]);
    await admin.waitForTopic("uneven");
    {
      await using producer = new Producer({ bootstrap: cluster.bootstrap });
      for (let sent = 0; sent < 30; sent++)
        await producer.send({ topic: "uneven", partition: sent % 6, value: randomBytes(500_000) });
    }
    await page.getByLabel("Broker 3").uncheck();
    await page.getByRole("table", { name: "Moves" }).waitFor();
    await tab.check("cluster-plan");
    await page.getByRole("button", { name: "Start moving" }).click();
    await page.getByLabel("Throttle").fill("0.001");
    await text("ottla cluster rebalance --execute --throttle 0.001M");
    await tab.checkLayout("cluster-plan-start");
    await page.getByRole("button", { name: "Start", exact: true }).click();
    await text(/left to copy, throttled to 1 kB\/s/);
    await tab.check("cluster-moving");
    await page.getByRole("button", { name: "Cancel moves" }).click();
    await tab.checkLayout("cluster-cancel-moves");
    await page.getByRole("button", { name: "Stop moving" }).click();
    await text(/^Cancelled \d moves/);
    await admin.deleteTopics(["uneven"]);
    await tab.go("");

    await admin.createTopics([{ name: "scratch", partitions: 3, replicationFactor: 1 }]);
    await admin.waitForTopic("scratch");
    dev.signal(1, "SIGKILL");
    await text(/^Broker 1 \(.*\) does not answer: /);
    await text(/\d+ out of sync/);
    await text(/^1 partition is without a leader/);
    await tab.check("cluster-failing");

    await page.getByRole("region", { name: "Broker 2" }).getByRole("link").click();
    await page.getByRole("table", { name: "Log directories" }).waitFor();
    await tab.check("cluster-broker");
    await tab.go("brokers");
    await text("Active controller");
    await tab.check("cluster-brokers");
    await page.getByRole("button", { name: "Elect preferred leaders" }).click();
    await text("ottla cluster elect-leaders");
    await tab.check("cluster-elect");
    await page.getByRole("button", { name: "Elect", exact: true }).click();
    await text(/The preferred leader of \d+ partitions is not available/);

    await tab.go("");
    await page.reload();
    const many = Array.from({ length: 200 }, (_, at) => ({ name: `tenant-${at}`, partitions: 1 }));
    await admin.createTopics(many.map((topic) => ({ ...topic, replicationFactor: 1 })));
    await text(/and \d+ more topics/);
    await tab.checkLayout("cluster-counts");

    for (const id of [2, 3]) dev.signal(id, "SIGKILL");
    await text("The cluster does not answer.");
    await page.getByRole("region", { name: "Broker 3" }).getByText("Down", { exact: true }).waitFor();
    await tab.checkLayout("cluster-down");
  });
});
