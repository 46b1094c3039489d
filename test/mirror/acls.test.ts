// test: the rights that a mirror leaves on a standby, on a shared cluster, and after a restore.
import { expect, it, vi } from "vitest";
import { aclLines } from "../../proto/security/acl-text.ts";
import { roleAcls } from "../../proto/security/roles.ts";
import { parseAclFile } from "../../tools/operations/access/acl-file.ts";
import { aclNoteKey } from "../../tools/operations/mirror/acl-facts.ts";
import { syncAcls } from "../../tools/operations/mirror/acl-sync.ts";
import { alterMirrors } from "../../tools/operations/mirror/mirror-calls.ts";
import { everything } from "../../tools/operations/mirror/selection.ts";
import { surveyTopics } from "../../tools/operations/mirror/survey.ts";
import type { VirtualBrokers } from "../support/virtual-brokers.ts";
import { authorizer, commit, create, restart, TwoClusters, write } from "./two-clusters.ts";

async function grant(cluster: VirtualBrokers, ...lines: string[]): Promise<void> {
  await cluster.run(cluster.admin.createAcls(parseAclFile(lines.join("\n")).acls));
}

async function linesOf(cluster: VirtualBrokers): Promise<string[]> {
  return aclLines(await cluster.run(cluster.admin.describeAcls()));
}

async function secured(ofSource: Record<string, string> = {}): Promise<TwoClusters> {
  const pair = await TwoClusters.start({ settings: authorizer, ofSource });
  await create(pair.source);
  await write(pair.source, ["a"]);
  await commit(pair.source, 1);
  return pair;
}

it("gives a standby all roles whole, and leaves them so on a round trip", async () => {
  const pair = await secured();
  const { source, target } = pair;
  const roles = [
    "producer:t,transactional-id=p-*",
    "consumer:*,group=*",
    "worker:t",
    "streams-app:s,in=t",
    "connect-worker:connect",
  ];
  await pair.run(source.admin.createAcls(roles.flatMap((role, at) => roleAcls(`User:u${at}`, role))));
  await grant(source, "u1 deny all topic:connect-configs");
  await create(source, {}, "connect-configs");
  const before = await linesOf(source);
  await pair.mirrorOnce();
  await commit(target, 1, "trial");
  await pair.mirrorOnce();
  await pair.failOver();
  const back = new TwoClusters(target, source);
  await back.recover();
  await back.mirrorOnce();
  await back.promote();
  await pair.mirrorOnce();
  expect([await linesOf(source), await linesOf(target)]).toEqual([before, before]);
  expect([...pair.messages, ...back.messages].join()).not.toContain("ACL");
});

it.each(["nothing", "everything"])("spares other teams, or warns, if 0.5 has copied %s", async (copied) => {
  const pair = await secured();
  const { source, target } = pair;
  await create(target, {}, "own");
  await pair.run(target.admin.alterGroupOffsets("both", [{ topic: "own", partition: 0, offset: 0 }]));
  await commit(source, 1, "both");
  await grant(target, "pay allow write transactional-id:pay-*");
  await grant(
    source,
    "shop allow all group:*",
    "* deny delete group:*",
    "shop allow write transactional-id:*",
  );
  if (copied === "everything") {
    const acls = await pair.run(source.admin.describeAcls());
    const { clusterId } = (await pair.run(surveyTopics(pair.ends, () => true))).source;
    await pair.run(target.admin.createAcls(acls));
    await pair.run(
      alterMirrors(
        pair.ends.target,
        [],
        acls.map((acl) => ({ key: aclNoteKey(clusterId, acl), value: "" })),
      ),
    );
  }
  await pair.mirror({ transactionalIds: ["shop-.*", "p.*"] });
  await pair.caughtUp();
  if (copied === "everything") {
    // A standby's applications may need them at the next failover.
    expect(await linesOf(target)).toEqual(expect.arrayContaining(await linesOf(source)));
    expect(pair.messages.join()).toMatch(/copied earlier reach beyond.*shop allow all group:\*/);
    return;
  }
  expect(await linesOf(target)).toEqual([
    "User:* deny delete group:g",
    "User:pay allow write transactional-id:pay-*",
    "User:shop allow all group:g",
    "User:shop allow write transactional-id:p",
    "User:shop allow write transactional-id:shop-*",
  ]);
});

it("restores a topic without the rights that were revoked since the backup", async () => {
  const pair = await secured();
  const { source: live, target: backup } = pair;
  await grant(
    live,
    "shop allow read topic:t",
    ...["topic:*", "group:g", "transactional-id:x"].map((on) => `former allow all ${on}`),
  );
  await pair.mirrorOnce();
  await pair.run(live.admin.deleteAcls([{ principal: "User:former" }]));
  await pair.run(live.admin.deleteTopics(["t"]));
  await pair.failOver();
  const restore = new TwoClusters(backup, live);
  await restore.mirrorOnce();
  await restore.promote();
  expect(await linesOf(live)).toEqual(["User:shop allow read topic:t"]);
  expect(restore.messages.join()).toMatch(/not brought back.*User:former/);
});

it("revokes rights, and lifts no denial, while the target refuses new ACLs", async () => {
  const pair = await secured();
  const { source, target, ends } = pair;
  await grant(source, "former allow read topic:*", "former deny read topic:t");
  await pair.mirrorOnce();
  await pair.run(source.admin.deleteAcls([{ principal: "User:former" }]));
  await grant(source, "new allow read topic:t");
  const survey = await pair.run(surveyTopics(ends, () => true));
  const send = ends.target.toController.bind(ends.target);
  vi.spyOn(ends.target, "toController").mockImplementation((api, ...rest) =>
    api.name === "CreateAcls" ? Promise.reject(new Error("full")) : send(api, ...rest),
  );
  await expect(pair.run(syncAcls(ends, survey, everything))).rejects.toThrow("full");
  expect(await linesOf(target)).toEqual(["User:former deny read topic:t"]);
  await pair.mirrorOnce();
  expect(await linesOf(target)).toEqual(["User:new allow read topic:t"]);
});

it("reports the target's wide ACLs, and authorizer settings that differ", async () => {
  const pair = await secured({
    "super.users": "User:ANONYMOUS;User:ops",
    "allow.everyone.if.no.acl.found": "true",
  });
  await grant(pair.target, "analyst allow read topic:*");
  await pair.mirrorOnce();
  expect(pair.messages.join()).toMatch(/source lacks.*User:analyst.*found is true at the source.*User:ops/);
});

it.each(["before", "after"])("returns the ACLs to a source that is rebuilt %s the failover", async (when) => {
  const pair = await secured();
  const { source, target } = pair;
  await grant(source, "shop allow read topic:t");
  await pair.mirrorOnce();
  source.node(1).crash({ kind: "power" });
  source.node(1).loseDisk();
  await restart(source);
  for (const name of ["t", "new"]) await create(source, {}, name);
  const back = new TwoClusters(target, source);
  if (when === "before") {
    await pair.mirror();
    await source.world.runFor(15_000);
    expect(pair.messages.join()).toContain("the source has lost its topics");
  }
  await pair.failOver();
  if (when === "before") await back.recover();
  await back.mirrorOnce();
  await back.promote();
  await pair.mirrorOnce();
  for (const cluster of [source, target])
    expect(await linesOf(cluster)).toEqual(["User:shop allow read topic:t"]);
});

it("takes no ACL from a live cluster whose backup is its former home", async () => {
  const pair = await secured();
  const { source: backup, target: live } = pair;
  const toBackup = new TwoClusters(live, backup);
  await create(backup, {}, "u");
  await grant(backup, "guest deny read topic:t");
  await pair.mirrorOnce();
  await pair.promote();
  await pair.run(live.admin.deleteAcls(await pair.run(live.admin.describeAcls())));
  await toBackup.mirrorOnce();
  await grant(live, "guest deny read topic:t");
  await pair.run(live.admin.deleteTopics(["t"]));
  await toBackup.failOver();
  await pair.mirror({ topics: ["t"] });
  await pair.caughtUp();
  expect(await linesOf(live)).toEqual(["User:guest deny read topic:t"]);
});
