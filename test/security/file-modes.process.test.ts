// test: new files with password hashes, passwords or audit events are closed to other accounts, and the audit
// file follows rotation on a real disk.
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { realClock } from "../../base/real/clock.ts";
import { realDisk } from "../../base/real/disk.ts";
import { realStores } from "../../base/real/kv.ts";
import { realLog } from "../../base/real/log.ts";
import { AuditLog } from "../../services/security/audit-log.ts";
import { Cluster } from "../../testing/index.ts";
import { BrokerProcess } from "../../tools/cli/launch/broker-process.ts";
import { ClusterFolder } from "../../tools/cli/launch/cluster-folder.ts";

vi.setConfig({ testTimeout: 60_000 });

let folder: string;
let umask: number;
beforeEach(() => {
  umask = process.umask(0o022);
  folder = mkdtempSync(join(tmpdir(), "ottla-modes-"));
});
afterEach(() => {
  process.umask(umask);
  rmSync(folder, { recursive: true });
});

const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8);

/** The files below a folder that any account can read. */
function openFiles(path: string): string[] {
  return readdirSync(path).flatMap((name) => {
    const inner = join(path, name);
    const stats = statSync(inner, { throwIfNoEntry: false });
    if (stats === undefined || (stats.mode & 0o007) === 0) return [];
    return stats.isDirectory() ? openFiles(inner) : [inner];
  });
}

function auditLog(fileBytesMax = 1_000_000) {
  const path = join(folder, "logs/audit.log");
  mkdirSync(join(folder, "logs"), { recursive: true });
  const logged: { msg: string; what?: string }[] = [];
  const destination = { write: (line: string) => void logged.push(JSON.parse(line)) };
  const log = realLog({ level: "error", format: "json", fields: {}, destination });
  const env = { clock: realClock(), disk: realDisk(), log };
  const audit = new AuditLog({ env, nodeId: 1, path, fileBytesMax });
  const add = (what: string): Promise<void> => {
    audit.add({ kind: "change", principal: "User:a", host: "::1", listener: "L", api: "A", what });
    return new Promise((resolve) => env.clock.endOfTurn(resolve));
  };
  const read = (suffix = ""): string[] =>
    readFileSync(path + suffix, "utf8")
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line).what);
  return { path, add, read, logged, disk: env.disk };
}

test("other accounts can read nothing in a log directory but its locks", async () => {
  await using cluster = await Cluster.start({ data: "disk", secure: true });
  await cluster.addUser("ada");
  await cluster.createTopic("connect-configs");
  await cluster.producer().send({ topic: "connect-configs", value: "password" });
  const [directory] = await cluster.admin().describeLogDirs();
  // A copy of the metadata may not keep the mode of its folder.
  chmodSync(join(directory!.path, "__cluster_metadata-0"), 0o755);
  expect(openFiles(directory!.path).filter((path) => !/lock[^/]*$/.test(path))).toEqual([]);
  expect(modeOf(join(directory!.path, "connect-configs-0/00000000000000000000.log"))).toBe("640");
});

test("existing files and folders keep their modes, and the group keeps its access", async () => {
  const disk = realDisk();
  const paths = ["old", "old-store", "new", "small", "new-store"].map((name) => join(folder, name));
  const [old, oldStore, fresh, small, newStore] = paths as [string, string, string, string, string];
  writeFileSync(old, "");
  mkdirSync(oldStore);
  for (const path of [old, fresh]) disk.open(path, { create: true }).close();
  for (const path of [old, small]) await disk.writeSmallFile!(path, Buffer.from("a"));
  for (const path of [oldStore, newStore]) await (await realStores().open(path)).close();
  expect(paths.map(modeOf)).toEqual(["644", "755", "640", "640", "750"]);
});

test("the settings and the log of a broker of `ottla dev` are closed to other accounts", async () => {
  const cluster = new ClusterFolder(folder);
  cluster.writeProperties(1, { "node.id": "none" });
  const log = join(folder, "broker.log");
  await BrokerProcess.start({ id: 1, properties: cluster.propertiesPath(1), log }).exited;
  expect([cluster.propertiesPath(1), log].map(modeOf)).toEqual(["640", "640"]);
});

test("the audit file and its successor are closed to other accounts", async () => {
  const { path, add, read } = auditLog(100);
  for (const what of ["a", "b"]) await add(what);
  expect([read(".1"), read(), modeOf(`${path}.1`), modeOf(path)]).toEqual([["a"], ["b"], "640", "640"]);
});

test("the audit log follows a file that is renamed, replaced or deleted", async () => {
  const { path, add, read, logged } = auditLog();
  await add("a");
  renameSync(path, `${path}.old`);
  writeFileSync(path, "", { mode: 0o604 });
  await add("b");
  expect([read(".old"), read(), modeOf(path)]).toEqual([["a"], ["b"], "604"]);
  rmSync(path);
  await add("c");
  expect([read(), modeOf(path), logged]).toEqual([["c"], "640", []]);
});

test.skipIf(process.platform !== "linux")("a truncation just before a write leaves no gap", async () => {
  const { path, add, read, disk } = auditLog();
  await add("a");
  const { open } = disk;
  vi.spyOn(disk, "open").mockImplementation((...given) => {
    const file = open(...given);
    const size = file.size();
    truncateSync(path);
    return Object.assign(file, { size: () => size });
  });
  await add("b");
  expect(read()).toEqual(["b"]);
});

test("while the audit file cannot be written, the node's log gets its events at any level", async () => {
  const { add, read, logged } = auditLog();
  rmSync(join(folder, "logs"), { recursive: true });
  for (const what of ["a", "b"]) await add(what);
  mkdirSync(join(folder, "logs"));
  await add("c");
  expect(logged.map(({ msg, what }) => what ?? msg)).toEqual([
    expect.stringContaining("cannot write"),
    "a",
    "b",
  ]);
  expect(read()).toEqual(["c"]);
});
