// Polls costly figures for the rows in view, or for all rows of a table that is sorted by one.
import { useEffect, useState } from "react";
import type { Reading } from "../../server/source.ts";
import { usePolled } from "../api/polling.ts";

const shownMax = 300;
const scrollPauseMs = 120;

/** The names in view, once scrolling has paused. */
export function useShown(): [string[], (names: string[]) => void] {
  const [latest, setLatest] = useState<string[]>([]);
  const [settled, setSettled] = useState(latest);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(latest.slice(0, shownMax).sort()), scrollPauseMs);
    return () => clearTimeout(timer);
  }, [latest]);
  return [settled, setLatest];
}

/**
 * By name; without `names`, of all rows. These cells do not show their age, so figures that are out of date
 * are left out.
 */
export function useFigures<T>(
  key: string,
  names: string[] | undefined,
  call: (request: { json: { names?: string[] | undefined } }) => Promise<{ json(): Promise<Reading<T[]>> }>,
  nameOf: (row: T) => string,
): ReadonlyMap<string, T> {
  const options = { isEnabled: names?.length !== 0, keepsPrevious: true };
  const { data, error } = usePolled([key, names], () => call({ json: { names } }), options);
  return new Map(error === null && data?.problem === null ? data.data.map((row) => [nameOf(row), row]) : []);
}
