// test: what the old cluster may still change once some topics have moved, and what a failover finds.
import { expect, it } from "vitest";
import { errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { acl, authorizer, commit, committed, create, read, TwoClusters, write } from "./two-clusters.ts";

async function withTwoTopics(settings = {}) {
  const pair = await TwoClusters.start({ settings });
  for (const name of ["t", "u"]) await create(pair.source, {}, name);
  await write(pair.source, ["a", "b"]);
  return { pair, source: pair.source, target: pair.target };
}

it("leaves the rights on a promoted topic to its new cluster", async () => {
  const { pair, source, target } = await withTwoTopics(authorizer);
  const onOther = acl("shop", { resourceName: "u" });
  await pair.run(source.admin.createAcls([acl("shop"), acl("former"), onOther]));
  await pair.mirrorOnce();
  await pair.promote({ topics: ["t"] });
  await pair.run(source.admin.deleteAcls([acl("shop"), onOther]));
  await pair.run(
    source.admin.createAcls(["t", "*"].map((resourceName) => acl("*", { permission: "DENY", resourceName }))),
  );
  await pair.run(target.admin.deleteAcls([acl("former")]));
  await pair.mirrorOnce("u");
  expect(await pair.run(target.admin.describeAcls())).toEqual([
    acl("shop"),
    acl("*", { permission: "DENY", resourceName: "u" }),
  ]);
});

it.each(["promote", "failOver"] as const)("revokes a right at the old cluster after %s", async (how) => {
  const { pair, source, target } = await withTwoTopics(authorizer);
  await pair.run(source.admin.createAcls([acl("shop"), acl("former")]));
  await pair.mirrorOnce();
  await pair[how]();
  await pair.run(target.admin.deleteAcls([acl("former")]));
  const back = new TwoClusters(target, source);
  if (how === "failOver") await back.recover();
  await back.mirrorOnce();
  expect(await pair.run(source.admin.describeAcls())).toEqual([acl("shop")]);
});

it("brings a topic that was deleted after its move back only on request", async () => {
  const { pair, target } = await withTwoTopics();
  await pair.mirrorOnce();
  await pair.promote({ topics: ["t"] });
  await pair.run(target.admin.deleteTopics(["t"]));
  await pair.mirrorOnce("u");
  expect(await pair.run(pair.entry())).toBeUndefined();
  await pair.recover();
  await pair.mirrorOnce();
  expect(await read(target)).toEqual(["0:a", "1:b"]);
});

it("keeps the schemas a mirror until the last topics move", async () => {
  const { pair, source } = await withTwoTopics();
  await create(source, {}, "_schemas");
  for (const [topic, state] of [
    ["t", "MIRRORING"],
    ["u", "PROMOTED"],
  ] as const) {
    await pair.mirror({ topics: [topic] });
    await pair.caughtUp(topic);
    await pair.promote();
    expect(await pair.run(pair.entry("_schemas"))).toMatchObject({ state });
  }
});

it("reports a source that has moved elsewhere, and follows it there", async () => {
  const { pair, source, target } = await withTwoTopics();
  const backup = new TwoClusters(source, await source.startAnother("b", 1));
  await pair.mirrorOnce();
  await pair.promote();
  await backup.mirrorOnce();
  expect(backup.messages.join()).toContain("read-only at the source: t, u");
  await expect(backup.promote()).rejects.toThrow("has already moved");
  await write(target, ["c"]);
  const following = new TwoClusters(target, backup.target);
  expect(await following.recover()).toBeNull();
  await following.mirrorOnce();
  expect(await read(backup.target)).toEqual(["0:a", "1:b", "2:c"]);
});

it("copies no offset before the results of its records, and lets none expire in a backup", async () => {
  const { pair, source, target } = await withTwoTopics({
    "offsets.retention.minutes": 1,
    "offsets.retention.check.interval.ms": 1_000,
  });
  await commit(source, 1);
  await pair.mirrorOnce();
  await write(source, Array(20).fill("x".repeat(20_000)), "u");
  await commit(source, 2);
  const stops = [await pair.mirror({ topics: ["t"] }), await pair.mirror({ topics: ["u"] }, 20_000)];
  await source.world.runFor(10_000);
  for (const stop of stops) stop();
  await source.world.runFor(70_000);
  await pair.failOver();
  await source.world.runFor(5_000);
  expect(await committed(target)).toBe(1);
});

it("removes no right at the old cluster that was never copied", async () => {
  const { pair, source, target } = await withTwoTopics(authorizer);
  const wide = [acl("shop", { resourceName: "*" })];
  await create(target, {}, "own");
  await pair.run(source.admin.createAcls(wide));
  await pair.mirrorOnce();
  await pair.promote({ topics: ["t"] });
  await new TwoClusters(target, source).mirrorOnce();
  expect(await pair.run(source.admin.describeAcls())).toEqual(wide);
});

it("recovers a recreated topic at once, and promotes around a deleted one", async () => {
  const { pair, source, target } = await withTwoTopics();
  await pair.mirrorOnce();
  await pair.run(source.admin.deleteTopics(["t", "u"]));
  await create(source);
  expect(await pair.recover()).toEqual(["a", "b"]);
  await pair.promote();
  await write(target, ["c"]);
  expect(await read(target)).toEqual(["0:c"]);
});

it("brings no revoked right back while mirrors run in both directions", async () => {
  const { pair, source, target } = await withTwoTopics(authorizer);
  const onGroup = (name: string) => acl(name, { resourceType: "GROUP", operation: "READ" });
  await pair.run(source.admin.createAcls([onGroup("early")]));
  await pair.mirrorOnce();
  await pair.promote({ topics: ["t"] });
  await pair.run(source.admin.createAcls([onGroup("late")]));
  await pair.run(target.admin.createAcls([onGroup("new"), onGroup("kept")]));
  await pair.mirror();
  const back = new TwoClusters(target, source);
  await back.mirrorOnce();
  await pair.run(source.admin.deleteAcls([onGroup("early"), onGroup("late")]));
  await pair.run(target.admin.deleteAcls([onGroup("new")]));
  await source.world.runFor(15_000);
  await back.mirrorOnce();
  expect(await pair.run(source.admin.describeAcls())).toEqual([onGroup("kept")]);
  expect(await pair.run(target.admin.describeAcls())).not.toContainEqual(onGroup("new"));
  expect(pair.messages.join()).toContain("are gone at the source, but kept");
});

it("tells a member that follows a failover to rejoin", async () => {
  const { pair, source } = await withTwoTopics();
  await commit(source, 1);
  await pair.mirrorOnce();
  await pair.failOver();
  const heartbeat = { groupId: "g", memberId: "of-the-source", memberEpoch: 3 };
  const response = await pair.run(pair.ends.target.cluster.toAny(apis.ConsumerGroupHeartbeat, heartbeat));
  expect(errorName(response.errorCode)).toBe("UNKNOWN_MEMBER_ID");
});

it("names a topic that once moved here, and that the cluster which took over has recreated", async () => {
  const { pair, source, target } = await withTwoTopics();
  const back = new TwoClusters(target, source);
  await pair.mirrorOnce();
  await pair.promote();
  await back.mirrorOnce();
  await back.failOver();
  await pair.run(source.admin.deleteTopics(["u"]));
  await create(source, {}, "u");
  await pair.recover();
  await pair.mirrorOnce();
  expect(pair.messages.join()).toContain("topic u is not copied: this cluster has another topic");
});
