// test: the Failover page on real processes: kill the controller, see the incident, start it, and pause.
import { expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Cluster } from "../../testing/index.ts";
import { signalBroker } from "../../tools/cli/launch/cluster-folder.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, runCommand } from "../process/command.ts";
import { testConsole, testToken } from "./api-client.ts";
import { missingChromium, openConsole } from "./browser.ts";

const options = { ...skipWhen(missingChromium), timeout: 240_000 };
const pollOptions = { timeout: 90_000, interval: 200 };

it("shows the failover of a killed controller, and of a paused broker", options, async () => {
  const firstPort = await freeFirstPort("127.0.0.1", 3);
  const path = { temporary: "ottla-console-" };
  const cluster = await DevCluster.start({ path, brokers: 3, firstPort, settings: {} });
  await using _stop = { [Symbol.asyncDispose]: () => cluster.stop() };
  await cluster.ready({ timeoutMs: 90_000 });
  await ottla(["topic", "create", "orders", "--partitions", "24", "--bootstrap", cluster.bootstrap]);
  await using served = runCommand(["console", "--data", cluster.folder.path, "--listen", "127.0.0.1:0"]);
  await expect.poll(() => served.output(), pollOptions).toMatch(/#token=\S+\n/);
  await using tab = await openConsole(/http:\S+/.exec(served.output())![0]);
  const { page } = tab;
  const button = (name: string) => page.getByRole("button", { name });
  const incident = (text: string) => page.locator(".incidents > li", { hasText: text }).first();
  const tile = (id: number) => page.getByRole("listitem", { name: `Broker ${id}` });

  await tab.go("failover");
  await page.locator(".waits > text.name", { hasText: /\d/ }).first().waitFor();
  await tab.checkLayout("failover-empty");
  const controller = page.locator(".broker-tiles > li", { hasText: "Controller" });
  const id = Number((await controller.getAttribute("aria-label"))!.split(" ")[1]);
  await tab.go(`broker?name=${id}`);
  await page.getByRole("heading", { name: `Broker ${id}`, level: 1 }).waitFor();
  await button(`Kill broker ${id}`).click();
  await page.getByText(`ottla chaos kill ${id} --data`).waitFor();
  const killed = incident(`Broker ${id} was killed`);
  await killed.getByText(/partitions moved/).waitFor();
  await killed.getByText(/became controller/).waitFor();
  // This failover can fit between two of the canary's records, and then its last phase is unknown.
  const measured = Array(3).fill(expect.stringMatching(/^[\d.]+ m?s$/));
  const phases = () => killed.locator("dd").allTextContents();
  await expect.poll(phases, pollOptions).toEqual([...measured, expect.any(String)]);
  // The chart has opened, and zoomed to the failover.
  await page.locator(".band").first().waitFor();
  await tab.checkLayout("failover-failing");

  await button(`Start broker ${id}`).click();
  await killed.getByText("Recovered").waitFor();
  await killed.getByRole("link").click();
  await page.locator(".band").first().waitFor();
  await tab.checkLayout("failover-zoomed");
  await page.locator(".notes > summary").click();
  await page.locator(".notes").getByText(`broker ${id} fenced`).waitFor();
  await tab.check("failover-events");
  await button("Back to live").click();

  await button(`Pause broker ${id}`).click();
  const paused = incident(`Broker ${id} was paused`);
  await paused.getByText(/led no partition|moved/).waitFor();
  await paused.getByText(/The producer waited/).waitFor();
  await expect.poll(() => paused.locator("dd").last().textContent(), pollOptions).toEqual(measured[0]);
  await button(`Resume broker ${id}`).click();
  await paused.getByText("Recovered").waitFor();

  // As `ottla chaos pause` does it, without the console.
  const other = (id % 3) + 1;
  signalBroker(cluster.folder.path, other, "SIGSTOP");
  await tile(other).getByText("Paused").waitFor();
  await incident(`Broker ${other} was paused`).getByText(/moved/).waitFor();
  await tab.checkLayout("failover-narrow");
  await button(`Resume broker ${other}`).click();
  await incident(`Broker ${other} was paused`).getByText("Recovered").waitFor();
  await tab.check("failover-busy");

  await button(`Slow disk of broker ${id}`).click();
  await page.getByText(`ottla chaos slow-disk ${id} --data`).waitFor();
  await tile(id).getByText("Syncs +200 ms").waitFor();
  await page
    .locator(".notes")
    .getByText(/a sync of its disk takes/)
    .first()
    .waitFor();
  await tile(id).getByText("Set aside").waitFor();
  await tab.checkLayout("failover-slow");
  await tab.go("");
  await page
    .getByText(/set aside for being slow/)
    .first()
    .waitFor();
  await tab.checkLayout("overview-slow");
  await tab.go("failover");
  await button(`Restore speed of broker ${id}`).click();
  await button(`Slow CPU of broker ${id}`).click();
  await tile(id).getByText("Runs 5% of the time").waitFor();
  await button(`Restore speed of broker ${id}`).click();
  await tile(id).getByText("Full speed").waitFor();

  for (const one of [1, 2]) signalBroker(cluster.folder.path, one, "SIGKILL");
  await tab.go("topic?name=orders");
  await page.getByText(/are down, and there is no controller/).waitFor();
  await button("Search").click();
  await page.getByText("Nothing could be read").waitFor();
  await tab.check("banner-no-controller");
  signalBroker(cluster.folder.path, 3, "SIGKILL");
  await page.getByText("The cluster is unreachable.").waitFor();
  await tab.checkLayout("banner-unreachable");
  for (const one of [1, 2, 3]) await button(`Start broker ${one}`).click();
  await page.locator(".health-banner").waitFor({ state: "detached" });
});

it("says why there are no lanes without HTTP listeners, and still runs the canary", options, async () => {
  await using cluster = await Cluster.start();
  await using served = await testConsole({ connection: cluster.connection, pages: await builtPages() });
  await using tab = await openConsole(`${served.url}/#token=${testToken}`);
  await tab.go("failover");
  await tab.page.getByText("No timeline can be read").waitFor();
  expect(await tab.page.getByRole("button", { name: /Kill/ }).count()).toBe(0);
  await tab.page.getByRole("switch", { name: "Canary", checked: false }).click();
  await tab.page.locator(".waits > text.name", { hasText: /\d/ }).first().waitFor();
  await tab.check("failover-no-timelines");
});
