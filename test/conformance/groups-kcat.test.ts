// test: consumer groups with kcat (librdkafka). Skipped, with a message, if it is not installed.
import { describe, expect, it } from "vitest";
import { skipWhen } from "../parts/missing.ts";
import { kcat } from "../process/mixed-group/kcat.ts";
import { groupFixture, testGroupMembers } from "./group-suite.ts";

describe("kcat in groups", skipWhen(kcat.missing), () => {
  const fixture = groupFixture();

  testGroupMembers(fixture, kcat, { sharing: { assignor: "range" }, isStatic: true });

  it("moves only the partitions that must move, with cooperative-sticky", async () => {
    const values = await fixture().createTopic("sticky", 60);
    await using run = fixture().run("sticking", "sticky");
    const cooperative = { assignor: "cooperative-sticky" };
    const first = run.add(kcat, cooperative);
    await run.processed(values);
    const second = run.add(kcat, cooperative);
    await run.shared();
    // It revoked half of its partitions and kept the others: it always had an assignment.
    expect(first.lastOutput()).toMatch(/incremental revoke of 3 partition/);
    values.push(...(await fixture().send("sticky", 60, 120)));
    await run.processed(values);
    await run.stop(second);
    await run.shared();
    values.push(...(await fixture().send("sticky", 180, 60)));
    await run.processed(values);
    expect(run.repeated).toEqual([]);
  }, 60_000);

  it("sends the expected API versions", async () => {
    const values = await fixture().createTopic("spoken", 60);
    await using run = fixture().run("speakers", "spoken");
    const member = run.add(kcat);
    await run.processed(values);
    await run.stop(member);
    const { requests } = member;
    const own = [...requests].filter((one) => /Group|Offset(Commit|Fetch)|Coordinator/.test(one));
    expect(own.sort()).toEqual([
      "FindCoordinator 2",
      "JoinGroup 5",
      "LeaveGroup 1",
      "OffsetCommit 7",
      "OffsetFetch 7",
      "SyncGroup 3",
    ]);
  }, 60_000);
});
