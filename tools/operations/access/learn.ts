// core: proposes ACLs from the brokers' audit logs. In audit mode a broker records each access that it would
// deny, so these events are exactly what an application lacks.
import { type Access, type Acl, aclOperationCodes, resourceTypeCodes } from "../../../proto/security/acl.ts";
import {
  aclLines,
  allow,
  coversName,
  type ResourcePattern,
  resourceText,
  sortedAcls,
  wordOf,
} from "../../../proto/security/acl-text.ts";
import { Authorizer, allowCovers } from "../../../proto/security/authorizer.ts";
import { type AclContext, othersWithin, someOf } from "../../../proto/security/roles.ts";
import { whyNeverMatches } from "./never-matches.ts";

interface NeededAccess extends Access {
  /** For a schema that several subjects have: the same right on one of these topics would do too. */
  readonly orTopics?: readonly string[];
}

export interface LoggedAccess extends NeededAccess {
  readonly kind: "denied" | "wouldDeny";
  /** The schema registry asked about a subject, which may have characters that no topic has. */
  readonly isForSubject?: true;
}

/**
 * Null for any other line, because audit events may be part of a node's log. Text before the JSON, as
 * `kubectl logs --prefix` and `docker compose logs` add it, is skipped.
 */
export function accessInLine(line: string): LoggedAccess | null {
  if (!line.includes('"wouldDeny"') && !line.includes('"denied"')) return null;
  let fields: Record<string, unknown>;
  try {
    fields = JSON.parse(line.slice(line.indexOf("{"))) as Record<string, unknown>;
  } catch {
    return null;
  }
  const { kind, principal, host, operation, resourceType, resourceName } = fields;
  const isAccess =
    (kind === "denied" || kind === "wouldDeny") &&
    [principal, host, operation, resourceType, resourceName].every((field) => typeof field === "string") &&
    Object.hasOwn(aclOperationCodes, operation as string) &&
    Object.hasOwn(resourceTypeCodes, resourceType as string);
  if (!isAccess) return null;
  const { api, orTopics } = fields;
  return {
    ...({ kind, principal, host, operation, resourceType, resourceName } as LoggedAccess),
    ...(api === "SchemaRegistry" && { isForSubject: true }),
    ...(Array.isArray(orTopics) && { orTopics: orTopics.map(String) }),
  };
}

export interface Proposal {
  readonly acls: readonly Acl[];
  /** What to review before applying the ACLs. */
  readonly warnings: readonly string[];
}

/** A UUID, a hash or a timestamp. */
const generatedPart = /(?<![a-z\d])(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|(?=[a-f]*\d)[\da-f]{8,})/i;

const internalTopic = /.-(changelog|repartition|ottla-manifest)$/;

/** A shorter prefix would cover too much of what belongs to others. */
const prefixLengthMin = 3;

/**
 * The part of a name that stays the same from one start to the next; null if all of it does. Topics hold
 * data, so only the internal topics of a Streams application, whose id is its group's name, get a prefix.
 */
function stablePrefix({ resourceType, resourceName }: Access, groups: readonly string[]): string | null {
  const group = groups.find((name) => resourceName.startsWith(`${name}-`));
  const isInternal = resourceType === "TOPIC" && internalTopic.test(resourceName);
  // Streams, Connect and pipelines name their transactional ids after their group.
  if (group !== undefined && (isInternal || resourceType === "TRANSACTIONAL_ID")) return `${group}-`;
  if (resourceType !== "GROUP" && resourceType !== "TRANSACTIONAL_ID") return null;
  // Transactional ids are numbered by task or instance, and the next run may have more of them.
  const numbered = resourceType === "TRANSACTIONAL_ID" ? /(?<=[-_.])\d+$/.exec(resourceName) : null;
  const found = generatedPart.exec(resourceName) ?? numbered;
  return found !== null && found.index >= prefixLengthMin ? resourceName.slice(0, found.index) : null;
}

function withoutRedundant(acls: readonly Acl[]): Acl[] {
  const prefixes = acls.filter(({ patternType }) => patternType === "PREFIXED");
  const byName = Map.groupBy(acls, ({ resourceName }) => resourceName);
  const makesRedundant = (other: Acl, acl: Acl): boolean =>
    other !== acl &&
    other.resourceType === acl.resourceType &&
    (other.patternType === "PREFIXED" || acl.patternType === "LITERAL") &&
    coversName(other, acl.resourceName) &&
    allowCovers(other.operation, acl.operation);
  return acls.filter(
    (acl) => ![...prefixes, ...byName.get(acl.resourceName)!].some((other) => makesRedundant(other, acl)),
  );
}

/** Leaves out an access if the principal gets one of its alternatives anyway. */
function withoutAlternatives(accesses: readonly NeededAccess[]): NeededAccess[] {
  const needed = accesses.filter(({ orTopics }) => orTopics === undefined);
  const onTopics = needed.filter(({ resourceType }) => resourceType === "TOPIC");
  const byTopic = Map.groupBy(onTopics, ({ resourceName }) => resourceName);
  for (const access of accesses) {
    const { resourceName, orTopics, operation } = access;
    const isCovered = (topic: string): boolean =>
      byTopic.get(topic)?.some((other) => allowCovers(other.operation, operation)) ?? false;
    if (orTopics === undefined || [resourceName, ...orTopics].some(isCovered)) continue;
    needed.push(access);
    byTopic.set(resourceName, [...(byTopic.get(resourceName) ?? []), access]);
  }
  return needed;
}

function proposeFor(principal: string, logged: readonly NeededAccess[], isExact: boolean): Proposal {
  const warnings = new Set<string>();
  const accesses = withoutAlternatives(logged);
  for (const { resourceName, orTopics } of accesses) {
    if (orTopics === undefined) continue;
    const topics = someOf([resourceName, ...orTopics]);
    warnings.add(`${principal} read a schema that ${topics} share; describe on any one of them is enough`);
  }
  const groups = accesses
    .filter(({ resourceType, operation }) => resourceType === "GROUP" && operation === "READ")
    .map(({ resourceName }) => resourceName)
    .sort((one, other) => other.length - one.length);
  const writes = accesses.some(
    ({ resourceType, operation }) => resourceType === "TOPIC" && operation === "WRITE",
  );
  const acls = accesses.flatMap((access) => {
    const { operation, resourceType, resourceName } = access;
    // WRITE on any topic implies IDEMPOTENT_WRITE.
    if (operation === "IDEMPOTENT_WRITE" && writes) return [];
    const literal: ResourcePattern = { resourceType, resourceName, patternType: "LITERAL" };
    // Clients choose these names. As an ACL, "*" would mean every resource or everyone.
    if (resourceName === "*" || resourceName === "" || principal === "User:*") {
      const what = `${wordOf(operation)} ${wordOf(resourceType)} ${JSON.stringify(resourceName)}`;
      warnings.add(`${principal} asked to ${what}; no ACL can allow only that, so it is left out`);
      return [];
    }
    if (resourceType === "CLUSTER" && operation === "ALTER") {
      warnings.add(`${principal} needs alter on the cluster, which also lets it create any user and ACL`);
    }
    const prefix = isExact ? null : stablePrefix(access, groups);
    if (prefix !== null) {
      if (resourceType === "TOPIC") {
        warnings.add(`${principal} gets rights on every topic in ${prefix}*; --exact names each topic`);
      }
      return allow(principal, [operation], { resourceType, resourceName: prefix, patternType: "PREFIXED" });
    }
    if (!isExact && resourceType !== "TOPIC" && generatedPart.test(resourceName)) {
      warnings.add(`${resourceText(literal)} looks generated; give such names a fixed prefix`);
    }
    return allow(principal, [operation], literal);
  });
  return { acls: withoutRedundant(sortedAcls(acls)), warnings: [...warnings] };
}

/** The fewest ACLs that allow these accesses, from any host. With `isExact`, none of them has a prefix. */
export function proposeAcls(accesses: readonly NeededAccess[], { isExact = false } = {}): Proposal {
  const proposals = [...Map.groupBy(accesses, ({ principal }) => principal)].map(([principal, own]) =>
    proposeFor(principal, own, isExact),
  );
  return {
    acls: sortedAcls(proposals.flatMap(({ acls }) => acls)),
    warnings: proposals.flatMap(({ warnings }) => warnings),
  };
}

/** Leaves out the ACLs for names that a client asked about, but that nothing can have. */
export function usableAcls(proposed: readonly Acl[], accesses: readonly LoggedAccess[]): Acl[] {
  const subjects = new Set(accesses.filter((one) => one.isForSubject).map((one) => one.resourceName));
  return proposed.filter(
    (acl) => whyNeverMatches(acl, { maybeSubject: subjects.has(acl.resourceName) }) === null,
  );
}

/**
 * What the prefixes among `proposed` would open besides `accesses`. The client chose the names from which
 * they were derived, so they may cover what belongs to others.
 */
export function overreach(
  proposed: readonly Acl[],
  accesses: readonly Access[],
  { acls, topics }: AclContext,
): string[] {
  const topicAccesses = accesses.filter(({ resourceType }) => resourceType === "TOPIC");
  const own = new Set(
    topicAccesses.map(({ resourceName }) => resourceName).filter((name) => internalTopic.test(name)),
  );
  const literal = topicAccesses.map(
    (one): Acl => ({ ...one, host: "*", permission: "ALLOW", patternType: "LITERAL" }),
  );
  const without = new Authorizer([...acls, ...literal]);
  const found = proposed
    .filter(({ patternType }) => patternType === "PREFIXED")
    .flatMap((acl) => {
      const opened = (acl.resourceType === "TOPIC" ? topics : []).filter(
        (name) =>
          coversName(acl, name) && !own.has(name) && !without.isAllowed({ ...acl, resourceName: name }),
      );
      const others = [...opened, ...aclLines(othersWithin(acl.principal, acl, acls))];
      return others.length === 0 ? [] : [`${resourceText(acl)} also covers ${someOf(others)}`];
    });
  return [...new Set(found)];
}
