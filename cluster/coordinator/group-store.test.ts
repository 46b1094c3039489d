// test: the offset commits of one turn are written together, before later changes.
import { afterEach, describe, expect, it } from "vitest";
import { GroupFixture, outcome, settle } from "../../test/support/coordinator/group-fixture.ts";

let fixture: GroupFixture;
afterEach(() => fixture.stop());

describe("commits of one turn", () => {
  it("are one batch of the log, and each has its own result", async () => {
    fixture = await GroupFixture.start();
    const before = fixture.partition.batches.length;
    const commits = Array.from({ length: 20 }, (_, n) => fixture.commit({ group: `g${n}` }, n));
    const tooLarge = fixture.commit({}, 1, { metadata: "x".repeat(5_000) });
    await settle();
    expect(fixture.partition.batches.length - before).toBe(1);
    for (const response of await Promise.all(commits)) expect(response[0]!.partitions[0]!.errorCode).toBe(0);
    expect((await tooLarge)[0]!.partitions[0]!.errorCode).not.toBe(0);
    expect(Array.from({ length: 20 }, (_, n) => fixture.committed(`g${n}`))).toEqual([...Array(20).keys()]);
    expect(fixture.committed()).toBe(-1);
  });

  it("are answered once the log has committed or refused them", async () => {
    fixture = await GroupFixture.start();
    fixture.partition.appendError = "NOT_ENOUGH_REPLICAS";
    const refused = [fixture.commit({}, 1), fixture.commit({ group: "h" }, 2)];
    for (const one of refused) expect(await outcome(() => one)).toBe("COORDINATOR_NOT_AVAILABLE");
    fixture.partition.appendError = null;
    fixture.partition.commitsAtOnce = false;
    const waiting = [fixture.commit({}, 3), fixture.commit({ group: "h" }, 4)];
    await settle();
    expect([fixture.committed(), fixture.committed("h")]).toEqual([-1, -1]);
    const responses = waiting.map((one) => outcome(() => one));
    await fixture.failOver();
    expect(await Promise.all(responses)).toEqual(["NOT_COORDINATOR", "NOT_COORDINATOR"]);
  });

  it("are in the log before later changes", async () => {
    fixture = await GroupFixture.start();
    const [member] = await fixture.stable();
    const commit = fixture.commit(member!, 5);
    const left = fixture.leave(member!.memberId);
    await Promise.all([commit, left]);
    await settle();
    const deleted = fixture.shard().offsets.delete("g", [{ name: "t", partitions: [{ partitionIndex: 0 }] }]);
    await deleted;
    expect(fixture.committed()).toBe(-1);
    const again = fixture.commit({}, 7);
    const deletion = fixture
      .shard()
      .offsets.delete("g", [{ name: "t", partitions: [{ partitionIndex: 0 }] }]);
    await Promise.all([again, deletion]);
    await settle();
    expect(fixture.committed()).toBe(-1);
  });

  it("are split into batches of bounded size", async () => {
    fixture = await GroupFixture.start();
    const before = fixture.partition.batches.length;
    const metadata = "x".repeat(4_000);
    const commits = Array.from({ length: 40 }, (_, n) => fixture.commit({ group: `g${n}` }, n, { metadata }));
    await settle();
    await Promise.all(commits);
    const batches = fixture.partition.batches.slice(before);
    expect(batches.length).toBe(3);
    expect(Math.max(...batches.map(({ bytes }) => bytes.length))).toBeLessThan(100_000);
  });
});
