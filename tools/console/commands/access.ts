// The commands that change users, ACLs and quotas. A password is never part of one: the command asks.
import type { Quota, QuotaEntity, QuotaKey } from "../../../proto/security/quota.ts";
import type { OttlaCommand } from "./ottla-command.ts";

export type { Quota, QuotaKey };

/** A role, or operations on a resource, in the words of `ottla acl add`. */
export interface Grant {
  readonly principal: string;
  readonly role?: string | undefined;
  readonly rule?:
    | { readonly operations: string; readonly resource: string; readonly isDeny: boolean }
    | undefined;
  readonly host: string;
}

const force = (isForced: boolean): string[] => (isForced ? ["--force"] : []);

/** The commands drop one "User:" before a name. */
const userWord = (name: string): string => (name.startsWith("User:") ? `User:${name}` : name);

export function setPassword(name: string, isNew: boolean): OttlaCommand {
  return {
    name: ["user", isNew ? "add" : "password"],
    operands: [userWord(name)],
    flags: ["--ask-password"],
  };
}

/** The console keeps the ACLs of its own user. */
export function deleteUser(name: string, isForced: boolean, isOwn = false): OttlaCommand {
  const flags = [...(isOwn ? ["--keep-acls"] : []), ...force(isForced)];
  return { name: ["user", "delete"], operands: [userWord(name)], flags };
}

export function changeAcl(verb: "add" | "remove", grant: Grant, isForced: boolean): OttlaCommand {
  const { principal, role, rule, host } = grant;
  return {
    name: ["acl", verb],
    operands: [principal, ...(rule ? [rule.operations, rule.resource] : [])],
    flags: [
      ...(role === undefined ? [] : ["--role", role]),
      ...(rule?.isDeny ? ["--deny"] : []),
      ...(host === "*" ? [] : ["--host", host]),
      ...force(isForced),
    ],
  };
}

export function explainAccess(principal: string, operation: string, resource: string): OttlaCommand {
  return { name: ["acl", "why"], operands: [principal, operation, resource] };
}

export function entityWords({ user, clientId, ip }: QuotaEntity): string[] {
  return Object.entries({ user: user && userWord(user), client: clientId, ip })
    .filter(([, name]) => name !== undefined)
    .map(([kind, name]) => (name === null ? `default-${kind}` : `${kind}:${name}`));
}

export function changeQuotas(
  entity: QuotaEntity,
  set: Quota["limits"],
  removed: readonly QuotaKey[],
): OttlaCommand[] {
  const pairs = Object.entries(set).map(([key, limit]) => `${key}=${limit}`);
  return Object.entries({ set: pairs, delete: removed })
    .filter(([, words]) => words.length > 0)
    .map(([verb, words]) => ({ name: ["quota", verb], operands: [...entityWords(entity), ...words] }));
}
