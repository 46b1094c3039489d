// test: trouble that `cluster status` must not miss, on real clusters, and the commands that it prints as
// remedies.
import { execFile } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { encodeRecordPart } from "../../proto/kafka/codec.ts";
import { recordSchemas } from "../../proto/kafka/record-schemas.ts";
import { type CommandEnd, ottla } from "./command.ts";
import { createTopic, runCluster, runProxiedCluster, temporaryFolder } from "./running-cluster.ts";

const launcher = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const slow = { timeout: 180_000 };

const status = (bootstrap: string): Promise<CommandEnd> =>
  ottla(["cluster", "status", "--bootstrap", bootstrap]);

/** Runs the command until its problems contain `text`, or until it has none if `text` is null. */
async function statusUntil(bootstrap: string, text: string | null): Promise<CommandEnd> {
  let last: CommandEnd | undefined;
  await expect
    .poll(async () => (last = await status(bootstrap)), { timeout: 60_000 })
    .toMatchObject(text === null ? { code: 0, err: "" } : { code: 1, err: expect.stringContaining(text) });
  return last!;
}

/** The commands at the end of the first problem that has one. */
function remedyIn({ err }: CommandEnd): string[] {
  return /: ((?:npx )?ottla (?:cluster|transactions) .*)/.exec(err)![1]!.split(" && ");
}

/** Runs a printed command in a shell. */
async function type(command: string): Promise<void> {
  const line = command.replace(/^(?:npx )?ottla/, () => '"$0" "$1"');
  await promisify(execFile)("sh", ["-c", line, process.execPath, launcher]);
}

describe("cluster status", () => {
  it("names a voter that has lost its disk, and prints the commands that repair it", slow, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    await createTopic(admin, "flights", 2, 3);
    await cluster.kill(2);
    rmSync(cluster.folder.dataPath(2), { recursive: true });
    cluster.startBroker(2);
    await cluster.ready({ timeoutMs: 60_000 });
    const [remove, add] = remedyIn(
      await statusUntil(cluster.bootstrap, "node 2 does not vote: it has returned"),
    );
    await type(remove!);
    expect(remedyIn(await statusUntil(cluster.bootstrap, "a quorum of two voters cannot lose one"))).toEqual([
      add,
    ]);
    await type(add!);
    await statusUntil(cluster.bootstrap, null);
    await cluster.stopBroker(1);
    await admin.createTopics([{ name: "after", partitions: 1, replicationFactor: 2 }]);
  });

  it(
    "names a controller that is no broker when it is down, and when it has lost its disk",
    slow,
    async () => {
      await using running = await runCluster({
        brokers: 3,
        settingsOf: ({ id, peer }) =>
          id === 1
            ? {}
            : {
                "process.roles": "controller",
                listeners: `CONTROLLER://${peer}`,
                "controller.listener.names": "CONTROLLER",
              },
      });
      const { cluster, admin } = running;
      const bootstrap = cluster.broker(1).kafka;
      expect(await status(bootstrap)).toMatchObject({ code: 0, err: "" });
      // The loss of a follower changes nothing in the metadata log.
      const id = (await admin.describeQuorum()).leaderId === 2 ? 3 : 2;
      await cluster.kill(id);
      const down = `controller ${id} (${cluster.broker(id).peer}) has not been heard from`;
      expect(await status(bootstrap)).toMatchObject({ code: 1, err: expect.stringContaining(down) });
      rmSync(cluster.folder.dataPath(id), { recursive: true });
      cluster.startBroker(id);
      for (const command of remedyIn(await statusUntil(bootstrap, `node ${id} does not vote`)))
        await type(command);
      await statusUntil(bootstrap, null);
    },
  );

  it("does not believe a broker that is cut off from the others", slow, async () => {
    await using running = await runProxiedCluster({ brokers: 3 });
    const { admin, proxy, bootstrap } = running;
    await createTopic(admin, "flights", 3, 3);
    const id = (await admin.describeQuorum()).leaderId === 1 ? 2 : 1;
    for (const other of [1, 2, 3].filter((one) => one !== id)) {
      proxy.cut(id, other);
      proxy.cut(other, id);
    }
    const { code, err } = await status(bootstrap.split(",")[id - 1]!);
    expect(err).toContain(`broker ${id} cannot reach the active controller`);
    expect(err).toContain("3 partitions are under-replicated");
    expect(code).toBe(1);
    proxy.restoreAll();
    await statusUntil(bootstrap, null);
  });

  it("names a disk that is full, and a log directory that a broker has started without", slow, async () => {
    using folder = temporaryFolder("ottla-status-");
    const broken = join(folder.path, "broken");
    await using running = await runCluster({
      brokers: 1,
      path: join(folder.path, "cluster"),
      settings: {
        "ottla.log.dir.reserve.bytes": String(2 ** 52),
        "log.dirs": `${join(folder.path, "cluster", "broker-1", "data")},${broken}`,
      },
    });
    const { cluster } = running;
    const full = `broker 1: the disk of log directory ${cluster.folder.dataPath(1)} is full`;
    expect(await status(cluster.bootstrap)).toMatchObject({ code: 1, err: expect.stringContaining(full) });
    await cluster.stopBroker(1);
    rmSync(broken, { recursive: true });
    writeFileSync(broken, "");
    cluster.startBroker(1);
    await statusUntil(cluster.bootstrap, `broker 1: it has started without its log directory ${broken}`);
  });

  it(
    "names a hanging transaction, but not one that is only open, and prints how to abort it",
    slow,
    async () => {
      await using running = await runCluster({
        brokers: 1,
        settings: { "transaction.state.log.num.partitions": "1" },
      });
      const { cluster, admin } = running;
      const { bootstrap } = cluster;
      await createTopic(admin, "flights", 1, 1);
      await using producer = new Producer({
        bootstrap,
        transactionalId: "lost",
        transactionTimeoutMs: 600_000,
      });
      await producer.beginTransaction().send({ topic: "flights", value: "old", timestamp: 1 });
      expect(await status(bootstrap)).toMatchObject({ code: 0, err: "" });
      // A tombstone makes the coordinator forget the id when it loads its records again.
      await using writer = new Producer({ bootstrap, clientId: "__admin_client" });
      const key = encodeRecordPart(recordSchemas.TransactionLogKey, 0, { transactionalId: "lost" });
      await writer.send({ topic: "__transaction_state", key, value: null });
      await cluster.kill(1);
      cluster.startBroker(1);
      const found = await statusUntil(
        bootstrap,
        "a hanging transaction blocks read_committed consumers of flights-0",
      );
      await type(remedyIn(found)[0]!);
      expect(await status(bootstrap)).toMatchObject({ code: 0, err: "" });
    },
  );
});
