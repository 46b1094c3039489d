// core: what a member does while its coordinator rejects it because of a full disk. The condition may clear
// within seconds, so the member retries, but it must report the problem.
import type { Log } from "../../base/ports/log.ts";
import { hasBrokerCode } from "../errors.ts";
import type { ErrorAction } from "./membership.ts";

export class FullCoordinator {
  readonly #log: Log;
  readonly #timeoutMs: number;
  #wasAccepted = false;
  #refusedSinceMs: number | null = null;

  constructor(log: Log, timeoutMs: number) {
    this.#log = log;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Records the outcome of an attempt to join or heartbeat. A consumer that has never joined fails after the
   * timeout. One that has joined keeps retrying, so that a running application outlasts the full disk.
   */
  review(action: ErrorAction, nowMs: number): ErrorAction {
    if (action.kind === "none") {
      this.#wasAccepted = true;
      this.#refusedSinceMs = null;
    }
    if (action.kind !== "retry" || !hasBrokerCode(action.error, "KAFKA_STORAGE_ERROR")) return action;
    if (this.#refusedSinceMs === null)
      this.#log.warn(
        { reason: action.error.message },
        "the disk of the group's coordinator is full; retrying",
      );
    this.#refusedSinceMs ??= nowMs;
    const isOver = !this.#wasAccepted && nowMs - this.#refusedSinceMs >= this.#timeoutMs;
    return isOver ? { kind: "fail", error: action.error } : action;
  }
}
