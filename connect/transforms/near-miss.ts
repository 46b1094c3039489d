// core: decides whether a name or pattern that is meant to keep data out, and matches nothing, is a slip.
// Some match nothing for a good reason, such as a table that is yet to be created.
import { editDistance } from "../../base/nearest-name.ts";
import { orElse } from "../errors.ts";
import { javaPattern } from "./java-pattern.ts";

/** Shorter names differ in one letter by chance. */
const typoLengthMin = 6;

const plain = (name: string): string => name.toLowerCase().replace(/(?<=[^_])[_\- ]/g, "");

const wordsOf = (name: string): string[] =>
  name.split(/[_\- ]|(?<=[a-z])(?=[A-Z])/).flatMap((word) => word.toLowerCase() || []);

/** So do short words, as in client_id and client_ip. */
const withoutShortWords = (name: string): string =>
  wordsOf(name)
    .map((word) => (word.length > 2 ? word : "?"))
    .join();

/** A name that is listed twice is meant as it is written, whatever it resembles. */
export const isConfirmed = (name: string, names: readonly string[]): boolean =>
  names.indexOf(name) !== names.lastIndexOf(name);

/** Whether two names differ only in case and separators, or in one letter or the order of two. */
export function resembles(written: string, name: string): boolean {
  const one = plain(written);
  const other = plain(name);
  if (one === other) return true;
  if (one[0] !== other[0] || Math.max(one.length, other.length) < typoLengthMin) return false;
  if (withoutShortWords(written) === withoutShortWords(name) && one.length === other.length) return false;
  const edits = /\d/.test(one + other) ? 0 : editDistance(one, other);
  return edits === 1 || (edits === 2 && [...one].sort().join() === [...other].sort().join());
}

/** A name of `hidden` that is not `present`, and the one that it resembles and leaves exposed. */
export function missedName(hidden: readonly string[], present: readonly string[]): [string, string] | null {
  for (const name of hidden.filter((each) => !present.includes(each) && !isConfirmed(each, hidden))) {
    const other = present.find((each) => !hidden.includes(each) && resembles(name, each));
    if (other !== undefined) return [name, other];
  }
  return null;
}

export const missedNameText = (option: string, name: string, other: string): string =>
  `${option} names ${name}, but the record has ${other}, which would not be hidden. ` +
  `Names must match exactly: add ${other} to ${option}, or list ${name} twice if it is another field.`;

export const hasWildcard = (pattern: string): boolean => /[*+?]/.test(pattern);

/** `(pattern)?` matches the same names, and says that there may be none. */
export const isOptional = (pattern: string): boolean => /^\(.*\)\?$/s.test(pattern);

/** The parts of the qualified name that a pattern spells, in lower case. */
export const partsOf = (pattern: string): string[] =>
  pattern
    .replaceAll("[.]", ".")
    .replace(/[\\"`^$*]/g, "")
    .toLowerCase()
    .split(".");

/** The pattern once for each of its alternatives, because one of them can miss while the others match. */
export function branchesOf(pattern: string): string[] {
  if (isOptional(pattern) || /\[(?!\.\])|\\[(|)Q]/.test(pattern)) return [pattern];
  const outermost = pattern.split(/\|(?![^(]*\))/);
  if (/\([^)]*\(/.test(pattern) || outermost.includes("")) return [pattern];
  if (outermost.length > 1) return outermost.flatMap(branchesOf);
  const branches = [...pattern.matchAll(/\((?:\?:)?([^()?]*\|[^()?]*)\)(?![*+?{])/g)].flatMap(
    ({ 0: group, 1: inner, index }) =>
      inner!.split("|").map((one) => pattern.slice(0, index) + one + pattern.slice(index + group.length)),
  );
  return branches.length > 0 ? branches : [pattern];
}

/** Makes a pattern match in every schema and table that it leaves out. */
export const anywhere = (pattern: string): string => `.*[.]${pattern.replace(/^\^/, "")}`;

const matchesName = (pattern: string, name: readonly string[]): boolean =>
  orElse(() => javaPattern(`(?i)${pattern}`, "pattern").test(name.join(".")), false);

/** The edit that a pattern needs if it has a shell's or SQL's wildcards, or lacks its first parts. */
function repairOf(pattern: string, name: readonly string[]): string | null {
  const plain = pattern.replace(/(?<=^|(?<!\\)\w)\*|%/g, ".*");
  const wildcards = plain === pattern ? [] : [`change ${pattern.includes("%") ? "%" : "*"} to .*`];
  if (plain !== pattern && matchesName(plain, name)) return wildcards.join();
  return matchesName(anywhere(plain), name) ? [...wildcards, "start it with .*[.]"].join(" and ") : null;
}

/**
 * What to do about a pattern that nearly matches. It is an edit, because a replacement that names one table
 * would expose the others that a wildcard or an alternative is meant for.
 */
export function correctionOf(pattern: string, name: readonly string[]): string {
  if (/[\s;]/.test(pattern)) return "separate its entries with commas";
  const pairs = partsOf(pattern)
    .reverse()
    .map((part, at) => [part, name.at(-1 - at)] as const);
  const [written, meant] = pairs.find(([part, other]) => part !== other?.toLowerCase()) ?? [];
  const repair = repairOf(pattern, name);
  if (repair !== null || !written || !meant) return repair ?? `make it match ${name.join(".")}`;
  // Other columns may have the word too.
  const isWord = meant === name[2] && wordsOf(meant).includes(written);
  return `change ${written} to ${isWord ? `[^.]*${written}[^.]*` : meant}`;
}

/**
 * Whether a pattern seems meant for the table or column with this qualified name: it lacks the first parts,
 * misspells one, has only one word of a column's name, or is no regular expression but a list or a glob.
 * `owners` are the schemas or tables that exist, which it may name on purpose.
 */
export function nearlyMatches(
  pattern: string,
  matches: (name: string) => boolean,
  name: readonly string[],
  owners: () => readonly string[],
): boolean {
  if (isOptional(pattern)) return false;
  if (name.some((_part, at) => matches(name.slice(at).join(".")))) return true;
  const entries = pattern.split(/[\s;]+/);
  const isNear = (entry: string): boolean =>
    entry !== "" && nearlyMatches(entry, (each) => matchesName(entry, [each]), name, owners);
  if (entries.length > 1 && entries.some(isNear)) return true;
  if (/[*%]/.test(pattern) && repairOf(pattern, name) !== null) return true;
  const parts = partsOf(pattern);
  const last = parts.pop()!;
  const isColumnWord = name.length === 3 && wordsOf(name[2]!).includes(last);
  if (!isColumnWord && !resembles(last, name.at(-1)!)) return false;
  if (matches(name.with(-1, last).join("."))) return true;
  const isOwner = (owner: string): boolean => owner.toLowerCase() === parts.join(".");
  return !hasWildcard(pattern) && (isOwner(name.at(-2) ?? "") || !owners().some(isOwner));
}
