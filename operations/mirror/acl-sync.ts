// shell: copies the ACLs of topics, groups and transactional ids. It sends only differences, and removes only
// ACLs that a mirror has created, for each of which the target's metadata has a note.

import { createAcls, deleteAcls, describeAcls } from "../../client/admin/acl-calls.ts";
import type { AdminCalls } from "../../client/admin/admin-calls.ts";
import { hasBrokerCode } from "../../client/errors.ts";
import type { Acl } from "../../proto/security/acl.ts";
import { aclKey, matchesFilter } from "../../proto/security/acl-filter.ts";
import { type MirrorEnds, someOf } from "./ends.ts";
import { alterMirrors, describeMirrors } from "./mirror-calls.ts";
import { groupFilter, type Selection, topicFilter } from "./selection.ts";
import type { Survey } from "./survey.ts";

export interface AclPlan {
  /** All that belong at the target. */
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

export async function planAcls(ends: MirrorEnds, survey: Survey, selection: Selection): Promise<AclPlan> {
  const notCopied = (why: string): AclPlan => ({ ...nothing, notes: [`ACLs are not copied: ${why}`] });
  const there = selection.acls ? await aclsOf(ends.source) : "disabled";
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
  const { isWanted, opensOwnTopic } = aclRules(survey, selection);
  const wanted = there.filter(isWanted);
  const missing = wanted.filter((acl) => !atTarget.has(keyOf(acl)));
  const held = missing.filter(opensOwnTopic).map((acl) => `${acl.principal} on ${acl.resourceName}`);
  const heldText =
    `the ACLs of ${someOf([...new Set(held)])} are not copied, because they would open this cluster's ` +
    "own topics too. Add them with `ottla acl add` if that is right";
  const onCluster = there.filter(({ resourceType }) => resourceType === "CLUSTER");
  return {
    wanted,
    add: missing.filter((acl) => !opensOwnTopic(acl)),
    remove: here.filter((acl) => owned.has(keyOf(acl)) && !atSource.has(keyOf(acl))),
    forget: [...owned.keys()].filter((key) => !atSource.has(key)),
    notes: held.length === 0 ? [] : [heldText],
    clusterPrincipals: [...new Set(onCluster.map(({ principal }) => principal))],
  };
}

function aclRules(
  survey: Survey,
  selection: Selection,
): Record<"isWanted" | "opensOwnTopic", (acl: Acl) => boolean> {
  const covers = (acl: Acl, names: readonly string[]): boolean =>
    names.some((resourceName) => matchesFilter(acl, { patternType: "MATCH", resourceName }));
  const isTopic = topicFilter(selection);
  const isGroup = groupFilter(selection);
  const copied = survey.topics.filter(({ action }) => action !== "conflict").map(({ name }) => name);
  const related = survey.mirrors.topics.filter(
    ({ mirror }) => mirror.sourceClusterId === survey.source.clusterId,
  );
  const shared = new Set([...copied, ...related.map(({ name }) => name)]);
  const own = [...survey.target.topics.keys()].filter((name) => !shared.has(name) && !name.startsWith("__"));
  return {
    isWanted: (acl) => {
      const { resourceType, resourceName, patternType, permission } = acl;
      if (!["TOPIC", "GROUP", "TRANSACTIONAL_ID"].includes(resourceType)) return false;
      // A denial may restrict any wider ACL that is copied.
      if (permission === "DENY" || resourceType === "TRANSACTIONAL_ID") return true;
      const isOne = patternType === "LITERAL" && resourceName !== "*";
      if (resourceType === "GROUP") return !isOne || isGroup(resourceName);
      return isOne ? isTopic(resourceName) : selection.topics.length === 0 || covers(acl, copied);
    },
    opensOwnTopic: (acl) => acl.resourceType === "TOPIC" && acl.permission === "ALLOW" && covers(acl, own),
  };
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
