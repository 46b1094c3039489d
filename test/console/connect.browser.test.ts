// test: the Connect pages in a browser, with a real worker.
import { expect, it } from "vitest";
import { openAccess } from "../../base/real/http-client.ts";
import { Cluster } from "../../testing/index.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { TestWorker } from "../connect/test-worker.ts";
import { skipWhen } from "../parts/missing.ts";
import { testConsole, testToken } from "./api-client.ts";
import { missingChromium, openConsole } from "./browser.ts";
import { vault } from "./connect-fixture.ts";

const pin = "correct-horse-9";

it("creates, edits, pauses and deletes a connector", {
  ...skipWhen(missingChromium),
  timeout: 280_000,
}, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await cluster.createTopic("orders", { partitions: 1 });
  await cluster.producer().send({ topic: "orders", value: "{}" });
  await using worker = await TestWorker.start(cluster, { vault });
  await using shown = await testConsole({
    connection: { bootstrap: cluster.bootstrap },
    connect: { url: worker.worker.localUrl, access: openAccess, mayEdit: true },
    pages: await builtPages(),
  });
  await using tab = await openConsole(`${shown.url}/#token=${testToken}`);
  const { page } = tab;
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const field = (name: string) => page.getByLabel(new RegExp(`^${name}`));
  const checkView = async (name: string): Promise<void> => {
    await tab.check(`connect-${name}`);
    expect(await page.locator("body").innerText()).not.toContain(pin);
  };
  await tab.go("connect");
  await page.getByText("No connectors").waitFor();
  await tab.checkLayout("connect-empty");

  await press("Create connector");
  await field("Name").fill("archive");
  await field("Plugin").selectOption({ label: "jdbc-sink (sink)" });
  await field("Plugin").selectOption({ label: "vault (sink)" });
  await field("topics").fill("orders");
  await field("pin").fill(pin);
  await press("Validate");
  await page.locator("[aria-invalid=true]").waitFor();
  await checkView("create");
  await field("address").fill("db");
  await press("Create");
  await page.getByRole("link", { name: "orders" }).waitFor();
  await page.getByText("The PIN [hidden] is about to <b>expire</b>.").waitFor();
  await page.getByRole("cell", { name: /^\d{4}-\d\d-\d\d [\d:]{8}/ }).waitFor();
  await checkView("tasks");
  for (const name of ["Settings", "Offsets", "Log"]) {
    await page.getByRole("link", { name, exact: true }).click();
    await page.getByRole("table", { name }).waitFor();
    await checkView(name.toLowerCase());
  }
  await press("Pause");
  await press("Resume");

  await press("Edit");
  await field("address").fill("broken");
  await press("Save and restart");
  await page.getByText("Enter this value again.").waitFor();
  await checkView("edit");
  await field("pin").fill(pin);
  await press("Save and restart");
  await page.getByRole("link", { name: "Tasks", exact: true }).click();
  await page.getByText("Error of task 0").waitFor();
  await checkView("failed");
  await worker.put("billing", { "connector.class": "vault", topics: "orders", address: "leaky", pin });
  await tab.go("connect");
  await page.getByRole("row", { name: /billing.*Flagged/ }).waitFor();
  await checkView("list");
  await page.getByRole("link", { name: "billing" }).click();
  await page.getByText("ottla connect dismiss billing 'leak:shelf <b>2</b>'").waitFor();
  await checkView("flags");
  await tab.go("connect?tab=workers");
  await page.getByRole("table", { name: "Workers" }).waitFor();
  await tab.check("connect-workers");
  await tab.go("topics?internal=1");
  await page.getByRole("row", { name: /connect-offsets Connect/ }).waitFor();
  await tab.checkLayout("connect-topics");
  await page.getByRole("link", { name: "connect-offsets" }).click();
  await press("Delete topic");
  await page.getByText("This topic holds the source offsets of Connect.").waitFor();
  await tab.checkLayout("connect-delete-topic");

  await tab.go("");
  await page.getByText("Connector archive: 1 of 1 task failed.").waitFor();
  expect(await page.getByText("No problems found").count()).toBe(0);
  await checkView("overview");
  await page.getByRole("link", { name: "Show the connector" }).click();
  await press("Delete");
  await tab.check("connect-delete");
  await press("Delete connector");
  await page.getByText("Deleted archive.").waitFor();
  expect(await worker.request("GET", "/connectors")).toEqual(["billing"]);
});
