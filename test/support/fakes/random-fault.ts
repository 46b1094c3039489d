// test: random faults for the requests to a fake cluster.
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { Fault } from "./fake-cluster.ts";

/** Four of the `kinds` equally likely outcomes are network faults; the others are one of `codes`. */
export function randomFault(
  random: SeededRandom,
  codes: readonly number[],
  delayMaxMs: number,
  kinds = 5,
): Fault {
  const draw = random.uint32() % kinds;
  if (draw === 0) return { kind: "cutBefore" };
  if (draw === 1) return { kind: "cutAfter" };
  if (draw === 2) return { kind: "delay", ms: random.uint32() % delayMaxMs };
  if (draw === 3) return { kind: "silence", carriedOut: random.float() < 0.5 };
  return { kind: "code", code: codes[random.uint32() % codes.length]! };
}
