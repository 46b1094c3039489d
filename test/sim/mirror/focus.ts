// test: situations that chance alone rarely reaches. A seed can name one with its second word.
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";

/** purges: tombstones and markers expire while no mirror runs. restores: the source is truncated. */
const focuses = ["purges", "restores"] as const;
export type Focus = (typeof focuses)[number] | null;

export function focusOf(seed: string | number): Focus {
  const named = focuses.find((one) => String(seed).split("-")[1] === one);
  return named ?? (new SeededRandom(seed).fork("focus").chance(0.2) ? "purges" : null);
}
