// Waits for other sessions' transactions during one poll, and shows the wait in the task's status.
import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectorContext } from "../../../connector.ts";
import type { Listing, OpenTransaction } from "./source-database.ts";

type Context = Pick<ConnectorContext, "signal" | "stalled" | "warn">;

/** Shorter waits are normal. */
const stalledAfterMs = 1_000;
/** MySQL refreshes its list of transactions only when nobody has read it for 100 ms. */
const minPauseMs = 110;
const maxPauseMs = 2_000;

export class CommitWaiter implements Disposable {
  readonly #context: Context;
  readonly #name: string;
  readonly #timeoutMs: number;
  #waitedMs = 0;
  #isStalled = false;

  /** `name` is that of the table. */
  constructor(context: Context, name: string, timeoutMs: number | null) {
    this.#context = context;
    this.#name = name;
    this.#timeoutMs = timeoutMs ?? Number.POSITIVE_INFINITY;
  }

  /** Rejects when the task stops. */
  async sleep(ms: number): Promise<void> {
    if (ms > 0) await sleep(ms, undefined, { signal: this.#context.signal });
  }

  /** Waits a little for `what`. Returns false, with a warning, if the poll has waited too long already. */
  async pauseFor(what: string): Promise<boolean> {
    if (this.#waitedMs >= this.#timeoutMs) {
      this.#context.warn(
        `late.commit.timeout.ms has expired for ${this.#name}. Rows that commit late may be lost.`,
      );
      return false;
    }
    if (this.#waitedMs >= stalledAfterMs) {
      this.#context.stalled(`${this.#name} has new rows, but is waiting for ${what}`);
      this.#isStalled = true;
    }
    // Jitter keeps the readers of many tables from blocking MySQL's refresh forever.
    const ms = minPauseMs + Math.random() * Math.min(maxPauseMs, 50 + this.#waitedMs / 2);
    await this.sleep(ms);
    this.#waitedMs += ms;
    return true;
  }

  /** Waits for the transactions that are open now to end. Returns false if the user may not see them. */
  async outlast(list: () => Promise<Listing>): Promise<boolean> {
    let open = await list();
    while (open === "outdated") {
      if (!(await this.pauseFor("the server to refresh information_schema.innodb_trx"))) return true;
      open = await list();
    }
    if (open === "hidden") return false;
    // A transaction that is prepared meanwhile reappears under another id.
    const latest = await this.#untilGone(open, list);
    const prepared = latest.filter(({ isPrepared }) => isPrepared);
    await this.#untilGone(prepared, list);
    this.resumed();
    return true;
  }

  /** Returns the last listing. */
  async #untilGone(
    initial: readonly OpenTransaction[],
    list: () => Promise<Listing>,
  ): Promise<readonly OpenTransaction[]> {
    const ids = new Set(initial.map(({ id }) => id));
    for (let open = initial; ; ) {
      const first = open.find(({ id }) => ids.has(id));
      if (first === undefined) return open;
      if (!(await this.pauseFor(`${first.description} to end, because it may commit earlier rows`)))
        return [];
      const listing = await list();
      if (typeof listing === "string") throw new Error("the open transactions are no longer visible");
      open = listing;
    }
  }

  resumed(): void {
    if (this.#isStalled) this.#context.stalled(null);
    this.#isStalled = false;
  }

  [Symbol.dispose](): void {
    this.resumed();
  }
}
