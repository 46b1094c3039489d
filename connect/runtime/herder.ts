// shell: the worker's reconciliation loop. The config topic and the group's assignment define what should
// run, and a single loop starts and stops connectors and tasks to match.

import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { asError } from "../../client/core.ts";
import { WakeSignal } from "../../client/shells.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import { resolveConnector } from "../config/resolve-connector.ts";
import { resolveVariables } from "../config/variables.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import type { Feed } from "../connector.ts";
import { orElse } from "../errors.ts";
import type { Config } from "../options.ts";
import type { ConfigCommand, ConnectorEntry } from "../state/config-state.ts";
import { flagRecord } from "../state/flag-table.ts";
import { topicRecord, type WorkName, type WorkStatus } from "../state/status-table.ts";
import { ConnectState } from "./connect-state.ts";
import { ConnectorJob } from "./connector-job.ts";
import { GroupAssignment, unitOf } from "./group-assignment.ts";
import type { WorkerContext } from "./start-task.ts";
import { StatusReporter } from "./status-reporter.ts";
import type { TaskHost } from "./task-host.ts";
import { TaskJob, type TaskJobDeps } from "./task-job.ts";
import { isPlannedFrom, partitionsOf, userSettingsOf } from "./task-plan.ts";

const maintenanceMs = 1_000;
/** How often the values of variables are read again, for `config.action.reload`. */
const reloadMs = 5_000;

export interface HerderDeps {
  readonly env: ClientEnv;
  readonly settings: WorkerSettings;
  readonly context: WorkerContext;
  readonly host: TaskHost;
  /** `host:port`, as shown in statuses. */
  readonly workerId: string;
  readonly url: string;
  /** True if a connection to the address is refused. */
  readonly isRefused: (url: string) => Promise<boolean>;
  readonly onError: (error: Error) => void;
  /** Called when a log level is set for the whole group. */
  readonly onLogLevel?: (logger: string, level: string) => void;
}

/** A connector or task that this worker should run. */
interface DesiredWork extends WorkName {
  readonly entry: ConnectorEntry;
  readonly config: Config;
  /** The job is replaced when this changes. */
  readonly version: string;
}

interface Running extends Omit<DesiredWork, "entry"> {
  readonly job: ConnectorJob | TaskJob;
  /** The configuration with the values of its variables, as of the last start. */
  resolved: string | null;
}

export class Herder {
  readonly state: ConnectState;
  readonly #deps: HerderDeps;
  /** Null for a standalone worker. */
  readonly #group: GroupAssignment | null;
  readonly #statuses: StatusReporter;
  readonly #wake = new WakeSignal();
  readonly #maintenance = new WakeSignal();
  readonly #running = new Map<string, Running>();
  readonly #settings = new WeakMap<Config, ConnectorSettings | null>();
  #isStopping = false;
  #reconciling: Promise<void> = Promise.resolve();
  #background: Promise<unknown> = Promise.resolve();
  #lastLoopMs = 0;
  #isOpen = false;

  constructor(deps: HerderDeps) {
    const { env, settings, workerId, onError } = deps;
    const onConfigChange = (command: ConfigCommand | null): void => this.#configChanged(command);
    const state = new ConnectState({ env, settings, onConfigChange, onError });
    this.#deps = deps;
    this.state = state;
    this.#statuses = new StatusReporter({ env, state, workerId, generation: () => this.generation });
    const running = (): Running[] => [...this.#running.values()];
    const onChange = (): void => this.#wake.wake();
    const { groupId } = settings;
    this.#group =
      groupId === null ? null : new GroupAssignment({ ...deps, groupId, state, running, onChange });
  }

  // ---- For the REST API ----

  get isLeader(): boolean {
    return this.#group?.isLeader ?? true;
  }

  /** Null while the leader is unknown. */
  get leaderUrl(): string | null {
    return this.isLeader ? this.#deps.url : this.#group!.leaderUrl;
  }

  /** Why the group's leader is not trusted, or null. */
  get leaderProblem(): string | null {
    return this.#group?.leaderProblem ?? null;
  }

  get generation(): number {
    return this.#group?.generation ?? 0;
  }

  get isReady(): boolean {
    return this.#isOpen && (this.#group?.hasJoined ?? true);
  }

  /** Why this worker has lost its place in the group, and runs nothing; otherwise null. */
  get absence(): Error | null {
    return this.#group?.absence ?? null;
  }

  /** A worker that is cut off can neither write to the status topic nor read it, so it corrects its copy. */
  statusOf(work: WorkName): WorkStatus | null {
    const status = this.state.statuses.get(work);
    const { absence } = this;
    if (status === null || absence === null) return status;
    const { workerId } = this.#deps;
    const why = `the worker ${workerId} has lost its place in the group: ${absence.message}`;
    if (status.workerId === workerId && (status.state === "RUNNING" || status.state === "PAUSED"))
      return { ...status, state: "UNASSIGNED", trace: why };
    return { ...status, warnings: [...status.warnings, `this status may be outdated, because ${why}`] };
  }

  get env(): ClientEnv {
    return this.#deps.env;
  }

  /**
   * Resolves with true when no worker runs a task of a stopped connector, and with false after the timeout.
   */
  untilStopped(connector: string, timeoutMs: number): Promise<boolean> {
    return this.until(() => {
      const entry = this.state.configs.get(connector);
      return entry === null || (entry.tasks.length === 0 && this.#havePredecessorsStopped(entry));
    }, timeoutMs);
  }

  /** Resolves with false after the timeout. */
  async until(isReached: () => boolean, timeoutMs: number): Promise<boolean> {
    const { clock } = this.#deps.env;
    const endMs = clock.monotonicMs() + timeoutMs;
    while (!isReached() && clock.monotonicMs() < endMs) await sleep(clock, 5);
    return isReached();
  }

  /** The time since the loop last ran. */
  get silentMs(): number {
    return this.#deps.env.clock.monotonicMs() - this.#lastLoopMs;
  }

  /** The tasks of this worker, by `CONNECTOR-TASK`. */
  get jobs(): ReadonlyMap<string, TaskJob> {
    const tasks = [...this.#running.values()].map(({ job }) => job).filter((job) => job instanceof TaskJob);
    return new Map(tasks.map((job) => [`${job.spec.connector}-${job.spec.task}`, job]));
  }

  /** The names of the connectors that are assigned to this worker. */
  get connectors(): string[] {
    return [...this.#running.values()].flatMap(({ connector, task }) => (task === null ? connector : []));
  }

  kindOf(connector: string): "source" | "sink" | "unknown" {
    const config = this.state.configs.get(connector)?.config;
    return (config && this.#settingsOf(config)?.type.connector.kind) ?? "unknown";
  }

  stopsOnFlag({ config }: ConnectorEntry): boolean {
    return this.#settingsOf(config)?.stopsOnFlag ?? false;
  }

  owns(work: WorkName): boolean {
    return this.#running.has(unitOf(work));
  }

  async restartTask(connector: string, task: number): Promise<void> {
    await this.#running.get(unitOf({ connector, task }))?.job.restart();
  }

  // ---- Lifecycle ----

  async start(): Promise<void> {
    await this.state.open();
    if (this.#isStopping) return;
    this.#lastLoopMs = this.#deps.env.clock.monotonicMs();
    this.#isOpen = true;
    const reported = (work: Promise<void> | undefined): Promise<void> =>
      Promise.resolve(work).catch((error) => this.#deps.onError(asError(error)));
    this.#background = Promise.all([reported(this.#group?.run()), reported(this.#maintain())]);
    this.#reconciling = reported(this.#loop());
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#maintenance.wake();
    this.#wake.wake();
    await this.#reconciling;
    await this.#group?.close();
    // This also aborts writes that no broker has acknowledged.
    await this.state.close();
    await this.#background;
  }

  #configChanged(command: ConfigCommand | null): void {
    if (command?.kind === "restart") {
      for (const { connector, task, job } of this.#running.values()) {
        const isMeant = connector === command.connector && (task === null || command.withTasks);
        if (isMeant && (!command.onlyFailed || job.failure !== null)) void job.restart();
      }
    }
    // As in Kafka Connect, levels that were set before this worker started do not apply to it.
    if (command?.kind === "logger" && this.isReady) this.#deps.onLogLevel?.(command.name, command.level);
    this.#group?.rebalanceIfOutdated();
    this.#wake.wake();
  }

  async #maintain(): Promise<void> {
    const { clock } = this.#deps.env;
    for (let round = 1; ; round++) {
      await this.#maintenance.waitAtMost(clock, maintenanceMs);
      if (this.#isStopping) return;
      for (const job of this.jobs.values()) job.updateStatus();
      this.#statuses.repair();
      if ((round * maintenanceMs) % reloadMs === 0) this.#reloadVariables();
      if (this.isLeader)
        this.#statuses.tidy((work, workerId) => this.#group?.isAbandoned(work, workerId) === true);
    }
  }

  #reloadVariables(): void {
    for (const running of this.#running.values()) {
      const { connector, task, config, job } = running;
      if (this.#settingsOf(config)?.reloadsVariables !== true) continue;
      const resolved = this.#resolve(config);
      if (resolved === null || resolved === running.resolved) continue;
      running.resolved = resolved;
      this.#deps.env.log.info({ connector, task }, "restarting, because the value of a variable has changed");
      void job.restart();
    }
  }

  /** Returns null if a variable has no value, as while its file is being replaced. */
  #resolve(config: Config): string | null {
    const resolved = resolveVariables(userSettingsOf(config), this.#deps.context);
    return resolved.problems.size > 0 ? null : JSON.stringify(resolved.config);
  }

  /** Returns null if this worker does not have the connector. Other problems fail the job when it starts. */
  #settingsOf(config: Config): ConnectorSettings | null {
    if (!this.#settings.has(config)) {
      const read = () => resolveConnector(this.#deps.context, userSettingsOf(config)).settings;
      this.#settings.set(config, orElse(read, null));
    }
    return this.#settings.get(config)!;
  }

  // ---- Connectors and tasks ----

  async #loop(): Promise<void> {
    const { clock } = this.#deps.env;
    for (;;) {
      this.#lastLoopMs = clock.monotonicMs();
      if (await this.#stopUnwanted()) continue;
      if (this.#isStopping) return await this.#statuses.reportUnassigned();
      this.#startWanted();
      await this.#wake.waitAtMost(clock, 1_000);
    }
  }

  #wanted(): Map<string, DesiredWork> {
    if (this.#isStopping) return new Map();
    const all = this.state.configs.connectors.flatMap((entry): DesiredWork[] => {
      const { name: connector, config, configVersion, target } = entry;
      const tasks = target === "STOPPED" ? [] : entry.tasks;
      return [
        { entry, connector, task: null, config, version: `${configVersion} ${target}` },
        ...tasks.map((own, task) => ({ entry, connector, task, config: own, version: JSON.stringify(own) })),
      ];
    });
    const assigned = all.filter((work) => this.#group?.isAssigned(work) ?? true);
    return new Map(assigned.map((work) => [unitOf(work), work]));
  }

  /** Resolves with true if anything was stopped. */
  async #stopUnwanted(): Promise<boolean> {
    const wanted = this.#wanted();
    const unwanted = [...this.#running].filter(([unit, { version, task }]) => {
      const work = wanted.get(unit);
      return work?.version !== version || (task !== null && this.#awaitsFencing(work));
    });
    if (unwanted.length === 0) return false;
    await Promise.all(
      unwanted.map(async ([unit, running]) => {
        await running.job.stop();
        this.#statuses.close(running);
        this.#running.delete(unit);
      }),
    );
    // The next rebalance hands over revoked work, and lets the successors of stopped tasks start.
    const isAwaited = unwanted.some(([unit, { task }]) => task !== null || !wanted.has(unit));
    if (isAwaited && !this.#isStopping) this.#group?.rejoin();
    return true;
  }

  #startWanted(): void {
    for (const [unit, work] of this.#wanted()) {
      const { entry, task, config } = work;
      const known = this.#running.get(unit)?.job;
      const isPaused = entry.target === "PAUSED";
      // Tasks of an earlier configuration, or of a deleted connector of this name, must not start or resume.
      if (task !== null && !isPaused && !isPlannedFrom(config, entry.config)) continue;
      if (known instanceof TaskJob) {
        known.setPaused(isPaused);
      } else if (known === undefined && (task === null || this.#mayStart(work))) {
        const job =
          task === null ? new ConnectorJob(this.#jobDeps(work), entry.name) : this.#taskJob(work, task);
        this.#running.set(unit, { ...work, job, resolved: this.#resolve(config) });
      }
    }
  }

  #awaitsFencing({ entry, config }: DesiredWork): boolean {
    return this.#settingsOf(config)?.isExactlyOnce === true && entry.fencedTasks === null;
  }

  /** A source partition may move between tasks, and its new task needs the last offset of the old one. */
  #mayStart(work: DesiredWork): boolean {
    if (this.#awaitsFencing(work)) return false;
    return this.kindOf(work.connector) !== "source" || this.#havePredecessorsStopped(work.entry);
  }

  #havePredecessorsStopped(entry: ConnectorEntry): boolean {
    const isOutdated = ({ connector, task, version }: Running): boolean =>
      connector === entry.name && task !== null && version !== JSON.stringify(entry.tasks[task]);
    return ![...this.#running.values()].some(isOutdated) && (this.#group?.hasDrained(entry) ?? true);
  }

  #jobDeps(work: DesiredWork) {
    const { env, context } = this.#deps;
    const report = this.#statuses.open(work, this.#settingsOf(work.config)?.type.version ?? null);
    return { env, context, state: this.state, report };
  }

  #feeds(): Feed[] {
    const tasks = this.state.configs.connectors.flatMap(({ tasks }) => tasks);
    return tasks.flatMap((config) => {
      const settings = this.#settingsOf(config);
      if (settings?.type.connector.kind !== "source") return [];
      const { feed } = settings.type.connector.definition;
      return partitionsOf(config).flatMap((partition) => feed?.(settings.options, partition) ?? []);
    });
  }

  #taskJob(work: DesiredWork, task: number): TaskJob {
    const { host, env, settings } = this.#deps;
    const { connector, config, version, entry } = work;
    const link: TaskJobDeps["link"] = {
      loadOffsets: async () => {
        // The task has fenced its predecessor by now, and any later configuration will fence this task.
        await this.state.readConfigs();
        if (JSON.stringify(this.state.configs.get(connector)?.tasks[task]) !== version) {
          throw new Error("the connector has been reconfigured");
        }
        return await this.state.offsetsOf(connector);
      },
      loadFeeds: async () => this.#feeds(),
      // A task without flags does not wait for the offset topic, which a sink has no other use for.
      loadFlags: async () => (this.state.flags.of(connector).length > 0 ? this.state.flagsOf(connector) : []),
      storeFlag: async (id, flag) => {
        if (flag !== null && this.state.flags.has(connector, id)) return false;
        await this.state.writeOffsets([flagRecord(connector, id, flag)]);
        return true;
      },
      loadOtherWriters: async (topic) =>
        this.state.configs.connectors
          .map(({ name }) => name)
          .filter((name) => name !== connector && this.kindOf(name) !== "sink")
          .filter((name) => this.state.statuses.topicsOf(name).includes(topic)),
      onTopic: (topic) => {
        if (!settings.policy.tracksTopics || this.state.statuses.topicsOf(connector).includes(topic)) return;
        this.state.writeStatuses([topicRecord(connector, topic, task, env.clock.wallMs())]).catch(() => {});
      },
    };
    const spec = { connector, task, config, partitions: partitionsOf(config) };
    const restartsFailed = this.#settingsOf(config)?.restartsFailed ?? true;
    return new TaskJob(
      { ...this.#jobDeps(work), host, link, restartsFailed },
      spec,
      entry.target === "PAUSED",
    );
  }
}
