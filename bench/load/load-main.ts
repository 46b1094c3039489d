// entry: a process for loads: receives specifications from its parent, runs one load at a time, reports
// the results and ends. It is a separate process so that its CPU time is measured separately and nothing else
// uses its event loop.
import type { LoadLink, LoadOrder, LoadResult, LoadSpec } from "./load-spec.ts";

async function run(spec: LoadSpec): Promise<LoadResult> {
  switch (spec.kind) {
    case "produce":
      return (await import("./produce-load.ts")).runProduceLoad(spec, link);
    case "read":
      return (await import("./read-load.ts")).runReadLoad(spec, link);
    case "end-to-end":
      return (await import("./fetch-load.ts")).runEndToEndLoad(spec);
    case "fetch":
      return (await import("./fetch-load.ts")).runFetchLoad(spec);
    case "commits":
      return (await import("./group-load.ts")).runCommitLoad(spec);
    case "heartbeats":
      return (await import("./group-load.ts")).runHeartbeatLoad(spec);
    case "group-read":
      return (await import("./read-load.ts")).runGroupReadLoad(spec);
    case "stream":
      return (await import("./transaction-load.ts")).runStreamLoad(spec);
    case "transactions":
      return (await import("./transaction-load.ts")).runTransactionLoad(spec);
    case "transaction-fill":
      return (await import("./transaction-load.ts")).runTransactionFill(spec);
    case "whole-read":
      return (await import("./read-load.ts")).runWholeReadLoad(spec);
  }
}

async function runAll(specs: readonly LoadSpec[]): Promise<LoadResult[]> {
  const results: LoadResult[] = [];
  for (const spec of specs) results.push(await run(spec));
  return results;
}

const listeners: ((order: LoadOrder) => void)[] = [];
const link: LoadLink = {
  tell: (news) => void process.send?.(news),
  onOrder: (listener) => void listeners.push(listener),
};

function order(given: LoadOrder): void {
  for (const listener of listeners) listener(given);
}

// Ctrl-C in a terminal reaches this process too, but its parent decides when it ends.
process.on("SIGINT", () => undefined);
process.on("SIGTERM", () => {
  // Members of a group leave it first; other loads end at once.
  if (listeners.length === 0) process.exit(1);
  order("end");
});

process.once("disconnect", () => process.exit(1));
process.once("message", (specs) => {
  process.on("message", (given) => order(given as LoadOrder));
  runAll(specs as LoadSpec[])
    .catch((error: unknown) => ({ failed: error instanceof Error ? error.message : String(error) }))
    .then((result) => process.send?.(result, () => process.exit(0)));
});
