// core: files of ACLs, and the difference between a file and a cluster. Each line is one rule:
//
//   User:billing role consumer:orders
//   "User:CN=Reports,O=Example Ltd" deny read topic:salaries from 10.0.0.7
import { FormatError, InputError } from "../../../base/formats/format-error.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import {
  aclIdentity,
  parseHost,
  parseOperations,
  parsePrincipal,
  parseResource,
  sortedAcls,
  unknownWord,
} from "../../../proto/security/acl-text.ts";
import { parseRole, type Role, roleAcls } from "../../../proto/security/roles.ts";

export interface AclFile {
  /** Including those of the roles. */
  readonly acls: readonly Acl[];
  readonly roles: readonly { readonly principal: string; readonly role: Role }[];
}

/** A word in double quotes is a JSON string. A word that starts with # starts a comment. */
function wordsOf(line: string): string[] {
  const words: string[] = [];
  const next = /\s*(?:#.*|$|("(?:[^"\\]|\\.)*")(?=\s|$)|([^\s"]+)(?=\s|$))/sy;
  for (;;) {
    const found = next.exec(line);
    if (found === null) throw new FormatError("double quotes must enclose a whole word");
    const [, quoted, plain] = found;
    if (quoted === undefined && plain === undefined) return words;
    try {
      words.push(plain ?? (JSON.parse(quoted!) as string));
    } catch {
      throw new FormatError(`${quoted} is not a JSON string; write a backslash as \\\\`);
    }
  }
}

const forms = "a line is PRINCIPAL role ROLE, or PRINCIPAL allow|deny OPERATIONS RESOURCE [from ADDRESS]";

function parseLine([name = "", verb, ...rest]: readonly string[]): AclFile {
  const principal = parsePrincipal(name);
  if (verb === undefined) throw new FormatError(forms);
  if (verb === "role") {
    if (rest.length !== 1) throw new FormatError(`${forms}; a role has no spaces`);
    const role = parseRole(rest[0]!);
    return { acls: roleAcls(principal, role), roles: [{ principal, role }] };
  }
  if (verb !== "allow" && verb !== "deny") throw unknownWord("a rule", verb, ["allow", "deny", "role"]);
  if (rest.length !== 2 && (rest.length !== 4 || rest[2] !== "from")) throw new FormatError(forms);
  const permission = verb === "allow" ? "ALLOW" : "DENY";
  const rule = {
    principal,
    permission,
    host: parseHost(rest[3] ?? "*"),
    ...parseResource(rest[1]!),
  } as const;
  return { acls: parseOperations(rest[0]!).map((operation) => ({ ...rule, operation })), roles: [] };
}

/** Throws InputError. */
export function parseAclFile(text: string): AclFile {
  const lines = text.split(/\r\n?|\n/).flatMap((line, at) => {
    try {
      const words = wordsOf(line);
      return words.length === 0 ? [] : [parseLine(words)];
    } catch (error) {
      throw error instanceof FormatError ? new InputError(at + 1, error.problem) : error;
    }
  });
  return { acls: sortedAcls(lines.flatMap(({ acls }) => acls)), roles: lines.flatMap(({ roles }) => roles) };
}

export function aclsWithout(acls: readonly Acl[], others: readonly Acl[]): Acl[] {
  const known = new Set(others.map(aclIdentity));
  return sortedAcls(acls.filter((acl) => !known.has(aclIdentity(acl))));
}

export interface AclPlan {
  /** In the files, but not in the cluster. */
  readonly missing: readonly Acl[];
  /** In the cluster, but not in the files. */
  readonly extra: readonly Acl[];
}

export function planAcls(wanted: readonly Acl[], existing: readonly Acl[]): AclPlan {
  return { missing: aclsWithout(wanted, existing), extra: aclsWithout(existing, wanted) };
}
