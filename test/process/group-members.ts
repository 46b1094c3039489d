// test: starts group members in processes of their own, and checks their notes: no record is skipped, no
// committed record is read again, and no partition has two owners.

import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { until } from "../support/until.ts";

const script = fileURLToPath(new URL("group-member.ts", import.meta.url));

export interface MemberOptions {
  readonly bootstrap: string;
  readonly groupId: string;
  readonly topic: string;
  readonly protocol: "classic" | "consumer";
  readonly sessionTimeoutMs: number;
  /** The group.instance.id of a static member; null: it is a dynamic one. */
  readonly instanceId: string | null;
  /** Commits after so many records; null: the client commits at intervals and at the end. */
  readonly commitEvery: number | null;
  /** The file for its notes. */
  readonly notes: string;
}

export type Note = { readonly atMs: number } & (
  | {
      readonly kind: "assigned" | "revoked" | "lost";
      readonly generation: number;
      readonly partitions: readonly number[];
    }
  | {
      readonly kind: "read";
      readonly generation: number;
      readonly partition: number;
      readonly offset: number;
    }
  /** Pairs of partition and offset. */
  | { readonly kind: "committed"; readonly offsets: readonly (readonly [number, number])[] }
  | { readonly kind: "refused" | "failed"; readonly text: string }
  | { readonly kind: "closed" }
);

export class MemberProcess {
  readonly name: string;
  /** A static member stays the same owner after a restart. */
  readonly owner: string;
  readonly exited: Promise<void>;
  readonly #child: ChildProcess;
  readonly #file: string;

  constructor(name: string, options: MemberOptions) {
    this.name = name;
    this.owner = options.instanceId ?? name;
    this.#file = options.notes;
    this.#child = spawn(process.execPath, [script, JSON.stringify(options)], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    this.exited = new Promise((resolve) => this.#child.once("exit", () => resolve()));
  }

  get notes(): Note[] {
    if (!existsSync(this.#file)) return [];
    const lines = readFileSync(this.#file, "utf8").split("\n");
    // The last line may be incomplete.
    return lines.slice(0, -1).map((line) => JSON.parse(line) as Note);
  }

  /** The number of records that it has read. */
  get count(): number {
    return this.notes.filter(({ kind }) => kind === "read").length;
  }

  /** The first offset that it has read from the partition; null: none. */
  firstOf(partition: number): number | null {
    for (const one of this.notes) if (one.kind === "read" && one.partition === partition) return one.offset;
    return null;
  }

  /** The partitions that it owns, or owned when it was killed, sorted. */
  get owned(): number[] {
    const owned = new Set<number>();
    for (const one of this.notes) {
      if (one.kind === "assigned") for (const partition of one.partitions) owned.add(partition);
      if (one.kind === "revoked" || one.kind === "lost")
        for (const partition of one.partitions) owned.delete(partition);
    }
    return [...owned].sort((one, other) => one - other);
  }

  /** Stops the process for this long. Its connections stay open, as when its event loop is blocked. */
  async pause(ms: number): Promise<void> {
    this.#child.kill("SIGSTOP");
    await sleep(ms);
    const { exitCode, signalCode } = this.#child;
    if (!this.#child.kill("SIGCONT"))
      throw new Error(`${this.name} has ended with ${signalCode ?? exitCode}`);
  }

  /** `kill -9`. Resolves when the process has ended. */
  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.exited;
  }

  /** Makes it leave its group and end. */
  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), 30_000);
    await this.exited;
    clearTimeout(timer);
  }
}

/** The members of all groups of one test. Disposing kills them. */
export class GroupMembers implements AsyncDisposable {
  readonly #folder: string;
  readonly #all = new Map<string, MemberProcess[]>();
  #count = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  start(options: Omit<MemberOptions, "notes">): MemberProcess {
    const name = `${options.groupId}-${++this.#count}`;
    const member = new MemberProcess(name, { ...options, notes: join(this.#folder, `${name}.jsonl`) });
    this.#all.set(options.groupId, [...this.of(options.groupId), member]);
    return member;
  }

  /** All members of the group, including those that have ended. */
  of(groupId: string): MemberProcess[] {
    return this.#all.get(groupId) ?? [];
  }

  /** All records that members of the group have read, as "partition:offset", including repetitions. */
  reads(groupId: string): string[] {
    return this.of(groupId).flatMap((member) =>
      member.notes.flatMap((one) => (one.kind === "read" ? [`${one.partition}:${one.offset}`] : [])),
    );
  }

  /** Waits until the group has read all records up to these end offsets. */
  async readTo(groupId: string, ends: readonly number[], timeoutMs = 60_000): Promise<void> {
    const total = ends.reduce((sum, end) => sum + end, 0);
    await until("all records are read", () => new Set(this.reads(groupId)).size >= total, {
      state: () => `${groupId} has read ${new Set(this.reads(groupId)).size} of ${total} records`,
      timeoutMs: timeoutMs,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#all.values()].flat().map((member) => member.kill()));
  }
}

/** The time during which a member had a partition, and what it read from it. */
interface Ownership {
  readonly member: string;
  readonly owner: string;
  readonly partition: number;
  readonly fromMs: number;
  /** Infinity: the member was killed, or still has the partition. */
  readonly toMs: number;
  readonly wasLost: boolean;
  readonly generations: ReadonlySet<number>;
  readonly offsets: readonly number[];
}

type OpenOwnership = { -readonly [K in keyof Ownership]: Ownership[K] } & {
  generations: Set<number>;
  offsets: number[];
};

type MemberNotes = Pick<MemberProcess, "name" | "owner" | "notes">;

function ownershipsOf(member: MemberNotes): Ownership[] {
  const ownerships: OpenOwnership[] = [];
  const open = new Map<number, OpenOwnership>();
  for (const one of member.notes) {
    if (one.kind === "assigned") {
      for (const partition of one.partitions) {
        const ownership: OpenOwnership = {
          member: member.name,
          owner: member.owner,
          partition,
          fromMs: one.atMs,
          toMs: Number.POSITIVE_INFINITY,
          wasLost: false,
          generations: new Set<number>(),
          offsets: [],
        };
        ownerships.push(ownership);
        open.set(partition, ownership);
      }
    } else if (one.kind === "revoked" || one.kind === "lost") {
      for (const partition of one.partitions) {
        const ownership = open.get(partition);
        if (ownership === undefined) continue;
        ownership.toMs = one.atMs;
        ownership.wasLost = one.kind === "lost";
        open.delete(partition);
      }
    } else if (one.kind === "read") {
      const ownership = open.get(one.partition);
      if (ownership === undefined)
        throw new Error(`${member.name} read from partition ${one.partition} without owning it`);
      ownership.offsets.push(one.offset);
      ownership.generations.add(one.generation);
    }
  }
  return ownerships;
}

/**
 * Problems in the notes of one group's members. The offsets of the records must have no gaps, so the topic
 * may have no transactions.
 */
export function findProblems(members: readonly MemberNotes[], ends: readonly number[]): string[] {
  const found: string[] = [];
  const ownerships = members.flatMap(ownershipsOf);
  const commits = members.flatMap((member) =>
    member.notes.flatMap((one) => {
      if (one.kind !== "committed") return [];
      return one.offsets.map(([partition, offset]) => ({ partition, offset, atMs: one.atMs }));
    }),
  );
  const owners = new Map<string, string>();
  const seen = ends.map(() => new Set<number>());
  for (const { member, owner, partition, fromMs, offsets, generations } of ownerships) {
    const where = `${member} in ${partition}`;
    for (const [at, offset] of offsets.entries()) {
      seen[partition]!.add(offset);
      if (at > 0 && offset !== offsets[at - 1]! + 1)
        found.push(`${where}: ${offset} came after ${offsets[at - 1]}`);
    }
    const known = commits.filter((one) => one.partition === partition && one.atMs < fromMs);
    const committed = Math.max(0, ...known.map((one) => one.offset));
    if (offsets[0] !== undefined && offsets[0] < committed)
      found.push(`${where}: began at ${offsets[0]}, and ${committed} was committed before`);
    for (const generation of generations) {
      const key = `${partition} in generation ${generation}`;
      const other = owners.get(key) ?? owner;
      if (other !== owner) found.push(`${key} was read by ${other} and ${owner}`);
      owners.set(key, owner);
    }
  }
  for (const [partition, end] of ends.entries()) {
    const missing = Array.from({ length: end }, (_, at) => at).filter((at) => !seen[partition]!.has(at));
    if (missing.length > 0)
      found.push(`${partition}: ${missing.length} not read, the first at ${missing.slice(0, 5)}`);
  }
  for (const member of members)
    for (const one of member.notes) if (one.kind === "failed") found.push(`${member.name}: ${one.text}`);
  return found;
}

/** Pairs of members that owned the same partition at the same time. */
export function findSharedPartitions(members: readonly MemberNotes[]): string[] {
  const ownerships = members.flatMap(ownershipsOf);
  return ownerships.flatMap((one, at) =>
    ownerships.slice(at + 1).flatMap((other) => {
      const isApart = one.toMs <= other.fromMs || other.toMs <= one.fromMs;
      if (one.partition !== other.partition || one.member === other.member || isApart) return [];
      return [`${one.partition}: ${one.member} and ${other.member}`];
    }),
  );
}
