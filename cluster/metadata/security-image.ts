// core: the ACLs, SCRAM users and quotas of a metadata image: applies their records, and lists the records
// that rebuild them for a snapshot.
import { assert, unreachable } from "../../base/assert.ts";
import type { Acl } from "../../proto/security/acl.ts";
import { aclKey } from "../../proto/security/acl-filter.ts";
import {
  type AclFields,
  aclFromFields,
  aclToFields,
  entityFromParts,
  entityToParts,
  isQuotaKey,
  scramMechanismOf,
} from "../../proto/security/admin-codes.ts";
import { type Quota, quotaEntityKey, quotaKeys } from "../../proto/security/quota.ts";
import {
  type ScramCredential,
  type ScramMechanism,
  scramMechanismCodes,
} from "../../proto/security/scram-credential.ts";
import type { MetadataImage } from "./image.ts";
import type { ClientQuotaRecord, MetadataRecord, NewRecord } from "./records.ts";

type SecurityImage = Pick<MetadataImage, "acls" | "scramUsers" | "quotas">;

type SecurityRecord = Extract<
  MetadataRecord,
  { type: `${"Remove" | ""}${"AccessControlEntry" | "UserScramCredential"}` | "ClientQuota" }
>;

/** Shared by a credential and those that replaced it. It is not stored, so a snapshot starts new ones. */
const lineages = new WeakMap<ScramCredential, object>();

/**
 * Whether `later` is known to have replaced `earlier` without a deletion in between. Two images do not show
 * that, because a broker that catches up applies many records at once.
 */
export function hasSameLineage(earlier: ScramCredential, later: ScramCredential): boolean {
  return lineages.get(earlier) === lineages.get(later);
}

/** Like ImageDraft, it copies each map at its first change, so a batch of records copies it at most once. */
export class SecurityDraft {
  readonly #base: SecurityImage;
  #acls: Map<string, Acl> | null = null;
  #scramUsers: Map<string, ReadonlyMap<ScramMechanism, ScramCredential>> | null = null;
  #quotas: Map<string, Quota> | null = null;

  constructor(base: SecurityImage) {
    this.#base = base;
  }

  apply(record: SecurityRecord): void {
    switch (record.type) {
      case "AccessControlEntry":
      case "RemoveAccessControlEntry":
        this.#setAcl(record, record.type === "AccessControlEntry");
        return;
      case "UserScramCredential":
        // Decoded bytes are views of a buffer of the log, which the image must not keep alive.
        this.#setCredential(record, {
          salt: new Uint8Array(record.salt),
          iterations: record.iterations,
          storedKey: new Uint8Array(record.storedKey),
          serverKey: new Uint8Array(record.serverKey),
        });
        return;
      case "RemoveUserScramCredential":
        this.#setCredential(record, null);
        return;
      case "ClientQuota":
        this.#setQuota(record);
        return;
      default:
        unreachable(record);
    }
  }

  finish(): SecurityImage {
    return {
      acls: this.#acls ?? this.#base.acls,
      scramUsers: this.#scramUsers ?? this.#base.scramUsers,
      quotas: this.#quotas ?? this.#base.quotas,
    };
  }

  #setAcl(fields: AclFields, exists: boolean): void {
    const acl = aclFromFields(fields);
    if (typeof acl === "string") assert(false, `an ACL record has the unknown ${acl}`);
    this.#acls ??= new Map(this.#base.acls);
    if (exists) this.#acls.set(aclKey(acl), acl);
    else assert(this.#acls.delete(aclKey(acl)), "a record removes an ACL that does not exist");
  }

  #setCredential(record: { name: string; mechanism: number }, credential: ScramCredential | null): void {
    const mechanism = scramMechanismOf(record.mechanism);
    assert(mechanism !== undefined, `a SCRAM record has the unknown mechanism ${record.mechanism}`);
    this.#scramUsers ??= new Map(this.#base.scramUsers);
    const credentials = new Map(this.#scramUsers.get(record.name));
    const replaced = credentials.get(mechanism);
    if (credential !== null) lineages.set(credential, (replaced && lineages.get(replaced)) ?? {});
    if (credential !== null) credentials.set(mechanism, credential);
    else assert(credentials.delete(mechanism), "a record removes a SCRAM credential that does not exist");
    if (credentials.size === 0) this.#scramUsers.delete(record.name);
    else this.#scramUsers.set(record.name, credentials);
  }

  #setQuota({ entity: parts, key, value, remove }: ClientQuotaRecord): void {
    const entity = entityFromParts(parts);
    if (typeof entity === "string") assert(false, `in a quota record, ${entity}`);
    assert(isQuotaKey(key), `a quota record has the unknown key ${key}`);
    const entityKey = quotaEntityKey(entity);
    this.#quotas ??= new Map(this.#base.quotas);
    const limits = { ...this.#quotas.get(entityKey)?.limits };
    if (remove) delete limits[key];
    else limits[key] = value;
    if (Object.keys(limits).length === 0) this.#quotas.delete(entityKey);
    else this.#quotas.set(entityKey, { entity, limits });
  }
}

export function credentialRecord(
  name: string,
  mechanism: ScramMechanism,
  credential: ScramCredential,
): NewRecord {
  return { type: "UserScramCredential", name, mechanism: scramMechanismCodes[mechanism], ...credential };
}

/** In a fixed order, so that equal images have equal snapshots. */
export function* securityRecords({ acls, scramUsers, quotas }: SecurityImage): Generator<NewRecord> {
  for (const key of [...acls.keys()].sort())
    yield { type: "AccessControlEntry", ...aclToFields(acls.get(key)!) };
  for (const name of [...scramUsers.keys()].sort()) {
    const credentials = scramUsers.get(name)!;
    for (const mechanism of [...credentials.keys()].sort())
      yield credentialRecord(name, mechanism, credentials.get(mechanism)!);
  }
  for (const entityKey of [...quotas.keys()].sort()) {
    const { entity, limits } = quotas.get(entityKey)!;
    for (const key of quotaKeys) {
      const value = limits[key];
      if (value !== undefined) yield { type: "ClientQuota", entity: entityToParts(entity), key, value };
    }
  }
}
