// A group whose members run in separate processes, and the time until all partitions are read by
// their owners.
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Child } from "../child.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import {
  type MemberCommand,
  type MemberCount,
  type MemberEvent,
  type MemberSetup,
  Ownership,
} from "./members.ts";

/** The package contains JavaScript instead of the TypeScript sources. */
const main = fileURLToPath(
  new URL(`./members-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
);
const timeoutMs = 120_000;
const responseTimeoutMs = 60_000;
const pollMs = 5;
let groupCount = 0;

export type MemberProcess = Child<MemberEvent>;

/** The process is killed if it does not report the event in time. */
function nextEvent<Name extends MemberEvent["event"]>(where: MemberProcess, name: Name) {
  const timer = setTimeout(() => where.stop(), responseTimeoutMs);
  const isWanted = (message: MemberEvent): message is MemberEvent & { event: Name } => message.event === name;
  return where.next(isWanted).finally(() => clearTimeout(timer));
}

function request<Name extends MemberEvent["event"]>(
  where: MemberProcess,
  command: MemberCommand,
  name: Name,
) {
  where.send(command);
  return nextEvent(where, name);
}

export class RunningGroup implements AsyncDisposable {
  readonly #setup: MemberSetup;
  readonly #ownership = new Ownership();
  readonly #processes = new Set<MemberProcess>();
  /** The process of each member, in the order in which the members joined. */
  readonly #members = new Map<string, MemberProcess>();
  /** Members whose late reports are ignored. */
  readonly #dropped = new Set<string>();
  #named = 0;

  constructor({ connection, topic, protocol, sessionTimeoutMs, isEndless }: Omit<MemberSetup, "groupId">) {
    const groupId = `bench-${process.pid}-${++groupCount}`;
    this.#setup = { connection, topic, groupId, protocol, sessionTimeoutMs, isEndless };
  }

  /** Starts a process for members and waits until it has loaded the client. */
  async prepare(): Promise<MemberProcess> {
    const started = Child.fork<MemberEvent>("the members' process", main, (message) => {
      if (!("member" in message) || this.#dropped.has(message.member)) return;
      this.#ownership[message.event](message.member, message.partitions, message.atMs);
    });
    this.#processes.add(started);
    await nextEvent(started, "ready");
    return started;
  }

  /** Starts `count` members in a process. Resolves with the time when the first of them subscribed. */
  async join(where: MemberProcess, count: number): Promise<number> {
    const members = Array.from({ length: count }, () => `member-${++this.#named}`);
    for (const member of members) this.#members.set(member, where);
    return (await request(where, { command: "join", members, setup: this.#setup }, "joining")).atMs;
  }

  /** All members of the process leave. Resolves when they have left, with the time when they started to. */
  async leave(where: MemberProcess): Promise<number> {
    const { atMs } = await request(where, { command: "leave" }, "left");
    this.#drop(where);
    return atMs;
  }

  /** Kills the process with all its members (`kill -9`). Resolves with the time of the kill. */
  async kill(where: MemberProcess): Promise<number> {
    const killedMs = systemMonotonicMs();
    this.#processes.delete(where);
    await where.stop();
    this.#drop(where);
    return killedMs;
  }

  /** What each process has read so far. */
  counts(): Promise<MemberCount[]> {
    return Promise.all([...this.#processes].map((where) => request(where, { command: "count" }, "counted")));
  }

  /**
   * Resolves with the time when the last partition was first read by its current owner, once every member
   * has its share. Rejects when a process has ended or it takes too long.
   */
  async readByAll(partitions: number): Promise<number> {
    const deadline = systemMonotonicMs() + timeoutMs;
    const share = Math.floor(partitions / this.#members.size);
    for (;;) {
      for (const { ended } of this.#processes) ended.throwIfAborted();
      const members = [...this.#members.keys()];
      const isFair = members.every((member) => this.#ownership.share(member) >= share);
      const readMs = isFair ? this.#ownership.readSinceMs(partitions) : null;
      if (readMs !== null) return readMs;
      if (systemMonotonicMs() > deadline) {
        const shares = members.map((member) => this.#ownership.share(member)).join(", ");
        const unread = this.#ownership.unread(partitions);
        throw new Error(
          `${unread} partitions still have no reader after ${timeoutMs} ms (members have ${shares})`,
        );
      }
      await sleep(pollMs);
    }
  }

  /** All members leave the group, so that the next run starts without it; then the processes end. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(
      [...this.#processes].map((where) => this.leave(where).finally(() => where.stop())),
    );
  }

  #drop(where: MemberProcess): void {
    for (const [member, process] of this.#members) {
      if (process !== where) continue;
      this.#members.delete(member);
      this.#dropped.add(member);
      this.#ownership.drop(member);
    }
  }
}
