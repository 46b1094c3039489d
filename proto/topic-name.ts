// core: Kafka's rules for the name of a topic.

export const topicNameLengthMax = 249;

/** Checks only the characters and the length, which is enough to look a topic up. */
export const topicNamePattern: RegExp = new RegExp(`^[\\w.-]{1,${topicNameLengthMax}}$`);

/** Why a topic cannot have this name; null if it can. */
export function topicNameProblem(name: string): string | null {
  if (name === "") return "it is empty";
  if (name === "." || name === "..") return 'it must not be "." or ".."';
  if (name.length > topicNameLengthMax)
    return `it has ${name.length} characters, and can have at most ${topicNameLengthMax}`;
  if (!topicNamePattern.test(name)) return "it can contain only ASCII letters, digits, '.', '_' and '-'";
  return null;
}

export function isTopicName(name: string): boolean {
  return topicNameProblem(name) === null;
}
