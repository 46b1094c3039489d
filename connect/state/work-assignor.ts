// core: assigns connectors and tasks to the workers of a group, incrementally. Work keeps running during a
// rebalance. What has to move is revoked first, and assigned in the next round, once its worker has stopped
// it.

export interface WorkerMember {
  readonly memberId: string;
  /** Stays the same across restarts of the worker. */
  readonly workerId: string;
  /** The connectors and tasks that it runs. */
  readonly owned: readonly string[];
}

export interface WorkAssignment {
  readonly memberId: string;
  readonly work: readonly string[];
  /** What the worker has to stop before it rejoins. */
  readonly revoked: readonly string[];
}

export interface WorkRound {
  readonly assignments: readonly WorkAssignment[];
  /** The time until the work of departed workers is reassigned, or 0 if there is none. */
  readonly delayMs: number;
}

const isTask = (work: string): boolean => work.startsWith("task:");

export class WorkAssignor {
  readonly #maxDelayMs: number;
  /** The last round's assignment, by worker id. */
  #last: ReadonlyMap<string, readonly string[]> = new Map();
  /** Work that waits for its departed worker to return. */
  readonly #held = new Map<string, { readonly workerId: string; readonly untilMs: number }>();

  /** `maxDelayMs` is how long work waits for its worker to return. */
  constructor(maxDelayMs: number) {
    this.#maxDelayMs = maxDelayMs;
  }

  assign(work: readonly string[], members: readonly WorkerMember[], nowMs: number): WorkRound {
    const wanted = new Set(work);
    const owners = new Map<string, string[]>();
    for (const { memberId, owned } of members) {
      for (const item of owned) owners.set(item, [...(owners.get(item) ?? []), memberId]);
    }
    this.#holdLost(members, owners, wanted, nowMs);
    const assigned = new Map(members.map(({ memberId }): [string, string[]] => [memberId, []]));
    // Work that two workers report is revoked from both, and assigned in the next round.
    for (const [item, [owner, another]] of owners) {
      if (wanted.has(item) && another === undefined) assigned.get(owner!)!.push(item);
    }
    const isFree = (item: string): boolean => !owners.has(item) && !this.#held.has(item);
    for (const kind of [false, true]) {
      const ofKind = [...wanted].filter((item) => isTask(item) === kind);
      const returned = this.#restore(ofKind, members, assigned);
      if (this.#held.size === 0) revokeExcess(ofKind.length, members, assigned, kind);
      const free = ofKind.filter((item) => isFree(item) && !returned.has(item));
      assignFree(free, members, assigned, kind);
    }
    this.#last = new Map(members.map(({ memberId, workerId }) => [workerId, assigned.get(memberId)!]));
    const times = [...this.#held.values()].map(({ untilMs }) => untilMs - nowMs);
    return {
      delayMs: Math.max(0, ...times),
      assignments: members.map(({ memberId, owned }) => {
        const kept = new Set(assigned.get(memberId));
        return { memberId, work: [...kept], revoked: owned.filter((item) => !kept.has(item)) };
      }),
    };
  }

  #holdLost(
    members: readonly WorkerMember[],
    owners: ReadonlyMap<string, unknown>,
    wanted: ReadonlySet<string>,
    nowMs: number,
  ): void {
    const present = new Set(members.map(({ workerId }) => workerId));
    for (const [workerId, items] of this.#last) {
      if (present.has(workerId) || this.#maxDelayMs === 0) continue;
      for (const item of items) {
        if (!owners.has(item) && !this.#held.has(item)) {
          this.#held.set(item, { workerId, untilMs: nowMs + this.#maxDelayMs });
        }
      }
    }
    for (const [item, { untilMs }] of this.#held) {
      if (untilMs <= nowMs || !wanted.has(item) || owners.has(item)) this.#held.delete(item);
    }
  }

  /** A restarted worker gets its work back at once. */
  #restore(
    items: readonly string[],
    members: readonly WorkerMember[],
    assigned: ReadonlyMap<string, string[]>,
  ): Set<string> {
    const returned = new Set<string>();
    for (const item of items) {
      const member = members.find(({ workerId }) => workerId === this.#held.get(item)?.workerId);
      if (member === undefined) continue;
      assigned.get(member.memberId)!.push(item);
      this.#held.delete(item);
      returned.add(item);
    }
    return returned;
  }
}

const countOf = (items: readonly string[], kind: boolean): number =>
  items.filter((item) => isTask(item) === kind).length;

/** Revokes whatever exceeds an equal share. */
function revokeExcess(
  total: number,
  members: readonly WorkerMember[],
  assigned: ReadonlyMap<string, string[]>,
  kind: boolean,
): void {
  const share = Math.floor(total / members.length);
  let larger = total % members.length;
  const byLoad = sortedBy(members, ({ memberId }) => -countOf(assigned.get(memberId)!, kind));
  for (const { memberId } of byLoad) {
    const items = assigned.get(memberId)!;
    const most = share + (larger > 0 ? 1 : 0);
    larger--;
    for (let left = countOf(items, kind) - most; left > 0; left--) {
      const last = items.findLastIndex((item) => isTask(item) === kind);
      items.splice(last, 1);
    }
  }
}

/** Assigns to the least loaded members, in the order of their ids. */
function assignFree(
  free: readonly string[],
  members: readonly WorkerMember[],
  assigned: ReadonlyMap<string, string[]>,
  kind: boolean,
): void {
  const sorted = sortedBy(members, ({ memberId }) => memberId);
  for (const item of [...free].sort()) {
    const [least] = sortedBy(sorted, ({ memberId }) => countOf(assigned.get(memberId)!, kind));
    assigned.get(least!.memberId)!.push(item);
  }
}

function sortedBy<T>(items: readonly T[], rank: (item: T) => number | string): T[] {
  return [...items].sort((one, other) => {
    const first = rank(one);
    const second = rank(other);
    return first < second ? -1 : first > second ? 1 : 0;
  });
}
