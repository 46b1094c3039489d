// Reads a source for a page that combines several. It waits only briefly and never rejects, so one
// silent or denied origin neither delays nor blanks the others.
import { pause } from "../../../../base/real/pause.ts";
import { type Problem, problemOf } from "../problem.ts";
import type { Source } from "../source.ts";

export interface Peek<T> {
  /** Undefined until the origin has answered. */
  readonly data: T | undefined;
  readonly ageMs: number;
  readonly problem: Problem | null;
}

const waitMs = 250;
const lastPeeks = new WeakMap<object, Omit<Peek<unknown>, "ageMs"> & { readonly atMs: number }>();

export async function peek<T>(source: Source<T>): Promise<Peek<T>> {
  const reading = source.read().then(
    ({ data, ageMs, problem }) => lastPeeks.set(source, { data, problem, atMs: performance.now() - ageMs }),
    (error) => lastPeeks.set(source, { data: undefined, problem: problemOf(error), atMs: performance.now() }),
  );
  await Promise.race([reading, pause(waitMs)]);
  const last = lastPeeks.get(source);
  if (last === undefined) return { data: undefined, ageMs: 0, problem: null };
  return { data: last.data as T | undefined, ageMs: performance.now() - last.atMs, problem: last.problem };
}

/** The data, unless it has failed or is too old to pass for the present. */
export function current<T>({ data, ageMs, problem }: Peek<T>, ageMaxMs = 6_000): T | undefined {
  return problem === null && ageMs <= ageMaxMs ? data : undefined;
}

/** The sources for `keys`. Those of other keys are dropped, which bounds `kept`. */
export function sourcesFor<Key, T>(
  kept: Map<Key, Source<T>>,
  keys: readonly Key[],
  create: (key: Key) => Source<T>,
): Source<T>[] {
  for (const key of kept.keys()) if (!keys.includes(key)) kept.delete(key);
  for (const key of keys) if (!kept.has(key)) kept.set(key, create(key));
  return keys.map((key) => kept.get(key)!);
}
