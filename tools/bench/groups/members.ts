// Which group member reads which partition, and since when, from the reports of the members; and the
// messages between a process with members and its parent. Reports of two members may arrive in any order, so
// a partition counts as read only while exactly one member has it and has delivered a record of it since.
import type { BenchConnection } from "../systems/bench-cluster.ts";

export class Ownership {
  /**
   * For each member and partition: when the member delivered the first record after the partition was
   * assigned; null if it has not yet.
   */
  readonly #held = new Map<string, Map<number, number | null>>();

  owned(member: string, partitions: readonly number[]): void {
    const held = this.#of(member);
    for (const partition of partitions) if (!held.has(partition)) held.set(partition, null);
  }

  gone(member: string, partitions: readonly number[]): void {
    const held = this.#of(member);
    for (const partition of partitions) held.delete(partition);
  }

  delivered(member: string, partitions: readonly number[], atMs: number): void {
    const held = this.#of(member);
    for (const partition of partitions) {
      // Ignores records of partitions that are not assigned to the member.
      if (held.get(partition) === null) held.set(partition, atMs);
    }
  }

  /** Removes a member and its partitions. */
  drop(member: string): void {
    this.#held.delete(member);
  }

  share(member: string): number {
    return this.#held.get(member)?.size ?? 0;
  }

  /**
   * When the last of partitions 0 to `count` (exclusive) was first read by its current owner, on the clock
   * of the members. Null while one of them is not read, or has two owners.
   */
  readSinceMs(count: number): number | null {
    const readers = new Uint8Array(count);
    let lastMs = 0;
    for (const held of this.#held.values()) {
      for (const [partition, atMs] of held) {
        if (partition >= count) continue;
        if (atMs === null) return null;
        readers[partition]!++;
        lastMs = Math.max(lastMs, atMs);
      }
    }
    return readers.every((number) => number === 1) ? lastMs : null;
  }

  /** Partitions below `count` that are not read yet, for messages. */
  unread(count: number): number {
    const read = new Set<number>();
    for (const held of this.#held.values()) {
      for (const [partition, atMs] of held) if (atMs !== null && partition < count) read.add(partition);
    }
    return count - read.size;
  }

  #of(member: string): Map<number, number | null> {
    const held = this.#held.get(member) ?? new Map<number, number | null>();
    this.#held.set(member, held);
    return held;
  }
}

export type GroupProtocol = "classic" | "cooperative" | "consumer";

export interface MemberSetup {
  readonly connection: BenchConnection;
  readonly topic: string;
  readonly groupId: string;
  /** "cooperative" is the classic protocol with only the cooperative assignor. */
  readonly protocol: GroupProtocol;
  readonly sessionTimeoutMs: number;
  /** Starts again from the first record at the end, to measure the rate. */
  readonly isEndless: boolean;
}

export type MemberCommand =
  | { readonly command: "join"; readonly members: readonly string[]; readonly setup: MemberSetup }
  | { readonly command: "leave" | "count" };

export type MemberEvent =
  /** The process runs and has loaded the client. */
  | { readonly event: "ready" }
  /** `atMs` is the time just before the first member subscribed, or started to leave. */
  | { readonly event: "joining" | "left"; readonly atMs: number }
  | {
      readonly event: "owned" | "gone" | "delivered";
      readonly member: string;
      readonly partitions: readonly number[];
      readonly atMs: number;
    }
  | ({ readonly event: "counted" } & MemberCount)
  | { readonly event: "failed"; readonly failed: string };

/** What all members of a process have read so far. */
export interface MemberCount {
  readonly records: number;
  readonly bytes: number;
  readonly cpuSeconds: number;
  readonly atMs: number;
}
