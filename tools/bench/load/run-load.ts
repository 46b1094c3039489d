// Runs loads in a separate process.
import { fileURLToPath } from "node:url";
import { Child } from "../child.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import type { LoadCommand, LoadEvent, LoadResult, LoadSpec, LoadTarget } from "./load-spec.ts";

/** The package contains JavaScript instead of the TypeScript sources. */
const main = fileURLToPath(
  new URL(`./load-main.${import.meta.url.endsWith(".ts") ? "ts" : "js"}`, import.meta.url),
);

/** Time for leaving a group; after it the process is killed. */
const leaveMs = 3_000;

/** Runs loads in sequence in one process, so that the later ones find their code compiled. */
export class LoadProcess implements AsyncDisposable {
  /** Rejects when a load could not run, or had any error. */
  readonly results: Promise<LoadResult[]>;
  readonly #child: Child<LoadEvent | { results: LoadResult[] }>;

  constructor(specs: readonly LoadSpec[], onEvent: (event: LoadEvent) => void = () => {}) {
    this.#child = Child.fork("the load process", main, (message) => {
      if ("event" in message) onEvent(message);
    });
    this.results = this.#child
      .next((message) => "results" in message)
      .then(({ results }) => checked(results));
    this.#child.send(specs);
  }

  async result(): Promise<LoadResult> {
    return (await this.results)[0]!;
  }

  send(command: LoadCommand): void {
    this.#child.send(command);
  }

  /** Resolves when the process has ended and its consumers have left their group. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.results.catch(() => undefined);
    const timer = setTimeout(() => this.#child.process.kill("SIGKILL"), leaveMs);
    await this.#child.stop("SIGTERM");
    clearTimeout(timer);
  }
}

export function runLoad(spec: LoadSpec): Promise<LoadResult> {
  return new LoadProcess([spec]).result();
}

function checked(results: LoadResult[]): LoadResult[] {
  const errors = results.flatMap((result) => Object.entries(result.errors));
  if (errors.length === 0) return results;
  const counts = errors.map(([name, times]) => `${name} (${times})`);
  throw new Error(`the load failed with errors: ${counts.join(", ")}`);
}

/** The part of a specification that all loads share. */
export function targetOf(
  { warmupMs, measureMs }: Pick<LoadTarget, "warmupMs" | "measureMs">,
  { connection, pids }: Pick<BenchCluster, "connection" | "pids">,
  topic: string,
): LoadTarget {
  return { connection, topic, warmupMs, measureMs, serverPids: [...pids().values()] };
}
