// `ottla acl plan` compares files of ACLs with the cluster, and `apply` makes the cluster match them.
import { readFileSync } from "node:fs";
import { textOf } from "../../../base/formats/encoding.ts";
import { errorInFile } from "../../../base/formats/format-error.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { parsePrincipal } from "../../../proto/security/acl-text.ts";
import { changeAcls } from "../../operations/access/access-calls.ts";
import { checkCanMatch } from "../../operations/access/acl-checks.ts";
import { type AclFile, parseAclFile, planAcls } from "../../operations/access/acl-file.ts";
import { type ConnectionFlags, withAdmin, withReader } from "../options/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { changeLines, checkNoLockOut, countOfAcls, readAcls, warnAbout } from "./acl-changes.ts";

interface FileOptions extends ConnectionFlags {
  principal?: string[];
  check?: boolean;
  delete?: boolean;
  force?: boolean;
}

function readAclFile(path: string): AclFile {
  try {
    const file = parseAclFile(textOf(readFileSync(path)));
    checkCanMatch(file.acls);
    return file;
  } catch (error) {
    throw errorInFile(path, error);
  }
}

/** The content of the files, and the part of a cluster's ACLs that they stand for. */
function readScope(paths: readonly string[], options: FileOptions): AclFile & { has(acl: Acl): boolean } {
  const only = options.principal?.map(parsePrincipal);
  const has = ({ principal }: Pick<Acl, "principal">): boolean => only?.includes(principal) ?? true;
  const files = paths.map(readAclFile);
  return {
    acls: files.flatMap(({ acls }) => acls).filter(has),
    roles: files.flatMap(({ roles }) => roles).filter(has),
    has,
  };
}

export async function plan(paths: string[], options: FileOptions): Promise<void> {
  const wanted = readScope(paths, options);
  await withReader(options, async (admin) => {
    const existing = await readAcls(admin);
    const changes = planAcls(wanted.acls, existing.filter(wanted.has));
    await warnAbout(admin, wanted, existing, changes);
    const lines = changeLines(changes);
    if (options.json) printJson(changes);
    else print(lines.length === 0 ? "the ACLs are up to date" : lines.join("\n"));
    if (options.check && lines.length > 0) throw new ClusterFailure("the ACLs differ from their files");
  });
}

export async function apply(paths: string[], options: FileOptions): Promise<void> {
  const wanted = readScope(paths, options);
  if (options.delete && wanted.acls.length === 0 && options.principal === undefined) {
    throw new UsageError("the files have no ACLs, so --delete would remove every ACL; name a --principal");
  }
  await withAdmin(options, async (admin) => {
    const existing = await readAcls(admin);
    const { missing, extra } = planAcls(wanted.acls, existing.filter(wanted.has));
    const changes = { missing, extra: options.delete ? extra : [] };
    const kept = options.delete ? [] : extra;
    if (!options.force) checkNoLockOut(existing, changes);
    await warnAbout(admin, wanted, existing, changes);
    await changeAcls(admin, changes);
    if (options.json) return printJson({ added: missing, removed: changes.extra, kept });
    print(changeLines(changes).join("\n") || "nothing was changed");
    if (kept.length > 0)
      progress(`kept ${countOfAcls(kept.length)} not in the files; --delete removes those`);
  });
}
