// test: the Access and Transactions pages in Chromium: their actions, and their empty and failing states.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it } from "vitest";
import { allow, patternOf } from "../../proto/security/acl-text.ts";
import { Cluster } from "../../testing/index.ts";
import { builtPages } from "../../tools/console/built-pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { testConsole, testToken } from "./api-client.ts";
import { type ConsoleTab, missingChromium, openConsole } from "./browser.ts";
import { leaveHanging, smallInternalTopics } from "./transactions-setup.ts";

const options = { ...skipWhen(missingChromium), timeout: 240_000 };

function stepsOf(tab: ConsoleTab) {
  const { page } = tab;
  const dialog = page.getByRole("dialog");
  return {
    page,
    dialog,
    press: (name: string, row?: string | RegExp) =>
      (row ? page.getByRole("row", { name: row }) : page)
        .getByRole("button", { name, exact: true })
        .first()
        .click(),
    /** Waits for the text, and checks the page. */
    async see(text: string, name: string) {
      await page.getByText(text).first().waitFor();
      await tab.check(name);
    },
    async confirm(name: string) {
      await dialog.getByRole("button", { name, exact: true }).click();
      await dialog.waitFor({ state: "detached" });
    },
  };
}

it("manages users, ACLs and quotas", options, async () => {
  await using cluster = await Cluster.start({ brokers: 1, secure: true });
  const admin = cluster.admin();
  const pages = await builtPages();
  const metrics = [
    "# TYPE ottla_quota_delay_seconds gauge",
    'ottla_quota_delay_seconds{principal="User:shop",client_id="",quota="producer_byte_rate"} 12.5',
  ];
  await using node = createServer((_, response) => response.end(metrics.join("\n"))).listen(0, "127.0.0.1");
  await once(node, "listening");
  await using served = await testConsole({
    connection: await cluster.addUser("ops", { roles: ["admin"] }),
    http: [`127.0.0.1:${(node.address() as AddressInfo).port}`],
    pages,
  });
  await using tab = await openConsole(`${served.url}/#token=${testToken}`);
  const { page, dialog, press, see, confirm } = stepsOf(tab);
  await tab.go("access");
  await press("Create user");
  await dialog.getByLabel("Name").fill("shop");
  for (const label of ["New password", "Repeat it"]) await dialog.getByLabel(label).fill("top-secret");
  await see("ottla user add shop --ask-password", "access-create");
  await confirm("Create");
  expect(await page.content()).not.toContain("top-secret");
  await press("Grant", /^shop/);
  await dialog.getByRole("combobox").selectOption("consumer");
  await dialog.getByLabel(/^Topic/).fill("orders,group=billing");
  await see("User:shop allow read group:billing", "access-grant");
  await confirm("Add ACLs");
  await see("2 ACLs", "access-users");
  for (const action of ["Password", "Delete"]) {
    await press(action, /^shop/);
    await tab.checkLayout(`access-user-${action.toLowerCase()}`);
    await confirm("Cancel");
  }

  await tab.go("access?tab=quotas");
  await see("No quotas", "access-quotas-empty");
  await press("Set quota");
  await dialog.getByRole("textbox", { name: "User" }).fill("shop");
  await dialog.getByLabel("Produce").fill("2000000");
  await see("quota set user:shop producer_byte_rate=2000000", "access-quota-dialog");
  await confirm("Save");
  await page.getByRole("row", { name: "User:shop All Produce 12.5 s" }).waitFor();
  await see("Produce: 2 MB/s", "access-quotas");
  await press("Remove");
  await tab.checkLayout("access-quota-remove");
  await confirm("Remove quotas");
  expect(await admin.describeQuotas()).toEqual([]);

  await tab.go("access?tab=acls");
  await press("Delete", /group:billing/);
  await confirm("Delete ACL");
  expect(await admin.describeAcls({ principal: "User:shop" })).toMatchObject([{ resourceName: "orders" }]);
  await page.getByLabel("Who").fill("shop");
  await page.getByLabel("With what").fill("group:billing");
  await press("Explain");
  await see("no ACL allows it", "access-acls");
  await admin.createAcls(allow("User:shop", ["READ"], patternOf("GROUP", "billing")));
  await page.getByRole("row", { name: /group:billing/ }).waitFor();
  await press("Explain");
  await page.getByText("no ACL allows it").waitFor({ state: "detached", timeout: 20_000 });
  await press("Delete", /User:ops Allow all cluster/);
  await see("will lose the right", "access-lock-out");
  expect(await dialog.getByRole("button", { name: "Delete ACL" }).isDisabled()).toBe(true);
  await dialog.getByLabel("Do it anyway").check();
  await confirm("Delete ACL");
  await see("Not allowed.", "access-denied");
});

it("aborts open and hanging transactions, on a cluster without an authorizer", options, async () => {
  await using cluster = await Cluster.start({ brokers: 1, settings: smallInternalTopics });
  for (const topic of ["orders", "payments"]) await cluster.createTopic(topic, { partitions: 1 });
  await leaveHanging(cluster, "payments", ["lost"]);
  const open = cluster
    .producer({ transactionalId: "billing-1", transactionTimeoutMs: 600_000 })
    .beginTransaction();
  await open.send({ topic: "orders", value: "open" });
  await using served = await testConsole({ connection: cluster.connection, pages: await builtPages() });
  await using tab = await openConsole(`${served.url}/#token=${testToken}`);
  const { press, see, confirm } = stepsOf(tab);
  await tab.go("access?tab=acls");
  await see("This cluster has no authorizer.", "access-open");
  await tab.go("transactions");
  await see("1 transaction hangs.", "transactions-busy");
  await press("Abort", /billing-1 Open/);
  await see("Its producer is fenced", "transactions-abort");
  await confirm("Abort and fence");
  await expect(open.commit()).rejects.toThrow(/has taken over/);
  await press("Abort", /Hanging/);
  await tab.checkLayout("transactions-abort-hanging");
  await confirm("Abort");
  await see("No transaction holds back a partition", "transactions-empty");
  await cluster.broker(1).kill();
  await see("This data is", "transactions-down");
});
