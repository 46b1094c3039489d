// test: in Chromium, on a real `ottla dev`: runs a benchmark, cancels one, opens saved results, and starts
// and removes sample traffic.
import { expect, it } from "vitest";
import { Admin } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import { missingChromium, openConsole } from "./browser.ts";
import { devWithConsole, pollOptions } from "./dev-console.ts";

const options = { ...skipWhen(missingChromium), timeout: 280_000 };

it("runs, cancels, saves and opens a benchmark", options, async () => {
  await using dev = await devWithConsole(["--brokers", "1"]);
  await using admin = new Admin({ bootstrap: `127.0.0.1:${dev.port}` });
  await using tab = await openConsole(dev.link);
  const { page } = tab;
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const see = async (text: string, name: string): Promise<void> => {
    await page.getByText(text).first().waitFor();
    await tab.check(`benchmark-${name}`);
  };
  const rows = page.getByRole("row").filter({ hasText: "Ottla, flush" });
  const topics = async () =>
    (await admin.listTopics()).map(({ name }) => name).filter((n) => /^bench/.test(n));
  await tab.go("benchmark");
  await see("How do partitions affect", "empty");

  await press("New benchmark");
  await page.getByLabel("Partition counts").fill("0");
  expect(await page.getByRole("button", { name: "Run", exact: true }).isDisabled()).toBe(true);
  await page.getByLabel("Partition counts").fill("1, 4, 12");
  await page.getByLabel("Seconds per count").fill("1");
  await page.getByLabel("Warm-up seconds").fill("0");
  await see("--list 1,4,12", "dialog");
  await press("Run");
  await page.getByText(/[12] of 3 measured/).waitFor();
  await tab.checkLayout("benchmark-running");
  await page.reload();
  await see("How it was measured", "done");
  const figures = await rows.allInnerTexts();
  expect(figures).toEqual([1, 4, 12].map(() => expect.stringMatching(/\d [kMG]?B\/s/)));
  const [download] = await Promise.all([page.waitForEvent("download"), press("Download")]);

  await press("New benchmark");
  await page.getByLabel("Seconds per count").fill("30");
  await press("Run");
  await expect.poll(topics, pollOptions).toHaveLength(1);
  await page.getByText("0 of 3 measured").waitFor();
  await press("Cancel");
  await see("Cancelled.", "cancelled");
  await expect.poll(topics, pollOptions).toEqual([]);

  const picker = page.locator("input[type=file]");
  await picker.setInputFiles({
    name: "package.json",
    mimeType: "application/json",
    buffer: Buffer.from("{}"),
  });
  await see("Cannot open package.json", "wrong-file");
  await picker.setInputFiles(await download.path());
  await see("is a saved result", "saved");
  expect(await rows.allInnerTexts()).toEqual(figures);
});

it("offers, stops and removes sample traffic", options, async () => {
  await using dev = await devWithConsole(["--brokers", "1"]);
  await using tab = await openConsole(dev.link);
  const button = (name: string) => tab.page.getByRole("button", { name, exact: true });
  await button("Start sample traffic").waitFor();
  await tab.checkLayout("samples-offer");
  await button("Start sample traffic").click();
  await tab.page.getByText("lags on purpose").waitFor();
  await tab.checkLayout("samples-running");
  await button("Stop").click();
  await button("Remove sample data").click();
  await tab.page.getByRole("dialog").getByText("sample-airports").waitFor();
  await tab.check("samples-remove");
  await button("Remove").click();
  await button("Start sample traffic").waitFor();
});
