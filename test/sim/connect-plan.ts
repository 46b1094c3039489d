// test: the plan of the Connect workers in `connect-` runs.
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { aimOf } from "./subjects.ts";

export interface ConnectPlan {
  readonly workers: number;
  /** The number of source partitions. */
  readonly parts: number;
  readonly partitions: number;
  readonly tasks: number;
  readonly isExactlyOnce: boolean;
  /** The source is running before the faults begin. Otherwise they often keep it from starting at all. */
  readonly startsEarly: boolean;
  /** The share of random crashes, stalls and stops that workers are spared. With 0, they mostly rebalance. */
  readonly calmness: number;
  /** How often the external system fails. */
  readonly failures: number;
  /** How often a user changes the configuration. */
  readonly changes: number;
  /** Broker settings. */
  readonly settings: Readonly<Record<string, string>>;
}

export function connectPlanOf(seed: string): ConnectPlan | null {
  if (aimOf(seed) !== "connect") return null;
  const random = new SeededRandom(seed).fork("connecting");
  return {
    workers: 1 + random.below(3),
    parts: 1 + random.below(4),
    partitions: 1 + random.below(3),
    tasks: 1 + random.below(3),
    isExactlyOnce: random.chance(0.6),
    startsEarly: random.fork("start").chance(0.75),
    calmness: random.fork("calmness").pick([0, 0.5, 0.8]),
    failures: random.pick([0, 0.05, 0.2]),
    changes: random.pick([0, 0, 0.01]),
    settings: {
      "transaction.state.log.num.partitions": String(1 + random.below(3)),
      "offsets.topic.num.partitions": String(1 + random.below(3)),
      "group.initial.rebalance.delay.ms": "100",
      "group.min.session.timeout.ms": "1000",
    },
  };
}
