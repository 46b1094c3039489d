// core: describes how the rights on a mirror's two clusters differ. No remedy suggests copying an ACL as it
// is, since that would open what the mirror has kept closed.
import { aclLines } from "../../../proto/security/acl-text.ts";
import type { AuthorizerSettings } from "../access/broker-settings.ts";
import { type AclChanges, type Difference, narrowedAclsMax } from "./acl-rule.ts";

const open = "allow.everyone.if.no.acl.found";
const linesMax = 50;
const selectPrefixes =
  "select your applications' prefixes, as in 'shop-.*', with --topics, --groups or --transactional-ids";

const texts: Readonly<Record<Difference, string>> = {
  missingDenial:
    "denials that limit copied rights are missing here, and could lock out applications that run here. " +
    "Add them with `ottla acl add`, unless they only serve to close the old cluster",
  tooWide:
    "ACLs that were copied earlier reach beyond the selection, or to this cluster's own names. If that is " +
    "not intended, add narrower ones first, and then remove these, the denials last",
  kept:
    "ACLs are gone at the source, but kept for what runs here. If they are obsolete here too, remove them " +
    "with `ottla acl remove`, the denials last",
  local:
    "this cluster has ACLs that the source lacks, and they apply to selected names too. " +
    "Check that this is intended",
  narrowed:
    "ACLs reach beyond what is mirrored, so they are copied only for known names, and may not cover new " +
    `names or schema subjects. To cover more, ${selectPrefixes}`,
  withheld:
    "ACLs are not copied, because this cluster uses their names itself, or lacks a denial that limits " +
    "them. See who uses a name with `ottla acl list --resource`; if it is another team, choose another name",
  tooMany:
    `ACLs are not copied, because one for each name would make over ${narrowedAclsMax}. ` +
    `Instead, ${selectPrefixes}`,
  revokedHere:
    "ACLs were removed here, and are not brought back. If they are obsolete, remove them at the source " +
    "too once no application runs there",
  unselected:
    "ACLs for schema subjects or future topics are outside the selection. If the applications that move " +
    "need them, add their names to --topics",
};

/** The ACLs come last, because a process's report shortens long texts. */
export function differenceNotes(differences: AclChanges["differences"]): string[] {
  return Object.entries(texts).flatMap(([kind, text]) => {
    const lines = aclLines(differences[kind as Difference]);
    const more = lines.length > linesMax ? ` and ${lines.length - linesMax} more` : "";
    return lines.length === 0 ? [] : [`${text}: ${lines.slice(0, linesMax).join("; ")}${more}`];
  });
}

/** Equal ACLs give equal rights only if these settings agree. */
export function settingNotes(there: AuthorizerSettings, here: AuthorizerSettings): string[] {
  const notes: string[] = [];
  const grant = "grant the roles that the applications need before they move";
  if (there.isEnforced && !here.isEnforced)
    notes.push("this cluster's authorizer is in audit mode, so anyone can read the copies");
  if (!there.isEnforced && here.isEnforced) notes.push(`only this cluster enforces its ACLs; ${grant}`);
  if (here.allowIfNoAcl && !there.allowIfNoAcl)
    notes.push(`${open} is true here, so anyone can use a copy that has no ACL; give each an ACL`);
  if (there.allowIfNoAcl && !here.allowIfNoAcl) notes.push(`${open} is true at the source; ${grant}`);
  const onlyIn = (one: AuthorizerSettings, other: AuthorizerSettings): string =>
    (one.superUsers ?? []).filter((user) => other.superUsers?.includes(user) === false).join("; ");
  const gaining = onlyIn(here, there);
  const losing = onlyIn(there, here);
  if (gaining) notes.push(`super.users only here, with all rights on the copies: ${gaining}`);
  if (losing) notes.push(`super.users only at the source, who need roles here if they move: ${losing}`);
  return notes;
}

export function hiddenSettingNotes(settings: readonly AuthorizerSettings[]): string[] {
  const isHidden = settings.some((one) => one.superUsers === null || one.allowIfNoAcl === null);
  return isHidden ? [`super.users and ${open} are hidden from this user; compare them on both clusters`] : [];
}
