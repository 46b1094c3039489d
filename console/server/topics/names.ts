// adapter: the names that the topics and groups routes accept.
import { refuse, type Shape } from "../input.ts";

/** More rows than the tallest window shows. */
export const shownMax = 300;

export const topicName: Shape<string> = (value, place) =>
  typeof value === "string" && /^[\w.-]{1,249}$/.test(value)
    ? value
    : refuse(place, "1 to 249 letters, digits, dots, underscores or hyphens");

/** Viewers who see the same rows share a source. */
export const keyOf = (names: readonly string[]): string => JSON.stringify([...new Set(names)].sort());
