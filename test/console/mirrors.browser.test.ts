// test: a standby cluster in the console, while its mirror runs and after it has stopped, and a restore.
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, runCommand } from "../process/command.ts";
import { ageMirrors } from "../support/age-mirrors.ts";
import { temporaryFolder } from "../support/folders.ts";
import { testConsole, testToken } from "./api-client.ts";
import { missingChromium, openConsole } from "./browser.ts";

it("shows a mirror, and says when it has stopped", {
  ...skipWhen(missingChromium),
  timeout: 280_000,
}, async () => {
  await using source = await Cluster.start({ brokers: 1 });
  await using target = await Cluster.start({ brokers: 1 });
  const { bootstrap } = target;
  await source.createTopic("orders", { partitions: 2 });
  await source.createTopic("connect-offsets", { partitions: 1, configs: { "cleanup.policy": "compact" } });
  await source.producer().send({ topic: "orders", value: "a" });
  await source
    .producer()
    .send({ topic: "connect-offsets", key: '["files",{"filename":"a"}]', value: '{"position":1}' });
  await using mirror = runCommand(["mirror", "run", "--from", source.bootstrap, "--bootstrap", bootstrap]);
  await expect.poll(mirror.output, { timeout: 60_000 }).toContain("caught up");
  await using shown = await testConsole({ connection: { bootstrap }, pages: await builtPages() });
  await using tab = await openConsole(`${shown.url}/#token=${testToken}`);
  const { page } = tab;
  await page.getByText("Mirrored topics").waitFor();
  // Connect has a topic here, but no worker is missing.
  await page.getByText("and 1 internal").waitFor();
  await page.getByText("No problems found").waitFor();
  await tab.checkLayout("mirror-running");

  await mirror.stop();
  await ageMirrors({ bootstrap });
  await page.getByText("no mirror process is running").waitFor();
  await tab.check("mirror-stopped");
  await tab.go("topic?name=orders");
  await page.getByText("Read-only mirror.").waitFor();
  await tab.check("mirror-topic");
});

it("shows an unfinished restore", { ...skipWhen(missingChromium), timeout: 280_000 }, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  const { bootstrap } = cluster;
  const folder = temporaryFolder();
  await cluster.createTopic("orders", { partitions: 1 });
  await cluster.producer().send({ topic: "orders", value: "a" });
  await ottla(["backup", "run", folder, "--bootstrap", bootstrap]);
  rmSync(join(folder, "topics"), { recursive: true });
  await ottla(["backup", "restore", folder, "orders", "--as", "old", "--execute", "--bootstrap", bootstrap]);
  expect((await ottla(["cluster", "status", "--bootstrap", bootstrap])).out).toContain(
    "unfinished restore: 1 topic",
  );
  await using shown = await testConsole({ connection: { bootstrap }, pages: await builtPages() });
  await using tab = await openConsole(`${shown.url}/#token=${testToken}`);
  await tab.page.getByText("1 topic cannot be written to").waitFor();
  await tab.check("restore-overview");
  await tab.go("topic?name=old");
  await tab.page.getByText("This topic is read-only until").waitFor();
  await tab.check("restore-topic");
});
