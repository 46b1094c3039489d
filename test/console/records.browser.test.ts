// test: the records tab in a browser: one record in a million, exact views, writing, following, failures.
import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { builtPages } from "../../console/built-pages.ts";
import { Cluster } from "../../testing/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { testConsole, testToken } from "./api-client.ts";
import { type ConsoleTab, missingChromium, openConsole } from "./browser.ts";

const needle = '{"id":9007199254740993,"price":1.10,"2":"b","1":"<img src=x onerror=alert(1)>","id":"again"}';

function controls({ page }: ConsoleTab) {
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  return {
    button,
    field: (name: string) => page.getByLabel(name, { exact: true }),
    sees: (text: string | RegExp) => page.getByText(text).first().waitFor(),
    async saved(click: () => Promise<void>): Promise<Buffer> {
      const [download] = await Promise.all([page.waitForEvent("download"), click()]);
      return await readFile(await download.path());
    },
  };
}

async function findOneInAMillion(tab: ConsoleTab, cluster: Cluster): Promise<void> {
  const { button, field, sees, saved } = controls(tab);
  await cluster.createTopic("orders", { partitions: 3 });
  await using producer = cluster.producer({ compression: "zstd" });
  for (let first = 0; first < 1_000_000; first += 10_000) {
    for (let at = first; at < first + 10_000; at++) {
      const value =
        at === 123 ? needle : `{"id":9007199254740992,"item":"green tea","count":${at},"city":"Prague"}`;
      await producer.enqueue({ topic: "orders", key: `order-${at}`, value }, () => {});
    }
    await producer.flush();
  }
  await tab.go("topic?name=orders");
  await sees("100 of about 1M records");
  await tab.screenshot("records-busy");
  await field("Field").selectOption("json");
  await field("Path").fill("id");
  await field("Operator").selectOption("equals");
  await field("Text to find").fill("9007199254740993");
  await tab.page.keyboard.press("Enter");
  await sees("Nothing found in the part that was read");
  await tab.screenshot("records-partial");
  await button("Continue to the end").click();
  await sees("1 match in 1,000,000 records");
  await button("Details").click();
  const shown = await tab.page.getByRole("group", { name: "Value" }).locator("pre").textContent();
  expect(shown!.replace(/\n */g, "").replaceAll('": ', '":')).toBe(needle);
  await tab.check();
  expect(JSON.parse(`${await saved(() => button("Download").click())}`)).toMatchObject({
    key: "order-123",
    value: needle,
  });
  await field("Field").selectOption("key");
  await button("Search").click();
  await button("Continue to the end").click();
  await sees("No match");
  await tab.page.reload();
  expect(await field("Text to find").inputValue()).toBe("9007199254740993");
  await tab.page.goBack();
  await expect.poll(() => field("Field").inputValue()).toBe("json");
  await field("Operator").selectOption("greater");
  await sees("as a number");
  await field("Text to find").fill("1,000");
  await sees("as text");
  await tab.screenshot("records-comparing");
}

async function writeAndOpen(tab: ConsoleTab, cluster: Cluster): Promise<void> {
  const { button, field, sees, saved } = controls(tab);
  await cluster.createTopic("invoices");
  await cluster.createTopic("letters", { configs: { "max.message.bytes": 20_000_000 } });
  await tab.go("topic?name=letters");
  await sees("No records");
  await tab.screenshot("records-empty");
  await button("Write a record").click();
  await field("Form of the key").selectOption("hex");
  await tab.page.getByRole("textbox", { name: "Key" }).fill("ff 00");
  await tab.page.getByRole("textbox", { name: "Value" }).fill("\uFEFFtea  \u202Egnp.exe");
  await button("Add a header").click();
  await field("Header 1 name").fill("ottla-error-topic");
  await tab.page.getByRole("textbox", { name: "Header 1 value" }).fill("invoices");
  await button("Add a header").click();
  await field("Header 2 name").fill("ottla-error-message");
  await tab.page.getByRole("textbox", { name: "Header 2 value" }).fill("no such customer");
  await tab.check();
  await tab.screenshot("records-write");
  await button("Write").click();
  await sees("Wrote the record to letters, partition 0, offset 0.");
  const line = tab.page.locator(".record-line", { hasText: "gnp.exe" });
  expect(await line.innerText()).toBe("\\ufefftea  \\u202egnp.exe");
  await button("Details").click();
  const raw = (name: string) =>
    saved(() => tab.page.getByRole("group", { name }).getByRole("button", { name: "Raw bytes" }).click());
  expect(await raw("Key")).toEqual(Buffer.from([0xff, 0]));
  await sees("Failed with: no such customer");
  await tab.screenshot("records-opened");
  await tab.screenshot("records-narrow", { isDark: true, isNarrow: true });
  await button("Write to its origin").click();
  expect(await field("Topic").inputValue()).toBe("invoices");
  await tab.check();
  await tab.screenshot("records-origin");
  await button("Write").click();
  await sees(/Wrote the record to invoices/);
  const large = JSON.stringify(Array.from({ length: 1_400_000 }, (_, at) => at));
  await using producer = cluster.producer({ maxRequestBytes: 20_000_000 });
  await producer.send({ topic: "letters", key: "", value: large });
  await button("Search").click();
  await sees("2 records");
  await button("Details").first().click();
  await sees("Only the start is shown.");
  expect((await raw("Value")).equals(Buffer.from(large))).toBe(true);
}

async function followAndFail(tab: ConsoleTab, cluster: Cluster): Promise<void> {
  const { button, field, sees } = controls(tab);
  await using producer = cluster.producer();
  const hide = (isHidden: boolean) =>
    tab.page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
  await cluster.createTopic("letters");
  await tab.go("topic?name=letters");
  await field("Start").selectOption("live");
  await sees("No new records yet");
  await producer.send({ topic: "letters", value: "while live" });
  await sees("while live");
  await button("Pause").click();
  await producer.send({ topic: "letters", value: "while paused" });
  await button("Resume").click();
  await sees("while paused");
  await Promise.all([
    tab.page.waitForEvent("requestfailed", (one) => one.url().endsWith("/follow")),
    hide(true),
  ]);
  await producer.send({ topic: "letters", value: null });
  await hide(false);
  await sees("3 records");
  await tab.check();
  await tab.screenshot("records-live");
  await field("Start").selectOption("time");
  await sees(/B read/);
  await sees("while paused");
  await field("Operator").selectOption("matches");
  await field("Text to find").fill("(");
  await button("Search").click();
  await sees("The regular expression cannot be used");
  await tab.screenshot("records-failing");
}

const visits = [
  { name: "finds one record in a million", visit: findOneInAMillion },
  { name: "follows without a gap, and explains a bad condition", visit: followAndFail },
  { name: "writes, opens and copies exact bytes", visit: writeAndOpen },
];

for (const { name, visit } of visits)
  test(name, { ...skipWhen(missingChromium), timeout: 240_000 }, async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await using web = await testConsole({ connection: cluster.connection, pages: await builtPages() });
    await using tab = await openConsole(`${web.url}/#token=${testToken}`);
    await visit(tab, cluster);
  });
