// core: the metrics of transaction coordination. What is open is counted when someone reads the metrics.
import type { Counter, Histogram, Metrics } from "../../../base/ports/metrics.ts";
import type { Transaction } from "./transaction.ts";

const loadMsBuckets = [1, 5, 20, 100, 500, 1_000, 5_000, 20_000];

interface ObservedTransactions {
  /** Reflects committed records only. */
  transactions(): Iterable<Transaction>;
  markersPending(): number;
  wallMs(): number;
}

export class TransactionMetrics {
  readonly #ended: Counter;
  readonly #timedOut: Counter;
  readonly #loadMs: Histogram;

  constructor(metrics: Metrics, observed: ObservedTransactions) {
    const endedHelp = "Transactions that ended, by outcome";
    this.#ended = metrics.counter("ottla_transactions_ended_total", endedHelp, ["outcome"]);
    const timedOutHelp = "Transactions that were aborted because they took longer than their timeout";
    this.#timedOut = metrics.counter("ottla_transactions_timed_out_total", timedOutHelp);
    const loadHelp = "Duration of loading one partition of __transaction_state, ms";
    this.#loadMs = metrics.histogram("ottla_transactions_load_ms", loadHelp, loadMsBuckets);
    const one = (name: string, help: string, value: () => number): void =>
      metrics.observed(name, help, [], () => [{ labels: {}, value: value() }]);
    one("ottla_transactions_open", "Open transactions that this broker coordinates", () => {
      let count = 0;
      for (const { state } of observed.transactions()) if (state === "Ongoing") count++;
      return count;
    });
    one(
      "ottla_transactions_oldest_open_seconds",
      "Age of the oldest open transaction; 0 if none is open",
      () => {
        let oldestMs = observed.wallMs();
        const nowMs = oldestMs;
        for (const { state, startedAtMs } of observed.transactions())
          if (state === "Ongoing") oldestMs = Math.min(oldestMs, startedAtMs);
        return (nowMs - oldestMs) / 1_000;
      },
    );
    one("ottla_transaction_markers_pending", "Markers that this broker has to write", () =>
      observed.markersPending(),
    );
  }

  ended(outcome: "committed" | "aborted"): void {
    this.#ended.add(1, { outcome });
  }

  timedOut(): void {
    this.#timedOut.add(1);
  }

  observeLoad({ tookMs }: { readonly tookMs: number }): void {
    this.#loadMs.observe(tookMs);
  }
}
