// core: identifies ACLs, and selects them with the filters of DescribeAcls and DeleteAcls.
import type { Acl, AclFilter } from "./acl.ts";

/** The same text for equal ACLs, and a different one for all others. Sorts by resource, then principal. */
export function aclKey(acl: Acl): string {
  const { resourceType, resourceName, patternType, principal, host, operation, permission } = acl;
  return JSON.stringify([resourceType, resourceName, patternType, principal, host, operation, permission]);
}

function differs(wanted: string | undefined, value: string): boolean {
  return wanted !== undefined && wanted !== value;
}

export function matchesFilter(acl: Acl, filter: AclFilter): boolean {
  // A loop over the names of these fields is much slower, and one request may compare millions.
  if (differs(filter.principal, acl.principal) || differs(filter.host, acl.host)) return false;
  if (differs(filter.operation, acl.operation) || differs(filter.permission, acl.permission)) return false;
  if (differs(filter.resourceType, acl.resourceType)) return false;
  const { patternType, resourceName } = filter;
  if (patternType !== "MATCH") {
    if (patternType !== undefined && patternType !== acl.patternType) return false;
    return resourceName === undefined || resourceName === acl.resourceName;
  }
  if (resourceName === undefined) return true;
  if (acl.patternType === "PREFIXED") return resourceName.startsWith(acl.resourceName);
  return acl.resourceName === resourceName || acl.resourceName === "*";
}

/**
 * Returns a function that finds the ACLs matching a filter. It indexes them by name and by principal, so that
 * thousands of filters do not each scan thousands of ACLs. `onScan` learns how many each one does scan.
 */
export function aclFinder(
  acls: readonly Acl[],
  onScan?: (count: number) => void,
): (filter: AclFilter) => Acl[] {
  let byName: Map<string, Acl[]> | undefined;
  let byPrincipal: Map<string, Acl[]> | undefined;
  return (filter) => {
    const { resourceName, principal, patternType } = filter;
    let candidates = acls;
    if (resourceName !== undefined && patternType !== "MATCH") {
      byName ??= Map.groupBy(acls, (acl) => acl.resourceName);
      candidates = byName.get(resourceName) ?? [];
    }
    if (principal !== undefined) {
      byPrincipal ??= Map.groupBy(acls, (acl) => acl.principal);
      const ofPrincipal = byPrincipal.get(principal) ?? [];
      if (ofPrincipal.length < candidates.length) candidates = ofPrincipal;
    }
    onScan?.(candidates.length);
    return candidates.filter((acl) => matchesFilter(acl, filter));
  };
}
