// test: changes of the voters while the cluster is used: one is added, the leader is removed, one returns
// with an empty disk, and one joins after snapshots have replaced the start of the log.

import { rmSync } from "node:fs";
import { describe, expect, it } from "vitest";
import type { Admin, QuorumDescription } from "../../client/index.ts";
import { EverythingAtWork, fewPartitions } from "../operator/everything-at-work.ts";
import { until } from "../support/until.ts";
import { allInSync, createTopic, type RunningCluster, runCluster } from "./running-cluster.ts";

/** Four nodes, of which the first three vote. */
function fourNodes(settings: Readonly<Record<string, string>> = {}): Promise<RunningCluster> {
  return runCluster({
    brokers: 4,
    schemas: true,
    settings: { ...fewPartitions, ...settings },
    settingsOf: (_, all) => ({
      "controller.quorum.voters": all
        .slice(0, 3)
        .map(({ id, peer, directoryId }) => `${id}@${peer}:${directoryId}`)
        .join(","),
    }),
  });
}

async function quorumWhere(
  admin: Admin,
  what: string,
  condition: (quorum: QuorumDescription) => boolean,
): Promise<QuorumDescription> {
  let last: QuorumDescription | null = null;
  const probe = async () => {
    last = await admin.describeQuorum();
    return condition(last) && last;
  };
  return until(what, probe, { retriesErrors: true, state: () => JSON.stringify(last) });
}

/** The quorum, once it has the directory id of each voter. */
function knownVoters(admin: Admin): Promise<QuorumDescription> {
  return quorumWhere(admin, "all directories are known", (quorum) =>
    quorum.voters.every(({ directoryId }) => !/^A+$/.test(directoryId)),
  );
}

/** Kills a voter that is a follower, and starts it with an empty disk. Returns the former voter. */
async function startWithoutDisk({
  admin,
  cluster,
}: RunningCluster): Promise<QuorumDescription["voters"][number]> {
  const { leaderId, voters } = await knownVoters(admin);
  const lost = voters.find(({ id }) => id !== leaderId)!;
  await cluster.kill(lost.id);
  rmSync(cluster.folder.dataPath(lost.id), { recursive: true });
  cluster.startBroker(lost.id);
  return lost;
}

/** Kills another of the three voters. Then the quorum works only if this voter counts. */
async function expectItsVoteCounts(
  running: RunningCluster,
  { voters, leaderId }: QuorumDescription,
  voter: number,
): Promise<void> {
  const other = voters.find(({ id }) => id !== voter && id !== leaderId)!;
  await killAndFence(running, other.id);
  await createTopic(running.admin, "flights", 2, 2);
}

/** Until a killed broker is fenced, it gets replicas of new topics. */
async function killAndFence({ admin, cluster }: RunningCluster, id: number): Promise<void> {
  await cluster.kill(id);
  await until(
    `broker ${id} is fenced`,
    async () => {
      const { brokers } = await admin.describeCluster();
      return !brokers.some((broker) => broker.id === id);
    },
    { retriesErrors: true },
  );
}

const ids = (members: QuorumDescription["voters"]): number[] => members.map(({ id }) => id).sort();

/**
 * Retries, because no change is possible before the first Voters record is committed, soon after the start.
 */
async function addVoter(admin: Admin, id: number): Promise<void> {
  const add = async () => {
    const { observers, voters } = await admin.describeQuorum();
    if (voters.some((one) => one.id === id)) return true;
    const observer = observers.find((one) => one.id === id);
    if (observer !== undefined) await admin.addVoter(observer);
    return observer !== undefined;
  };
  await until(`node ${id} is added as a voter`, add, { retriesErrors: true, intervalMs: 200 });
}

async function removeVoter(admin: Admin, id: number): Promise<void> {
  const { voters } = await admin.describeQuorum();
  await admin.removeVoter(voters.find((one) => one.id === id)!);
}

describe("voters that change", () => {
  it("a fourth is added, and the leader is removed, while everything is at work", {
    timeout: 180_000,
  }, async () => {
    await using running = await fourNodes();
    const { admin, cluster } = running;
    await using work = await EverythingAtWork.start({ bootstrap: cluster.bootstrap });
    await addVoter(admin, 4);
    const four = await quorumWhere(admin, "four vote", ({ voters }) => voters.length === 4);
    expect(ids(four.voters)).toEqual([1, 2, 3, 4]);
    await removeVoter(admin, four.leaderId);
    const three = await quorumWhere(
      admin,
      "another leads three",
      ({ voters, leaderId }) => voters.length === 3 && leaderId >= 0 && leaderId !== four.leaderId,
    );
    expect(ids(three.voters)).toEqual([1, 2, 3, 4].filter((id) => id !== four.leaderId));
    // The three remaining voters are a quorum without the removed one.
    await killAndFence(running, four.leaderId);
    await createTopic(admin, "after", 2, 2);
    await work.finish();
  });

  it("one returns with an empty disk, and is removed and added again", { timeout: 180_000 }, async () => {
    await using running = await fourNodes();
    const { admin, cluster } = running;
    await using work = await EverythingAtWork.start({ bootstrap: cluster.bootstrap });
    const lost = await startWithoutDisk(running);
    await cluster.ready({ timeoutMs: 60_000, only: lost.id });
    // Its directory id is new: remove the former voter, and add the new one.
    await removeVoter(admin, lost.id);
    await addVoter(admin, lost.id);
    const again = await quorumWhere(admin, "three vote again", (quorum) => quorum.voters.length === 3);
    expect(ids(again.voters)).toEqual([1, 2, 3]);
    expect(again.voters.find(({ id }) => id === lost.id)!.directoryId).not.toBe(lost.directoryId);
    await allInSync(admin);
    await expectItsVoteCounts(running, again, lost.id);
    await work.finish();
  });

  it("one returns with an empty disk, and adds itself again", { timeout: 180_000 }, async () => {
    await using running = await runCluster({
      brokers: 3,
      settings: { "controller.quorum.auto.join.enable": "true" },
    });
    const { admin } = running;
    const lost = await startWithoutDisk(running);
    const again = await quorumWhere(admin, "it votes", (quorum) =>
      quorum.voters.some(({ id, directoryId }) => id === lost.id && directoryId !== lost.directoryId),
    );
    expect(ids(again.voters)).toEqual([1, 2, 3]);
    await expectItsVoteCounts(running, again, lost.id);
  });

  it("one that is removed while it runs stays out until it restarts", { timeout: 180_000 }, async () => {
    await using running = await runCluster({
      brokers: 3,
      settings: {
        "controller.quorum.auto.join.enable": "true",
        "controller.quorum.election.timeout.ms": "200",
      },
    });
    const { admin, cluster } = running;
    const { leaderId, voters } = await knownVoters(admin);
    const [removed, kept] = voters.filter(({ id }) => id !== leaderId);
    await removeVoter(admin, removed!.id);
    const two = await quorumWhere(admin, "two vote", (quorum) => quorum.voters.length === 2);
    expect(ids(two.voters)).toEqual([leaderId, kept!.id].sort());
    // After a restart it adds itself again, which shows that the setting works.
    await cluster.stopBroker(removed!.id);
    expect((await admin.describeQuorum()).voters).toHaveLength(2);
    cluster.startBroker(removed!.id);
    await quorumWhere(admin, "three vote again", (quorum) => quorum.voters.length === 3);
  });

  it("one joins after snapshots have replaced the start of the log", { timeout: 180_000 }, async () => {
    const settings = {
      "metadata.log.max.record.bytes.between.snapshots": "2000",
      "ottla.metadata.log.trailing.records": "0",
    };
    await using running = await fourNodes(settings);
    const { admin, cluster } = running;
    await cluster.kill(4);
    rmSync(cluster.folder.dataPath(4), { recursive: true });
    for (let round = 0; round < 30; round++)
      await admin.createTopics([{ name: `topic-${round}`, partitions: 3, replicationFactor: 3 }]);
    cluster.startBroker(4);
    await cluster.ready({ timeoutMs: 60_000, only: 4 });
    await addVoter(admin, 4);
    const four = await quorumWhere(admin, "four vote", ({ voters }) => voters.length === 4);
    const newest = four.voters.find(({ id }) => id === 4)!;
    await removeVoter(admin, [1, 2, 3].find((id) => id !== four.leaderId)!);
    expect(newest.logEndOffset).toBeGreaterThan(30);
    expect((await admin.listTopics()).length).toBe(30);
  });
});
