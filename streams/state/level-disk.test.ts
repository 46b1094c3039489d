// test: state folders on a real disk: who has one, and what happens to damaged ones.
import { mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { temporaryFolder } from "../../test/support/folders.ts";
import { StateFolder } from "../runtime/restore/state-folder.ts";
import { levelDisks } from "./level-disk.ts";

const bytes = (text: string): Uint8Array => Buffer.from(text);
const open = (application = "app"): Promise<StateFolder> =>
  StateFolder.open(realClientEnv(), levelDisks, root, application);

let root: string;

beforeEach(() => {
  root = temporaryFolder();
});

it("instances take a folder each, and find it again", async () => {
  const one = await open();
  const two = await open();
  expect([one.path, two.path]).toEqual([`${root}/app/0`, `${root}/app/1`]);
  expect(one.instance).not.toBe(two.instance);
  await one.close();
  const again = await open();
  expect([again.path, again.instance]).toEqual([one.path, one.instance]);
  await Promise.all([again.close(), two.close()]);
});

it("a folder that is in use, damaged, or another application's is refused with the remedy", async () => {
  const path = join(root, "app", "0");
  const disk = await levelDisks.open(path);
  await expect(levelDisks.open(path)).rejects.toThrow(
    `the state folder ${path} is in use by another process`,
  );
  await disk.close();
  await (await open()).close();
  mkdirSync(join(root, "other"));
  renameSync(path, join(root, "other", "0"));
  await expect(open("other")).rejects.toThrow("belongs to the application app; choose another stateFolder");
  for (const name of readdirSync(join(root, "other", "0")))
    if (name.startsWith("MANIFEST")) writeFileSync(join(root, "other", "0", name), "no manifest");
  await expect(open("other")).rejects.toThrow(/delete the folder to restore the state from the changelogs/);
});

it("keeps batches whole, entries in order, and forgets ranges", async () => {
  const disk = await levelDisks.open(join(root, "disk"));
  await disk.write(["b", "a", "c"].map((key) => ({ key: bytes(key), value: bytes(key.toUpperCase()) })));
  await disk.write([{ key: bytes("b"), value: null }]);
  expect(disk.get(bytes("b"))).toBeNull();
  const found: string[] = [];
  for await (const entries of disk.entries(bytes("a"), bytes("d")))
    found.push(...entries.map(([key]) => Buffer.from(key).toString()));
  expect(found).toEqual(["a", "c"]);
  await disk.deleteRange(bytes("a"), bytes("b"));
  expect(disk.get(bytes("a"))).toBeNull();
  await disk.close();
});
