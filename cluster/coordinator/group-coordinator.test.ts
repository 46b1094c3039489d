// test: what a group coordinator does for all of its shards: heartbeat intervals and the clock of sessions.
import { afterEach, describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { joinOf } from "../../test/support/coordinator/consumer-group.ts";
import { GroupFixture, settle } from "../../test/support/coordinator/group-fixture.ts";
import { heartbeatIntervalFor } from "./coordinator-settings.ts";

const settings = { consumerHeartbeatIntervalMs: 500, consumerSessionTimeoutMs: 45_000 };

describe("heartbeatIntervalFor", () => {
  it("is the setting while there are few members", () => {
    expect([0, 1, 10, 50].map((members) => heartbeatIntervalFor(settings, members))).toEqual([
      500, 500, 500, 500,
    ]);
  });

  it("grows with the number of members", () => {
    expect([100, 400, 1_000].map((members) => heartbeatIntervalFor(settings, members))).toEqual([
      1_000, 4_000, 10_000,
    ]);
  });

  it("allows several heartbeats in a session, and is never less than the setting", () => {
    expect(heartbeatIntervalFor(settings, 100_000)).toBe(11_250);
    const short = { consumerHeartbeatIntervalMs: 500, consumerSessionTimeoutMs: 1_000 };
    expect(heartbeatIntervalFor(short, 100_000)).toBe(500);
  });
});

let fixture: GroupFixture;

const sender = { clientId: "client", clientHost: "/127.0.0.1", apiVersion: 1, newMemberId: "new" };

async function intervalFor(group: number): Promise<number> {
  const request = { ...joinOf("m"), groupId: `g${group}` };
  return (await fixture.shard().consumer.heartbeat(request, sender)).heartbeatIntervalMs;
}

describe("the heartbeat interval", () => {
  afterEach(() => fixture.stop());

  it("depends on the members of all groups", async () => {
    fixture = await GroupFixture.start({ consumerHeartbeatIntervalMs: 500 });
    expect(await intervalFor(0)).toBe(500);
    for (let group = 1; group < 200; group++) await intervalFor(group);
    expect(await intervalFor(0)).toBe(2_000);
    for (let group = 50; group < 200; group++)
      await fixture
        .shard()
        .consumer.heartbeat({ ...joinOf("m", ["t"], { memberEpoch: -1 }), groupId: `g${group}` }, sender);
    expect(await intervalFor(0)).toBe(500);
  });
});

describe("sessions", () => {
  afterEach(() => fixture.stop());

  const ticking = (): number => fixture.clock.timers.filter(({ cancelled }) => !cancelled).length;

  it("do not time out while the process is paused", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable(1, { sessionMs: 6_000 });
    fixture.clock.now += 600_000;
    await fixture.pass(100);
    expect(fixture.heartbeat(member!)).toBe(ErrorCode.NONE);
    await fixture.pass(5_900);
    expect(fixture.heartbeat(member!)).toBe(ErrorCode.NONE);
    await fixture.pass(6_100);
    expect(fixture.state()).toBe("Empty");
  });

  it("need no timer on a broker without members", async () => {
    fixture = await GroupFixture.start();
    // The timer of the expiry checks.
    expect(ticking()).toBe(1);
    await fixture.commit({}, 5);
    expect(ticking()).toBe(1);
    const [member] = await fixture.stable();
    expect(ticking()).toBe(2);
    fixture.leave(member!.memberId);
    await fixture.pass(60_000);
    await settle();
    expect(ticking()).toBe(1);
  });
});
