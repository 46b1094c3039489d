// core: whom a quota applies to, as people type it: `user:alice client:reports`, `default-user`,
// `ip:10.0.0.7`.
import { FormatError } from "../../../base/formats/format-error.ts";
import { unknownWord } from "../../../proto/security/acl-text.ts";
import { canonicalAddress } from "../../../proto/security/host-address.ts";
import { type QuotaEntity, type QuotaKey, quotaKeys } from "../../../proto/security/quota.ts";

const fields = { user: "user", client: "clientId", ip: "ip" } as const;
const entityWord = /^(?:default-(user|client|ip)|(user|client|ip):(.*))$/is;

export const entityForms = "user:NAME, client:ID, ip:ADDRESS, default-user, default-client or default-ip";

/** Returns the entity that some of the words name, and the other words. Throws FormatError. */
export function takeEntity(words: readonly string[]): { entity: QuotaEntity; rest: string[] } {
  const entity: Partial<Record<keyof QuotaEntity, string | null>> = {};
  for (const word of words) {
    const [, defaultKind, namedKind, given = null] = entityWord.exec(word) ?? [];
    const kind = (defaultKind ?? namedKind)?.toLowerCase() as keyof typeof fields | undefined;
    if (kind === undefined) continue;
    // ACLs take a principal, so "User:bob" is accepted for "bob".
    const name = kind === "user" && given !== null ? given.replace(/^User:/, "") : given;
    if (fields[kind] in entity) throw new FormatError(`${word}: a quota is for only one ${kind}`);
    if (name === "") throw new FormatError(`${word} needs a name after the colon`);
    if (name === "*") throw new FormatError(`${word}: quotas have no wildcards; use default-${kind}`);
    if (kind === "ip" && name !== null && canonicalAddress(name) === null) {
      throw new FormatError(`${word} must name one IP address`);
    }
    entity[fields[kind]] = name;
  }
  if ("ip" in entity && Object.keys(entity).length > 1) {
    throw new FormatError("a quota for an IP address cannot also name a user or a client");
  }
  return { entity, rest: words.filter((word) => !entityWord.test(word)) };
}

export function entityText(entity: QuotaEntity): string {
  return Object.entries(fields)
    .filter(([, field]) => entity[field] !== undefined)
    .map(([kind, field]) => (entity[field] === null ? `default-${kind}` : `${kind}:${entity[field]}`))
    .join(" ");
}

/** Throws FormatError if the key is unknown, or does not apply to the entity. */
export function parseQuotaKey(word: string, entity: QuotaEntity): QuotaKey {
  const key = quotaKeys.find((known) => known === word.toLowerCase().replace(/[.-]/g, "_"));
  if (key === undefined) throw unknownWord("a quota", word, quotaKeys);
  if ((key === "connection_creation_rate") === "ip" in entity) return key;
  throw new FormatError(`${key} applies only to ${"ip" in entity ? "users and clients" : "IP addresses"}`);
}
