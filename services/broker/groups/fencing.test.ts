// test: a coordinator fences a static member only once it has shown that it still leads.
import { afterEach, expect, it } from "vitest";
import { GroupFixture, isSettled, outcome } from "../../../test/support/coordinator/group-fixture.ts";
import type { BrokerDeps } from "../deps.ts";
import { fencingOnlyAsLeader } from "./fencing.ts";

let fixture: GroupFixture;
afterEach(() => fixture.stop());

/** Sends a heartbeat of a replaced member, while the coordinator's partition commits nothing. */
async function heartbeatOfReplacedMember(): Promise<{ answer: Promise<string> }> {
  fixture = await GroupFixture.start();
  const [old] = await fixture.stable(1, { instance: "i" });
  await fixture.join({ instance: "i" });
  fixture.partition.commitsAtOnce = false;
  const deps = { groups: { shardFor: (groupId: string) => fixture.shard(groupId) } } as BrokerDeps;
  const heartbeat = fencingOnlyAsLeader(async () => fixture.heartbeat(old!, { instance: "i" }));
  return { answer: outcome(() => heartbeat(deps, { groupId: "g" }, null)) };
}

it("the leader fences the member once its proof is committed, and no group changes", async () => {
  const { answer } = await heartbeatOfReplacedMember();
  const before = fixture.shard("g").listGroups();
  expect(await isSettled(answer)).toBe(false);
  fixture.partition.commit();
  expect(await answer).toBe("FENCED_INSTANCE_ID");
  await fixture.failOver();
  expect(fixture.shard("g").listGroups()).toEqual(before);
});

it("a deposed coordinator sends the member to look for its successor", async () => {
  const { answer } = await heartbeatOfReplacedMember();
  expect(await isSettled(answer)).toBe(false);
  fixture.partition.resign();
  expect(await answer).toBe("NOT_COORDINATOR");
});
