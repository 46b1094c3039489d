// adapter: runs loads in a separate process.
import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { interruption } from "../interruption.ts";
import type { LoadNews, LoadOrder, LoadResult, LoadSpec } from "./load-spec.ts";

/** The package contains JavaScript instead of the TypeScript sources. */
const main = fileURLToPath(
  new URL(`./load-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
);

export interface RunningLoad {
  /** Rejects when the load could not run, or had any error. */
  readonly result: Promise<LoadResult>;
  order(order: LoadOrder): void;
  /**
   * Resolves when the process has ended and its members have left their group. Has no effect after a result.
   */
  stop(): Promise<void>;
}

/** Time for leaving a group; after it the process is killed. */
const leaveMs = 3_000;

/** `onNews` receives the reports before the result. */
export function startLoad(spec: LoadSpec, onNews: (news: LoadNews) => void = () => {}): RunningLoad {
  const { results, ...running } = startLoads([spec], onNews);
  return { ...running, result: results.then(([result]) => result!) };
}

function startLoads(
  specs: readonly LoadSpec[],
  onNews: (news: LoadNews) => void,
): Omit<RunningLoad, "result"> & { results: Promise<LoadResult[]> } {
  const child = fork(main, {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    signal: interruption,
  });
  const ended = new Promise<void>((resolve) => {
    child.once("exit", () => resolve());
    if (child.pid === undefined) resolve();
  });
  return {
    results: resultsOf(child, specs, onNews),
    order: (order) => void (child.connected && child.send(order)),
    async stop() {
      child.kill();
      const timer = setTimeout(() => child.kill("SIGKILL"), leaveMs);
      await ended;
      clearTimeout(timer);
    },
  };
}

export function runLoad(spec: LoadSpec): Promise<LoadResult> {
  return startLoad(spec).result;
}

/**
 * Runs several loads in sequence in the same process, where the later ones find their code compiled.
 */
export function runLoads(specs: readonly LoadSpec[]): Promise<LoadResult[]> {
  return startLoads(specs, () => {}).results;
}

async function resultsOf(
  child: ChildProcess,
  specs: readonly LoadSpec[],
  onNews: (news: LoadNews) => void,
): Promise<LoadResult[]> {
  const results = await new Promise<LoadResult[] | { failed: string }>((resolve, reject) => {
    child.on("message", (message: LoadNews | LoadResult[] | { failed: string }) =>
      "news" in message ? onNews(message) : resolve(message),
    );
    // An interrupted process reports an error on its channel at once, although it may still write. Only its
    // exit counts.
    child.once("error", (error) => void (child.pid === undefined && reject(error)));
    child.once("exit", (code, signal) => reject(new Error(`the load process exited with ${signal ?? code}`)));
    child.send(specs);
  });
  if ("failed" in results) throw new Error(`the load did not run: ${results.failed}`);
  const errors = results.flatMap((result) => Object.entries(result.errors));
  if (errors.length > 0) {
    throw new Error(
      `the load failed with errors: ${errors.map(([name, times]) => `${name} (${times})`).join(", ")}`,
    );
  }
  return results;
}
