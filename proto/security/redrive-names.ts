// core: the resources in which `ottla group redrive` keeps a group's progress. ACLs apply to whole topics,
// so each group has its own. Its name starts with one underscore, because mirrors skip those with two.
import { topicNameLengthMax } from "../topic-name.ts";

/** Where release 0.5 keeps the progress of all groups. */
export const sharedRedriveTopic = "_ottla_redrives";

const encoder = new TextEncoder();

/**
 * Dots are escaped too, because Kafka refuses names that differ only in dots and underscores. A prefix of a
 * group gives a prefix of its topic.
 */
export function redriveTopicOf(groupId: string): string {
  const escaped = groupId.replace(/[^A-Za-z0-9-]+/g, (text) =>
    Array.from(encoder.encode(text), (byte) => `_${byte.toString(16).padStart(2, "0")}`).join(""),
  );
  return `${sharedRedriveTopic}-${escaped}`.slice(0, topicNameLengthMax);
}

export function isRedriveTopic(name: string): boolean {
  return name === sharedRedriveTopic || name.startsWith(redriveTopicOf(""));
}

export function redriveTransactionalId(groupId: string): string {
  return `ottla-redrive-${groupId}`;
}
