// shell: a worker: a member of its group that runs the connectors and tasks it was given. What should run
// follows from the configurations and from the group's assignment; a single loop makes it so.
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { asError } from "../../client/errors.ts";
import { connectionRules } from "../../client/options/connection-options.ts";
import { readOptions } from "../../client/options/read-options.ts";
import { WakeSignal } from "../../client/wake-signal.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import type { ConfigCommand, ConnectorEntry } from "../state/config-state.ts";
import { statusRecord, topicRecord, type WorkName, type WorkState } from "../state/status-table.ts";
import { WorkAssignor } from "../state/work-assignor.ts";
import { ConnectState } from "./connect-state.ts";
import { ConnectorJob } from "./connector-job.ts";
import type { WorkerFacts } from "./start-task.ts";
import type { ConnectorTaskFailure, TaskHost } from "./task-host.ts";
import { TaskJob } from "./task-job.ts";
import { partitionsOf } from "./task-plan.ts";
import { type GroupMemberData, WorkerGroup } from "./worker-group.ts";

/** How often a worker looks whether the others are still there. */
const watchMs = 400;
/** A worker counts as gone after so many refusals in a row. */
const refusalsMax = 2;
const tidyMs = 1_000;

export interface HerderParts {
  readonly env: ClientEnv;
  readonly settings: WorkerSettings;
  readonly facts: WorkerFacts;
  readonly host: TaskHost;
  /** `host:port`, as in statuses. */
  readonly workerId: string;
  readonly url: string;
  /** Whether nothing listens at the address, although its machine answers. */
  readonly isRefused: (url: string) => Promise<boolean>;
  readonly onError: (error: Error) => void;
  /** Called when a log level is set for the whole group. */
  readonly onLogLevel?: (logger: string, level: string) => void;
}

/** What a member tells the leader. */
interface MemberNews {
  readonly workerId: string;
  readonly url: string;
  readonly version: number;
  readonly owned: readonly string[];
}

interface Peer {
  readonly memberId: string;
  readonly url: string;
}

/** What the leader tells a member. */
interface Orders {
  readonly leader: Peer;
  readonly peers: readonly Peer[];
  readonly version: number;
  readonly work: readonly string[];
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const encode = (value: MemberNews | Orders): Uint8Array => encoder.encode(JSON.stringify(value));

const connectorUnit = (name: string): string => `connector:${name}`;
const taskUnit = (name: string, task: number): string => `task:${name}-${task}`;

function workOf(entries: readonly ConnectorEntry[]): string[] {
  return entries.flatMap(({ name, tasks, target }) => [
    connectorUnit(name),
    ...(target === "STOPPED" ? [] : tasks.map((_task, index) => taskUnit(name, index))),
  ]);
}

export class Herder {
  readonly state: ConnectState;
  readonly #parts: HerderParts;
  readonly #assignor: WorkAssignor;
  readonly #group: WorkerGroup | null;
  readonly #wake = new WakeSignal();
  readonly #connectors = new Map<string, { readonly version: string; readonly job: ConnectorJob }>();
  readonly #tasks = new Map<string, { readonly version: string; readonly job: TaskJob }>();
  /** What this worker has to do; null: everything. */
  #work: ReadonlySet<string> | null;
  #orders: Orders | null = null;
  #isLeader: boolean;
  /** Of the last round that this worker has divided. */
  #divided: ReadonlySet<string> = new Set();
  #delay: Timer | null = null;
  #refusals = new Map<string, number>();
  #isStopping = false;
  #working: Promise<void> = Promise.resolve();
  #watching: Promise<unknown> = Promise.resolve();
  #lastTurnMs = 0;
  #isReady = false;

  constructor(parts: HerderParts) {
    const { env, settings } = parts;
    this.#parts = parts;
    this.#assignor = new WorkAssignor(settings.rebalanceDelayMs);
    this.state = new ConnectState({
      env,
      settings,
      onConfigChange: (command) => this.#configChanged(command),
      onError: parts.onError,
    });
    this.#isLeader = settings.groupId === null;
    this.#work = settings.groupId === null ? null : new Set();
    this.#group = settings.groupId === null ? null : this.#createGroup(settings.groupId);
  }

  #createGroup(groupId: string): WorkerGroup {
    const { env, settings, onError, workerId } = this.#parts;
    const given = { bootstrap: settings.bootstrap, clientId: `connect-${workerId}` };
    return new WorkerGroup({
      env,
      connection: readOptions("worker", connectionRules, given),
      groupId,
      sessionTimeoutMs: settings.sessionTimeoutMs,
      heartbeatMs: settings.heartbeatMs,
      data: () => this.#news(),
      divide: (members, ownId) => this.#divide(members, ownId),
      onAssigned: (assignment, { isLeader }) => {
        this.#isLeader = isLeader;
        this.#orders = JSON.parse(decoder.decode(assignment)) as Orders;
        this.#work = new Set(this.#orders.work);
        this.#isReady = true;
        // A new leader may have read more since it divided the work.
        this.#rejoinForNewWork();
        this.#wake.wake();
      },
      onLost: (reason) => {
        env.log.warn({ reason }, "this worker has lost its place in the group, and stops its work");
        this.#work = new Set();
        this.#orders = null;
        this.#isLeader = false;
        this.#wake.wake();
      },
      onError,
    });
  }

  // ---- For the REST API ----

  get isLeader(): boolean {
    return this.#isLeader;
  }

  /** Null: not known at the moment. */
  get leaderUrl(): string | null {
    return this.#isLeader ? this.#parts.url : (this.#orders?.leader.url ?? null);
  }

  get generation(): number {
    return this.#group?.generation ?? 0;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Resolves when the worker has its first work from the group, or after `timeoutMs`. */
  async untilReady(timeoutMs: number): Promise<void> {
    const { clock } = this.#parts.env;
    const endMs = clock.monotonicMs() + timeoutMs;
    while (!this.#isReady && clock.monotonicMs() < endMs) {
      await new Promise<void>((resolve) => void clock.after(5, resolve));
    }
  }

  /** Since the loop had its last turn. */
  get silentMs(): number {
    return this.#parts.env.clock.monotonicMs() - this.#lastTurnMs;
  }

  get jobs(): ReadonlyMap<string, TaskJob> {
    return new Map([...this.#tasks].map(([unit, { job }]) => [unit.slice("task:".length), job]));
  }

  get connectorCount(): number {
    return this.#connectors.size;
  }

  kindOf(connector: string): "source" | "sink" | "unknown" {
    const config = this.state.configs.get(connector)?.config ?? {};
    return this.#parts.facts.types.find(config["connector.class"] ?? "", config)?.connector.kind ?? "unknown";
  }

  owns({ connector, task }: WorkName): boolean {
    return task === null
      ? this.#connectors.has(connectorUnit(connector))
      : this.#tasks.has(taskUnit(connector, task));
  }

  async restartTask(connector: string, task: number): Promise<void> {
    await this.#tasks.get(taskUnit(connector, task))?.job.restart();
  }

  restartConnector(connector: string): void {
    this.#connectors.get(connectorUnit(connector))?.job.look();
  }

  // ---- Its life ----

  async start(): Promise<void> {
    await this.state.open();
    this.#lastTurnMs = this.#parts.env.clock.monotonicMs();
    this.#isReady = this.#group === null;
    this.#group?.start();
    const reported = (work: Promise<void>): Promise<void> =>
      work.catch((error) => this.#parts.onError(asError(error)));
    this.#working = reported(this.#loop());
    this.#watching = Promise.all([
      this.#group === null ? null : reported(this.#watchPeers()),
      reported(this.#tidy()),
    ]);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#delay?.cancel();
    this.#wake.wake();
    await this.#working;
    await this.#group?.close();
    // This also ends writes that no broker answers.
    await this.state.close();
    await this.#watching;
  }

  #configChanged(command: ConfigCommand | null): void {
    if (command?.kind === "restart") void this.#restart(command);
    // As in Kafka Connect, levels that were set before this worker started do not apply to it.
    if (command?.kind === "logger" && this.#isReady) this.#parts.onLogLevel?.(command.name, command.level);
    this.#rejoinForNewWork();
    this.#wake.wake();
  }

  #rejoinForNewWork(): void {
    // Without a group nobody else has to know.
    const isNews = workOf(this.state.configs.connectors).some((unit) => !this.#divided.has(unit));
    if (this.#isLeader && isNews) this.#group?.rejoin();
  }

  async #restart({
    connector,
    withTasks,
    onlyFailed,
  }: Extract<ConfigCommand, { kind: "restart" }>): Promise<void> {
    const own = this.#connectors.get(connectorUnit(connector))?.job;
    if (own !== undefined && (!onlyFailed || own.hasFailed)) own.look();
    if (!withTasks) return;
    const pattern = `task:${connector}-`;
    const jobs = [...this.#tasks].filter(
      ([unit, { job }]) =>
        unit.startsWith(pattern) &&
        /^\d+$/.test(unit.slice(pattern.length)) &&
        (!onlyFailed || job.failure !== null),
    );
    await Promise.all(jobs.map(([, { job }]) => job.restart()));
  }

  // ---- The group ----

  #news(): Uint8Array {
    const { workerId, url } = this.#parts;
    const owned = [...this.#connectors.keys(), ...this.#tasks.keys()];
    return encode({ workerId, url, version: this.state.configs.version, owned });
  }

  async #divide(members: readonly GroupMemberData[], ownId: string): Promise<Map<string, Uint8Array>> {
    const { env, url } = this.#parts;
    const news = members.map(({ memberId, data }) => ({
      memberId,
      ...(JSON.parse(decoder.decode(data)) as MemberNews),
    }));
    const latest = Math.max(...news.map(({ version }) => version));
    // No barrier: a rebalance must end even if the topic refuses writes. Work that is read later causes
    // another rebalance.
    if (latest > this.state.configs.version) await this.state.readReportedConfigs();
    const work = workOf(this.state.configs.connectors);
    const round = this.#assignor.assign(work, news, env.clock.monotonicMs());
    this.#divided = new Set(work);
    this.#delay?.cancel();
    this.#delay = round.delayMs > 0 ? env.clock.after(round.delayMs, () => this.#group?.rejoin()) : null;
    const peers = news.map((item): Peer => ({ memberId: item.memberId, url: item.url }));
    const leader = { memberId: ownId, url };
    const { version } = this.state.configs;
    return new Map(
      round.assignments.map((item) => [item.memberId, encode({ leader, peers, version, work: item.work })]),
    );
  }

  /**
   * The group notices a dead worker after its session. When its process has died, its port refuses
   * connections at once: then it is removed, and others go on with its work.
   */
  async #watchPeers(): Promise<void> {
    const { env, url: ownUrl, isRefused, settings } = this.#parts;
    while (!this.#isStopping) {
      await new Promise<void>((resolve) => void env.clock.after(watchMs, resolve));
      const orders = this.#orders;
      if (orders === null) continue;
      const watched = this.#isLeader ? orders.peers : [orders.leader];
      const refusals = new Map<string, number>();
      for (const { memberId, url } of watched) {
        if (url === ownUrl || !(await isRefused(url).catch(() => false))) continue;
        refusals.set(memberId, (this.#refusals.get(memberId) ?? 0) + 1);
      }
      this.#refusals = refusals;
      const gone = [...refusals]
        .filter(([, count]) => count >= refusalsMax)
        .map(([memberId]) => ({ memberId }));
      if (gone.length === 0 || this.#isStopping) continue;
      env.log.warn({ members: gone.length }, "a worker has died, and others take over its work");
      const removal = { members: gone, reason: "nothing listens at the worker's address" };
      await this.state.admin.removeGroupMembers(settings.groupId!, removal).catch(() => {});
      this.#refusals.clear();
    }
  }

  /** As leader: removes statuses of connectors and tasks that are not configured. */
  async #tidy(): Promise<void> {
    while (!this.#isStopping) {
      await new Promise<void>((resolve) => void this.#parts.env.clock.after(tidyMs, resolve));
      if (!this.#isLeader || this.#isStopping) continue;
      const orphans = this.state.statuses.orphans(({ connector, task }) => {
        const entry = this.state.configs.get(connector);
        return entry !== null && (task === null || task < entry.tasks.length);
      });
      await this.state.writeStatuses(orphans).catch(() => {});
    }
  }

  // ---- Its work ----

  async #loop(): Promise<void> {
    const { clock } = this.#parts.env;
    for (;;) {
      this.#lastTurnMs = clock.monotonicMs();
      const hasGivenUp = await this.#reconcile();
      // Others get the work in the next round.
      if (hasGivenUp && !this.#isStopping) this.#group?.rejoin();
      if (this.#isStopping && this.#connectors.size + this.#tasks.size === 0) return;
      await this.#wake.waitAtMost(clock, 1_000);
    }
  }

  /** While the worker stops, the group may still give it work. */
  #isMine(unit: string): boolean {
    return !this.#isStopping && (this.#work === null || this.#work.has(unit));
  }

  /** Resolves with true if work was stopped that this worker does not have any more. */
  async #reconcile(): Promise<boolean> {
    const entries = new Map(this.state.configs.connectors.map((entry) => [entry.name, entry]));
    const connectors = new Map<string, ConnectorEntry>();
    const tasks = new Map<string, { readonly entry: ConnectorEntry; readonly task: number }>();
    for (const entry of entries.values()) {
      if (this.#isMine(connectorUnit(entry.name))) connectors.set(connectorUnit(entry.name), entry);
      if (entry.target === "STOPPED" || !this.#isFenced(entry)) continue;
      for (const task of entry.tasks.keys()) {
        const unit = taskUnit(entry.name, task);
        if (this.#isMine(unit)) tasks.set(unit, { entry, task });
      }
    }
    const taskVersion = ({ entry, task }: { entry: ConnectorEntry; task: number }): string =>
      JSON.stringify(entry.tasks[task]);
    const connectorVersion = (entry: ConnectorEntry): string => `${entry.configVersion} ${entry.target}`;
    const stopped = await Promise.all([
      ...[...this.#tasks].map(async ([unit, { version, job }]) => {
        const wanted = tasks.get(unit);
        if (wanted !== undefined && taskVersion(wanted) === version) return false;
        await job.stop();
        this.#tasks.delete(unit);
        return !this.#isMine(unit);
      }),
      ...[...this.#connectors].map(async ([unit, { version, job }]) => {
        const wanted = connectors.get(unit);
        if (wanted !== undefined && connectorVersion(wanted) === version) return false;
        await job.stop();
        this.#connectors.delete(unit);
        return !this.#isMine(unit);
      }),
    ]);
    if (this.#isStopping) {
      await this.#reportUnassigned();
      return false;
    }
    for (const [unit, entry] of connectors) {
      const known = this.#connectors.get(unit);
      if (known !== undefined) continue;
      const job = new ConnectorJob(this.#jobParts({ connector: entry.name, task: null }), entry.name);
      this.#connectors.set(unit, { version: connectorVersion(entry), job });
    }
    for (const [unit, wanted] of tasks) {
      const isPaused = wanted.entry.target === "PAUSED";
      const known = this.#tasks.get(unit);
      if (known === undefined) this.#startTask(unit, wanted, taskVersion(wanted), isPaused);
      else known.job.setPaused(isPaused);
    }
    return stopped.includes(true);
  }

  /** Tasks that write exactly once begin when those of the configuration before can write nothing more. */
  #isFenced({ config, fencedTasks }: ConnectorEntry): boolean {
    return config["exactly.once.support"]?.toLowerCase() !== "required" || fencedTasks !== null;
  }

  #startTask(
    unit: string,
    { entry, task }: { readonly entry: ConnectorEntry; readonly task: number },
    version: string,
    isPaused: boolean,
  ): void {
    const { host, env } = this.#parts;
    const config = entry.tasks[task]!;
    const parts = {
      ...this.#jobParts({ connector: entry.name, task }),
      host,
      loadOffsets: async () => {
        // After the task has fenced the one before: whoever changes the configuration later fences this one.
        await this.state.readConfigs();
        const latest = this.state.configs.get(entry.name)?.tasks[task];
        if (JSON.stringify(latest) !== version)
          throw new Error("the connector has another configuration by now");
        return await this.state.offsetsOf(entry.name);
      },
      restartsFailed: config["errors.restart"]?.toLowerCase() !== "never",
      onTopic: (topic: string) => {
        if (this.state.statuses.topicsOf(entry.name).includes(topic)) return;
        const record = topicRecord(entry.name, topic, task, env.clock.wallMs());
        this.state.writeStatuses([record]).catch(() => {});
      },
    };
    const spec = { connector: entry.name, task, config, partitions: partitionsOf(config) };
    this.#tasks.set(unit, { version, job: new TaskJob(parts, spec, isPaused) });
  }

  #jobParts(work: WorkName) {
    const { env, facts } = this.#parts;
    return {
      env,
      facts,
      state: this.state,
      onState: (state: WorkState, failure: ConnectorTaskFailure | null) => this.#report(work, state, failure),
    };
  }

  #report(work: WorkName, state: WorkState, failure: ConnectorTaskFailure | null): void {
    const { workerId, env } = this.#parts;
    const version = this.#versionOf(work.connector);
    const trace = failure === null ? null : `${failure.message}\n${failure.stack}`;
    const record = statusRecord(work, { state, trace, workerId, generation: this.generation, version });
    this.state.writeStatuses([record]).catch((error) => {
      env.log.warn({ reason: asError(error).message }, "a status could not be written");
    });
  }

  #versionOf(connector: string): string | null {
    const config = this.state.configs.get(connector)?.config;
    return config === undefined
      ? null
      : (this.#parts.facts.types.find(config["connector.class"] ?? "", config)?.version ?? null);
  }

  async #reportUnassigned(): Promise<void> {
    const { workerId } = this.#parts;
    const records = this.state.configs.connectors.flatMap(({ name, tasks }) =>
      [null, ...tasks.keys()].flatMap((task) => {
        const work = { connector: name, task };
        const status = this.state.statuses.get(work);
        if (status?.workerId !== workerId || status.state === "FAILED") return [];
        return [statusRecord(work, { ...status, state: "UNASSIGNED" })];
      }),
    );
    await Promise.race([
      this.state.writeStatuses(records).catch(() => {}),
      new Promise<void>((resolve) => void this.#parts.env.clock.after(1_000, resolve)),
    ]);
  }
}
