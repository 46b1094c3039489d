// core: what a mirror copies.

/** Each pattern is a name, or a regular expression for whole names. No `topics` or `groups` means all. */
export interface Selection {
  readonly topics: readonly string[];
  readonly excludeTopics: readonly string[];
  readonly groups: readonly string[];
  readonly excludeGroups: readonly string[];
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

/** Throws SyntaxError. In a plain name, a dot is only a dot. */
export function matcher(patterns: readonly string[]): (name: string) => boolean {
  const names = new Set(patterns);
  const expressions = patterns.filter((one) => /[^\w.-]/.test(one)).map((one) => new RegExp(`^(?:${one})$`));
  return (name) => names.has(name) || expressions.some((one) => one.test(name));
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
