// What a command says while it waits for a part of the cluster: which brokers and partitions are unavailable,
// and what the others report.
//
// All of that goes to standard error, and the command keeps waiting. A broker may be back in a few seconds,
// and a script must never mistake a partial list on standard output for the whole.
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import { statusAdvice } from "../output/gaps.ts";
import { progress } from "../output/print.ts";
import type { QuickLook } from "./quick-look.ts";

/** Returns the command's output as far as the available brokers can supply it. */
export type PartialAnswer = (look: QuickLook) => Promise<string>;

/** By this time, Ottla has usually replaced a frozen broker. */
const slowMs = 2_500;

/** Reports once, unless the result is disposed of first or the cluster turns out to be healthy. */
export function reportIfSlow(connection: ConnectionConfig, partial?: PartialAnswer): Disposable {
  const done = new AbortController();
  // The command reports its own errors.
  const timer = setTimeout(() => report(connection, partial, done.signal).catch(() => {}), slowMs);
  return {
    [Symbol.dispose]: () => {
      clearTimeout(timer);
      done.abort();
    },
  };
}

async function report(
  connection: ConnectionConfig,
  partial: PartialAnswer | undefined,
  done: AbortSignal,
): Promise<void> {
  const { QuickLook } = await import("./quick-look.ts");
  if (done.aborted) return;
  using look = new QuickLook(connection);
  done.addEventListener("abort", () => look[Symbol.dispose]());
  const [troubles, text] = await Promise.all([look.troubles(), partial?.(look).catch(() => "")]);
  if (done.aborted || troubles.length + look.missing.length === 0) return;
  // Wrong advertised addresses are no outage, and the command's own client is about to name them.
  if ((await look.hasOnlyWrongAddresses()) || done.aborted) return;
  if (text && look.missing.length > 0) progress(`so far:\n${text}`);
  const lines = [
    ...look.missing.map((what) => `missing: ${what}`),
    ...troubles.map((what) => `warning: ${what}`),
    `this command keeps trying, and Ctrl-C ends it; ${statusAdvice}`,
  ];
  progress(lines.join("\n"));
}
