// `ottla acl learn` reads audit logs and proposes ACLs. It contacts the cluster only to add them.
import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { checkReadable } from "../../../base/formats/read-input.ts";
import { aclLines, parsePrincipal } from "../../../proto/security/acl-text.ts";
import { changeAcls } from "../../operations/access/access-calls.ts";
import { aclsWithout } from "../../operations/access/acl-file.ts";
import {
  accessInLine,
  type LoggedAccess,
  overreach,
  proposeAcls,
  usableAcls,
} from "../../operations/access/learn.ts";
import { type ExecuteOptions, isExecuted, notExecuted, withAdmin } from "../options/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { countOfAcls, readAcls, warn, warnAbout } from "./acl-changes.ts";

interface LearnOptions extends ExecuteOptions {
  log: string[];
  includeDenied?: boolean;
  exact?: boolean;
}

/** Each access once. "-" is standard input. */
async function readAccesses(paths: readonly string[]): Promise<LoggedAccess[]> {
  const found = new Map<string, LoggedAccess>();
  for (const path of paths) if (path !== "-") await checkReadable(path, `--log ${path}`);
  for (const path of paths) {
    let hasGaps = false;
    for await (const line of createInterface({
      input: path === "-" ? process.stdin : createReadStream(path),
    })) {
      hasGaps ||= line.includes('"kind":"dropped"') && /"of":"(wouldDeny|denied)"/.test(line);
      const access = accessInLine(line);
      if (access !== null) found.set(JSON.stringify({ ...access, host: "" }), access);
    }
    if (hasGaps) warn(`the broker dropped some events from ${path}; add these ACLs, then learn again`);
  }
  return [...found.values()];
}

function nothingFound(all: readonly LoggedAccess[], principal: string | null): ClusterFailure {
  if (all.some((access) => principal === null || access.principal === principal)) {
    return new ClusterFailure("the logs have only denials that were enforced; --include-denied uses those");
  }
  const others = [...new Set(all.map((access) => access.principal))].slice(0, 10);
  return new ClusterFailure(
    others.length > 0
      ? `the logs have no denials of ${principal}, only of ${visible(others.join("; "))}`
      : "the logs have no denials as JSON lines; start the brokers with ottla.audit.log.file and " +
          "ottla.authorizer.mode=audit, run the application, and pass the file of every broker",
  );
}

export async function learn(name: string | undefined, options: LearnOptions): Promise<void> {
  const principal = name === undefined ? null : parsePrincipal(name);
  const isAdded = isExecuted(options);
  // Otherwise everyone who tried anything during the audit would get the right to do it.
  if (isAdded && principal === null) throw new UsageError("--execute needs a principal, such as User:bob");
  const all = await readAccesses(options.log);
  const accesses = all.filter(
    (access) =>
      (principal === null || access.principal === principal) &&
      (access.kind === "wouldDeny" || options.includeDenied),
  );
  if (accesses.length === 0) throw nothingFound(all, principal);
  const proposal = proposeAcls(accesses, { isExact: options.exact ?? false });
  const acls = usableAcls(proposal.acls, accesses);
  const { warnings } = proposal;
  if (!options.json) {
    if (acls.length > 0) print(aclLines(acls).join("\n"));
    warnings.forEach(warn);
  }
  if (isAdded) {
    await withAdmin(options, async (admin) => {
      const existing = await readAcls(admin);
      const missing = aclsWithout(acls, existing);
      const topics = (await admin.listTopics()).map((topic) => topic.name);
      const beyond = overreach(missing, accesses, { acls: existing, topics });
      if (beyond.length > 0) {
        const remedy = 'add --exact, or save the lines, edit them and run "ottla acl apply"';
        throw new ClusterFailure([...beyond.map(visible), `nothing was added; ${remedy}`].join("\n"));
      }
      await warnAbout(admin, { acls, roles: [] }, existing, { missing, extra: [] });
      await changeAcls(admin, { missing, extra: [] });
      progress(`added ${countOfAcls(missing.length)}`);
    });
  } else if (principal !== null) progress(notExecuted);
  if (options.json) printJson({ acls, warnings, isExecuted: isAdded });
}
