// test: the share groups of a run, drawn from its seed.
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { takesPart } from "../subjects.ts";

export const jobsTopic = "jobs";
/** The brokers write to this one, and `run` to `jobs-dlq`. */
export const lettersTopic = "dlq.jobs";

export interface QueueGroupPlan {
  readonly groupId: string;
  /** "run": a handler that sometimes throws. "loop": a loop that accepts, releases and rejects. */
  readonly style: "run" | "loop";
  readonly workers: number;
  readonly lockMs: number;
  readonly attemptsMax: number;
  readonly windowRecords: number;
  /** Fetches are rounded up to whole batches, as Java's are by default. */
  readonly roundsUp: boolean;
  /** The longest delay of a retry, a postponed job or a release. */
  readonly delayMs: number;
}

export interface QueuePlan {
  readonly partitions: number;
  readonly hasTransactions: boolean;
  /** Records are deleted whether or not they are finished. */
  readonly deletesRecords: boolean;
  readonly groups: readonly QueueGroupPlan[];
  /** Broker settings. */
  readonly settings: Readonly<Record<string, string>>;
}

export function queuePlanOf(seed: string): QueuePlan | null {
  if (!takesPart(seed, "queues", false)) return null;
  const random = new SeededRandom(seed).fork("queues");
  const draw = (index: number): QueueGroupPlan => ({
    groupId: `queue-${index}`,
    style: random.pick(["run", "loop"]),
    workers: 2 + random.below(3),
    lockMs: random.pick([1_000, 3_000]),
    attemptsMax: random.pick([2, 5, 10]),
    windowRecords: random.pick([100, 100_000]),
    roundsUp: random.chance(0.3),
    delayMs: random.fork(`delay ${index}`).pick([0, 1_500, 4_000]),
  });
  // A delayed record holds up a narrow window for as long as it waits.
  const groupOf = (index: number): QueueGroupPlan => {
    const group = draw(index);
    return group.windowRecords > 100 ? group : { ...group, delayMs: Math.min(group.delayMs, 200) };
  };
  return {
    partitions: random.pick([1, 1, 2, 4]),
    hasTransactions: random.chance(0.4),
    deletesRecords: random.chance(0.2),
    groups: random.chance(0.3) ? [groupOf(0), groupOf(1)] : [groupOf(0)],
    settings: {
      "offsets.topic.num.partitions": String(1 + random.below(3)),
      "offsets.topic.segment.bytes": "16384",
      "transaction.state.log.num.partitions": "1",
      "group.share.session.timeout.ms": "2000",
      "log.cleaner.enable": String(random.chance(0.5)),
      "log.cleaner.backoff.ms": "300",
      // In the small budget, a few windows use up the memory of share groups.
      "ottla.memory.budget.bytes": String(random.pick([2 ** 19, 2 ** 28, 2 ** 28])),
    },
  };
}
