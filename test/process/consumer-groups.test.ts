// test: groups of Ottla's consumers in processes of their own, with both protocols. Members and
// coordinators are killed, members join and leave, and all brokers are restarted one by one. Every record
// is read, no committed record is read again, and no partition has two owners.

import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Admin } from "../../client/index.ts";
import { SteadyLoad } from "../../tools/cli/failover/steady-load.ts";
import { until } from "../support/until.ts";
import { findProblems, findSharedPartitions, GroupMembers, type MemberProcess } from "./group-members.ts";
import { createTopic, inSync, type RunningCluster, runCluster, temporaryFolder } from "./running-cluster.ts";

const partitions = 4;
const protocols = ["classic", "consumer"] as const;

let running: RunningCluster;
let admin: Admin;
let bootstrap: string;

beforeAll(async () => {
  const settings = {
    "group.min.session.timeout.ms": "1000",
    "group.initial.rebalance.delay.ms": "50",
    "group.consumer.heartbeat.interval.ms": "200",
    "group.consumer.session.timeout.ms": "6000",
  };
  running = await runCluster({ brokers: 3, settings });
  admin = running.admin;
  bootstrap = running.cluster.bootstrap;
}, 90_000);

afterAll(async () => await running?.[Symbol.asyncDispose]());

async function endsOf(topic: string): Promise<number[]> {
  return (await admin.listOffsets({ topic, at: "latest" })).map(({ offset }) => offset);
}

/** The committed offset of each partition; 0 if there is none. */
async function committedBy(groupId: string): Promise<number[]> {
  const offsets = Array.from({ length: partitions }, () => 0);
  for (const { partition, offset } of await admin.listGroupOffsets(groupId)) offsets[partition] = offset;
  return offsets;
}

/** The committed offsets of some partitions, once commits that were under way have arrived. */
async function settledCommits(groupId: string, partitions: readonly number[]): Promise<number[]> {
  const read = async (): Promise<string> => {
    const committed = await committedBy(groupId);
    return `${partitions.map((partition) => committed[partition])}`;
  };
  for (;;) {
    const before = await read();
    await new Promise((resolve) => setTimeout(resolve, 500));
    if ((await read()) === before) return before.split(",").map(Number);
  }
}

interface Fixture extends AsyncDisposable {
  readonly topic: string;
  readonly load: SteadyLoad;
  readonly members: GroupMembers;
  /** Starts a member. With `commitEvery` null the client commits by itself. */
  join(
    groupId: string,
    protocol: (typeof protocols)[number],
    options?: { commitEvery?: number | null; sessionTimeoutMs?: number; instanceId?: string },
  ): MemberProcess;
}

/** Creates a topic with a load on it. */
async function fixture(topic: string): Promise<Fixture> {
  const folder = temporaryFolder("ottla-groups-");
  await createTopic(admin, topic, partitions, 3);
  const load = new SteadyLoad({ bootstrap, topic, perSecond: 200, keys: 50 });
  const members = new GroupMembers(folder.path);
  return {
    topic,
    load,
    members,
    join: (groupId, protocol, { commitEvery = 20, sessionTimeoutMs = 3_000, instanceId } = {}) => {
      const given = { commitEvery, sessionTimeoutMs, instanceId: instanceId ?? null };
      return members.start({ bootstrap, groupId, topic, protocol, ...given });
    },
    async [Symbol.asyncDispose]() {
      load.abandon();
      await members[Symbol.asyncDispose]();
      folder[Symbol.dispose]();
    },
  };
}

/** Ends the load, waits until the groups have read everything, and expects no problem in any of them. */
async function finish({ load, members, topic }: Fixture, groups: readonly string[]): Promise<number[]> {
  await load.stop();
  expect(load.failures).toEqual([]);
  const ends = await endsOf(topic);
  for (const groupId of groups) {
    await members.readTo(groupId, ends);
    expect({ groupId, problems: findProblems(members.of(groupId), ends) }).toEqual({ groupId, problems: [] });
  }
  return ends;
}

describe("groups whose members are processes", { timeout: 240_000 }, () => {
  it.each(protocols)("%s: after a kill a member continues from its committed offsets", async (protocol) => {
    await using on = await fixture(`killed-${protocol}`);
    const groupId = `${on.topic}-group`;
    for (let life = 1; life <= 3; life++) {
      const before = life === 1 ? null : await settledCommits(groupId, [0, 1, 2, 3]);
      // A classic session outlasts this test, so only the closed connections can reveal the kill.
      const member = on.join(groupId, protocol, { sessionTimeoutMs: 600_000 });
      const firsts = () => [0, 1, 2, 3].map((partition) => member.firstOf(partition));
      const isGoing = () => member.count >= 150 && firsts().every((offset) => offset !== null);
      await until("the member reads", isGoing, {
        state: () => `life ${life} has read ${member.count} records, first ${firsts()}`,
      });
      if (before !== null) expect(firsts()).toEqual(before);
      if (life < 3) await member.kill();
    }
    await finish(on, [groupId]);
  });

  // With the consumer protocol only a static member that was closed gets its partitions back (KIP-848).
  it("classic: a killed static member gets its partitions back, and others keep theirs", async () => {
    const protocol = "classic";
    await using on = await fixture(`static-${protocol}`);
    const groupId = `${on.topic}-group`;
    // The restarted member need not wait for the end of its session, which is longer than this test.
    const ofOne = { sessionTimeoutMs: 120_000, instanceId: "one" };
    const other = on.join(groupId, protocol, { ...ofOne, instanceId: "other" });
    const one = on.join(groupId, protocol, ofOne);
    const isEven = () => one.owned.length === 2 && other.owned.length === 2;
    await until("each owns two partitions", isEven, {
      state: () => `they own ${one.owned} and ${other.owned}`,
    });
    await until("both read", () => one.count >= 50 && other.count >= 50, {
      state: () => `${one.count} and ${other.count} read`,
    });
    await one.kill();
    const before = await settledCommits(groupId, one.owned);
    const assigned = () => other.notes.filter(({ kind }) => kind === "assigned");
    const ofOther = assigned();
    const again = on.join(groupId, protocol, ofOne);
    const firsts = () => one.owned.map((partition) => again.firstOf(partition));
    const isGoing = () => again.count >= 50 && firsts().every((offset) => offset !== null);
    await until("the new member reads", isGoing, {
      state: () => `it has read ${again.count}`,
      timeoutMs: 30_000,
    });
    expect({ owned: again.owned, firsts: firsts() }).toEqual({ owned: one.owned, firsts: before });
    expect(assigned()).toEqual(ofOther);
    await finish(on, [groupId]);
  });

  it("continues within seconds after its coordinator is killed", async () => {
    await using on = await fixture("coordinated");
    const groups = protocols.map((protocol) => ({ groupId: `coordinated-${protocol}`, protocol }));
    for (const { groupId, protocol } of groups) {
      for (let number = 0; number < 2; number++) on.join(groupId, protocol, { sessionTimeoutMs: 6_000 });
    }
    const counts = (groupId: string) => on.members.of(groupId).map((member) => member.count);
    for (const { groupId } of groups) {
      await until("every member reads", () => counts(groupId).every((count) => count >= 50), {
        state: () => `${groupId}: ${counts(groupId)}`,
      });
    }
    for (const { groupId } of groups) {
      const [description] = await admin.describeGroups([groupId]);
      const { id } = description!.coordinator;
      await running.cluster.kill(id);
      const committed = await committedBy(groupId);
      const isAhead = async () => (await committedBy(groupId)).every((offset, at) => offset > committed[at]!);
      await until("the commits advance", isAhead, {
        state: () => `${groupId} has not committed more than ${committed}`,
      });
      running.cluster.startBroker(id);
      await running.cluster.ready({ timeoutMs: 60_000, only: id });
      await inSync(admin, on.topic, 3);
    }
    await finish(
      on,
      groups.map(({ groupId }) => groupId),
    );
  });

  it.each(protocols)("%s: each group reads every record, each with one member", async (protocol) => {
    await using on = await fixture(`shared-${protocol}`);
    const groups = ["a", "b"].map((name) => `${on.topic}-${name}`);
    // Long enough that no member is removed because the machine is busy.
    const options = { commitEvery: null, sessionTimeoutMs: 45_000 };
    const leavers = groups.map((groupId) => on.join(groupId, protocol, options));
    const share = (member: MemberProcess) => member.owned.length;
    await until("the first members read", () => leavers.every((member) => member.count >= 50));
    const stayers = groups.map((groupId) => on.join(groupId, protocol, options));
    const members = [...leavers, ...stayers];
    const shares = () => `shares are ${members.map(share)}`;
    await until("each owns half", () => members.every((member) => share(member) === partitions / 2), {
      state: shares,
    });
    await until("the second members read", () => stayers.every((member) => member.count >= 50));
    await Promise.all(leavers.map((member) => member.stop()));
    await until("the second members own all", () => stayers.every((member) => share(member) === partitions), {
      state: shares,
    });
    const ends = await finish(on, groups);
    for (const groupId of groups) {
      const reads = on.members.reads(groupId);
      expect(reads.length).toBe(new Set(reads).size);
      expect(findSharedPartitions(on.members.of(groupId))).toEqual([]);
    }
    await Promise.all(stayers.map((member) => member.stop()));
    for (const groupId of groups) expect(await committedBy(groupId)).toEqual(ends);
  });

  it("loses no record, and no committed offset goes back, while each broker is restarted", async () => {
    await using on = await fixture("rolled");
    const groups = protocols.map((protocol) => ({ groupId: `rolled-${protocol}`, protocol }));
    for (const { groupId, protocol } of groups) {
      for (let number = 0; number < 2; number++) on.join(groupId, protocol, { sessionTimeoutMs: 6_000 });
    }
    const names = groups.map(({ groupId }) => groupId);
    const counts = () => names.map((groupId) => on.members.reads(groupId).length);
    await until("every group reads", () => counts().every((count) => count >= 200), {
      state: () => `read ${counts()}`,
    });
    const watch = new CommitWatch(names);
    for (const id of [1, 2, 3]) {
      await running.cluster.stopBroker(id);
      running.cluster.startBroker(id);
      await running.cluster.ready({ timeoutMs: 60_000, only: id });
      await inSync(admin, on.topic, 3);
      const before = counts();
      await until("every group reads again", () => counts().every((count, at) => count >= before[at]! + 50), {
        state: () => `read ${counts()}`,
      });
    }
    await finish(on, names);
    await watch.stop();
    expect(watch.reads).toBeGreaterThan(20);
    expect(watch.backward).toEqual([]);
    for (const groupId of names) expect(findSharedPartitions(on.members.of(groupId))).toEqual([]);
  });
});

/** Reads the committed offsets of groups all the time, and notes when one goes back. */
class CommitWatch {
  readonly backward: string[] = [];
  reads = 0;
  #isOver = false;
  readonly #watching: Promise<unknown>;

  constructor(groups: readonly string[]) {
    this.#watching = Promise.all(groups.map((groupId) => this.#watch(groupId)));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#watching;
  }

  async #watch(groupId: string): Promise<void> {
    let before = Array.from({ length: partitions }, () => 0);
    while (!this.#isOver) {
      const now = await committedBy(groupId);
      for (const [partition, offset] of now.entries()) {
        if (offset < before[partition]!)
          this.backward.push(`${groupId} ${partition}: ${offset} after ${before[partition]}`);
      }
      before = now;
      this.reads++;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}
