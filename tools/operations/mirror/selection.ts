// core: what a mirror copies.
import { isRedriveTopic, sharedRedriveTopic } from "../../../proto/security/redrive-names.ts";

/** Each pattern is a name, or a regular expression for whole names. No `topics` or `groups` means all. */
export interface Selection {
  readonly topics: readonly string[];
  readonly excludeTopics: readonly string[];
  readonly groups: readonly string[];
  readonly excludeGroups: readonly string[];
  /** Those whose ACLs are copied; none means all. Missing in what release 0.5 has stored. */
  readonly transactionalIds?: readonly string[];
  readonly excludeSettings: readonly string[];
  readonly acls: boolean;
  /** -1: the target's default. */
  readonly replicationFactor: number;
}

export const everything: Selection = {
  topics: [],
  excludeTopics: [],
  groups: [],
  excludeGroups: [],
  excludeSettings: [],
  acls: true,
  replicationFactor: -1,
};

export const schemasTopic = "_schemas";

const isExpression = (pattern: string): boolean => /[^\w.-]/.test(pattern);

/** Throws SyntaxError. In a plain name, a dot is only a dot. */
export function matcher(patterns: readonly string[]): (name: string) => boolean {
  const names = new Set(patterns);
  const expressions = patterns.filter(isExpression).map((one) => new RegExp(`^(?:${one})$`));
  return (name) => names.has(name) || expressions.some((one) => one.test(name));
}

/** One alternative of a pattern. */
interface Branch {
  /** What all its matches start with. */
  readonly stem: string;
  /** True if it matches only the stem. */
  readonly isExact: boolean;
  /** The class, such as [a-m], of the character that must follow the stem. */
  readonly next?: RegExp | undefined;
  /** Null unless a match stays one whatever is appended. */
  readonly openEnded: RegExp | null;
}

function branchesOf(pattern: string): Branch[] {
  if (!isExpression(pattern)) return [{ stem: pattern, isExact: true, openEnded: null }];
  const branches: string[][] = [[]];
  let depth = 0;
  for (const token of pattern.match(/\\.|\[(?:\\.|[^\]\\])*\]|./gs)!) {
    depth += Number(token === "(") - Number(token === ")");
    if (depth < 0) return [{ stem: "", isExact: false, openEnded: null }];
    if (token === "|" && depth === 0) branches.push([]);
    else branches.at(-1)!.push(token);
  }
  return branches.map((all) => {
    const tokens = all.slice(all[0] === "^" ? 1 : 0, all.at(-1) === "$" ? -1 : undefined);
    const text = tokens.join("");
    const isOptional = (at: number): boolean => /^[?*{]/.test(tokens[at + 1] ?? "");
    const end = tokens.findIndex((token, at) => !/^(?:[\w:/@ -]|\\\W)$/.test(token) || isOptional(at));
    const stem = (end < 0 ? tokens : tokens.slice(0, end)).map((token) => token.at(-1)).join("");
    const dependsOnContext = /\(\?[^:]|\$|\\[bBk\d]/.test(text);
    const isOpen = tokens.at(-2) === "." && /^[*+]$/.test(tokens.at(-1)!) && !dependsOnContext;
    const next = tokens[end]?.startsWith("[") && !isOptional(end) ? new RegExp(tokens[end]) : undefined;
    return { stem, next, isExact: end < 0, openEnded: isOpen ? new RegExp(`^${text}$`) : null };
  });
}

/** The names that patterns select, including those that do not exist yet. No `included` means all. */
export class NameSet {
  readonly has: (name: string) => boolean;
  /** The names and prefixes that the included patterns spell out. */
  readonly stems: readonly string[];
  readonly #included: readonly Branch[];
  readonly #excluded: readonly Branch[];

  constructor(included: readonly string[], excluded: readonly string[]) {
    const isIncluded = matcher(included);
    const isExcluded = matcher(excluded);
    this.has = (name) => (included.length === 0 || isIncluded(name)) && !isExcluded(name);
    this.#included = (included.length === 0 ? [".*"] : included).flatMap(branchesOf);
    this.#excluded = excluded.flatMap(branchesOf);
    this.stems = this.#included.map(({ stem }) => stem);
  }

  /** Whether one of the `stems` stands for more than the name itself. */
  isPrefix(stem: string): boolean {
    return this.#included.some((branch) => branch.stem === stem && !branch.isExact);
  }

  /** Whether it has every name with this prefix. False if the expressions are too intricate to tell. */
  hasAll(prefix: string): boolean {
    return matchesAll(this.#included, prefix) && !mayMatchSome(this.#excluded, prefix);
  }

  /** Whether it has a name with this prefix. True if the expressions are too intricate to tell. */
  mayHaveSome(prefix: string): boolean {
    return mayMatchSome(this.#included, prefix) && !matchesAll(this.#excluded, prefix);
  }
}

function matchesAll(branches: readonly Branch[], prefix: string): boolean {
  return branches.some(({ openEnded }) => openEnded?.test(prefix));
}

function mayMatchSome(branches: readonly Branch[], prefix: string): boolean {
  return branches.some(
    ({ stem, next, isExact }) =>
      stem.startsWith(prefix) ||
      (!isExact && prefix.startsWith(stem) && (next?.test(prefix[stem.length]!) ?? true)),
  );
}

/** Why a topic is copied only if it is named exactly; null for most topics. */
export function whyOnlyByName(name: string): string | null {
  if (name.startsWith("__")) return "it is internal";
  return /(connect|debezium).*[-_.]configs?$/.test(name)
    ? "Connect's configurations may hold passwords"
    : null;
}

export function topicFilter({ topics, excludeTopics }: Selection): (name: string) => boolean {
  const isIncluded = matcher(topics);
  const isExcluded = matcher(excludeTopics);
  return (name) => {
    if (isExcluded(name)) return false;
    if (whyOnlyByName(name) !== null) return topics.includes(name);
    // The one name stands for the progress of all groups, wherever that is kept.
    if (isRedriveTopic(name) && topics.includes(sharedRedriveTopic)) return true;
    // Records are unreadable without their schemas.
    return topics.length === 0 || name === schemasTopic || isIncluded(name);
  };
}

export function groupFilter({ groups, excludeGroups }: Selection): (name: string) => boolean {
  const isIncluded = matcher(groups);
  const isExcluded = matcher(excludeGroups);
  return (name) => name !== "" && (groups.length === 0 || isIncluded(name)) && !isExcluded(name);
}

/** The topics that the patterns name, or all if there are none. Throws if a pattern finds nothing. */
export function named<Topic extends { readonly name: string }>(
  topics: readonly Topic[],
  patterns: readonly string[],
  kind: string,
): Topic[] {
  const names = topics.map(({ name }) => name);
  const unused = patterns.find((pattern) => !names.some(matcher([pattern])));
  if (unused !== undefined || topics.length === 0)
    throw new Error(
      `no topic ${unused === undefined ? "" : `"${unused}" `}is ${kind}; see \`ottla mirror describe\``,
    );
  const isNamed = matcher(patterns);
  return topics.filter(({ name }) => patterns.length === 0 || isNamed(name));
}
