// test: the frame around the pages: the token, the keyboard, a path prefix, and a cluster that is down.
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { testConsole, testToken } from "./api-client.ts";
import { type ConsoleTab, missingChromium, openConsole } from "./browser.ts";

/** Serves `target` below /tools/ottla/ and nothing else. */
async function reverseProxy(target: string): Promise<{ url: string } & Disposable> {
  const server = createServer((incoming, outgoing) => {
    const path = /^\/tools\/ottla(\/.*)$/.exec(incoming.url!)?.[1];
    if (path === undefined) return void outgoing.writeHead(404).end();
    const passed = request(target + path, { method: incoming.method, headers: incoming.headers }, (answer) =>
      answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers)),
    );
    incoming.pipe(passed.on("error", () => outgoing.destroy()));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/tools/ottla/`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}

const text = "orders-of-the-european-warehouses";
const oneLine = "overflow: hidden; white-space: nowrap";
/** The style of a paragraph, the elements in it that hold the text, and the fault that must be reported. */
const plantedFaults = [
  [`${oneLine}; width: 100px`, ["span"], /clipped: "orders/],
  ["overflow: hidden; height: 6px", ["span"], /clipped: "orders/],
  [`${oneLine}; width: 100px; text-overflow: ellipsis`, ["button"], /clipped: "orders/],
  ["white-space: nowrap; width: 100px; border: 1px solid", ["span"], /sticking out: "orders/],
  ["line-height: 2px", ["div", "div"], /overlapping: "orders.*" and "orders/],
  [
    `${oneLine}; width: calc(100vw - 990px); text-overflow: ellipsis`,
    ["span"],
    /at 1024 px, squeezed: "orders/,
  ],
  ["width: 30px; overflow-wrap: anywhere", ["span"], /squeezed: "orders/],
  ["width: 500px", ["span"], /^planted:\nat 390 px, the page is wider than the window$/],
] as const;

async function findPlantedFaults(tab: ConsoleTab): Promise<void> {
  for (const [style, tags, fault] of plantedFaults) {
    await tab.page.evaluate(`{
      const planted = document.querySelector("main").appendChild(document.createElement("p"));
      planted.style.cssText = ${JSON.stringify(style)};
      for (const tag of ${JSON.stringify(tags)})
        planted.appendChild(document.createElement(tag)).textContent = "${text}";
    }`);
    await expect(tab.checkLayout("planted"), style).rejects.toThrow(fault);
    await tab.page.evaluate(`document.querySelector("main").lastChild.remove()`);
  }
}

describe("the console's frame", { ...skipWhen(missingChromium), timeout: 240_000 }, () => {
  it("asks for the token, and works by keyboard under a path prefix", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.createTopic("orders");
    await using served = await testConsole({ connection: cluster.connection, pages: await builtPages() });
    using proxy = await reverseProxy(served.url);
    await using tab = await openConsole(`${proxy.url}#/topics`);
    const { page } = tab;
    await page.getByLabel("Token").focus();
    await tab.check("frame-token");
    await page.keyboard.type(testToken);
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "Topics", level: 1 }).waitFor();

    const links = page.getByRole("navigation", { name: "Pages" }).getByRole("link");
    const titles = await links.allInnerTexts();
    expect(titles).toHaveLength(11);
    await page.getByRole("link", { name: "Ottla", exact: true }).focus();
    for (const [at, title] of titles.entries()) {
      await page.keyboard.press("Tab");
      await page.keyboard.press("Enter");
      await page.getByRole("heading", { name: title, level: 1 }).waitFor();
      await page.locator("main:focus").waitFor();
      await links.nth(at).focus();
    }
    await tab.checkLayout("frame-menu");
    await findPlantedFaults(tab);
  });

  it("shows the reason on every page when no broker answers", async () => {
    await using cluster = await Cluster.start({ brokers: 1 });
    await cluster.broker(1).kill();
    await using served = await testConsole({ connection: cluster.connection, pages: await builtPages() });
    await using tab = await openConsole(`${served.url}/#token=${testToken}`);
    expect(tab.page.url()).not.toContain(testToken);
    const lists = ["", "failover", "brokers", "topics", "groups", "transactions", "streams", "access"];
    const items = ["broker?name=1", "topic?name=orders", "group?name=billing", "application?name=delays"];
    for (const view of [...lists, ...items]) {
      await tab.go(view);
      await tab.page.reload();
      await tab.page.locator("main .notice:is(.bad, .warning)").first().waitFor();
      await expect.poll(() => tab.page.locator("main .loading").count(), { timeout: 45_000 }).toBe(0);
      await tab.checkLayout(`down-${view.split("?")[0] || "overview"}`);
    }
    await tab.check("down-application");
  });
});
