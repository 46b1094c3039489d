// shell: the state of one shard: what a coordinator knows from one partition of its topic, during one
// leadership. Requests are decided on the speculative state, which has all proposed records; a reply is sent
// once its records are committed.
//
// Invariants: no request is served before all records of the log are loaded. When the leadership is over,
// or the log fails, every waiting request gets NOT_COORDINATOR, and the store is not used again.

import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Log } from "../../../base/ports/log.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { MachineRuntime } from "../../machine/runtime.ts";
import type { Decision, Moment, StateMachine } from "../../machine/state-machine.ts";
import type { LoadTurns } from "./load-turns.ts";
import { type LedLog, type LoadStats, PartitionJournal } from "./partition-journal.ts";

export interface ShardEvents {
  /** The state has all records of the log; requests are served from now on. */
  onLoaded(stats: LoadStats): void;
  /** The leadership is over, and the speculative state is gone. */
  onUnloaded(): void;
  /** Called if the store stops on its own. */
  onEnded(reason: string): void;
}

interface ShardStoreOptions<State, Rec, Change, Written> {
  readonly partition: number;
  readonly log: LedLog;
  /** While `isLoading()` only the machine holds a state, so it may change the state in place. */
  createMachine(isLoading: () => boolean): StateMachine<State, Rec, Change, Written>;
  /** The maximum number of proposals that may wait for their commit. */
  readonly pendingMax: number;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly loadTurns: LoadTurns;
  readonly logger: Log;
  readonly halt: (reason: string) => never;
  readonly events: ShardEvents;
}

export type Decide<State, Written, Reply> = (state: State, now: Moment) => Decision<Written, Reply>;

export class ShardStore<State, Rec, Change, Written> {
  /** The partition of the coordinator's topic. */
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly log: LedLog;
  readonly #name: string;
  readonly #clock: Clock;
  readonly #runtime: MachineRuntime<State, Rec, Change, Written>;
  readonly #journal: PartitionJournal;

  constructor(options: ShardStoreOptions<State, Rec, Change, Written>) {
    const { log, clock, codecs, events } = options;
    this.partition = options.partition;
    this.leaderEpoch = log.leaderEpoch;
    this.log = log;
    this.#name = log.name;
    this.#clock = clock;
    this.#runtime = new MachineRuntime({
      machine: options.createMachine(() => !this.isLoaded),
      clock,
      log: options.logger,
      halt: options.halt,
      refusal: "NOT_COORDINATOR",
      pendingMax: options.pendingMax,
      onNotLeading: () => events.onUnloaded(),
    });
    this.#journal = new PartitionJournal({
      log,
      clock,
      codecs,
      loadTurns: options.loadTurns,
      onLoaded: (stats) => events.onLoaded(stats),
      onEnded: (reason) => {
        this.#runtime.close();
        events.onEnded(reason);
      },
    });
    this.#runtime.attach(this.#journal);
  }

  start(): void {
    this.#journal.start(this.#runtime);
  }

  stop(): void {
    this.#journal.stop();
    this.#runtime.close();
  }

  get isLoaded(): boolean {
    return this.#runtime.isLeading;
  }

  /** Throws COORDINATOR_LOAD_IN_PROGRESS. */
  requireLoaded(): void {
    if (this.isLoaded) return;
    const text = `${this.#name} is being loaded; try again in a moment`;
    throw new BrokerError("COORDINATOR_LOAD_IN_PROGRESS", text);
  }

  /** Includes all proposed records. Null if the store is not loaded. */
  get speculative(): State | null {
    return this.#runtime.speculative;
  }

  get committed(): State {
    return this.#runtime.committed;
  }

  /** One past the offset of the last record in `committed`. */
  get committedEnd(): number {
    return this.#runtime.committedEnd;
  }

  /**
   * Resolves with the reply once the records are committed. Rejects with what `decide` throws, with a
   * BrokerError that makes clients retry or look up the coordinator again, or with KAFKA_STORAGE_ERROR if the
   * disk is full.
   */
  async propose<Reply>(decide: Decide<State, Written, Reply>): Promise<Reply> {
    try {
      return await this.#runtime.propose(decide);
    } catch (error) {
      throw asCoordinatorError(error);
    }
  }

  /** Like `propose`, but rejects after `timeoutMs`. The records may be committed later. */
  proposeWithin<Reply>(timeoutMs: number, decide: Decide<State, Written, Reply>): Promise<Reply> {
    return withTimeout(this.#clock, timeoutMs, this.propose(decide), (): never => {
      const text = `the change was not committed within ${timeoutMs} ms; it may be committed later`;
      throw new BrokerError("COORDINATOR_NOT_AVAILABLE", text);
    });
  }
}

/**
 * The coordinator's disk is full. Clients get this error unchanged. The leadership moves only if another
 * replica has room, so NOT_COORDINATOR could silently send them back to the same broker forever.
 */
export class CoordinatorFullError extends BrokerError {
  constructor(message: string) {
    super("KAFKA_STORAGE_ERROR", message);
  }
}

/** Clients of coordinators do not expect the errors of a partition's leader. */
function asCoordinatorError(error: unknown): unknown {
  if (!(error instanceof BrokerError) || error instanceof CoordinatorFullError) return error;
  switch (error.errorName) {
    case "NOT_ENOUGH_REPLICAS":
    case "REQUEST_TIMED_OUT":
    case "THROTTLING_QUOTA_EXCEEDED":
      return new BrokerError("COORDINATOR_NOT_AVAILABLE", error.message);
    case "NOT_LEADER_OR_FOLLOWER":
    case "KAFKA_STORAGE_ERROR":
      return new BrokerError("NOT_COORDINATOR", error.message);
    default:
      return error;
  }
}
