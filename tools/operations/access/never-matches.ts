// core: finds ACLs that a cluster accepts but that no request can ever match. Such a DENY protects nothing.
import { type Acl, clusterResourceName } from "../../../proto/security/acl.ts";
import { coversName, wordOf } from "../../../proto/security/acl-text.ts";
import { allowCovers, operationsByResourceType } from "../../../proto/security/authorizer.ts";
import { canonicalAddress } from "../../../proto/security/host-address.ts";

/** Null if some request can match the ACL. `maybeSubject`: the name may be that of a registry subject. */
export function whyNeverMatches(acl: Acl, { maybeSubject = false } = {}): string | null {
  const { principal, host, operation, resourceType, resourceName, patternType } = acl;
  if (/^user:/i.test(principal) && !principal.startsWith("User:")) {
    return 'principals are case-sensitive and start with "User:"';
  }
  // A certificate's subject may contain a star, as in CN=*.example.com.
  if (/^User:[^=]+\*$/.test(principal)) return "principals have no prefixes; the only wildcard is User:*";
  if (/^User:\w+=.*[^\\], \w+=/.test(principal)) return "a certificate's subject has no space after a comma";
  if (host !== "*" && canonicalAddress(host) === null) return "a host must be one IP address or *";
  const isAll = resourceName === "*" && patternType === "LITERAL";
  // The schema registry checks subjects as topics, and an import path or a context has a slash or a colon.
  const validName = maybeSubject ? /^[^*\p{Cc}]+$/u : /^[\w./:-]+$/;
  if (resourceType === "TOPIC" && !isAll && !validName.test(resourceName)) {
    return resourceName.includes("*")
      ? "this star is part of the name, not a wildcard, and no topic name has one"
      : "a topic name has only letters, digits, '.', '_' and '-'";
  }
  if (resourceType === "CLUSTER" && !coversName(acl, clusterResourceName)) {
    return `the cluster is always named ${clusterResourceName}`;
  }
  const known = operationsByResourceType[resourceType];
  // DeleteTopics asks about DELETE on the cluster, although the cluster does not report that operation.
  if (
    operation === "ALL" ||
    known.includes(operation) ||
    (resourceType === "CLUSTER" && operation === "DELETE")
  ) {
    return null;
  }
  if (acl.permission === "ALLOW" && known.some((requested) => allowCovers(operation, requested))) return null;
  return `a ${wordOf(resourceType)} has only the operations ${known.map(wordOf).join(", ")}`;
}
