// test: the Schemas pages, and registered records on a topic's page, in Chromium.
import { expect, it } from "vitest";
import { topic } from "../../client/index.ts";
import { avro } from "../../registry/index.ts";
import { Cluster } from "../../testing/index.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { type TestConsole, testConsole, testToken } from "./api-client.ts";
import { type ConsoleTab, missingChromium, openConsole } from "./browser.ts";
import { searchPage } from "./records-fixture.ts";

const id = { name: "id", type: "long" } as const;
const first = avro({ type: "record", name: "Order", fields: [id, { name: "note", type: "string" }] });
const second = avro({
  type: "record",
  name: "Order",
  fields: [id, { name: "tax", type: "int", doc: "<img src=x>", default: 0 }],
});

async function changeAndDelete(tab: ConsoleTab, served: TestConsole): Promise<void> {
  const { page } = tab;
  const subject = "<img src=x>/\u202e?&#";
  const register = async (text: string, after: { version: number; id: number } | null) =>
    (
      await served.api.schemas.register.$post({
        json: { subject, type: "AVRO", text, references: [], after },
      })
    ).json();
  await register('"long"', { version: 1, id: (await register('"int"', null)).id });
  const dialog = page.getByRole("dialog");
  const press = (name: string) => page.getByRole("button", { name, exact: true }).press("Enter");
  const confirm = async (name: string): Promise<void> => {
    expect(await dialog.textContent()).toContain("<img src=x>/\\u202e?&#");
    await press(name);
    await dialog.waitFor({ state: "detached" });
  };
  await tab.go(`subject?name=${encodeURIComponent(subject)}`);
  for (const [label, level] of [
    ["FULL", "FULL"],
    ["Default (BACKWARD)", "BACKWARD"],
  ] as const) {
    await press("Change compatibility");
    await dialog.getByLabel("Level").selectOption({ label });
    if (level === "FULL") await tab.check("schemas-compatibility");
    await confirm("Change");
    await page.locator(".badge", { hasText: level }).waitFor();
  }
  await press("Delete version");
  await tab.checkLayout("schemas-delete-version");
  await confirm("Delete");
  await press("Delete version permanently");
  expect(await dialog.getByRole("button", { name: "Delete" }).isDisabled()).toBe(true);
  await dialog.getByLabel("to confirm").fill("delete");
  await tab.checkLayout("schemas-delete-permanently");
  await confirm("Delete");
  await page.getByRole("heading", { name: "Version 1", exact: true }).waitFor();
  await press("Delete subject");
  await confirm("Delete");
  await page.getByRole("heading", { name: "Version 1 (deleted)" }).waitFor();
  await tab.checkLayout("schemas-deleted-subject");
  await tab.go("schemas");
  await page.getByLabel("Show deleted subjects").press("Space");
  const row = page.getByRole("row", { name: /<img src=x>.*Deleted/ });
  await row.waitFor();
  await tab.checkLayout("schemas-deleted-list");
  await row.getByRole("link").click();
  await press("Delete subject permanently");
  await dialog.getByLabel("to confirm").fill("delete");
  await confirm("Delete");
  await page.getByRole("heading", { name: "Schemas", exact: true }).waitFor();
}

it("shows versions, their differences and decoded records, and deletes them", {
  ...skipWhen(missingChromium),
  timeout: 240_000,
}, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using served = await testConsole({ connection: cluster.connection, pages: await builtPages() });
  await using tab = await openConsole(`${served.url}/#token=${testToken}`);
  const { page } = tab;
  const see = async (text: string, name: string): Promise<void> => {
    await page.getByText(text).first().waitFor();
    await tab.check(name);
  };
  await tab.go("schemas");
  await see("No schemas", "schemas-empty");

  await cluster.createTopic("orders", { partitions: 1 });
  await using producer = cluster.producer();
  await producer.send({ topic: topic("orders", { value: first }), value: { id: 1, note: "first" } });
  await producer.send({ topic: topic("orders", { value: second }), value: { id: 2, tax: 19 } });
  await expect.poll(() => page.getByRole("row", { name: /orders-value orders Avro 2/ }).count()).toBe(1);
  await see("orders-value", "schemas-list");
  await page.getByRole("link", { name: "orders-value" }).click();
  await see("compared with version 1", "schemas-subject");
  expect(await page.locator("del").allTextContents()).toContain('      "name": "note",');
  expect((await page.locator("ins").allTextContents()).join()).toContain("<img src=x>");

  await page.getByRole("button", { name: "New version" }).click();
  const editor = page.getByRole("textbox", { name: "Text" });
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const checkText = async (text: string): Promise<void> => {
    await editor.fill(text);
    await press("Check compatibility");
  };
  const start = await editor.inputValue();
  const withField = (field: object): string => {
    const schema = JSON.parse(start);
    return JSON.stringify({ ...schema, fields: [...schema.fields, field] }, null, 2);
  };
  await press("Check compatibility");
  await page.getByText("already version 2").waitFor();
  await checkText(start.replace('"Order"', "Order"));
  await press("Go to line 3");
  expect(await page.evaluate("getSelection().toString()")).toBe("Order,");
  await checkText(withField({ name: "city", type: "string" }));
  await see("Not compatible under BACKWARD", "schemas-incompatible");
  const mine = withField({ name: "city", type: "string", default: "" });
  await checkText(mine);
  await page.getByText("Compatible under BACKWARD").waitFor();
  const theirs = withField({ name: "zip", type: "int", default: 0 });
  const after = { version: 2, id: 2 };
  await served.api.schemas.register.$post({
    json: { subject: "orders-value", type: "AVRO", text: theirs, references: [], after },
  });
  await press("Register");
  await page.getByText("has changed since the check").waitFor();
  await page.reload();
  expect(await editor.inputValue()).toBe(mine);
  await press("Check compatibility");
  await page.getByText("You started from version 2").waitFor();
  await tab.checkLayout("schemas-overtaken");
  await press("Register");
  await page.getByText("Registered version 4 of orders-value").waitFor();

  await tab.go("new-schema");
  await page.getByLabel("Subject").fill("batch");
  await press("Add a reference");
  await page.getByLabel("Type name").fill("Order");
  await page.getByLabel("In subject").fill("orders-value");
  await checkText('{"type":"array","items":"Order"}');
  await see("--reference Order=orders-value:4", "schemas-new-subject");
  await press("Register");
  await page.getByRole("link", { name: "orders-value, version 4" }).click();
  await page.getByRole("link", { name: "batch, version 1" }).waitFor();
  await tab.go("schemas?id=1");
  await see("orders-value, version 1", "schemas-by-id");
  await page.getByRole("link", { name: "orders-value, version 1" }).click();

  await page.getByRole("link", { name: "orders", exact: true }).click();
  await page.locator("a[href='#/subject?name=orders-value']", { hasText: "value schema" }).waitFor();
  await page.getByText('{"id":2,"tax":19}').click();
  await see("Avro id 2", "schemas-record");
  await tab.go("subject?name=gone");
  await see("Not found.", "schemas-missing");
  await changeAndDelete(tab, served);

  const conditions = [{ field: "json", name: "tax", operator: "greater", text: "10" } as const];
  const { rows } = await searchPage(served, { topic: "orders", conditions });
  expect(rows.map(({ offset }) => offset)).toEqual([1]);

  // The client port is no registry. Bytes can still be shown, but a search by path must not miss matches.
  const connection = { ...cluster.connection, schemaRegistry: `http://${cluster.bootstrap}` };
  await using lost = await testConsole({ connection });
  const listed = await searchPage(lost, { topic: "orders" });
  expect(listed.rows.map(({ value }) => Object.keys(value?.decoded ?? {}))).toEqual([
    ["problem"],
    ["problem"],
  ]);
  await expect(searchPage(lost, { topic: "orders", conditions })).rejects.toThrow(/registry/);
});
