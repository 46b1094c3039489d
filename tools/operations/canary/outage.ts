// core: an outage that is caused on purpose: which broker fails, and the gap that it leaves in the writes.

/** The broker that fails, and the replicas of the partition, with the leader first. */
export function placeFor(
  kind: "leader" | "controller" | "follower",
  controller: number,
  brokers: readonly number[],
): { victim: number; replicas: number[] } {
  const [first, ...others] = brokers.filter((id) => id !== controller);
  if (first === undefined || others[0] === undefined) {
    throw new Error(`${kind}: brokers ${brokers.join(", ")} with controller ${controller} are too few`);
  }
  if (kind === "controller") {
    return { victim: controller, replicas: [controller, first, ...others] };
  }
  return { victim: kind === "follower" ? others[0] : first, replicas: [first, ...others, controller] };
}

/** The longest time between two acknowledgements. */
export class Gaps {
  #lastMs: number;
  #longestMs = 0;
  #acknowledged = 0;

  constructor(nowMs: number) {
    this.#lastMs = nowMs;
  }

  /** Number of acknowledgements so far. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** Longest time between two acknowledgements since `begin`, without the time since the last one. */
  get longestMs(): number {
    return this.#longestMs;
  }

  /** Starts a new measurement. The current gap counts from its last acknowledgement. */
  begin(): void {
    this.#longestMs = 0;
  }

  acknowledge(nowMs: number): void {
    this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    this.#acknowledged++;
  }
}
