// shell: shares the broker's thread between clients and everything else. Requests may use `turnMs` of one
// turn of the event loop. Whatever is left then waits for a later turn, so that heartbeats, replication and
// other clients can run.
//
// Invariants: the work of one connection keeps its order; waiting principals are served round-robin, and so
// are the connections of each; a turn that was used up is followed by one without requests.
import type { Clock } from "../../base/ports/clock.ts";
import type { RequestTurns } from "../../proto/broker-api.ts";
import type { Session } from "./session.ts";

/** Far below every timeout between nodes, and far above what ordinary requests take. */
export const turnMs = 100;

/**
 * The records in responses that use up a turn too, because encrypting and sending them takes far longer than
 * reading them. A large request of another principal needs dozens of turns to arrive and be replicated.
 */
export const turnBytes = 4 * 1024 * 1024;

/** One for all listeners of a broker. */
export class Turns {
  readonly #clock: Clock;
  /** By principal, in the order in which they continue. */
  readonly #waiting = new Map<string, Set<ConnectionTurns>>();
  #isTurnOpen = false;
  #endsAtMs = 0;
  #isServing = false;
  /** A turn without requests can be long too. Only one is granted, so that requests cannot starve. */
  #hasRested = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The first call in a turn starts its time. */
  get isOver(): boolean {
    if (this.#waiting.size > 0 && !this.#isServing) return true;
    if (this.#isTurnOpen) return this.#clock.monotonicMs() >= this.#endsAtMs;
    this.#open();
    return false;
  }

  /** Shortens this turn for the records that a request has read. */
  spend(bytes: number): void {
    this.#endsAtMs -= (turnMs * bytes) / turnBytes;
  }

  /** Calls `proceed` of the connection in a later turn. */
  wait(connection: ConnectionTurns, principal: string): void {
    this.#waiting.set(principal, (this.#waiting.get(principal) ?? new Set()).add(connection));
    if (!this.#isTurnOpen) this.#open();
  }

  #open(): void {
    this.#isTurnOpen = true;
    this.#endsAtMs = this.#clock.monotonicMs() + turnMs;
    this.#clock.endOfTurn(this.#turnEnded);
  }

  readonly #turnEnded = (): void => {
    this.#isTurnOpen = false;
    if (this.#waiting.size === 0) return;
    const wasUsedUp = this.#clock.monotonicMs() >= this.#endsAtMs;
    this.#open();
    if (wasUsedUp && !this.#hasRested) {
      this.#hasRested = true;
      return;
    }
    this.#hasRested = false;
    this.#isServing = true;
    const due = new Set([...this.#waiting.values()].flatMap((queue) => [...queue]));
    for (const [principal, queue] of this.#waiting) {
      const connection = queue.values().next().value!;
      if (!due.delete(connection)) continue;
      queue.delete(connection);
      // The principal goes to the end, where this loop reaches it again.
      this.#waiting.delete(principal);
      if (queue.size > 0) this.#waiting.set(principal, queue);
      connection.proceed();
      if (this.isOver) break;
    }
    this.#isServing = false;
  };
}

/** Does one step, and returns true if it was the last. Never throws. */
type Job = () => boolean;

export class ConnectionTurns implements RequestTurns {
  readonly #turns: Turns;
  readonly #session: Pick<Session, "principal">;
  readonly #onIdle: () => void;
  readonly #jobs = new Set<Job>();
  #isWaiting = false;

  /** `onIdle` is called when the connection has waited and may start requests again. */
  constructor(turns: Turns, session: Pick<Session, "principal">, onIdle: () => void) {
    this.#session = session;
    this.#turns = turns;
    this.#onIdle = onIdle;
  }

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  get isOver(): boolean {
    return this.#isWaiting || this.#turns.isOver;
  }

  wait(): void {
    this.#isWaiting = true;
    this.#turns.wait(this, this.#session.principal);
  }

  mapLater<Item, Result>(items: readonly Item[], run: (item: Item) => Result): Promise<Result[]> {
    const { promise, resolve, reject } = Promise.withResolvers<Result[]>();
    const results: Result[] = [];
    this.#jobs.add(() => {
      try {
        if (results.length < items.length) results.push(run(items[results.length]!));
        if (results.length < items.length) return false;
        resolve(results);
      } catch (error) {
        reject(error);
      }
      return true;
    });
    this.wait();
    return promise;
  }

  /** Runs `run` in a later turn. */
  async later<Result>(run: () => Result): Promise<Awaited<Result>> {
    return await (await this.mapLater([run], (one) => one()))[0]!;
  }

  proceed(): void {
    for (const job of this.#jobs) {
      for (let isDone = false; !isDone; ) {
        isDone = job();
        if (isDone) this.#jobs.delete(job);
        if (this.#jobs.size > 0 && this.#turns.isOver) {
          this.wait();
          return;
        }
      }
    }
    this.#isWaiting = false;
    this.#onIdle();
  }
}
