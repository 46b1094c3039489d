// core: subscriptions by regular expression. The syntax is RE2's, as in Kafka: the time of a match is
// proportional to the length of the name, whatever the expression. The whole name has to match. Internal
// topics match only an expression that spells out their name. In Kafka they match any, so that a subscription
// to ".*" reads its own commits.
//
// Expressions are cached with their matches, so only newly created topics need to be matched. The
// cache never changes a result.
import { RE2JS, RE2JSException } from "re2js";
import { limits } from "../../../base/limits.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { MetadataImage } from "../../metadata/image.ts";
import { isInternalTopic } from "../../metadata/internal-topics.ts";
import type { ConsumerGroupImage, ConsumerMember, GroupImage, ResolvedRegex } from "../state/group-image.ts";
import type { ConsumerContext, ConsumerDraft } from "./consumer-draft.ts";
import { expandedSize } from "./regex-size.ts";
import { equalNames } from "./subscriptions.ts";

type TopicIdsByName = MetadataImage["topicIdsByName"];

interface CachedRegex {
  /** Null between uses: with the states of its automaton, a compiled expression can take megabytes. */
  expression: RE2JS | null;
  /** The topics that `matched` was computed from. */
  topics: TopicIdsByName;
  /** Sorted. */
  matched: readonly string[];
  /** Whether topics that are not in `topics` match, as far as `pendingMatches` has found out. */
  readonly early: Map<string, boolean>;
}

const noTopics: TopicIdsByName = new Map();
/** The least recently used first. */
const cache = new Map<string, CachedRegex>();

/** Throws INVALID_REGULAR_EXPRESSION. */
export function checkRegex(regex: string): void {
  cachedRegex(regex);
}

/** Drops the expressions that none of `groups` uses. Each holds a list of all topics of its time. */
export function forgetUnusedRegexes(groups: Iterable<GroupImage>): void {
  if (cache.size === 0) return;
  const unused = new Set(cache.keys());
  for (const { consumer } of groups) for (const regex of consumer?.regexes.keys() ?? []) unused.delete(regex);
  for (const regex of unused) cache.delete(regex);
}

/** Returns the matching names, sorted. Throws INVALID_REGULAR_EXPRESSION. */
export function matchTopicNames(regex: string, topics: TopicIdsByName): readonly string[] {
  const cached = cachedRegex(regex);
  if (cached.topics === topics) return cached.matched;
  const existing = cached.matched.filter((name) => topics.has(name));
  const added: string[] = [];
  for (const name of topics.keys()) {
    if (cached.topics.has(name) || (isInternalTopic(name) && !regex.includes(name))) continue;
    if (cached.early.get(name) ?? matches(cached, regex, name)) added.push(name);
  }
  cached.early.clear();
  cached.expression = null;
  cached.topics = topics;
  if (added.length > 0) cached.matched = [...existing, ...added].sort();
  else if (existing.length < cached.matched.length) cached.matched = existing;
  return cached.matched;
}

/**
 * The work that `matchTopicNames` has yet to do, one step per topic. An expression can take a while for
 * each name, so a caller that may wait runs these first. None if the expression is invalid.
 */
export function pendingMatches(regex: string, topics: TopicIdsByName): (() => void)[] {
  let cached: CachedRegex;
  try {
    cached = cachedRegex(regex);
  } catch (error) {
    if (error instanceof BrokerError) return [];
    throw error;
  }
  if (cached.topics === topics) return [];
  const steps = [...topics.keys()]
    .filter((name) => !cached.topics.has(name) && !cached.early.has(name))
    .map((name) => () => void cached.early.set(name, matches(cached, regex, name)));
  return [...steps, () => void matchTopicNames(regex, topics)];
}

/** Above this size, building the states of an automaton can take longer than matching without one. */
const automatonProgramSizeMax = 1_000;

function matches(cached: CachedRegex, regex: string, name: string): boolean {
  const expression = (cached.expression ??= compileRegex(regex));
  const isLarge = expression.programSize() > automatonProgramSizeMax;
  return isLarge ? expression.matcher(name).matches() : expression.testExact(name);
}

function cachedRegex(regex: string): CachedRegex {
  const cached = cache.get(regex) ?? {
    expression: compileRegex(regex),
    topics: noTopics,
    matched: [],
    early: new Map(),
  };
  // Delete the entry first, so that it moves to the end.
  cache.delete(regex);
  cache.set(regex, cached);
  for (const oldest of cache.keys()) {
    if (cache.size <= limits.regexesCachedMax) break;
    cache.delete(oldest);
  }
  return cached;
}

function compileRegex(regex: string): RE2JS {
  if (regex.length > limits.regexCharactersMax) {
    const text = `it has ${regex.length} characters, and at most ${limits.regexCharactersMax} are allowed`;
    throw invalidRegex(regex, text);
  }
  // The compiler merges common prefixes, so the estimate can be too high.
  if (expandedSize(regex) > 5 * limits.regexProgramSizeMax)
    throw invalidRegex(regex, `its repetitions make it more than ${limits.regexProgramSizeMax} instructions`);
  let expression: RE2JS;
  try {
    expression = RE2JS.compile(regex);
  } catch (error) {
    if (error instanceof RE2JSException) throw invalidRegex(regex, error.message);
    throw error;
  }
  const size = expression.programSize();
  if (size > limits.regexProgramSizeMax) {
    const text = `it compiles to ${size} instructions, and at most ${limits.regexProgramSizeMax} are allowed`;
    throw invalidRegex(regex, text);
  }
  return expression;
}

function invalidRegex(regex: string, why: string): BrokerError {
  const shown = regex.length > 100 ? `${regex.slice(0, 100)}...` : regex;
  return new BrokerError(
    "INVALID_REGULAR_EXPRESSION",
    `the subscription has the regular expression '${shown}', which is not valid (RE2 syntax): ${why}`,
  );
}

// ---- The expressions of a group ----

/** Topics that are created in quick succession should cause one rebalance, not one each. */
const matchIntervalMs = 1_000;

/** Caches, per set of expressions, the cluster's topics at the last check that found no change. */
const unchangedRegexes = new WeakMap<ConsumerGroupImage["regexes"], TopicIdsByName>();

/** True if one of the group's expressions matches different topics than recorded, and an update is due. */
export function areRegexesChanged(
  group: ConsumerGroupImage,
  context: Pick<ConsumerContext, "image" | "now" | "settings" | "viewer">,
): boolean {
  const { regexes } = group;
  const { image, now, settings } = context;
  if (regexes.size === 0 || unchangedRegexes.get(regexes) === image.topicIdsByName) return false;
  let isDelayed = false;
  for (const [regex, known] of regexes) {
    if (equalNames(known.topics, visibleMatches(regex, group, context))) continue;
    if (!isRecent(known, now.wallMs)) return true;
    isDelayed = true;
  }
  // With an authorizer, the result also depends on the sender and the ACLs.
  if (!isDelayed && !settings.hasAuthorizer) unchangedRegexes.set(regexes, image.topicIdsByName);
  return false;
}

/**
 * Writes changed matches, and removes expressions that no member uses. Returns true if a member may get
 * topics that it did not have.
 */
export function updateRegexes(draft: ConsumerDraft, context: ConsumerContext): boolean {
  const { image, now } = context;
  const used = new Set<string>();
  for (const { subscribedTopicRegex } of draft.group.members.values()) {
    if (subscribedTopicRegex !== null) used.add(subscribedTopicRegex);
  }
  for (const regex of [...draft.group.regexes.keys()]) if (!used.has(regex)) draft.setRegex(regex, null);
  let hasNewTopics = false;
  for (const regex of used) {
    const known = draft.group.regexes.get(regex);
    const topics = visibleMatches(regex, draft.group, context);
    if (known !== undefined && (equalNames(known.topics, topics) || isRecent(known, now.wallMs))) continue;
    draft.setRegex(regex, { topics, version: image.end, resolvedAtMs: now.wallMs });
    const before = new Set(known?.topics);
    if (known === undefined || topics.some((name) => !before.has(name))) hasNewTopics = true;
  }
  return hasNewTopics;
}

/**
 * With an authorizer, an expression matches only the topics that a member may describe. The member that
 * brings it into the group decides first, and then its subscriber with the lowest id: if every member did,
 * members with different rights would rebalance the group forever.
 */
function visibleMatches(
  regex: string,
  { regexes, members }: ConsumerGroupImage,
  { image, settings, viewer }: Pick<ConsumerContext, "image" | "settings" | "viewer">,
): readonly string[] {
  const known = regexes.get(regex);
  if (!settings.hasAuthorizer) return currentMatches(regex, known, image.topicIdsByName);
  if (viewer === undefined || members.get(viewer.memberId)?.subscribedTopicRegex !== regex)
    return known?.topics ?? [];
  const comesFirst = ({ memberId, subscribedTopicRegex }: ConsumerMember): boolean =>
    subscribedTopicRegex === regex && memberId < viewer.memberId;
  if (known !== undefined && members.values().some(comesFirst)) return known.topics;
  return currentMatches(regex, known, image.topicIdsByName).filter((name) => viewer.mayDescribe(name));
}

/**
 * An expression in the log may exceed the limits of this release. That must not stop the group's heartbeats.
 */
function currentMatches(
  regex: string,
  known: ResolvedRegex | undefined,
  topics: TopicIdsByName,
): readonly string[] {
  try {
    return matchTopicNames(regex, topics);
  } catch (error) {
    if (error instanceof BrokerError) return known?.topics ?? [];
    throw error;
  }
}

/** False if the clock was set back, so that updates continue. */
function isRecent({ resolvedAtMs }: ResolvedRegex, nowMs: number): boolean {
  return nowMs >= resolvedAtMs && nowMs - resolvedAtMs < matchIntervalMs;
}
