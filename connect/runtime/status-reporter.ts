// shell: keeps the status topic up to date for the connectors and tasks of this worker. A write can fail, or
// be overwritten by a late write from the previous owner, so statuses are compared with the topic and written
// again.
import type { ClientEnv } from "../../base/ports/env.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError } from "../../client/core.ts";
import type { ConfigTopicRecord } from "../state/config-state.ts";
import {
  statusFields,
  statusRecord,
  type WorkName,
  type WorkState,
  type WorkStatus,
  workKey,
} from "../state/status-table.ts";
import type { ConnectState } from "./connect-state.ts";

const traceLengthMax = 20_000;
const warningLengthMax = 1_000;
const lastWriteMs = 1_000;

export type StatusNotes = Partial<Pick<WorkStatus, "warnings" | "lastProgressMs">>;

/** `trace` says why the work has failed or makes no progress. */
export type ReportStatus = (state: WorkState, trace: string | null, notes?: StatusNotes) => void;

export interface StatusReporterDeps {
  readonly env: ClientEnv;
  readonly state: ConnectState;
  readonly workerId: string;
  readonly generation: () => number;
}

export class StatusReporter {
  readonly #deps: StatusReporterDeps;
  readonly #owned = new Map<string, { readonly work: WorkName; status: WorkStatus | null }>();
  #writesInFlight = 0;

  constructor(deps: StatusReporterDeps) {
    this.#deps = deps;
  }

  /** The returned function has no effect after `close`. */
  open({ connector, task }: WorkName, version: string | null): ReportStatus {
    const { workerId, generation } = this.#deps;
    const work = { connector, task };
    const owned = { work, status: null as WorkStatus | null };
    this.#owned.set(workKey(work), owned);
    return (state, trace, { warnings = [], lastProgressMs } = {}) => {
      if (this.#owned.get(workKey(work)) !== owned) return;
      const before = owned.status ?? this.#deps.state.statuses.get(work);
      owned.status = {
        state,
        trace: trace?.slice(0, traceLengthMax) ?? null,
        workerId,
        generation: generation(),
        version,
        warnings: warnings.map((warning) => warning.slice(0, warningLengthMax)),
        // The time survives restarts and reassignments, so that a task that keeps failing does not look new.
        lastProgressMs: lastProgressMs ?? before?.lastProgressMs ?? null,
      };
      void this.#write([statusRecord(work, owned.status)]);
    };
  }

  close(work: WorkName): void {
    this.#owned.delete(workKey(work));
  }

  async #write(records: readonly ConfigTopicRecord[]): Promise<void> {
    if (records.length === 0) return;
    const { state, env } = this.#deps;
    this.#writesInFlight++;
    try {
      await state.writeStatuses(records);
    } catch (error) {
      env.log.warn({ reason: asError(error).message }, "could not write a status");
    }
    this.#writesInFlight--;
  }

  repair(): void {
    if (this.#writesInFlight > 0) return;
    const records = [...this.#owned.values()].flatMap(({ work, status }) => {
      const stored = this.#deps.state.statuses.get(work);
      if (status === null || !this.#isConfigured(work)) return [];
      const isSame = JSON.stringify(stored && statusFields(stored)) === JSON.stringify(statusFields(status));
      return isSame ? [] : [statusRecord(work, status)];
    });
    void this.#write(records);
  }

  readonly #isConfigured = ({ connector, task }: WorkName): boolean => {
    const entry = this.#deps.state.configs.get(connector);
    return entry !== null && (task === null || task < entry.tasks.length);
  };

  /** For the leader: deletes the statuses of deleted work, and corrects those that a dead worker left. */
  tidy(isAbandoned: (work: WorkName, workerId: string) => boolean): void {
    if (this.#writesInFlight > 0) return;
    const abandoned = this.#unassign(
      (work, { state, workerId }) =>
        (state === "RUNNING" || state === "PAUSED") && isAbandoned(work, workerId),
      "its worker has left the group; it is reassigned after scheduled.rebalance.max.delay.ms",
    );
    void this.#write([...this.#deps.state.statuses.orphans(this.#isConfigured), ...abandoned]);
  }

  /** For a worker that shuts down. */
  async reportUnassigned(): Promise<void> {
    const { env, workerId } = this.#deps;
    const records = this.#unassign(
      (_, status) => status.workerId === workerId && status.state !== "FAILED",
      null,
    );
    await withTimeout(env.clock, lastWriteMs, this.#write(records));
  }

  #unassign(
    isMeant: (work: WorkName, status: WorkStatus) => boolean,
    trace: string | null,
  ): ConfigTopicRecord[] {
    const { configs, statuses } = this.#deps.state;
    return configs.connectors.flatMap(({ name, tasks }) =>
      [null, ...tasks.keys()].flatMap((task) => {
        const work = { connector: name, task };
        const status = statuses.get(work);
        if (status === null || !isMeant(work, status)) return [];
        return [statusRecord(work, { ...status, state: "UNASSIGNED", trace })];
      }),
    );
  }
}
