// test: `ottla backup` as a user runs it, with one broker and a folder: its output, and how it ends.
import { cpSync, existsSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import { Producer, string, topic } from "../../client/index.ts";
import { readAll } from "../moving/shop.ts";
import { ottla, ottlaJson, runCommand } from "../process/command.ts";
import { createTopic, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { suiteFolder, temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";

/** Has checkpoints 1 and 2, each of which has added a record. Tests that change it use a copy. */
const archive = join(suiteFolder(), "backup");
let running: RunningCluster;
let bootstrap: string;

const backup = (...args: string[]) => ottla(["backup", ...args]);
const backupJson = <T>(...args: string[]) => ottlaJson<T>(["backup", ...args]);
const filesIn = (folder: string): string[] => globSync("**/00*", { cwd: folder }).sort();
const valuesOf = async (name: string) =>
  (await readAll({ bootstrap }, topic(name, { value: string() }))).map(({ value }) => value);

function copyOfArchive(): string {
  const folder = temporaryFolder();
  cpSync(archive, folder, { recursive: true });
  return folder;
}

beforeAll(async () => {
  running = await runCluster({ brokers: 1, settings: { "offsets.topic.num.partitions": "1" } });
  ({ bootstrap } = running.cluster);
  await createTopic(running.admin, "orders", 1, 1);
  await using producer = new Producer({ bootstrap });
  for (const [at, value] of ["tea", "milk"].entries()) {
    await producer.send({ topic: "orders", value });
    const written = await backupJson("run", archive, "--bootstrap", bootstrap);
    expect(written).toMatchObject({ level: "info", checkpoint: at + 1, problems: [] });
  }
}, 120_000);
afterAll(() => running[Symbol.asyncDispose]());

describe("ottla backup", () => {
  it("lists and verifies checkpoints", async () => {
    expect(await backupJson("list", archive)).toMatchObject({
      total: 2,
      checkpoints: [1, 2].map((number) => ({ number, contents: { topics: 1 }, problems: [] })),
      deletedTopics: [],
    });
    expect(await backup("list", archive, "--last", "1")).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^CHECKPOINT +TAKEN.*\n *2 .*\n$/),
      err: expect.stringContaining("--last 2 shows all"),
    });
    expect(await backupJson("verify", archive)).toMatchObject({ checkpoint: 2, objects: 2, damage: [] });
  });

  it.each([
    ["missing", (path: string) => rmSync(path)],
    [
      "damaged",
      (path: string) =>
        writeFileSync(
          path,
          readFileSync(path).map((byte, at) => byte ^ Number(at === 70)),
        ),
    ],
  ])("names a %s object, its offsets and the newest whole checkpoint", async (state, spoil) => {
    const folder = copyOfArchive();
    const [key] = globSync("topics/orders.*/0/0000000002-*", { cwd: folder });
    spoil(join(folder, key!));
    const damage = expect.stringMatching(`${key} is ${state}.*offsets 1 to 1 of orders-0`);
    const err = expect.stringMatching(/whole.*checkpoint 1 |checkpoint 1 .*whole/);
    expect(await backup("verify", folder)).toMatchObject({ code: 1, out: damage, err });
    const { code, out } = await backup("verify", folder, "--json");
    expect([code, JSON.parse(out).damage]).toEqual([1, [damage]]);
    expect((await backup("verify", folder, "--checkpoint", "1")).code).toBe(0);

    const restore = ["restore", folder, "orders", "--as", state, "--execute", "--bootstrap", bootstrap];
    expect(await backup(...restore)).toMatchObject({ code: 1, err });
    expect(await backupJson(...restore, "--skip-damaged")).toMatchObject({ skipped: [damage] });
    expect(await valuesOf(state)).toEqual(["tea"]);
    await running.admin.deleteTopics([state]);
  });

  it("restores only with --execute, and overwrites nothing", async () => {
    const restore = ["restore", archive, "orders", "--bootstrap", bootstrap];
    expect(await backup(...restore, "--execute")).toMatchObject({
      code: 1,
      err: expect.stringContaining("nothing was changed"),
    });
    const plan = { topics: [{ name: "copy", action: "create" }], conflicts: [] };
    expect(await backupJson(...restore, "--as", "copy")).toMatchObject({ ...plan, executed: false });
    expect(await backupJson(...restore, "--as", "copy", "--execute")).toMatchObject({
      ...plan,
      executed: true,
    });
    expect(await valuesOf("copy")).toEqual(["tea", "milk"]);
    await running.admin.deleteTopics(["copy"]);
  });

  it("serves metrics until SIGTERM, and is pruned only with --execute", async () => {
    const folder = copyOfArchive();
    const address = `127.0.0.1:${await freePort()}`;
    // Copying again leaves objects that only the first two checkpoints need.
    const flags = ["--every=1s", `--metrics=${address}`, "--recopy=orders", "--bootstrap", bootstrap];
    await using command = runCommand(["backup", "run", folder, ...flags]);
    await until("there are more checkpoints", () => command.output().includes("checkpoint 6:"), {
      state: command.output,
    });
    const metrics = await (await fetch(`http://${address}/metrics`)).text();
    expect(metrics).toMatch(/^ottla_backup_checkpoint_age_seconds \d/m);
    expect(metrics).toMatch(/^ottla_backup_interval_seconds 1$/m);
    expect(metrics).toMatch(/^ottla_backup_problems 0$/m);
    expect(metrics).toMatch(/^ottla_backup_written_bytes_total [1-9]/m);
    expect(await backup("run", folder, ...flags)).toMatchObject({
      code: 1,
      err: expect.stringContaining("Choose another address for --metrics"),
    });
    expect(await command.stop()).toBe(0);

    const files = filesIn(folder);
    const planned = await backupJson<{ checkpoints: number }>("prune", folder, "--keep=1s");
    expect(planned).toMatchObject({ objects: 2, executed: false, problems: [] });
    expect(filesIn(folder)).toEqual(files);
    expect(await backupJson("prune", folder, "--keep=1s", "--execute")).toEqual({
      ...planned,
      executed: true,
    });
    expect(filesIn(folder)).toHaveLength(files.length - planned.checkpoints - 2);
    expect(await backupJson("verify", folder)).toMatchObject({ objects: 1, damage: [] });
  });

  it.each([[[]], [["--every=1h"]]])(
    "prunes although the store takes no more objects, with %j",
    async (every) => {
      const folder = copyOfArchive();
      const run = ["run", folder, "--bootstrap", bootstrap];
      const secondMs = Date.now();
      await until("the second checkpoint is old enough", () => Date.now() > secondMs + 1_000);
      await backupJson(...run);
      const [partition] = globSync("topics/*/0", { cwd: folder });
      rmSync(join(folder, partition!), { recursive: true });
      writeFileSync(join(folder, partition!), "");
      await using command = runCommand(["backup", ...run, "--recopy=orders", "--keep=1s", ...every]);
      await until("it has pruned", () => command.output().includes("pruned checkpoints: 1"), {
        state: command.output,
      });
      expect(filesIn(folder)).toHaveLength(2);
    },
  );

  it.each([
    [["list", "s3:/bucket"], 2, "Expected s3://BUCKET/PREFIX"],
    [["run", "ftp://127.0.0.1/backup"], 2, "unsupported scheme"],
    [["run", archive, "--metrics=127.0.0.1:0"], 2, "--metrics needs --every"],
    [["prune", archive], 2, "--keep"],
    [["list", join(archive, "typo")], 1, "has no checkpoint"],
    [["verify", archive, "--checkpoint=9"], 1, "no such checkpoint"],
  ])("exits with $1 and says $2", async (args, code, text) => {
    const connection = args[0] === "run" ? ["--bootstrap", bootstrap] : [];
    expect(await backup(...args, ...connection)).toEqual({
      code,
      out: "",
      err: expect.stringContaining(text),
    });
  });

  it("fails if the cluster is unreachable, or with --every keeps trying", async () => {
    const folder = join(temporaryFolder(), "backup");
    const address = `127.0.0.1:${await freePort()}`;
    const connection = ["--bootstrap", address];
    await using command = runCommand(["backup", "run", folder, "--every=1s", ...connection]);
    const ends = await Promise.all([
      backup("run", folder, ...connection),
      backup("restore", archive, ...connection),
    ]);
    for (const end of ends) expect(end).toMatchObject({ code: 1, err: expect.stringContaining(address) });
    await until("it has failed twice", () => command.output().split("error: no checkpoint").length > 2, {
      state: command.output,
    });
    expect(await command.stop()).toBe(0);
    expect(existsSync(folder)).toBe(false);
  });
});
