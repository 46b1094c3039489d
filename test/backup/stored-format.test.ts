// test: a backup in format 1 can still be restored. format-1.json has its objects in base64; never edit it.
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { acl, authorizer, committed, read } from "../mirror/two-clusters.ts";
import { BackedUp, settingOf } from "./backed-up.ts";

it("restores the records, pages, groups, settings and ACLs of format 1", async () => {
  const site = await BackedUp.start({ settings: authorizer });
  const { target } = site;
  const stored = readFileSync(new URL("format-1.json", import.meta.url), "utf8");
  for (const [key, text] of Object.entries<string>(JSON.parse(stored)))
    site.bucket.objects.set(key, Buffer.from(text, "base64"));
  expect(await site.damage()).toEqual([]);
  await site.restore({ acls: true });
  expect(await read(target)).toEqual(["30:30", "31:31", "32:32", "33:committed"]);
  expect(await committed(target)).toBe(31);
  expect(await site.run(target.admin.listShareGroupOffsets("q"))).toMatchObject([{ offset: 32 }]);
  expect(await settingOf(target, "retention.ms")).toBe("-1");
  expect(await site.run(target.admin.describeAcls({}))).toEqual([acl("alice")]);
});
