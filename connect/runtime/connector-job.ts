// shell: a connector on the worker that owns it. It plans the connector's tasks, writes them to the config
// topic, and plans again when source partitions, topics or the lag may have changed.

import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { hasBrokerCode } from "../../client/core.ts";
import { AdminClient } from "../../client/shells.ts";
import { adminOptions, sinkGroupOf } from "../config/client-settings.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import { concealPartition, redactorOf, resolveConnector } from "../config/resolve-connector.ts";
import type { Source } from "../connector.ts";
import { type Config, throwFirstProblem } from "../options.ts";
import { type ConnectorEntry, configRecords } from "../state/config-state.ts";
import { canonicalText } from "../state/offset-table.ts";
import type { ConnectState } from "./connect-state.ts";
import { RestartRules } from "./restart-rules.ts";
import { failureOf, type WorkerContext } from "./start-task.ts";
import type { ReportStatus } from "./status-reporter.ts";
import type { ConnectorTaskFailure } from "./task-host.ts";
import { SinkScaler, sinkTasks, sourceTasks, taskClassOf } from "./task-plan.ts";

const replanMs = 60_000;
const scalingMs = 10_000;
const slowPlanMs = 10_000;
const stopMs = 2_000;
/** Beyond this many tasks, a sink gets no more than it has partitions, because each task is a thread. */
const idleTasksMax = 16;

export interface JobDeps {
  readonly env: ClientEnv;
  readonly context: WorkerContext;
  readonly state: ConnectState;
  readonly report: ReportStatus;
}

export class ConnectorJob {
  readonly #deps: JobDeps;
  readonly #name: string;
  readonly #rules = new RestartRules();
  readonly #scaler = new SinkScaler();
  readonly #stopping = new AbortController();
  #timer: Timer | null = null;
  #planning: Promise<void> = Promise.resolve();
  #failure: ConnectorTaskFailure | null = null;
  /** About the configuration. Null until it has been read. */
  #warnings: readonly string[] | null = null;

  constructor(deps: JobDeps, name: string) {
    this.#deps = deps;
    this.#name = name;
    void this.restart();
  }

  get failure(): ConnectorTaskFailure | null {
    return this.#failure;
  }

  /** Plans the tasks again. Never rejects. */
  restart(): Promise<void> {
    this.#timer?.cancel();
    this.#planning = this.#planning.then(() => this.#run());
    return this.#planning;
  }

  async #run(): Promise<void> {
    const { state, env, context, report } = this.#deps;
    const { signal } = this.#stopping;
    const entry = state.configs.get(this.#name);
    if (entry === null || signal.aborted) return;
    const { clock } = env;
    const slow = clock.after(slowPlanMs, () => {
      if (this.#failure === null) report("RUNNING", "still planning its tasks");
    });
    let delayMs: number | null;
    try {
      this.#rules.started(clock.monotonicMs());
      delayMs = await this.#plan(entry);
      this.#failure = null;
      report(entry.target === "STARTED" ? "RUNNING" : entry.target, null, { warnings: this.#warnings ?? [] });
    } catch (error) {
      if (signal.aborted) return;
      this.#failure = failureOf(error, redactorOf(context, entry.config));
      env.log.error({ connector: this.#name }, this.#failure.message);
      report("FAILED", `${this.#failure.message}\n${this.#failure.stack}`);
      delayMs = this.#rules.failed(this.#failure, clock.monotonicMs());
    } finally {
      slow.cancel();
    }
    this.#timer?.cancel();
    if (delayMs !== null && !signal.aborted) this.#timer = clock.after(delayMs, () => void this.restart());
  }

  /** Resolves with the delay until the next plan, or with null if only a new configuration needs one. */
  async #plan(entry: ConnectorEntry): Promise<number | null> {
    const { state, context, env } = this.#deps;
    if (entry.target === "STOPPED") {
      if (entry.tasks.length > 0 || entry.isInconsistent) {
        await state.writeConfigs(configRecords.tasks(entry.name, []));
      }
      return null;
    }
    if (entry.target === "PAUSED") return null;
    const { config, settings, problems, warnings } = resolveConnector(context, entry.config);
    throwFirstProblem(problems);
    if (this.#warnings === null) {
      this.#warnings = [...warnings.values()];
      for (const warning of this.#warnings) env.log.warn({ connector: entry.name }, warning);
    }
    const { type, tasksMax } = settings;
    const { connector } = type;
    const taskClass = taskClassOf(type, config["connector.class"] ?? "");
    const tasks =
      connector.kind === "source"
        ? await this.#sourceTasks(entry, connector, settings, config, taskClass)
        : sinkTasks(entry.config, taskClass, await this.#sinkTaskCount(entry, settings));
    // A late plan must not overwrite that of the next configuration.
    this.#stopping.signal.throwIfAborted();
    const isChanged = entry.isInconsistent || canonicalText(tasks) !== canonicalText(entry.tasks);
    if (isChanged) await state.writeConfigs(configRecords.tasks(entry.name, tasks));
    if (settings.isExactlyOnce && (isChanged || entry.fencedTasks === null)) {
      await this.#fence(settings, Math.max(entry.possibleWriters, tasks.length), tasks.length);
    }
    if (connector.kind === "source") return connector.definition.partitions === undefined ? null : replanMs;
    if (tasksMax === "auto") return scalingMs;
    return tasksMax > idleTasksMax ? replanMs : null;
  }

  async #sourceTasks(
    entry: ConnectorEntry,
    { definition }: Source,
    { options, tasksMax }: ConnectorSettings,
    resolved: Config,
    taskClass: string,
  ): Promise<Config[]> {
    const partitions = (await definition.partitions?.({ options, signal: this.#stopping.signal })) ?? [{}];
    const count = tasksMax === "auto" ? Math.max(1, partitions.length) : tasksMax;
    const concealed = partitions.map((partition) => concealPartition(partition, entry.config, resolved));
    return sourceTasks(entry.config, taskClass, concealed, count, entry.tasks);
  }

  async #sinkTaskCount(
    entry: ConnectorEntry,
    { tasksMax, topics, clients }: ConnectorSettings,
  ): Promise<number> {
    if (tasksMax !== "auto" && tasksMax <= idleTasksMax) return tasksMax;
    const { env, context } = this.#deps;
    await using admin = new AdminClient(env, adminOptions(clients, "consumer", context.connection));
    if (tasksMax === "auto") {
      const found = await admin.groupLag(sinkGroupOf(clients, entry.name)).catch(() => null);
      return this.#scaler.wantedTasks(entry.tasks.length, found?.partitions ?? [], env.clock.monotonicMs());
    }
    const partitions = (await admin.listTopics())
      .filter(({ name }) => ("test" in topics ? topics.test(name) : topics.includes(name)))
      .reduce((sum, topic) => sum + topic.partitions, 0);
    return Math.min(tasksMax, Math.max(idleTasksMax, partitions));
  }

  /** Afterwards, no task of an earlier configuration can write any more. */
  async #fence({ clients }: ConnectorSettings, fenced: number, tasks: number): Promise<void> {
    const { state, context, env } = this.#deps;
    await using admin = new AdminClient(env, adminOptions(clients, "producer", context.connection));
    const ids = Array.from({ length: fenced }, (_, index) => `${context.groupId}-${this.#name}-${index}`);
    await Promise.all(
      ids.map((id) =>
        admin.fenceProducers([id]).catch((error: unknown) => {
          // No task has used this id yet.
          if (!hasBrokerCode(error, "TRANSACTIONAL_ID_NOT_FOUND")) throw error;
        }),
      ),
    );
    this.#stopping.signal.throwIfAborted();
    await state.writeConfigs([configRecords.fencing(this.#name, tasks)]);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#timer?.cancel();
    await withTimeout(this.#deps.env.clock, stopMs, this.#planning);
  }
}
