// The names that the topics and groups routes accept.
import { refuse, type Shape } from "../input.ts";

/** More rows than the tallest window shows. */
export const shownMax = 300;

export const topicName: Shape<string> = (value, place) =>
  typeof value === "string" && /^[\w.-]{1,249}$/.test(value)
    ? value
    : refuse(place, "1 to 249 letters, digits, dots, underscores or hyphens");

/** Viewers who see the same rows share a source. Without names, the key stands for all rows. */
export const keyOf = (names?: readonly string[]): string =>
  JSON.stringify(names ? [...new Set(names)].sort() : null);
