// shell: copies the ACLs of topics, groups and transactional ids, as acl-rule.ts decides. It sends only
// differences, and removes only ACLs for which the target's metadata has a note.

import { createAcls, deleteAcls } from "../../../client/admin/acl-calls.ts";
import { areDifferentTopics } from "../../../client/cluster/metadata-cache.ts";
import { isCopy } from "../../../proto/mirror.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { coversName } from "../../../proto/security/acl-text.ts";
import {
  aclNoteKey,
  aclsOf,
  readAuthorizer,
  readEchoes,
  readNames,
  takenFrom,
  takenFromForerunners,
} from "./acl-facts.ts";
import { differenceNotes, hiddenSettingNotes, settingNotes } from "./acl-notes.ts";
import { isAllow, isDeny, isWildcard, partOf } from "./acl-patterns.ts";
import { type AclChanges, claimsOf, decideAcls, noteStates } from "./acl-rule.ts";
import { isShared } from "./acl-scope.ts";
import { type MirrorEnds, someOf } from "./ends.ts";
import { alterMirrors } from "./mirror-calls.ts";
import type { Selection } from "./selection.ts";
import type { Survey } from "./survey.ts";

export interface AclPlan extends Omit<AclChanges, "differences"> {
  /** How rights differ afterwards, and what to do about it. */
  readonly notes: readonly string[];
  /** Rights on the cluster itself are never copied. */
  readonly clusterPrincipals: readonly string[];
}

const nothing: AclPlan = {
  wanted: [],
  add: [],
  remove: [],
  confirm: [],
  forget: [],
  notes: [],
  clusterPrincipals: [],
};

export async function planAcls(ends: MirrorEnds, survey: Survey, selection: Selection): Promise<AclPlan> {
  const { hints = [], ...plan } = await compareAcls(ends, survey, selection);
  return { ...plan, notes: [...plan.notes, ...hints] };
}

/** `hints` say what could not be compared, which is no reason for a running mirror to warn. */
async function compareAcls(
  ends: MirrorEnds,
  survey: Survey,
  selection: Selection,
): Promise<AclPlan & { hints?: string[] }> {
  const notCopied = (why: string): AclPlan => ({ ...nothing, notes: [`ACLs are not copied: ${why}`] });
  if (!selection.acls) return nothing;
  // The source's ACLs are read last, or a denial that another process has just copied would seem revoked.
  const here = await aclsOf(ends.target);
  const { notes, topics } = await takenFrom(ends.target, survey.source.clusterId);
  const echoes = await readEchoes(ends, survey);
  const there = await aclsOf(ends.source);
  if (there === "disabled")
    return here === "disabled"
      ? nothing
      : notCopied("only this cluster has an authorizer; grant the applications their roles before they move");
  if (there === "denied")
    return notCopied("that needs DESCRIBE on the source cluster. Grant it, or add --no-acls");
  if (typeof here === "string")
    return notCopied("this cluster has no authorizer, so anyone can read the copies");
  const [names, ...settings] = await Promise.all([
    readNames(ends, survey, topics, there),
    readAuthorizer(ends.source),
    readAuthorizer(ends.target),
  ]);
  const { differences, ...changes } = decideAcls({ selection, there, here, notes, ...echoes, ...names });
  const onCluster = there.filter(({ resourceType }) => resourceType === "CLUSTER");
  const own = names.ownNames.TOPIC;
  const isCut = differences.narrowed.length + differences.withheld.length > 0 && isShared(own);
  const reasons = isCut ? [`ACLs are kept away from this cluster's own topics: ${someOf(own)}`] : [];
  const isHeld = changes.remove.length > 0 && hasLostTopics(survey);
  if (isHeld)
    reasons.push(
      "the source has lost its topics, so the ACLs that it lacks are kept here. Remove any that " +
        `it has really revoked: ${aclsText(changes.remove)}`,
    );
  const isThere = partOf(there);
  const inherited = (await takenFromForerunners(ends.target, survey))
    .filter(partOf(here))
    .filter((acl) => isAllow(acl) && !isThere(acl));
  if (inherited.length > 0)
    reasons.push(
      "these ACLs were copied from a cluster that the source has replaced, and the source lacks them. " +
        `Remove any that it has revoked: ${aclsText(inherited)}`,
    );
  // Without their notes, they are this cluster's own, and return to a rebuilt source on the way back.
  const isRebuilt =
    isHeld && !notes.map(({ acl }) => acl).some(partOf(there.filter((acl) => !isWildcard(acl))));
  return {
    ...changes,
    ...(isHeld && { remove: [], forget: isRebuilt ? changes.forget : [] }),
    hints: hiddenSettingNotes(settings),
    notes: [...differenceNotes(differences), ...reasons, ...settingNotes(...settings)],
    clusterPrincipals: [...new Set(onCluster.map(({ principal }) => principal))],
  };
}

/**
 * True if the source has none of the topics that it had when some copy last caught up. It may have returned
 * with empty disks, and then it has revoked nothing.
 */
function hasLostTopics({ source, mirrors }: Survey): boolean {
  const copies = mirrors.topics.filter(
    ({ mirror }) => isCopy(mirror) && mirror.sourceClusterId === source.clusterId,
  );
  const { kept = [], lost = [] } = Object.groupBy(copies, ({ name, mirror }) => {
    const found = source.topics.get(name);
    return found === undefined || areDifferentTopics(found.topicId, mirror.sourceTopicId) ? "lost" : "kept";
  });
  const lostMs = lost.reduce((most, { mirror }) => Math.max(most, mirror.sinceMs, mirror.caughtUpMs), 0);
  return lost.length > 0 && kept.every(({ mirror }) => mirror.sinceMs > lostMs);
}

export function aclsText(acls: readonly Acl[]): string {
  return someOf([...new Set(acls.map((acl) => `${acl.principal} on ${acl.resourceName}`))]);
}

export function coversTopic(acl: Acl, names: readonly string[]): boolean {
  return acl.resourceType === "TOPIC" && names.some((name) => coversName(acl, name));
}

/** After a failover, the ACLs that were copied from the target become the source's to revoke. */
export async function claimAcls(ends: MirrorEnds, survey: Survey): Promise<void> {
  const here = await aclsOf(ends.target);
  if (typeof here === "string") return;
  const claims = claimsOf((await readEchoes(ends, survey)).echoes, here);
  const notes = claims.map(({ acl, state }) => ({
    key: aclNoteKey(survey.source.clusterId, acl),
    value: state,
  }));
  await alterMirrors(ends.target, [], notes);
}

export async function syncAcls(ends: MirrorEnds, survey: Survey, selection: Selection): Promise<AclPlan> {
  const plan = await compareAcls(ends, survey, selection);
  const { target } = ends;
  const note = (acls: readonly Acl[], value: string | null): Promise<void> =>
    alterMirrors(
      target,
      [],
      acls.map((acl) => ({ key: aclNoteKey(survey.source.clusterId, acl), value })),
    );
  // A note is written before its ACL and removed after it, so that a crash leaves no ACL without an owner.
  // Likewise, denials are created first and removed last.
  try {
    await note(plan.add, noteStates.pending);
    await createAcls(target, plan.add.filter(isDeny));
    await createAcls(target, plan.add.filter(isAllow));
  } finally {
    // Rights are revoked even if the target has no room for new ACLs or notes.
    await deleteAcls(target, plan.remove.filter(isAllow));
    await note(plan.forget.filter(isAllow), null);
  }
  await deleteAcls(target, plan.remove.filter(isDeny));
  await note(plan.forget.filter(isDeny), null);
  await note(plan.confirm, noteStates.copied);
  return plan;
}
