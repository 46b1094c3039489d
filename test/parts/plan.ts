// test: the order of the parts, and which of them fit into the remaining time.
import type { Part } from "./parts.ts";

/**
 * Parts that the change affects come first, then the others. Both lists begin one part later with each
 * `turn`, so that every part runs regularly even if there is little time.
 */
export function inOrder(parts: readonly Part[], changed: readonly string[], turn: number): Part[] {
  const first = parts.length === 0 ? 0 : turn % parts.length;
  const rotated = [...parts.slice(first), ...parts.slice(0, first)];
  const isTouched = ({ covers }: Part): boolean =>
    changed.some((path) => covers.some((prefix) => path.startsWith(prefix)));
  return [...rotated.filter(isTouched), ...rotated.filter((part) => !isTouched(part))];
}

/**
 * The parts that fit into `seconds` at their usual durations, in the given order. The choice does not depend
 * on the speed of the machine, so that every run of a commit plans the same parts.
 */
export function plan(ordered: readonly Part[], seconds: number): Part[] {
  const planned: Part[] = [];
  let secondsLeft = seconds;
  for (const part of ordered) {
    if (part.seconds > secondsLeft) continue;
    planned.push(part);
    secondsLeft -= part.seconds;
  }
  return planned;
}

/** `slowness`: how many times longer than usual this machine takes. */
export function fits(part: Part, secondsLeft: number, slowness: number): boolean {
  return part.seconds * slowness <= secondsLeft;
}
