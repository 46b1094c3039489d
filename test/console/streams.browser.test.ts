// test: the Streams pages in a browser.
import { expect, it } from "vitest";
import * as client from "../../client/index.ts";
import * as streams from "../../streams/index.ts";
import { Cluster } from "../../testing/index.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { testConsole, testToken } from "./api-client.ts";
import { missingChromium, openConsole } from "./browser.ts";
import { wordCount } from "./streams-fixture.ts";

it("draws an application, and says when it has stopped", {
  ...skipWhen(missingChromium),
  timeout: 280_000,
}, async () => {
  using folder = temporaryFolder("ottla-console-streams-");
  await using cluster = await Cluster.start({ brokers: 1 });
  const { bootstrap } = cluster;
  for (const name of ["lines", "totals"]) await cluster.createTopic(name, { partitions: 2 });
  await using shown = await testConsole({ connection: { bootstrap }, pages: await builtPages() });
  await using tab = await openConsole(`${shown.url}/#token=${testToken}`);
  const { page } = tab;
  await tab.go("streams");
  await page.getByText("No Streams applications").waitFor();
  await tab.checkLayout("streams-empty");

  await using running = await wordCount({ ...client, ...streams }).start({
    bootstrap,
    stateFolder: folder.path,
    keepsTasks: false,
  });
  await cluster.producer().send({ topic: "lines", key: "k", value: "a - b - a" });
  await page.getByText("Running").waitFor();
  await tab.check("streams-list");
  await page.getByRole("link", { name: "words", exact: true }).click();
  await page.getByText("2 dropped").waitFor();
  await tab.check("streams-topology");
  await page.getByRole("region", { name: "Topology graph" }).focus();
  await page.keyboard.press("Tab");
  expect(await page.locator(":focus").getAttribute("href")).toBe("#/topic?name=lines");
  for (const name of ["Tasks", "Instances", "Dropped records"]) {
    await page.getByRole("link", { name, exact: true }).click();
    await page.getByRole("table", { name }).waitFor();
    await tab.check(`streams-${name.split(" ")[0]!.toLowerCase()}`);
  }

  await running.close();
  await tab.go("application?name=words");
  await page.getByText("No instance is running.").waitFor();
  await tab.check("streams-stopped");
  await tab.go("application?name=nobody");
  await page.getByText("Not found.").waitFor();
  await tab.checkLayout("streams-missing");
  await tab.go("connect");
  await page.getByText("No Connect worker was found").waitFor();
  await tab.check("connect-none");
});
