// core: suggestions for misspelt names.
import { distance } from "fastest-levenshtein";

/** The Levenshtein distance: the number of letters to insert, remove or change. */
export const editDistance: (one: string, other: string) => number = distance;

/** Returns the most similar known name, or null if more than half of the letters differ from each. */
export function nearestName(wrong: string, known: readonly string[]): string | null {
  let best: string | null = null;
  let least = Math.floor(wrong.length / 2) + 1;
  for (const name of known) {
    if (Math.abs(name.length - wrong.length) >= least) continue;
    const edits = editDistance(wrong, name);
    if (edits < least) {
      best = name;
      least = edits;
    }
  }
  return best;
}
