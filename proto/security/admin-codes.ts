// core: converts ACLs, ACL filters, SCRAM mechanisms and quota entities to and from the fields that the admin
// APIs and the metadata records use for them.
import {
  type Acl,
  type AclFilter,
  aclOperationCodes,
  patternTypeCodes,
  permissionCodes,
  resourceTypeCodes,
} from "./acl.ts";
import { type QuotaEntity, type QuotaKey, quotaKeys } from "./quota.ts";
import { type ScramMechanism, scramMechanismCodes } from "./scram-credential.ts";

export interface AclFields {
  resourceType: number;
  resourceName: string;
  patternType: number;
  principal: string;
  host: string;
  operation: number;
  permissionType: number;
}

export interface AclFilterFields {
  resourceTypeFilter: number;
  resourceNameFilter: string | null;
  patternTypeFilter: number;
  principalFilter: string | null;
  hostFilter: string | null;
  operation: number;
  permissionType: number;
}

export interface EntityPart {
  entityType: string;
  /** Null is the default entity. */
  entityName: string | null;
}

function byCode<Name extends string>(codes: Readonly<Record<Name, number>>): ReadonlyMap<number, Name> {
  return new Map((Object.keys(codes) as Name[]).map((name) => [codes[name], name]));
}

/** In a filter, this code matches every value of the field. */
const anyCode = 1;
const filterPatternCodes = { ...patternTypeCodes, MATCH: 2 } as const;

const operations = byCode(aclOperationCodes);
const resourceTypes = byCode(resourceTypeCodes);
const patternTypes = byCode(patternTypeCodes);
const filterPatternTypes = byCode(filterPatternCodes);
const permissions = byCode(permissionCodes);
const mechanisms = byCode(scramMechanismCodes);

export function aclToFields(acl: Acl): AclFields {
  return {
    resourceType: resourceTypeCodes[acl.resourceType],
    resourceName: acl.resourceName,
    patternType: patternTypeCodes[acl.patternType],
    principal: acl.principal,
    host: acl.host,
    operation: aclOperationCodes[acl.operation],
    permissionType: permissionCodes[acl.permission],
  };
}

/** A string names the field whose code is unknown, or valid only in filters. */
export function aclFromFields(fields: AclFields): Acl | string {
  const { principal, host, resourceName } = fields;
  const resourceType = resourceTypes.get(fields.resourceType);
  if (resourceType === undefined) return `resource type ${fields.resourceType}`;
  const patternType = patternTypes.get(fields.patternType);
  if (patternType === undefined) return `pattern type ${fields.patternType}`;
  const operation = operations.get(fields.operation);
  if (operation === undefined) return `operation ${fields.operation}`;
  const permission = permissions.get(fields.permissionType);
  if (permission === undefined) return `permission type ${fields.permissionType}`;
  return { principal, host, operation, permission, resourceType, resourceName, patternType };
}

export function filterToFields(filter: AclFilter): AclFilterFields {
  const { resourceType, patternType, operation, permission } = filter;
  return {
    resourceTypeFilter: resourceType === undefined ? anyCode : resourceTypeCodes[resourceType],
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: patternType === undefined ? anyCode : filterPatternCodes[patternType],
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: operation === undefined ? anyCode : aclOperationCodes[operation],
    permissionType: permission === undefined ? anyCode : permissionCodes[permission],
  };
}

/** A string names the field whose code is unknown. */
export function filterFromFields(fields: AclFilterFields): AclFilter | string {
  const filter: Record<string, string> = {};
  const coded = [
    ["resourceType", "resource type", resourceTypes, fields.resourceTypeFilter],
    ["patternType", "pattern type", filterPatternTypes, fields.patternTypeFilter],
    ["operation", "operation", operations, fields.operation],
    ["permission", "permission type", permissions, fields.permissionType],
  ] as const;
  for (const [field, label, names, code] of coded) {
    if (code === anyCode) continue;
    const name = names.get(code);
    if (name === undefined) return `${label} ${code}`;
    filter[field] = name;
  }
  if (fields.resourceNameFilter !== null) filter.resourceName = fields.resourceNameFilter;
  if (fields.principalFilter !== null) filter.principal = fields.principalFilter;
  if (fields.hostFilter !== null) filter.host = fields.hostFilter;
  return filter as AclFilter;
}

export function scramMechanismOf(code: number): ScramMechanism | undefined {
  return mechanisms.get(code);
}

/** The fields of a QuotaEntity, by their entity type in the protocol. */
export const entityFields: ReadonlyMap<string, keyof QuotaEntity> = new Map([
  ["user", "user"],
  ["client-id", "clientId"],
  ["ip", "ip"],
] as const);

/** How DescribeClientQuotas selects one entity type: by name, the default entity, or any of the type. */
export const quotaMatchTypes = { exact: 0, default: 1, any: 2 } as const;

export function entityToParts(entity: QuotaEntity): EntityPart[] {
  return [...entityFields].flatMap(([entityType, field]) => {
    const entityName = entity[field];
    return entityName === undefined ? [] : [{ entityType, entityName }];
  });
}

/** A string says why the parts do not form an entity. */
export function entityFromParts(parts: readonly EntityPart[]): QuotaEntity | string {
  const entity: Partial<Record<keyof QuotaEntity, string | null>> = {};
  for (const { entityType, entityName } of parts) {
    const field = entityFields.get(entityType);
    if (field === undefined)
      return `${JSON.stringify(entityType.slice(0, 80))} is not an entity type; use user, client-id or ip`;
    if (field in entity) return `the entity type ${entityType} is given twice`;
    entity[field] = entityName;
  }
  return entity;
}

export function isQuotaKey(key: string): key is QuotaKey {
  return (quotaKeys as readonly string[]).includes(key);
}
