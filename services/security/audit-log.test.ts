// test: the audit log counts repeats, stays bounded, and survives a failing file. Its settings are checked.
import { expect, test, vi } from "vitest";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { sleep } from "../../base/with-timeout.ts";
import { resolveConfig } from "../config/node-config.ts";
import type { AuditEvent } from "./audit-event.ts";
import { openAudit } from "./audit-log.ts";

const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const inFile = "ottla.audit.log.file=/audit.log";
const origin = { listener: "CLIENTS", host: "10.0.0.1" };
const failed = (user: string): AuditEvent => ({
  ...origin,
  kind: "loginFailed",
  user,
  mechanism: "PLAIN",
  reason: "r",
});
const change = (what: string): AuditEvent => ({
  ...origin,
  kind: "change",
  principal: "User:a",
  api: "A",
  what,
});
const resolve = (...settings: string[]) => resolveConfig({ overrides: ["node.id=1", ...settings] });

function fixture(...settings: string[]) {
  const world = createVirtualWorld({ seed: 1 });
  const { clock, disk } = world.addNode("n1").start();
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn(), child: () => log };
  const open = () => openAudit(resolve(...settings), { clock, disk, log });
  const lines = (path = "/audit.log"): Record<string, unknown>[] => {
    const file = disk.open(path, { create: false });
    const bytes = Buffer.alloc(file.size());
    file.readAt(bytes, 0);
    return bytes
      .toString()
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  };
  return { audit: open(), open, disk, log, lines, pass: (ms: number) => world.run(sleep(clock, ms)) };
}

test("an event is written at once, its repeats are counted, and changes keep their order", async () => {
  const { audit, open, lines, pass } = fixture(inFile);
  for (const event of [failed("a\nb"), failed("a\nb"), change("x"), change("y"), change("x"), failed("a\nb")])
    audit.add(event);
  await pass(1);
  expect(lines()).toMatchObject([
    { user: "a\nb", count: 1, node: 1 },
    { what: "x" },
    { what: "y" },
    { what: "x" },
  ]);
  await pass(10_000);
  expect(lines().slice(4)).toMatchObject([{ user: "a\nb", count: 2 }]);
  audit.close();

  const next = open();
  for (const user of ["c", "c"]) next.add(failed(user));
  next.close();
  expect(lines().slice(5)).toMatchObject([{ user: "c" }, { user: "c" }]);
});

test("a flood of one kind is cut short, and does not crowd out the others", () => {
  const { audit, lines } = fixture(inFile);
  audit.add(failed("u".repeat(30_000)));
  for (let user = 1; user < 2_500; user++) audit.add(failed(String(user)));
  audit.add({ ...origin, kind: "login", principal: "User:a", mechanism: "PLAIN" });
  audit.close();
  expect(lines()[0]!.user).toHaveLength(1_001);
  expect(lines().slice(2_000)).toMatchObject([
    { kind: "login" },
    { kind: "dropped", of: "loginFailed", count: 500 },
  ]);
});

test("routine changes are counted for ten minutes, and one user cannot crowd out others'", async () => {
  const { audit, lines, pass } = fixture(inFile);
  for (let commit = 0; commit < 100; commit++) {
    audit.add(change("x"), true);
    await pass(5_000);
  }
  for (let group = 0; group < 2_100; group++) audit.add(change(String(group)), true);
  audit.add({ ...change("reset"), principal: "User:other" }, true);
  await pass(101_000);
  expect(lines().filter(({ what }) => what === "x")).toMatchObject([{ count: 1 }, { count: 99 }]);
  expect(lines().filter(({ what }) => what === "reset")).toHaveLength(1);
  const unlisted = lines().filter(({ what }) => /than can be listed/.test(String(what)));
  expect(unlisted).toMatchObject([{ count: 1 }, { count: 100 }]);
  expect(lines()).toHaveLength(2_004);
});

test("changes are synced, also those that arrive during a sync, and other events are not", async () => {
  const { audit, disk, lines, pass } = fixture(inFile);
  const open = disk.open.bind(disk);
  const syncs: { lines: number; end: () => void }[] = [];
  vi.spyOn(disk, "open").mockImplementation((path, options) =>
    Object.assign(open(path, options), {
      sync: () => new Promise<void>((end) => syncs.push({ lines: lines().length, end })),
    }),
  );
  for (const event of [failed("a"), change("x"), change("y"), change("z")]) {
    audit.add(event);
    await pass(1);
  }
  for (const at of [0, 1]) {
    expect(syncs).toHaveLength(at + 1);
    syncs[at]!.end();
    await pass(1);
  }
  expect(syncs.map((one) => one.lines)).toEqual([2, 4]);
});

test("a full file is renamed", async () => {
  const { audit, lines, pass } = fixture(inFile, "ottla.audit.log.max.bytes=1024");
  for (const letter of "abc") {
    audit.add(change(letter.repeat(600)));
    await pass(1);
  }
  expect([...lines("/audit.log.1"), ...lines()].map(({ what }) => String(what)[0])).toEqual(["b", "c"]);
});

test("while the file fails, events go to the node's log", async () => {
  const { audit, disk, log, lines, pass } = fixture(inFile, "ottla.audit.log.max.bytes=1024");
  const rename = vi.spyOn(disk, "rename").mockImplementation(() => {
    throw new Error("EIO");
  });
  for (const letter of "abcd") {
    if (letter === "d") rename.mockRestore();
    audit.add(change(letter.repeat(600)));
    await pass(1);
  }
  expect(log.error).toHaveBeenCalledTimes(1);
  expect(log.info.mock.calls.map(([{ what }]) => what[0])).toEqual(["b", "c"]);
  expect(lines()).toMatchObject([{ what: "d".repeat(600) }]);
});

test("without a file, only a node with security settings logs events", () => {
  const logged = (...settings: string[]): unknown[] => {
    const { audit, log } = fixture(...settings);
    audit.add(change("x"));
    return log.info.mock.calls;
  };
  expect(logged()).toEqual([]);
  expect(logged(authorizer)).toEqual([[{ ...change("x"), count: 1 }, "audit"]]);
});

test("settings that cannot be honoured stop the start", () => {
  expect(() => fixture("ottla.audit.log.file=/missing/audit.log")).toThrow("its folder must exist");
  expect(() => resolve("authorizer.class.name=com.example.Mine")).toThrow("cannot load Java classes");
  expect(() => resolve("ottla.authorizer.mode=enforce")).toThrow("set authorizer.class.name");
  for (const users of ["admin", "User:a,User:b"])
    expect(() => resolve(`super.users=${users}`)).toThrow("separate them with semicolons");
});

test("settings that are probably a mistake cause a warning", () => {
  const warnings = (...settings: string[]): string => resolve(...settings).warnings.join();
  expect(warnings(authorizer)).toContain("super.users is empty");
  expect(warnings("super.users=User:a")).toContain("there is no authorizer");
  expect(warnings(authorizer, "super.users=User:CN=a,O=b")).not.toMatch(/is empty|no authorizer/);
});
