// core: which topics the members of a consumer group subscribe to, and which of them exist.
import type { Uuid } from "../../../base/uuid.ts";
import { findTopic, type MetadataImage } from "../../metadata/image.ts";
import type { ConsumerGroupImage, ConsumerMember, SubscribedTopic } from "../state/group-image.ts";

type MemberSubscription = Pick<ConsumerMember, "subscribedTopicNames" | "subscribedTopicRegex">;

/** The topic names that one member subscribes to, including the matches of its regular expression. */
export function topicNamesOf(
  member: MemberSubscription,
  regexes: ConsumerGroupImage["regexes"],
): readonly string[] {
  const { subscribedTopicNames: names, subscribedTopicRegex: regex } = member;
  const matched = regex === null ? undefined : regexes.get(regex)?.topics;
  if (matched === undefined || matched.length === 0) return names;
  return names.length === 0 ? matched : [...new Set([...names, ...matched])].sort();
}

/** The subscribed names of all members. */
export function allTopicNames(group: Pick<ConsumerGroupImage, "members" | "regexes">): ReadonlySet<string> {
  const lists = new Set<readonly string[]>();
  for (const { subscribedTopicNames, subscribedTopicRegex: regex } of group.members.values()) {
    lists.add(subscribedTopicNames);
    if (regex !== null) lists.add(group.regexes.get(regex)?.topics ?? []);
  }
  const names = new Set<string>();
  for (const list of lists) for (const name of list) names.add(name);
  return names;
}

/**
 * Sorts the names and removes duplicates. If the first member has the same names, returns its list instead:
 * most groups have a single subscription, and `allTopicNames` visits a shared list only once.
 */
export function normalizeNames(
  names: readonly string[],
  { members }: Pick<ConsumerGroupImage, "members">,
): readonly string[] {
  const sorted = [...new Set(names)].sort();
  const [first] = members.values();
  if (first === undefined || !equalNames(sorted, first.subscribedTopicNames)) return sorted;
  return first.subscribedTopicNames;
}

/** Both lists are sorted. */
export function equalNames(one: readonly string[], other: readonly string[]): boolean {
  return one === other || (one.length === other.length && one.every((name, index) => name === other[index]));
}

export function isSubscribed(group: ConsumerGroupImage, topic: string): boolean {
  for (const { subscribedTopicNames, subscribedTopicRegex: regex } of group.members.values()) {
    if (subscribedTopicNames.includes(topic)) return true;
    if (regex !== null && group.regexes.get(regex)?.topics.includes(topic) === true) return true;
  }
  return false;
}

/** The topics among `names` that exist, sorted by name. */
export function existingTopics(
  names: Iterable<string>,
  image: MetadataImage,
): ReadonlyMap<string, SubscribedTopic> {
  const found = new Map<string, SubscribedTopic>();
  for (const name of [...names].sort()) {
    const topic = findTopic(image, name);
    if (topic !== undefined) found.set(name, { topicId: topic.topicId, partitions: topic.partitions.length });
  }
  return found;
}

export function sameTopics(
  one: ReadonlyMap<string, SubscribedTopic>,
  other: ReadonlyMap<string, SubscribedTopic>,
): boolean {
  if (one === other) return true;
  if (one.size !== other.size) return false;
  for (const [name, { topicId, partitions }] of one) {
    const same = other.get(name);
    if (same?.topicId !== topicId || same.partitions !== partitions) return false;
  }
  return true;
}

interface UnchangedTopics {
  readonly epoch: number;
  readonly imageTopics: MetadataImage["topics"];
}

/**
 * Caches, per set of topics, the epoch and metadata at the last check that found no change. Changing the
 * subscribed names raises the epoch.
 */
const unchangedTopics = new WeakMap<ConsumerGroupImage["topics"], UnchangedTopics>();

/**
 * Whether subscribed topics were created, deleted or extended since the epoch was last raised. Costs nothing
 * while no topic of the cluster changes.
 */
export function areTopicsChanged(group: ConsumerGroupImage, image: MetadataImage): boolean {
  const { topics, epoch } = group;
  const last = unchangedTopics.get(topics);
  if (last?.epoch === epoch && last.imageTopics === image.topics) return false;
  let existing = 0;
  for (const name of allTopicNames(group)) {
    const topic = findTopic(image, name);
    if (topic === undefined) continue;
    existing += 1;
    const known = topics.get(name);
    if (known?.topicId !== topic.topicId || known.partitions !== topic.partitions.length) return true;
  }
  if (existing !== topics.size) return true;
  // Groups without topics may share one empty map.
  if (topics.size > 0) unchangedTopics.set(topics, { epoch, imageTopics: image.topics });
  return false;
}

export function topicIdsOf(
  names: readonly string[],
  topics: ReadonlyMap<string, SubscribedTopic>,
): readonly Uuid[] {
  const topicIds: Uuid[] = [];
  for (const name of names) {
    const topic = topics.get(name);
    if (topic !== undefined) topicIds.push(topic.topicId);
  }
  return topicIds;
}
