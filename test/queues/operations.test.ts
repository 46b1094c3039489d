// test: share groups with Admin and `ottla group`, and as the source of a mirror.
import { afterAll, beforeAll, expect, it } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { Admin, Producer } from "../../client/index.ts";
import { Kafka } from "../../client/kafkajs/index.ts";
import { Cluster } from "../../testing/index.ts";
import { describeOnClusters } from "../conformance/cluster-kinds.ts";
import { onlyClusterName, ottla, runCommand } from "../process/command.ts";
import { ShareMember } from "../support/share-member.ts";

const patiently = { timeout: 30_000 };

describeOnClusters("operating a share group", { timeout: 120_000 }, (kind) => {
  let cluster: Awaited<ReturnType<typeof kind.start>>;
  let admin: Admin;
  const command = (line: string, { bootstrap }: { bootstrap: string } = cluster) =>
    ottla([...line.split(" "), "--bootstrap", bootstrap]);

  beforeAll(async () => {
    cluster = await kind.start();
    admin = new Admin({ bootstrap: cluster.bootstrap });
  }, 60_000);
  afterAll(async () => {
    await admin.close();
    await cluster.stop();
  });

  /** Topic and group share a name. Of ten jobs, 0, 1 and 4 are accepted, 2 and 3 held, and 5 rejected. */
  async function busyQueue(prefix: string, partitions: number) {
    const name = `${prefix}-${process.pid}`;
    await admin.createTopics([name, `${name}-dlq`].map((one) => ({ name: one, partitions })));
    await using producer = new Producer({ bootstrap: cluster.bootstrap });
    for (let job = 0; job < 10; job++)
      await producer.send({ topic: name, partition: 0, value: `job ${job}` });
    const facts = { topic: name, partition: "0", offset: "5", group: name };
    const headers = Object.fromEntries(
      Object.entries(facts).map(([key, text]) => [`__dlq.errors.${key}`, text]),
    );
    await producer.send({ topic: `${name}-dlq`, value: null, headers });
    expect(await command(`group seek ${name} ${name}:0 0 --share --execute`)).toMatchObject({ code: 0 });
    expect(await command(`config set --group ${name} share.record.lock.duration.ms=60000`)).toMatchObject({
      code: 0,
    });
    const member = new ShareMember(realClientEnv(), cluster.bootstrap, name, name);
    await member.join();
    await member.acquire(6);
    await member.acknowledge("accept", 0, 1);
    await member.acknowledge("accept", 4);
    await member.acknowledge("reject", 5);
    return { name, member };
  }

  it("describes it, sends its dead letters back, resets and deletes it", async () => {
    const { name, member } = await busyQueue("operated", 1);
    const [waiting, held, failed] = kind.name === "Ottla" ? [4, 2, 1] : [null, null, null];
    await expect
      .poll(() => admin.groupLag(name), patiently)
      .toMatchObject({
        lag: 6,
        delivery: { waiting, held, failed, problem: null },
        group: { type: "share", members: [{ type: "share", subscribedTopics: [name] }] },
      });
    expect(await admin.listConfigResources(["group"])).toContainEqual({ type: "group", name });
    const kafkajs = new Kafka({ brokers: [cluster.bootstrap] }).admin();
    await kafkajs.connect();
    expect((await kafkajs.listGroups()).groups).toContainEqual({ groupId: name, protocolType: "share" });
    expect((await kafkajs.describeGroups([name])).groups).toMatchObject([{ state: "Dead" }]);
    await kafkajs.disconnect();
    const counts = [waiting, held, failed, waiting && 0].map((count) => count ?? "-").join(" +");
    const { out } = await command(`group describe ${name}`);
    expect(out).toMatch(new RegExp(`${name} +0 +2 +10 +6 +${counts}\n`));
    expect(out).toContain(`dead letters in ${name}-dlq: 1;`);
    expect((await command("group lag")).out).toMatch(new RegExp(`${name} +Stable +1 +1 +6 +6 +${counts}`));
    expect(await command(`group redrive ${name} --execute`)).toMatchObject({
      code: 0,
      err: expect.stringMatching(onlyClusterName),
    });
    // It sends no heartbeats, so on a slow machine its session may have expired.
    await member.join();
    const start = { topic: name, partition: 0, offset: 0 };
    await expect(admin.alterShareGroupOffsets(name, [start])).rejects.toMatchObject({
      errorName: "NON_EMPTY_GROUP",
    });

    await member.leave();
    expect((await command(`streams reset ${name} --execute`)).err).toContain("is a share group");
    await expect(
      admin.alterShareGroupOffsets(name, [{ ...start, topic: "no-such-queue" }]),
    ).rejects.toMatchObject({ code: "UNKNOWN_TOPIC" });
    expect(await command(`group reset ${name} --all-topics --shift-by 5 --execute`)).toMatchObject({
      code: 0,
    });
    expect(await admin.listShareGroupOffsets(name)).toMatchObject([{ offset: 7, lag: 4 }]);
    expect(await command(`group delete-offsets ${name} --topic ${name}`)).toMatchObject({ code: 0 });
    expect(await admin.listShareGroupOffsets(name)).toEqual([]);
    await admin.deleteGroups([name]);
    await expect(admin.groupLag(name)).rejects.toMatchObject({ errorName: "GROUP_ID_NOT_FOUND" });
  });

  it("moves it to another cluster, and says what runs again", async () => {
    const { name, member } = await busyQueue("moved", 2);
    await member.leave();
    await using target = await Cluster.start({ brokers: 1 });
    const from = `--from ${cluster.bootstrap}`;
    // Only Ottla tells which jobs behind the first unfinished one are finished.
    const repeats = kind.name !== "Ottla";
    const planned = await command(`mirror plan ${from} --topics ${name}`, target);
    expect(planned.out.includes("one: up to 2"), planned.out).toBe(repeats);
    await using mirror = runCommand(
      `mirror run ${from} --topics ${name} --bootstrap ${target.bootstrap}`.split(" "),
    );
    await expect.poll(mirror.output, patiently).toContain("caught up");
    const { code, err } = await command(`mirror promote ${name} ${from} --quiet-for 1ms --execute`, target);
    expect([code, err.includes("one: up to 2")], err).toEqual([0, repeats]);
    expect(await target.admin().listShareGroupOffsets(name)).toMatchObject([
      { offset: 2, lag: repeats ? 8 : 6 },
      { offset: 0 },
    ]);
    expect((await command(`config describe --group ${name}`, target)).out).toMatch(
      /lock.duration.ms +60000 +group/,
    );
  });
});
