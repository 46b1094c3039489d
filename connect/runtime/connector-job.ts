// shell: what the owner of a connector does: it decides which tasks the connector has, and looks again from
// time to time.
import type { Timer } from "../../base/ports/clock.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { hasBrokerCode } from "../../client/errors.ts";
import type { ConnectorSettings } from "../config/connector-settings.ts";
import { concealPartition, redactorOf, resolveConnector } from "../config/resolve-connector.ts";
import type { SourcePartition } from "../connector.ts";
import { type Config, throwFirstProblem } from "../options.ts";
import { type ConnectorEntry, configRecords } from "../state/config-state.ts";
import type { ConnectState } from "./connect-state.ts";
import { RestartRules } from "./restart-rules.ts";
import { failureOf, type WorkerFacts } from "./start-task.ts";
import type { ConnectorTaskFailure } from "./task-host.ts";
import { isSameTasks, SinkScaler, sinkTasks, sourceTasks } from "./task-plan.ts";

const lookMs = 60_000;
const lagLookMs = 10_000;

export interface JobParts {
  readonly env: ClientEnv;
  readonly facts: WorkerFacts;
  readonly state: ConnectState;
  readonly onState: (
    state: "RUNNING" | "FAILED" | "PAUSED" | "STOPPED",
    failure: ConnectorTaskFailure | null,
  ) => void;
}

export class ConnectorJob {
  readonly #parts: JobParts;
  readonly #name: string;
  readonly #rules = new RestartRules();
  readonly #stopping = new AbortController();
  #timer: Timer | null = null;
  #working: Promise<void> = Promise.resolve();
  readonly #scaler = new SinkScaler();
  #hasFailed = false;
  #isFirst = true;

  constructor(parts: JobParts, name: string) {
    this.#parts = parts;
    this.#name = name;
    this.look();
  }

  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  /** Plans the tasks anew. */
  look(): void {
    this.#timer?.cancel();
    this.#working = this.#working.then(() => this.#look());
  }

  async #look(): Promise<void> {
    const { state, env, onState } = this.#parts;
    const entry = state.configs.get(this.#name);
    if (entry === null || this.#stopping.signal.aborted) return;
    const { clock } = env;
    try {
      this.#rules.started(clock.monotonicMs());
      const againMs = await this.#plan(entry);
      this.#hasFailed = false;
      onState(entry.target === "STARTED" ? "RUNNING" : entry.target, null);
      if (againMs !== null) this.#again(againMs);
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      const failure = failureOf(error, redactorOf(this.#parts.facts, entry.config));
      this.#hasFailed = true;
      env.log.error({ connector: this.#name }, failure.message);
      onState("FAILED", failure);
      const pauseMs = this.#rules.failed(failure, clock.monotonicMs());
      if (pauseMs !== null) this.#again(pauseMs);
    }
  }

  #again(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#parts.env.clock.after(delayMs, () => this.look());
  }

  /** Resolves with the time until the next look; null: only after a change. */
  async #plan(entry: ConnectorEntry): Promise<number | null> {
    const { state, facts, env } = this.#parts;
    if (entry.target === "STOPPED") {
      if (entry.tasks.length > 0 || entry.isInconsistent) {
        await state.writeConfigs(configRecords.tasks(entry.name, []));
      }
      return null;
    }
    if (entry.target === "PAUSED") return null;
    const { config, settings, problems, warnings } = resolveConnector(facts, entry.config);
    throwFirstProblem(problems);
    if (this.#isFirst) {
      this.#isFirst = false;
      for (const warning of warnings.values()) env.log.warn({ connector: entry.name }, warning);
    }
    const { connector } = settings.type;
    const tasks =
      connector.kind === "source"
        ? await this.#sourceTasks(entry, settings, config)
        : await this.#sinkTasks(entry, settings);
    const isChanged = entry.isInconsistent || !isSameTasks(tasks, entry.tasks);
    if (isChanged) await state.writeConfigs(configRecords.tasks(entry.name, tasks));
    if (settings.isExactlyOnce && (isChanged || entry.fencedTasks === null)) {
      await this.#fence(entry.name, Math.max(entry.tasks.length, tasks.length));
    }
    if (connector.kind === "source") return connector.definition.partitions === undefined ? null : lookMs;
    return settings.tasksMax === "auto" ? lagLookMs : null;
  }

  async #sourceTasks(entry: ConnectorEntry, settings: ConnectorSettings, config: Config): Promise<Config[]> {
    const { type, options, tasksMax } = settings;
    const { signal } = this.#stopping;
    const definition = type.connector.kind === "source" ? type.connector.definition : null;
    const partitions: readonly SourcePartition[] = (await definition?.partitions?.({ options, signal })) ?? [
      {},
    ];
    const most = tasksMax === "auto" ? Math.max(1, partitions.length) : tasksMax;
    const concealed = partitions.map((partition) => concealPartition(partition, entry.config, config));
    return sourceTasks(entry.config, type.className, concealed, most, entry.tasks);
  }

  async #sinkTasks(entry: ConnectorEntry, { type, tasksMax }: ConnectorSettings): Promise<Config[]> {
    if (tasksMax !== "auto") return sinkTasks(entry.config, type.className, tasksMax);
    const { state, env } = this.#parts;
    const found = await state.admin.groupLag(`connect-${entry.name}`).catch(() => null);
    const nowMs = env.clock.monotonicMs();
    const count = this.#scaler.wantedTasks(entry.tasks.length, found?.partitions ?? [], nowMs);
    return sinkTasks(entry.config, type.className, count);
  }

  /** After this, tasks of an earlier configuration can write nothing more. */
  async #fence(name: string, tasks: number): Promise<void> {
    const { state, facts } = this.#parts;
    const ids = Array.from({ length: tasks }, (_, index) => `${facts.groupId}-${name}-${index}`);
    await Promise.all(
      ids.map((id) =>
        state.admin.fenceProducers([id]).catch((error: unknown) => {
          // No task has used it yet.
          if (!hasBrokerCode(error, "TRANSACTIONAL_ID_NOT_FOUND")) throw error;
        }),
      ),
    );
    await state.writeConfigs([configRecords.fencing(name, tasks)]);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#timer?.cancel();
    await Promise.race([
      this.#working,
      new Promise<void>((resolve) => void this.#parts.env.clock.after(2_000, resolve)),
    ]);
  }
}
