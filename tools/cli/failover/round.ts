// Plans one round of `ottla failover`: which broker fails, and where the partition's replicas are.
import { placeFor } from "../../operations/canary/outage.ts";
import { UsageError } from "../usage-error.ts";

export type BrokerChoice = "leader" | "controller" | "follower" | "random" | number;
export type KillChoice = BrokerChoice | "consumer";

export interface FailoverPlan {
  readonly victim: number;
  /** Replicas of the partition, the leader first. */
  readonly replicas: readonly number[];
}

const replicasMax = 3;

/** Throws UsageError if the text is neither a role nor a broker id. */
export function killChoice(text: string): KillChoice {
  if (text === "leader" || text === "controller" || text === "follower" || text === "random") return text;
  if (text === "consumer") return text;
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new UsageError(
    `--kill is "${text}"; it should be leader, controller, follower, random, consumer or a broker's id`,
  );
}

export function checkBrokerCount(count: number): void {
  if (count < replicasMax)
    throw new UsageError(`the cluster has ${count} broker(s); failover needs at least ${replicasMax}`);
}

/** `random` returns numbers in [0, 1). */
export function planFailover(
  choice: BrokerChoice,
  controller: number,
  brokers: readonly number[],
  random: () => number,
): FailoverPlan {
  checkBrokerCount(brokers.length);
  if (choice !== "random" && typeof choice !== "number") {
    const { victim, replicas } = placeFor(choice, controller, brokers);
    return { victim, replicas: replicas.slice(0, replicasMax) };
  }
  const drawn = (list: readonly number[]): number => list[Math.floor(random() * list.length)]!;
  const victim = choice === "random" ? drawn(brokers) : choice;
  if (!brokers.includes(victim))
    throw new UsageError(`--kill ${victim}: there is no such broker; the brokers are ${brokers.join(", ")}`);
  // A broker chosen by id leads the partition. With "random" any replica can lead.
  const leader = choice === "random" ? drawn(brokers) : victim;
  const others = brokers.filter((id) => id !== leader && id !== victim);
  const rest = victim === leader ? others : [victim, ...others];
  return { victim, replicas: [leader, ...rest].slice(0, replicasMax) };
}
