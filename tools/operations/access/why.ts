// core: explains why an access is allowed or denied, and which change would allow it.
import type { Access, Acl } from "../../../proto/security/acl.ts";
import { aclLine, resourceText, wordOf } from "../../../proto/security/acl-text.ts";
import { Authorizer, type Explanation, type NearMiss } from "../../../proto/security/authorizer.ts";
import { canonicalAddress } from "../../../proto/security/host-address.ts";
import type { AuthorizerSettings } from "./broker-settings.ts";

/** Without a host, the query is about an address that no ACL names. */
export type AccessQuery = Omit<Access, "host"> & { readonly host?: string | undefined };

export interface AccessDecision {
  readonly isAllowed: boolean;
  readonly reason: Explanation["reason"];
  /** The ACL that decides, if one does. */
  readonly acl: Acl | null;
  readonly nearMisses: readonly NearMiss[];
  /** The `ottla` commands that together would allow the access, each as a list of words. */
  readonly remedy: readonly (readonly string[])[];
  readonly notes: readonly string[];
}

function commandFor(verb: "add" | "remove", acl: Acl): string[] {
  const { principal, operation, permission, host } = acl;
  const flags = [...(permission === "DENY" ? ["--deny"] : []), ...(host === "*" ? [] : ["--host", host])];
  return ["acl", verb, principal, wordOf(operation), resourceText(acl), ...flags];
}

export function explainAccess(
  query: AccessQuery,
  acls: readonly Acl[],
  settings: AuthorizerSettings,
): AccessDecision {
  const options = { superUsers: settings.superUsers ?? [], allowIfNoAcl: settings.allowIfNoAcl ?? false };
  const access = { ...query, host: query.host ?? "" };
  const authorizer = new Authorizer(acls, options);
  const found = authorizer.explain(access);

  const remedy: string[][] = [];
  let remaining = acls;
  let next = found;
  while (next.reason === "denyAcl") {
    const { acl } = next;
    remedy.push(commandFor("remove", acl));
    remaining = remaining.filter((other) => other !== acl);
    next = new Authorizer(remaining, options).explain(access);
  }
  if (!next.isAllowed) {
    remedy.push(commandFor("add", { ...query, host: "*", permission: "ALLOW", patternType: "LITERAL" }));
  }

  const notes: string[] = [];
  const hosts =
    query.host === undefined ? new Set(acls.flatMap(({ host }) => canonicalAddress(host) ?? [])) : [];
  const others = [...hosts].filter((host) => authorizer.isAllowed({ ...access, host }) !== found.isAllowed);
  if (others.length > 0)
    notes.push(`it is ${found.isAllowed ? "denied" : "allowed"} from ${others.join(", ")}`);
  if (!found.isAllowed && !settings.isEnforced) {
    notes.push("the authorizer is in audit mode, so it only records the denial");
  }
  if (!found.isAllowed && (settings.superUsers === null || settings.allowIfNoAcl === null)) {
    notes.push("super.users or allow.everyone.if.no.acl.found is hidden, and might allow it");
  }
  return {
    isAllowed: found.isAllowed,
    reason: found.reason,
    acl: "acl" in found ? found.acl : null,
    nearMisses: "nearMisses" in found ? found.nearMisses : [],
    remedy,
    notes,
  };
}

const nearMissesMax = 8;

export function decisionLines(
  query: AccessQuery,
  { isAllowed, reason, acl, nearMisses }: AccessDecision,
): string[] {
  const { principal, operation, host } = query;
  const resource = resourceText({ ...query, patternType: "LITERAL" });
  const access = `${wordOf(operation)} ${resource}${host === undefined ? "" : ` from ${host}`}`;
  const because = {
    superUser: "it is in super.users",
    noAclFound: "no ACL covers the resource, and allow.everyone.if.no.acl.found is true",
    allowAcl: "an ACL allows it",
    denyAcl: "an ACL denies it, which overrides every ACL that allows it",
    noAllowAcl: "no ACL allows it",
  }[reason];
  const more = nearMisses.length - nearMissesMax;
  return [
    `${principal} ${isAllowed ? "may" : "may not"} ${access}: ${because}`,
    ...(acl === null ? [] : [`  ${aclLine(acl)}`]),
    ...nearMisses.slice(0, nearMissesMax).map((one) => `  other ${one.differsIn}: ${aclLine(one.acl)}`),
    ...(more > 0 ? [`  and ${more} more`] : []),
  ];
}
