// shell: copies the ACLs of topics, groups and transactional ids. It sends only differences, and removes only
// ACLs that a mirror has created, for each of which the target's metadata has a note.

import { createAcls, deleteAcls, describeAcls } from "../../../client/admin/acl-calls.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { hasMovedHere, isCopy } from "../../../proto/mirror.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { aclKey } from "../../../proto/security/acl-filter.ts";
import { type MirrorEnds, someOf } from "./ends.ts";
import { alterMirrors, describeMirrors } from "./mirror-calls.ts";
import { groupFilter, type Selection, topicFilter } from "./selection.ts";
import type { Survey } from "./survey.ts";
import { isStarting } from "./topic-sync.ts";

export interface AclPlan {
  /** Those of the selection that both ends have afterwards. */
  readonly wanted: readonly Acl[];
  readonly add: readonly Acl[];
  readonly remove: readonly Acl[];
  /** The notes of ACLs that the source no longer has. */
  readonly forget: readonly string[];
  /** What stays behind, and why. */
  readonly notes: readonly string[];
  /** Rights on the cluster itself are never copied. */
  readonly clusterPrincipals: readonly string[];
}

const nothing: AclPlan = { wanted: [], add: [], remove: [], forget: [], notes: [], clusterPrincipals: [] };

export function aclNoteKey(sourceClusterId: string, acl?: Acl): string {
  return `acl ${sourceClusterId} ${acl === undefined ? "" : aclKey(acl)}`;
}

async function aclsOf(calls: AdminCalls): Promise<Acl[] | "disabled" | "denied"> {
  try {
    return await describeAcls(calls, {});
  } catch (error) {
    if (hasBrokerCode(error, "SECURITY_DISABLED")) return "disabled";
    if (hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED")) return "denied";
    throw error;
  }
}

/** The ACLs that the source has copied from the target, under the keys of the target's notes. */
async function copiedFromTarget(
  ends: MirrorEnds,
  { source, target }: Survey,
): Promise<{ keys: string[]; isStillCopying: boolean }> {
  const prefix = aclNoteKey(target.clusterId);
  try {
    const { topics, notes } = await describeMirrors(ends.source, prefix);
    return {
      keys: [...notes.keys()].map((key) => aclNoteKey(source.clusterId) + key.slice(prefix.length)),
      isStillCopying: topics.some(
        ({ mirror }) => mirror.state === "MIRRORING" && mirror.sourceClusterId === target.clusterId,
      ),
    };
  } catch (error) {
    // Without this right, no ACLs are copied anyway.
    const isDenied = hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED");
    if (isDenied || hasClientCode(error, "UNSUPPORTED_BY_BROKER")) return { keys: [], isStillCopying: false };
    throw error;
  }
}

export async function planAcls(ends: MirrorEnds, survey: Survey, selection: Selection): Promise<AclPlan> {
  const notCopied = (why: string): AclPlan => ({ ...nothing, notes: [`ACLs are not copied: ${why}`] });
  if (!selection.acls) return nothing;
  // With mirrors in both directions, an ACL that was revoked here must not return from its own copy.
  const { keys, isStillCopying } = await copiedFromTarget(ends, survey);
  const echoes = new Set(isStillCopying ? keys : []);
  const there = await aclsOf(ends.source);
  if (there === "disabled") return nothing;
  if (there === "denied")
    return notCopied("that needs DESCRIBE on the source cluster. Grant it, or add --no-acls");
  const here = await aclsOf(ends.target);
  if (typeof here === "string")
    return there.length === 0
      ? nothing
      : notCopied("this cluster has no authorizer, so anyone can read the copies");
  const keyOf = (acl: Acl): string => aclNoteKey(survey.source.clusterId, acl);
  const owned = (await describeMirrors(ends.target, aclNoteKey(survey.source.clusterId))).notes;
  const atSource = new Set(there.map(keyOf));
  const atTarget = new Set(here.map(keyOf));
  const { isWanted, opensOwnTopic, mayBeInUse } = aclRules(survey, selection);
  const wanted = there.filter(isWanted);
  // Once applications have moved here, the old cluster neither takes their rights nor brings any back.
  const missing = wanted.filter(
    (acl) =>
      !atTarget.has(keyOf(acl)) && !echoes.has(keyOf(acl)) && !(owned.has(keyOf(acl)) && mayBeInUse(acl)),
  );
  const closesMovedTopic = (acl: Acl): boolean =>
    acl.permission === "DENY" && acl.resourceType === "TOPIC" && mayBeInUse(acl);
  const add = missing.filter((acl) => !opensOwnTopic(acl) && !closesMovedTopic(acl));
  const revoked = here.filter((acl) => owned.has(keyOf(acl)) && !atSource.has(keyOf(acl)));
  const kept = revoked.filter(mayBeInUse);
  const keptKeys = new Set(kept.map(keyOf));
  const about = (acls: readonly Acl[], text: string): string[] =>
    acls.length === 0 ? [] : [`the ACLs of ${aclsText(acls)} ${text}`];
  const onCluster = there.filter(({ resourceType }) => resourceType === "CLUSTER");
  return {
    wanted: [...wanted.filter((acl) => atTarget.has(keyOf(acl))), ...add],
    add,
    remove: revoked.filter((acl) => !mayBeInUse(acl)),
    forget: [...owned.keys()].filter((key) => !atSource.has(key) && !keptKeys.has(key)),
    notes: [
      ...about(
        missing.filter(opensOwnTopic),
        "are not copied, because they would open this cluster's own topics too; see `ottla acl add`",
      ),
      ...about(
        missing.filter(closesMovedTopic),
        "are not copied, because they would deny access to topics that have moved here; see `ottla acl add`",
      ),
      ...about(kept, "are gone at the source, but kept for what has moved here; see `ottla acl remove`"),
    ],
    clusterPrincipals: [...new Set(onCluster.map(({ principal }) => principal))],
  };
}

export function aclsText(acls: readonly Acl[]): string {
  return someOf([...new Set(acls.map((acl) => `${acl.principal} on ${acl.resourceName}`))]);
}

export function coversTopic(
  { resourceType, resourceName, patternType }: Acl,
  names: readonly string[],
): boolean {
  if (resourceType !== "TOPIC") return false;
  if (patternType === "PREFIXED") return names.some((name) => name.startsWith(resourceName));
  return resourceName === "*" ? names.length > 0 : names.includes(resourceName);
}

function aclRules(
  survey: Survey,
  selection: Selection,
): Record<"isWanted" | "opensOwnTopic" | "mayBeInUse", (acl: Acl) => boolean> {
  const isTopic = topicFilter(selection);
  const isGroup = groupFilter(selection);
  const namesOf = (topics: readonly { name: string }[]): string[] => topics.map(({ name }) => name);
  const related = survey.mirrors.topics.filter(
    ({ mirror }) => mirror.sourceClusterId === survey.source.clusterId,
  );
  const copied = namesOf(survey.topics.filter((one) => isStarting(one) || isCopy(one.target?.mirror)));
  const moved = namesOf(related.filter(({ mirror }) => hasMovedHere(mirror)));
  const shared = new Set([...copied, ...namesOf(related)]);
  const own = [...survey.target.topics.keys()].filter((name) => !shared.has(name) && !name.startsWith("__"));
  return {
    isWanted: (acl) => {
      const { resourceType, resourceName, patternType, permission } = acl;
      const isOne = patternType === "LITERAL" && resourceName !== "*";
      // A denial may restrict a wider ACL that is copied.
      if (resourceType === "GROUP") return !isOne || permission === "DENY" || isGroup(resourceName);
      if (resourceType !== "TOPIC") return resourceType === "TRANSACTIONAL_ID";
      if (coversTopic(acl, copied)) return true;
      if (coversTopic(acl, moved) || coversTopic(acl, own)) return false;
      return isOne ? isTopic(resourceName) : selection.topics.length === 0;
    },
    opensOwnTopic: (acl) => acl.permission === "ALLOW" && coversTopic(acl, own),
    mayBeInUse: (acl) => (acl.resourceType === "TOPIC" ? coversTopic(acl, moved) : moved.length > 0),
  };
}

/** After a failover, the ACLs that were copied from the target become the source's to revoke. */
export async function claimAcls(ends: MirrorEnds, survey: Survey): Promise<void> {
  const claimed = (await copiedFromTarget(ends, survey)).keys.map((key) => ({ key, value: "" }));
  await alterMirrors(ends.target, [], claimed);
}

export async function syncAcls(ends: MirrorEnds, survey: Survey, selection: Selection): Promise<AclPlan> {
  const plan = await planAcls(ends, survey, selection);
  const { target } = ends;
  // A note is written before its ACL and removed after it, so that a crash leaves no ACL without an owner.
  await alterMirrors(
    target,
    [],
    plan.add.map((acl) => ({ key: aclNoteKey(survey.source.clusterId, acl), value: "" })),
  );
  await createAcls(target, plan.add);
  await deleteAcls(target, plan.remove);
  await alterMirrors(
    target,
    [],
    plan.forget.map((key) => ({ key, value: null })),
  );
  return plan;
}
