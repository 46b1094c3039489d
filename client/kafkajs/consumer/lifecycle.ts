// Starts and stops a consumer's runs, and restarts it after a crash.
import type { ConsumerRunConfig } from "kafkajs";
import type { Timer } from "../../../base/ports/clock.ts";
import { translateError } from "../error-translation.ts";
import { KafkaJSNonRetriableError } from "../errors.ts";
import type { ConsumerParts } from "./consumer-parts.ts";
import { Run } from "./run.ts";

type CrashError = Error & { retriable?: boolean; retryCount?: number; retryTime?: number };

const defaultRestartMs = 300;

export class Lifecycle {
  /** Null before `run`, after `stop`, and between a crash and the restart. */
  current: Run | null = null;
  readonly #parts: ConsumerParts;
  #stopping: Promise<void> | null = null;
  #restart: Timer | null = null;
  /** Counts the program's calls of `run` and `stop`. Each cancels a restart that is being prepared. */
  #calls = 0;

  constructor(parts: ConsumerParts) {
    this.#parts = parts;
  }

  /** Throws KafkaJSNonRetriableError if there is none. */
  requireRun(): Run {
    if (this.current !== null) return this.current;
    throw new KafkaJSNonRetriableError(
      "Consumer group was not initialized, consumer#run must be called first",
    );
  }

  /** Resolves after the first join, or once a crash before it has been reported. */
  async run(config: ConsumerRunConfig): Promise<void> {
    const { logger, options } = this.#parts;
    if (this.current !== null) {
      logger.warn("consumer#run was called, but the consumer is already running", {
        groupId: options.groupId,
      });
      return;
    }
    this.#cancelRestart();
    await this.#start(config);
  }

  async stop(): Promise<void> {
    this.#cancelRestart();
    await this.#stopRun();
  }

  async disconnect(): Promise<void> {
    this.#cancelRestart();
    await this.#disconnect();
  }

  #cancelRestart(): void {
    this.#calls++;
    this.#restart?.cancel();
  }

  async #start(config: ConsumerRunConfig): Promise<void> {
    const { logger, options } = this.#parts;
    logger.info("Starting", { groupId: options.groupId });
    const run = new Run(this.#parts, config);
    this.current = run;
    const ended = run.ended.catch(async (error: unknown) => {
      if (!run.isStopping) await this.#crash(translateError(error), config);
    });
    // A crash stops the run, which also ends the wait for the join.
    await Promise.race([run.joined().then(() => (run.isStopping ? ended : undefined)), ended]);
  }

  #stopRun(): Promise<void> {
    const { logger, options, events } = this.#parts;
    const run = this.current;
    this.#stopping ??= (run?.stop() ?? Promise.resolve()).then(() => {
      this.#stopping = null;
      if (run !== null) {
        this.current = null;
        events.emit("STOP");
      }
      logger.info("Stopped", { groupId: options.groupId });
    });
    return this.#stopping;
  }

  async #disconnect(): Promise<void> {
    const { link, events } = this.#parts;
    await this.#stopRun();
    // A listener for STOP may have started the next run, which needs the link.
    if (this.current === null) link.disconnect();
    events.emit("DISCONNECT");
  }

  async #crash(error: CrashError, config: ConsumerRunConfig): Promise<void> {
    const { logger, options, events, link } = this.#parts;
    const { groupId, retry } = options;
    const { retryCount, stack } = error;
    const calls = this.#calls;
    logger.error(`Crash: ${error.name}: ${error.message}`, { groupId, retryCount, stack });
    await this.#disconnect();
    const restart = (await this.#shouldRestart(error)) && calls === this.#calls;
    events.emit("CRASH", { error, groupId, restart });
    if (!restart || calls !== this.#calls) return;
    const retryTime = error.retryTime || retry?.initialRetryTime || defaultRestartMs;
    logger.error(`Restarting the consumer in ${retryTime}ms`, { retryCount, retryTime, groupId });
    this.#restart = link.env.clock.after(Number(retryTime), () => void this.#start(config));
  }

  async #shouldRestart(error: CrashError): Promise<boolean> {
    const { logger, options } = this.#parts;
    let origin = error;
    // Causes can form a cycle.
    for (let depth = 0; origin.cause && depth < 100; depth++) origin = origin.cause as CrashError;
    if (error.name !== "KafkaJSNumberOfRetriesExceeded" && origin.retriable !== true) return false;
    try {
      return options.retry?.restartOnFailure ? await options.retry.restartOnFailure(error) : true;
    } catch (thrown) {
      const facts = {
        error: (thrown as Error)?.message ?? thrown,
        cause: error.message,
        groupId: options.groupId,
      };
      logger.error(
        'Caught error when invoking user-provided "restartOnFailure" callback. Defaulting to restarting.',
        facts,
      );
      return true;
    }
  }
}
