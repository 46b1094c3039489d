// A process for loads: receives specifications from its parent, runs one load at a time, reports
// the results and ends. It is a separate process so that its CPU time is measured separately and nothing else
// uses its event loop.
import type { LoadCommand, LoadLink, LoadResult, LoadSpec } from "./load-spec.ts";

async function run(spec: LoadSpec): Promise<LoadResult> {
  switch (spec.kind) {
    case "produce":
      if (spec.isEvents) return (await import("./events-load.ts")).runEventsLoad(spec, link);
      return new (await import("./produce-load.ts")).ProduceRun(spec, link).run();
    case "read":
      return new (await import("./read-load.ts")).ReadRun(spec, link).run();
    case "end-to-end":
      return (await import("./fetch-load.ts")).runEndToEndLoad(spec);
    case "fetch":
      return (await import("./fetch-load.ts")).runFetchLoad(spec);
    case "commits":
      return new (await import("./group-load.ts")).CommitRun(spec).run();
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

async function runAll(specs: readonly LoadSpec[]): Promise<{ results: LoadResult[] }> {
  const results: LoadResult[] = [];
  for (const spec of specs) results.push(await run(spec));
  return { results };
}

const listeners: ((command: LoadCommand) => void)[] = [];
const link: LoadLink = {
  send: (event) => void process.send?.(event),
  onCommand: (listener) => void listeners.push(listener),
};

function dispatch(command: LoadCommand): void {
  for (const listener of listeners) listener(command);
}

// Ctrl-C in a terminal reaches this process too, but its parent decides when it ends.
process.on("SIGINT", () => undefined);
process.on("SIGTERM", () => {
  // Members of a group leave it first; other loads end at once.
  if (listeners.length === 0) process.exit(1);
  dispatch("end");
});

process.once("disconnect", () => process.exit(1));
process.once("message", (specs) => {
  process.on("message", (command) => dispatch(command as LoadCommand));
  runAll(specs as LoadSpec[])
    .catch((error: unknown) => ({ failed: error instanceof Error ? error.message : String(error) }))
    .then((result) => process.send?.(result, () => process.exit(0)));
});
