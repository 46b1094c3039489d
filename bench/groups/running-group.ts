// adapter: a group whose members run in separate processes, and the time until all partitions are read by
// their owners.
import { type ChildProcess, fork } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { systemMonotonicMs } from "../measure/machine.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import {
  type GroupProtocol,
  type MemberCount,
  type MemberNews,
  type MemberOrder,
  type MemberSetup,
  Ownership,
} from "./members.ts";

const giveUpMs = 120_000;
const pollMs = 5;
let groupCount = 0;

interface GroupShape {
  topic: string;
  protocol: GroupProtocol;
  sessionTimeoutMs: number;
  isEndless?: boolean;
}

export class RunningGroup {
  readonly #setup: MemberSetup;
  readonly #ownership = new Ownership();
  /** The process of each member, in the order in which the members joined. */
  readonly #processes = new Map<string, MemberProcess>();
  readonly #all = new Set<MemberProcess>();
  /** Members whose late reports are ignored. */
  readonly #dropped = new Set<string>();
  #named = 0;

  constructor({ connection }: Pick<BenchCluster, "connection">, shape: GroupShape) {
    const { topic, protocol, sessionTimeoutMs, isEndless = false } = shape;
    const groupId = `bench-${process.pid}-${++groupCount}`;
    this.#setup = { connection, topic, groupId, protocol, sessionTimeoutMs, isEndless };
  }

  get processes(): readonly MemberProcess[] {
    return [...this.#all];
  }

  /** Starts a process for members and waits until it has loaded the client. */
  async prepare(): Promise<MemberProcess> {
    const started = await MemberProcess.start((news) => this.#onNews(news));
    this.#all.add(started);
    return started;
  }

  /**
   * Starts `count` members in this process. Resolves with their names and the time when the first of them
   * subscribed.
   */
  async join(where: MemberProcess, count: number): Promise<{ members: string[]; beganMs: number }> {
    const members = Array.from({ length: count }, () => `member-${++this.#named}`);
    for (const member of members) this.#processes.set(member, where);
    return { members, beganMs: await where.join({ members, setup: this.#setup }) };
  }

  /** Resolves with the time when the member started to leave. */
  async leave(member: string): Promise<{ beganMs: number; left: Promise<void> }> {
    const where = this.#processes.get(member)!;
    this.#processes.delete(member);
    const leaving = await where.leave([member]);
    return { ...leaving, left: leaving.left.then(() => this.#drop(member)) };
  }

  /** Kills the process with all its members (`kill -9`). Resolves with the time of the kill. */
  async kill(where: MemberProcess): Promise<number> {
    this.#all.delete(where);
    const killedMs = systemMonotonicMs();
    await where.kill();
    for (const [member, process] of this.#processes) {
      if (process !== where) continue;
      this.#processes.delete(member);
      this.#drop(member);
    }
    return killedMs;
  }

  /**
   * Resolves with the time when the last partition was first read by its current owner, once every member
   * has its share. Rejects when a process has ended or it takes too long.
   */
  async readByAll(partitions: number): Promise<number> {
    const deadline = systemMonotonicMs() + giveUpMs;
    const share = Math.floor(partitions / this.#processes.size);
    for (;;) {
      for (const { failure } of this.#all) if (failure !== null) throw failure;
      const members = [...this.#processes.keys()];
      const isFair = members.every((member) => this.#ownership.share(member) >= share);
      const readMs = isFair ? this.#ownership.readSinceMs(partitions) : null;
      if (readMs !== null) return readMs;
      if (systemMonotonicMs() > deadline) {
        const shares = members.map((member) => this.#ownership.share(member)).join(", ");
        const unread = this.#ownership.unread(partitions);
        throw new Error(
          `${unread} partitions still have no reader after ${giveUpMs} ms (members have ${shares})`,
        );
      }
      await sleep(pollMs);
    }
  }

  /** All members leave the group, so that the next turn starts without it; then the processes end. */
  async stop(): Promise<void> {
    const byProcess = Map.groupBy(this.#processes.keys(), (member) => this.#processes.get(member)!);
    const leaving = [...byProcess].map(async ([where, members]) => await (await where.leave(members)).left);
    await Promise.all(leaving).catch(() => undefined);
    await Promise.all([...this.#all].map((process) => process.stop()));
  }

  #drop(member: string): void {
    this.#dropped.add(member);
    this.#ownership.drop(member);
  }

  #onNews(news: MemberNews): void {
    if ("member" in news && this.#dropped.has(news.member)) return;
    if (news.news === "owned") this.#ownership.owned(news.member, news.partitions);
    else if (news.news === "gone") this.#ownership.gone(news.member, news.partitions);
    else if (news.news === "delivered") this.#ownership.delivered(news.member, news.partitions, news.atMs);
  }
}

/** The package contains JavaScript instead of the TypeScript sources. */
const main = fileURLToPath(
  new URL(`./members-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
);
const answerMs = 60_000;

type NewsOf<Name extends MemberNews["news"]> = Extract<MemberNews, { news: Name }>;

interface Waiting {
  news: MemberNews["news"];
  resolve: (news: MemberNews) => void;
  reject: (error: Error) => void;
}

export class MemberProcess {
  readonly #child: ChildProcess;
  readonly #waiting: Waiting[] = [];
  readonly #exited: Promise<void>;
  #failure: Error | null = null;

  private constructor(onNews: (news: MemberNews) => void) {
    this.#child = fork(main, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    this.#child.on("message", (message) => {
      const news = message as MemberNews;
      if (news.news === "failed") this.#end(news.reason);
      onNews(news);
      const at = this.#waiting.findIndex((waiting) => waiting.news === news.news);
      if (at >= 0) this.#waiting.splice(at, 1)[0]!.resolve(news);
    });
    this.#child.once("error", (error) => this.#end(error.message));
    this.#exited = new Promise((resolve) => {
      this.#child.once("exit", (code, signal) => {
        this.#end(`the members' process exited with ${signal ?? code}`);
        resolve();
      });
    });
  }

  /** Resolves once the process runs and has loaded the client. */
  static async start(onNews: (news: MemberNews) => void): Promise<MemberProcess> {
    const started = new MemberProcess(onNews);
    await started.#next("ready");
    return started;
  }

  /** Why the process cannot be used; null if it can. */
  get failure(): Error | null {
    return this.#failure;
  }

  /** Resolves with the time when the first of them subscribed. */
  async join(order: Omit<Extract<MemberOrder, { order: "join" }>, "order">): Promise<number> {
    const { atMs } = await this.#ask({ order: "join", ...order }, "joining");
    return atMs;
  }

  /** `beganMs` is when the first of them started to leave; `left` resolves when all have left. */
  async leave(members: readonly string[]): Promise<{ beganMs: number; left: Promise<void> }> {
    const left = this.#next("left").then(() => undefined);
    // Callers that do not wait for it see the failure in `failure`.
    left.catch(() => undefined);
    const { atMs } = await this.#ask({ order: "leave", members }, "leaving");
    return { beganMs: atMs, left };
  }

  count(): Promise<MemberCount> {
    return this.#ask({ order: "count" }, "counted");
  }

  /** Kills the process (`kill -9`). */
  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) this.#child.kill("SIGKILL");
    await this.#exited;
  }

  #ask<Name extends MemberNews["news"]>(order: MemberOrder, news: Name): Promise<NewsOf<Name>> {
    const answer = this.#next(news);
    if (this.#failure === null) this.#child.send(order);
    return answer;
  }

  #next<Name extends MemberNews["news"]>(news: Name): Promise<NewsOf<Name>> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => this.#end(`the members' process did not report "${news}" within ${answerMs} ms`),
        answerMs,
      );
      this.#waiting.push({
        news,
        resolve: (found) => {
          clearTimeout(timer);
          resolve(found as NewsOf<Name>);
        },
        reject: (error) => {
          clearTimeout(timer);
          reject(error);
        },
      });
    });
  }

  #end(reason: string): void {
    this.#failure ??= new Error(reason);
    for (const { reject } of this.#waiting.splice(0)) reject(this.#failure);
  }
}
