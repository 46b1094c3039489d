// test: builds ACLs and the requests that change ACLs, users and quotas.
import type { RequestOf } from "../../../proto/kafka/apis.ts";
import type { Acl, AclFilter } from "../../../proto/security/acl.ts";
import { aclToFields, entityToParts, filterToFields } from "../../../proto/security/admin-codes.ts";
import type { QuotaEntity } from "../../../proto/security/quota.ts";

/** By default, alice may read the topic orders. */
export function aclWith(change: Partial<Acl> = {}): Acl {
  const resource = { resourceType: "TOPIC", resourceName: "orders", patternType: "LITERAL" } as const;
  return {
    principal: "User:alice",
    host: "*",
    operation: "READ",
    permission: "ALLOW",
    ...resource,
    ...change,
  };
}

export function creationOf(acls: readonly Acl[]): RequestOf<"CreateAcls"> {
  const creations = acls.map(aclToFields).map(({ patternType, ...fields }) => {
    return { ...fields, resourcePatternType: patternType };
  });
  return { creations };
}

export function deletionOf(filters: readonly AclFilter[]): RequestOf<"DeleteAcls"> {
  return { filters: filters.map(filterToFields) };
}

type Upsertion = RequestOf<"AlterUserScramCredentials">["upsertions"][number];

/** By default, for SCRAM-SHA-256. */
export function upsertionOf(name: string, change: Partial<Upsertion> = {}): Upsertion {
  const secret = { salt: Uint8Array.of(1, 2, 3), saltedPassword: new Uint8Array(32).fill(7) };
  return { name, mechanism: 1, iterations: 4096, ...secret, ...change };
}

/** Null removes a limit. */
export function quotaEntryOf(
  entity: QuotaEntity,
  limits: Readonly<Record<string, number | null>>,
): RequestOf<"AlterClientQuotas">["entries"][number] {
  const ops = Object.entries(limits).map(([key, value]) => ({
    key,
    value: value ?? 0,
    remove: value === null,
  }));
  return { entity: entityToParts(entity), ops };
}
