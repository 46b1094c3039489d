// test: the page of a tiered topic in Chromium.
import { expect, test } from "vitest";
import { builtPages } from "../../tools/console/built-pages.ts";
import { hideStore, startSite, writeHistory } from "../operator/tiered-history.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../support/folders.ts";
import { testConsole, testToken } from "./api-client.ts";
import { missingChromium, openConsole } from "./browser.ts";

test("shows both tiers and the upload lag", { ...skipWhen(missingChromium), timeout: 240_000 }, async () => {
  await using site = await startSite(temporaryFolder());
  const { cluster } = site;
  await writeHistory(site, "events");
  await cluster.createTopic("plain");
  await using shown = await testConsole({ connection: cluster.connection, pages: await builtPages() });
  await using tab = await openConsole(`${shown.url}/#token=${testToken}`);
  await tab.go("topic?name=events&tab=partitions");
  await tab.page.getByRole("row", { name: /^1 .* kB 1\.5\d? MB None$/ }).waitFor();
  hideStore(site);
  await cluster.producer().send({ topic: "events", partition: 1, value: Buffer.alloc(123_000) });
  await tab.page.getByRole("row", { name: /^1 .* MB 123 kB, [\d.]+ s$/ }).waitFor();
  await tab.check("topics-tiered");

  await tab.go("topic?name=plain&tab=partitions");
  await tab.page.getByRole("columnheader", { name: "Size" }).waitFor();
  expect(await tab.page.getByText(/Remote|Tiered/).count()).toBe(0);
});
