// test: text from strangers stays text on the real pages, and the browser enforces the console's policy.
import { expect, it } from "vitest";
import { openAccess } from "../../base/real/http-client.ts";
import * as client from "../../client/index.ts";
import { allow, patternOf } from "../../proto/security/acl-text.ts";
import * as streams from "../../streams/index.ts";
import { Cluster } from "../../testing/index.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { temporaryFolder } from "../process/running-cluster.ts";
import { testConsole, testToken } from "./api-client.ts";
import { missingChromium, openConsole } from "./browser.ts";
import { recorder } from "./security-fixture.ts";
import { wordCount } from "./streams-fixture.ts";
import { smallInternalTopics } from "./transactions-setup.ts";

const options = { ...skipWhen(missingChromium), timeout: 280_000 };

/** Markup, a change of the writing direction and a terminal's escape, after a mark that names the source. */
const nasty = (mark: string): string => `${mark}<img src=x>\u202e\u001b"'><script>1</script>`;

/** Lists elements that markup has made, and text or labels in which such characters are still raw. */
const faults = `[
  ...[...document.querySelectorAll("img[src=x], body script")].map((one) => one.outerHTML),
  ...[document.title, ...[...document.body.querySelectorAll("*")].flatMap((one) => [
    one.title, one.ariaLabel, ...[...one.childNodes].map((node) => node.nodeValue),
  ])].filter((text) => /[\\u202e\\u001b]/.test(text ?? "")),
]`;

function failingWorker() {
  const name = nasty("conn");
  const failed = { state: "FAILED", worker_id: nasty("work"), trace: nasty("trace") };
  const status = { name, type: "sink", connector: failed, tasks: [{ id: 0, ...failed }] };
  const config = { name, "connector.class": nasty("class"), [nasty("set")]: nasty("to") };
  const info = { name, config, type: "sink", tasks: [] };
  const path = `/connectors/${encodeURIComponent(name)}`;
  const answers = new Map<string, unknown>([
    ["/connectors", { [name]: { status, info } }],
    [path, info],
    [`${path}/config`, config],
    [`${path}/status`, status],
  ]);
  return recorder(({ url }, response) => {
    const answer = answers.get(url!.split("?", 1)[0]!);
    response.writeHead(answer === undefined ? 404 : 200).end(JSON.stringify(answer ?? {}));
  });
}

async function fill(cluster: Cluster): Promise<void> {
  for (const name of ["notes", "lines", "totals"]) await cluster.createTopic(name, { partitions: 1 });
  const record = { topic: "notes", key: nasty("key"), value: nasty("value") };
  await cluster.producer().send({ ...record, headers: { [nasty("head")]: nasty("text") } });
  const producer = cluster.producer({ transactionalId: nasty("txn"), transactionTimeoutMs: 600_000 });
  await producer.beginTransaction().send({ topic: "totals", value: "open" });
  const admin = cluster.admin();
  await admin.alterGroupOffsets(nasty("group"), [{ topic: "notes", partition: 0, offset: 0 }]);
  await admin.createAcls(allow(`User:${nasty("who")}`, ["READ"], patternOf("GROUP", nasty("what"))));
  await admin.alterQuotas([{ entity: { clientId: nasty("quota") }, set: { producer_byte_rate: 1e6 } }]);
}

it("shows markup and control characters from strangers as text", options, async () => {
  using folder = temporaryFolder("ottla-console-security-");
  await using cluster = await Cluster.start({ brokers: 1, secure: true, settings: smallInternalTopics });
  await fill(cluster);
  const { connection } = cluster;
  const instance = { ...connection, stateFolder: folder.path, clientId: nasty("client") };
  await using _running = await wordCount({ ...client, ...streams }).start(instance);
  await using worker = await failingWorker();
  const connect = { url: `http://${worker.address}`, access: openAccess, mayEdit: false };
  await using served = await testConsole({ connection, connect, pages: await builtPages() });
  await using tab = await openConsole(`${served.url}/#token=${testToken}`);
  const { page } = tab;
  // The library refuses such names, but any client can join a group and publish them.
  await page.route("**/api/streams/application*", async (route) => {
    const response = await route.fetch().catch(() => null);
    const body = (await response?.text())?.replace(
      /"(counts|flatMapValues[^"]*)"/g,
      JSON.stringify(nasty("step")),
    );
    await route.fulfill({ status: response?.status() ?? 503, body: body ?? "{}" }).catch(() => {});
  });
  const named = (mark: string): string => encodeURIComponent(nasty(mark));
  const views = {
    "topic?name=notes": ["key", "value", "head", "text"],
    "topic?name=notes&tab=groups": ["group"],
    groups: ["group"],
    [`group?name=${named("group")}`]: ["group"],
    "group?name=words&tab=members": ["client"],
    "application?name=words": ["step"],
    transactions: ["txn"],
    connect: ["conn", "trace"],
    [`connector?name=${named("conn")}`]: ["conn", "trace"],
    [`connector?name=${named("conn")}&tab=settings`]: ["set"],
    "access?tab=acls": ["who", "what"],
    "access?tab=quotas": ["quota"],
    "": ["group"],
  };
  for (const [view, marks] of Object.entries(views)) {
    await tab.go(view);
    const closed = page.locator('button[aria-label="Details"][aria-expanded="false"]');
    const shown = async (): Promise<string[]> => {
      await closed.evaluateAll((all) => all.map((button) => button.click()));
      const text = await page.locator("main").textContent();
      return marks.filter((mark) => text!.includes(`${mark}<img`));
    };
    await expect.poll(shown, { timeout: 45_000, interval: 200, message: view }).toEqual(marks);
    expect.soft(await page.evaluate(faults), view).toEqual([]);
  }
});

it("has a policy under which the browser blocks markup, other origins and framing", options, async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using served = await testConsole({ connection: cluster.connection, pages: await builtPages() });
  await using other = await recorder((_, response) =>
    response.writeHead(200, { "content-type": "text/html" }).end(`<iframe src="${served.url}/"></iframe>`),
  );
  await using tab = await openConsole(`${served.url}/#token=${testToken}`);
  // The tab itself would report these violations as faults.
  const page = await tab.page.context().newPage();
  await page.goto(served.url);
  const attempts = [
    "document.body.innerHTML = '<b>1</b>'",
    "document.createElement('script').text = '1'",
    "trustedTypes.createPolicy('default', {})",
    "setTimeout('1')",
    `await fetch('http://${other.address}/', { mode: 'no-cors' })`,
    `await Object.assign(new Image(), { src: 'http://${other.address}/' }).decode()`,
  ];
  for (const attempt of attempts)
    await expect(page.evaluate(`(async () => { ${attempt} })()`), attempt).rejects.toThrow();
  expect(other.calls).toEqual([]);
  const refused = page.waitForEvent("console", (message) => message.text().includes("frame-ancestors"));
  await page.goto(`http://${other.address}/`);
  await refused;
  expect(await page.context().cookies()).toEqual([]);
  expect(tab.page.url()).not.toContain(testToken);
});
