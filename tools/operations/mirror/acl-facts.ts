// shell: reads what a mirror must know of both clusters to copy ACLs. It changes nothing.
import { describeAcls } from "../../../client/admin/acl-calls.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { describeConfigs } from "../../../client/admin/config-calls.ts";
import { listGroups } from "../../../client/admin/group-calls.ts";
import { tryListOffsets } from "../../../client/admin/group-offsets.ts";
import { listTransactions } from "../../../client/admin/transaction-calls.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { hasMovedHere, processReports } from "../../../proto/mirror.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { aclKey } from "../../../proto/security/acl-filter.ts";
import { type AuthorizerSettings, authorizerSettings, brokerSettingsOf } from "../access/broker-settings.ts";
import { isWide } from "./acl-patterns.ts";
import { type AclFacts, type AclNote, noteStates } from "./acl-rule.ts";
import { type CopiedType, isShared } from "./acl-scope.ts";
import type { MirrorEnds } from "./ends.ts";
import { describeMirrors, type Mirrors } from "./mirror-calls.ts";
import type { StoredReport } from "./process-notes.ts";
import { NameSet } from "./selection.ts";
import type { Survey } from "./survey.ts";
import { originsIn } from "./topic-settings.ts";
import { isStarting } from "./topic-sync.ts";

export function aclNoteKey(sourceClusterId: string, acl?: Acl): string {
  return `acl ${sourceClusterId} ${acl === undefined ? "" : aclKey(acl)}`;
}

export async function aclsOf(calls: AdminCalls): Promise<Acl[] | "disabled" | "denied"> {
  try {
    return await describeAcls(calls, {});
  } catch (error) {
    if (hasBrokerCode(error, "SECURITY_DISABLED")) return "disabled";
    if (hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED")) return "denied";
    throw error;
  }
}

/** The ACLs and topics that a cluster has from another. */
export async function takenFrom(
  calls: AdminCalls,
  clusterId: string,
): Promise<{ notes: AclNote[]; topics: Mirrors["topics"] }> {
  const prefix = aclNoteKey(clusterId);
  const { topics, notes } = await describeMirrors(calls, prefix);
  return {
    topics: topics.filter(({ mirror }) => mirror.sourceClusterId === clusterId),
    notes: [...notes].map(([key, state]) => {
      const [resourceType, resourceName, patternType, principal, host, operation, permission] = JSON.parse(
        key.slice(prefix.length),
      );
      return {
        acl: { resourceType, resourceName, patternType, principal, host, operation, permission },
        state,
      };
    }),
  };
}

/** The ACLs that the target has from clusters whose topics the source has restored or taken over. */
export async function takenFromForerunners(calls: AdminCalls, survey: Survey): Promise<Acl[]> {
  const origins = survey.topics.flatMap(({ settings }) => (settings ? originsIn(settings) : []));
  const ids = new Set(origins.map((one) => one.slice(0, one.lastIndexOf(":"))));
  const acls: Acl[] = [];
  for (const id of ids.difference(new Set([survey.source.clusterId, survey.target.clusterId])))
    acls.push(...(await takenFrom(calls, id)).notes.map(({ acl }) => acl));
  return acls;
}

export async function readEchoes(
  ends: MirrorEnds,
  survey: Survey,
): Promise<Pick<AclFacts, "echoes" | "reverse" | "hasLostOriginals" | "failedOver">> {
  try {
    const { topics, notes } = await takenFrom(ends.source, survey.target.clusterId);
    const echoes = notes.filter(({ state }) => state !== noteStates.revoked).map(({ acl }) => acl);
    if (topics.some(({ mirror }) => mirror.state === "MIRRORING")) return { echoes, reverse: "running" };
    const hasLostOriginals =
      topics.length > 0 &&
      topics.every(
        ({ name, mirror }) =>
          !mirror.origins.some((one) => one.endsWith(`:${survey.target.topics.get(name)?.topicId}`)),
      );
    const failedOver = topics.flatMap(({ name, mirror }) => (mirror.state === "FAILED_OVER" ? name : []));
    return {
      echoes,
      hasLostOriginals,
      failedOver,
      reverse: topics.length + notes.length > 0 ? "ended" : "never",
    };
  } catch (error) {
    // Without this right, no ACLs are copied anyway.
    const isDenied = hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED");
    if (isDenied || hasClientCode(error, "UNSUPPORTED_BY_BROKER")) return { echoes: [], reverse: "never" };
    throw error;
  }
}

async function groupsOf(calls: AdminCalls): Promise<string[]> {
  return (await listGroups(calls, {})).map(({ groupId }) => groupId);
}

/** Only those that the user may describe. */
async function transactionalIdsOf(calls: AdminCalls): Promise<string[]> {
  return (await listTransactions(calls, {})).map(({ transactionalId }) => transactionalId);
}

/** A group that both clusters have is the target's own if it reads one of the target's own topics. */
async function ownGroups(
  target: AdminCalls,
  all: readonly string[],
  atSource: ReadonlySet<string>,
  ownTopics: ReadonlySet<string>,
): Promise<string[]> {
  const offsets = await tryListOffsets(
    target,
    all.filter((id) => atSource.has(id)),
  );
  return all.filter((id) => {
    const found = offsets.get(id);
    if (Array.isArray(found)) return found.some(({ topic }) => ownTopics.has(topic));
    // A share group has no committed offsets.
    return !hasBrokerCode(found, "GROUP_ID_NOT_FOUND");
  });
}

/** `related` are the target's topics that came from the source, or went there. */
export async function readNames(
  { source, target }: MirrorEnds,
  survey: Survey,
  related: Mirrors["topics"],
  there: readonly Acl[],
): Promise<
  Pick<AclFacts, "sourceNames" | "ownNames" | "copies" | "moved" | "otherGroups" | "listsAllGroups">
> {
  const namesOf = (topics: readonly { name: string }[]): string[] => topics.map(({ name }) => name);
  const moved = namesOf(related.filter(({ mirror }) => hasMovedHere(mirror)));
  const copies = namesOf([
    ...survey.topics.filter(isStarting),
    ...related.filter(({ mirror }) => !hasMovedHere(mirror)),
  ]);
  const mirrored = new Set([...copies, ...moved]);
  const own = [...survey.target.topics.keys()].filter(
    (name) => !mirrored.has(name) && !name.startsWith("__"),
  );
  // On a mere standby, a group that the source lacks is a trial or a leftover, and belongs to no other team.
  const hasOwn = isShared(own);
  const hasWide = (type: CopiedType): boolean =>
    there.some((acl) => acl.resourceType === type && isWide(acl));
  const [groups = [], groupsHere = []] =
    hasOwn || hasWide("GROUP") ? await Promise.all([source, target].map(groupsOf)) : [];
  const reports = processReports(survey.mirrors.notes, 0) as StoredReport[];
  return {
    copies,
    moved,
    sourceNames: {
      TOPIC: [...survey.source.topics.keys()],
      GROUP: groups,
      // Kafka lists none before 3.0. Without them, ACLs are only narrowed further.
      TRANSACTIONAL_ID: hasWide("TRANSACTIONAL_ID") ? await transactionalIdsOf(source).catch(() => []) : [],
    },
    ownNames: {
      TOPIC: own,
      GROUP: hasOwn ? await ownGroups(target, groupsHere, new Set(groups), new Set(own)) : [],
      TRANSACTIONAL_ID: hasOwn ? await transactionalIdsOf(target) : [],
    },
    otherGroups: [
      ...groupsHere,
      ...reports.flatMap(({ selection }) => new NameSet(selection.groups, []).stems),
    ],
    listsAllGroups: survey.source.listsAllGroups,
  };
}

/** This needs more rights than a mirror must have, and hosted services may refuse it in any way. */
export async function readAuthorizer(calls: AdminCalls): Promise<AuthorizerSettings> {
  try {
    const { brokers } = await calls.cluster.toAny(apis.Metadata, { topics: [] });
    const id = Math.min(...brokers.map(({ nodeId }) => nodeId));
    const [found] = await describeConfigs(calls, [{ type: "broker", id }], {});
    const settings = authorizerSettings(brokerSettingsOf(found!.configs));
    return settings.isOn ? settings : hiddenSettings;
  } catch {
    return hiddenSettings;
  }
}

const hiddenSettings: AuthorizerSettings = {
  isOn: true,
  isEnforced: true,
  superUsers: null,
  allowIfNoAcl: null,
};
