// core: finds principals whose ACLs reach the groups, transactional ids or internal topics of another.
import type { Acl } from "./acl.ts";
import { aclIdentity, coversName, resourceText } from "./acl-text.ts";

/** Leaves out ACLs that only describe, and those for every name, which administrators have. */
const isSpecificUse = (acl: Acl): boolean =>
  acl.permission === "ALLOW" && !acl.operation.startsWith("DESCRIBE") && acl.resourceName !== "*";

const overlap = (one: Acl, other: Acl): boolean =>
  one.resourceType === other.resourceType &&
  (coversName(one, other.resourceName) || coversName(other, one.resourceName));

/**
 * The ACLs of other principals that share a name with `own`. A principal that has all of `own` is left out:
 * it is a second login of the same application, as when a password is changed.
 */
export function overlapsWith(own: readonly Acl[], acls: readonly Acl[]): Acl[] {
  const keyOf = (acl: Acl): string => aclIdentity({ ...acl, principal: "", host: "*" });
  return [...Map.groupBy(acls, ({ principal }) => principal)].flatMap(([principal, theirs]) => {
    const held = new Set(theirs.map(keyOf));
    if (own.every((acl) => acl.principal === principal || held.has(keyOf(acl)))) return [];
    return theirs.filter((acl) => isSpecificUse(acl) && own.some((one) => overlap(one, acl)));
  });
}

export const connectAdvice =
  "give each Connect cluster its own group, configs=, offsets=, status= and sinks=";

/**
 * The cluster stores no roles, so a Connect worker is recognized by its right to delete the groups of sinks,
 * and its internal topics by its right to create, write and read them.
 */
export function sharedByWorkers(acls: readonly Acl[]): string[] {
  const isOfSinks = (acl: Acl): boolean =>
    acl.resourceType === "GROUP" && acl.operation === "DELETE" && acl.resourceName.startsWith("connect-");
  const workers = [...Map.groupBy(acls.filter(isSpecificUse), ({ principal }) => principal).values()]
    .filter((held) => held.some(isOfSinks))
    .map((held) => {
      const isInternal = (acl: Acl): boolean =>
        ["CREATE", "WRITE", "READ"].every((operation) =>
          held.some((one) => one.operation === operation && resourceText(one) === resourceText(acl)),
        );
      return held.filter((acl) => acl.resourceType !== "TOPIC" || isInternal(acl));
    });
  return workers.flatMap((own, at) =>
    workers.slice(at + 1).flatMap((other) => {
      const shared = new Set(overlapsWith(own, other).map(resourceText));
      if (shared.size === 0 || overlapsWith(other, own).length === 0) return [];
      const pair = `${own[0]!.principal} and ${other[0]!.principal}`;
      return [`the Connect workers ${pair} overlap in ${[...shared].join(", ")}; ${connectAdvice}`];
    }),
  );
}
