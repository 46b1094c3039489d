// test: situations that chance alone rarely reaches. A seed can name one with its second word.
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";

/**
 * purges: tombstones and markers expire while no mirror runs. restores: the source is truncated.
 * overtakes: the source deletes its records up to just beyond the copy's end.
 */
const focuses = ["purges", "restores", "overtakes"] as const;
export type Focus = (typeof focuses)[number] | null;

export function focusOf(seed: string | number): Focus {
  const named = focuses.find((one) => String(seed).split("-")[1] === one);
  const random = new SeededRandom(seed).fork("focus");
  return named ?? (random.chance(0.2) ? "purges" : random.chance(0.1) ? "overtakes" : null);
}
