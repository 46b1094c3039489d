// test: this release opens the data of earlier ones, with every record, offset, setting, group, user, schema
// and mirror. docs/operate/upgrade.md lists the commits, and make-stored-data.ts creates the archives.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFailed } from "vitest";
import { Admin, Producer } from "../../client/index.ts";
import { isReadOnly } from "../../proto/mirror.ts";
import { readWithKafkajs } from "../conformance/kafkajs-reader.ts";
import { ottlaJson, runCommand } from "../process/command.ts";
import { inSync, type RunningCluster, runCluster } from "../process/running-cluster.ts";
import { RawQueue } from "../queues/differential/raw-queue.ts";
import { RawSession, shown } from "../queues/differential/raw-session.ts";
import { schemaNamed } from "../schemas/registry-calls.ts";
import { dataSets, unpack } from "./archives.ts";
import {
  type Contents,
  contentsOf,
  firstWith,
  storedCluster,
  storedPassword,
  topicContents,
} from "./contents.ts";
import { journaledTopic, lacksFolder, needsJournal } from "./stored-journal.ts";
import {
  copiedAcl,
  copiedGroup,
  deletedCopy,
  mirroredStates,
  mirrorsOf,
  openAtSource,
  type StoredMirrors,
  sourceOptions,
} from "./stored-mirrors.ts";
import { queueSettings, storedQueue } from "./stored-queue.ts";
import { callRegistry, lastSchemaId, type StoredSchemas, schemasOf } from "./stored-schemas.ts";
import { unreadAfterMark } from "./stored-start-mark.ts";

/** Only a login shows that a user's keys are intact, and only a request that an ACL still applies. */
async function expectLogins(bootstrap: string): Promise<void> {
  // The second user is in the metadata snapshot, and has no ACLs.
  for (const [username, mechanism, visible] of [
    ["first-successor-successor", "scram-sha-256", ["plain"]],
    ["first-successor-512", "scram-sha-512", []],
  ] as const) {
    await using user = new Admin({ bootstrap, sasl: { mechanism, username, password: storedPassword } });
    expect((await user.listTopics()).map(({ name }) => name)).toEqual(visible);
  }
}

async function expectSchemas(bootstrap: string, registry: string, written: StoredSchemas): Promise<void> {
  const { responses, values } = await schemasOf(bootstrap, registry);
  // A later release may add fields to a response.
  expect(responses).toMatchObject(written.responses);
  expect(values).toEqual(written.values);
  expect((await callRegistry(registry, `GET /schemas/ids/${lastSchemaId}`)).status).toBe(404);
  const added = await callRegistry(registry, "POST /subjects/new/versions", schemaNamed("New"));
  expect(added.json.id).toBeGreaterThan(lastSchemaId);
}

async function expectQueue({ cluster: { bootstrap }, admin }: RunningCluster): Promise<void> {
  using queue = await RawQueue.open(bootstrap, storedQueue);
  expect(await queue.ownSettings()).toEqual(queueSettings);
  await expect.poll(() => admin.listShareGroupOffsets(storedQueue)).toMatchObject([{ lag: 3, failed: 2 }]);
  // Only the second dead letter is left to send back.
  await ottlaJson(["group", "redrive", storedQueue, "--execute", "--bootstrap", bootstrap]);
  const { deliveries } = await new RawSession(queue, "worker").take();
  expect(shown(deliveries)).toBe("0:1-1#2 0:5-7#1");
}

async function expectTopicCodecs(producer: Producer, path: string): Promise<void> {
  const value = "compressible".repeat(20);
  const isStoredPlain = async (topic: string): Promise<boolean> => {
    await producer.send({ topic, value });
    return globSync(`${path}/broker-*/data/${topic}-0/*.log`).some((file) =>
      readFileSync(file).includes(value),
    );
  };
  await expect.poll(() => isStoredPlain("codec-dormant")).toBe(true);
  expect(await isStoredPlain("codec-applied")).toBe(false);
}

/** The mirror must take the copied records, offset and ACL for its own, and bring back no deleted topic. */
async function expectResumedMirror(
  source: RunningCluster,
  { cluster, admin }: RunningCluster,
): Promise<void> {
  const topic = "copy-running";
  const { bootstrap } = source.cluster;
  expect((await mirrorsOf(bootstrap)).topics["copy-promoted"]?.state).toBe("READ_ONLY");
  // This aborts the open transaction, unless it has timed out.
  await using producer = new Producer({ bootstrap, transactionalId: openAtSource });
  await producer.transaction((transaction) => transaction.send({ topic, value: "resumed" }));
  await source.admin.alterGroupOffsets(copiedGroup, [{ topic, partition: 0, offset: 2 }]);
  await source.admin.deleteAcls([copiedAcl]);
  const both = ["--from", bootstrap, "--bootstrap", cluster.bootstrap];
  await using mirror = runCommand(["mirror", "run", "--refresh", "1s", ...both]);
  onTestFailed(() => void process.stderr.write(mirror.output()));
  await expect.poll(() => admin.listGroupOffsets(copiedGroup)).toMatchObject([{ offset: 2 }]);
  await expect.poll(() => admin.describeAcls(copiedAcl)).toEqual([]);
  await ottlaJson(["mirror", "promote", topic, "--execute", ...both]);
  const { records, committed } = await topicContents(admin, cluster.bootstrap, topic);
  expect(await topicContents(source.admin, bootstrap, topic)).toMatchObject({ records, committed });
  const values = records.filter(({ offset }) => committed!.includes(`0 ${offset}`)).map(({ value }) => value);
  expect(values).toEqual(["idempotent", "commit", "commit", "after the recovery", "resumed"]);
  expect((await admin.listTopics()).map(({ name }) => name)).not.toContain(deletedCopy);
}

describe.each(dataSets("formats"))("the data set %s", (dataSet) => {
  it("is complete, and accepts new records", { timeout: 180_000 }, async () => {
    const number = Number(dataSet.split("-")[1]);
    using folder = unpack(dataSet);
    const { path } = folder;
    const { schemas, mirrors, ...written } = JSON.parse(
      readFileSync(join(path, "contents.json"), "utf8"),
    ) as Contents & {
      schemas: StoredSchemas;
      mirrors?: StoredMirrors;
    };
    expect(needsJournal(path)).toBe(number >= firstWith.journal);
    if (number >= firstWith.newLogs) expect(lacksFolder(path)).toBe(true);
    const { options, registry, saslBootstrap } = await storedCluster(number);
    // The queue's raw requests do not follow a leader that moves.
    const settings = { ...options.settings, "auto.leader.rebalance.enable": "false" };
    await using running = await runCluster({ ...options, settings, path });
    const { admin } = running;
    const { bootstrap } = running.cluster;
    // The member is checked first, because its session expires.
    if (number >= firstWith.queues)
      expect(await admin.describeGroups([storedQueue])).toMatchObject([
        { members: [{ memberId: "worker" }] },
      ]);
    // One broker was killed before the others wrote their last records, so it must copy these.
    for (const { name } of written.topics) await inSync(admin, name, name === journaledTopic ? 1 : 3);
    expect(await contentsOf(bootstrap, number)).toEqual(written);
    if (number >= firstWith.security) await expectLogins(saslBootstrap);
    if (number >= firstWith.schemas) await expectSchemas(bootstrap, registry, schemas);
    if (number >= firstWith.startMarks)
      expect(await unreadAfterMark(bootstrap)).toEqual(["after-the-kill", "plain"]);
    if (number >= firstWith.queues) await expectQueue(running);
    // kafkajs advances only with records, and compaction has left empty batches.
    const compacted = written.topics.find(({ name }) => name === "compacted")!;
    const { offset: last, value } = compacted.records.at(-1)!;
    const values = await readWithKafkajs({ bootstrap, topic: compacted.name, last });
    expect(values.get(last)).toBe(value);
    await using producer = new Producer({ bootstrap });
    for (const { name, records } of written.topics) {
      const last = records.filter(({ partition }) => partition === 0).at(-1)!;
      const sent = producer.send({ topic: name, partition: 0, key: "new", value: "more" });
      if (isReadOnly(mirrors?.topics[name])) await expect(sent).rejects.toThrow("read-only mirror");
      else expect((await sent).offset).toBeGreaterThan(last.offset);
    }
    if (number >= firstWith.topicCodecs) await expectTopicCodecs(producer, path);
    if (number < firstWith.mirrors) return;
    const found = await mirrorsOf(bootstrap);
    expect(found).toMatchObject(mirrors!);
    for (const [name, state] of Object.entries(mirroredStates)) expect(found.topics[name]?.state).toBe(state);
    await using source = await runCluster(sourceOptions(path, number));
    await expectResumedMirror(source, running);
  });
});
