// Ctrl-C during `ottla failover`. The first signal ends the run gracefully: no further broker is
// made to fail, the current one is restored, and finished rounds are reported. A second signal ends the
// process at once.
import { interruptedCode, sameKeyMs, signals } from "../launch/end-signals.ts";
import { progress } from "../output/print.ts";
import { ClusterFailure } from "../usage-error.ts";
import type { FailoverTarget } from "./target.ts";

export class Interruption implements Disposable {
  /** Null until the cluster is known. */
  target: FailoverTarget | null = null;
  /** The broker that is down now, or null. */
  downBroker: number | null = null;
  readonly #ends = new AbortController();
  #firstSignalMs = 0;
  readonly #onSignal = (): void => {
    if (!this.signal.aborted) this.#endGracefully();
    else if (performance.now() - this.#firstSignalMs > sameKeyMs) this.#endNow();
  };

  constructor() {
    for (const signal of signals) process.on(signal, this.#onSignal);
  }

  get signal(): AbortSignal {
    return this.#ends.signal;
  }

  /** After the command has finished, a late signal does not change the exit code. */
  [Symbol.dispose](): void {
    for (const signal of signals) {
      if (this.signal.aborted) process.on(signal, () => process.exit());
      process.off(signal, this.#onSignal);
    }
  }

  #endGracefully(): void {
    this.#firstSignalMs = performance.now();
    progress(this.downBroker === null ? "stopping" : `stopping, restoring broker ${this.downBroker}`);
    this.#ends.abort(new ClusterFailure("interrupted by a signal"));
  }

  #endNow(): void {
    try {
      const left = this.target?.abandon() ?? [];
      if (left.length > 0) progress(`broker ${this.downBroker} is not restored; run: ${left.join("; ")}`);
    } finally {
      process.exit(interruptedCode);
    }
  }
}
