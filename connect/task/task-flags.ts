// shell: stores the flags that a task raises and clears, in order, and applies `errors.stop.on.flag`.
import type { ClientEnv } from "../../base/ports/env.ts";
import { sleep } from "../../base/with-timeout.ts";
import { ConfigError, fullMessage } from "../errors.ts";
import { connectCommand, type Flag, type Flags, remediesOf } from "../flags.ts";
import type { Config } from "../options.ts";
import type { StoredFlag } from "../state/flag-table.ts";

const problemLengthMax = 1_000;
/** A flag that is raised again reaches the worker at most this often, in case it has been dismissed. */
const repeatMs = 1_000;
const retryMs = 1_000;
const onlyLater = " Changing the option does not correct what has been written before.";

/** A task's calls to its worker about flags. */
export interface FlagStore {
  readonly loadFlags: () => Promise<readonly StoredFlag[]>;
  /** Null clears the flag. Resolves with false if it is already raised, and keeps its text and its time. */
  readonly storeFlag: (id: string, flag: StoredFlag | null) => Promise<boolean>;
}

export interface TaskFlagsDeps extends FlagStore {
  readonly env: ClientEnv;
  readonly connector: string;
  /** With its variables unresolved. */
  readonly config: Config;
  readonly stopsOnFlag: boolean;
  readonly redact: (text: string) => string;
}

export class TaskFlags implements Flags {
  readonly ids = new Set<string>();
  /** Null when all flags are stored. Until then, the task stores no offset. */
  pending: Promise<void> | null = null;
  readonly #deps: TaskFlagsDeps;
  readonly #sentMs = new Map<string, number>();
  readonly #closing = new AbortController();
  #onStop: (error: Error) => void = () => {};

  constructor(deps: TaskFlagsDeps) {
    this.#deps = deps;
  }

  /** Rejects with ConfigError if a flag still stops the task. `onStop` is called when a new one does. */
  async open(onStop: (error: Error) => void): Promise<void> {
    const { env, loadFlags, config, stopsOnFlag } = this.#deps;
    this.#onStop = onStop;
    for (const flag of await loadFlags()) {
      const [option, value] = flag.option ?? [];
      this.ids.add(flag.id);
      if (option !== undefined && (config[option] ?? null) !== value) {
        env.log.warn({ flag: flag.id, since: flag.since }, `${option} has cleared a flag: ${flag.problem}`);
        this.clear(flag.id);
      } else if (stopsOnFlag && flag.stops) throw this.#stop(flag);
    }
  }

  raise(flag: Flag): void {
    const { env, connector, config, redact, stopsOnFlag } = this.#deps;
    const { id, set } = flag;
    const nowMs = env.clock.monotonicMs();
    if (nowMs - (this.#sentMs.get(id) ?? Number.NEGATIVE_INFINITY) < repeatMs) return;
    const isNew = !this.ids.has(id);
    const remedies = remediesOf(connector, flag);
    const repair = redact(remedies.repair);
    const dismiss = redact(remedies.dismiss);
    const note = set === undefined || repair === "" ? "" : onlyLater;
    const stored: StoredFlag = {
      id,
      problem: redact(flag.problem).slice(0, problemLengthMax) + note,
      repair,
      dismiss,
      since: new Date(env.clock.wallMs()).toISOString(),
      ...(stopsOnFlag && { stops: true }),
      ...(set !== undefined && { option: [set[0], config[set[0]] ?? null] }),
    };
    if (isNew) env.log.warn({ flag: id, ...(repair === "" ? { dismiss } : { repair }) }, stored.problem);
    this.#store(id, stored);
    if (isNew && stopsOnFlag) {
      const error = this.#stop(stored);
      // The connector might catch the error.
      this.#onStop(error);
      throw error;
    }
    this.ids.add(id);
    this.#sentMs.set(id, nowMs);
  }

  clear(id: string): void {
    this.#sentMs.delete(id);
    if (this.ids.delete(id)) this.#store(id, null);
  }

  async stored(): Promise<void> {
    while (this.pending !== null) await this.pending;
  }

  command(verb: string, ...words: readonly string[]): string {
    return connectCommand(this.#deps.connector, verb, words);
  }

  /** Abandons unstored flags. Their promise never settles, so that no later offset is stored. */
  close(): void {
    this.#closing.abort();
  }

  #stop(flag: StoredFlag): ConfigError {
    const restart = `To continue with the flag, run: ${this.command("restart")}`;
    const { repair } = remediesOf(this.#deps.connector, flag);
    const remedy = repair === "" ? restart : `To repair it, run: ${repair}. ${restart}`;
    return new ConfigError(`${flag.problem} ${remedy}`, "errors.stop.on.flag");
  }

  #store(id: string, flag: StoredFlag | null): void {
    const { env, storeFlag } = this.#deps;
    const { signal } = this.#closing;
    const write = async (): Promise<void> => {
      for (; !signal.aborted; await sleep(env.clock, retryMs, signal)) {
        try {
          // Only the worker knows whether the flag has been dismissed since this task raised it.
          if ((await storeFlag(id, flag)) && flag?.stops) this.#onStop(this.#stop(flag));
          return;
        } catch (error) {
          env.log.warn({ flag: id, reason: fullMessage(error) }, "could not store a flag, retrying");
        }
      }
      await new Promise(() => {});
    };
    const pending = (this.pending?.then(write) ?? write()).then(() => {
      if (this.pending === pending) this.pending = null;
    });
    this.pending = pending;
  }
}
