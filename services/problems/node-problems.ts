// shell: collects the problems of one node from their sources.
import type { Env } from "../../base/ports/env.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import { keptLogProblems } from "./kept-logs.ts";
import type { NodeProblem, ProblemSource } from "./node-problem.ts";
import { StalledCommits } from "./stalled-commits.ts";

interface NodeProblemsOptions {
  readonly env: Pick<Env, "clock" | "metrics">;
  /** log.dirs */
  readonly paths: readonly string[];
  /** The directories that could be opened. */
  readonly directories: readonly LogDirectory[];
  readonly partitions: () => Iterable<Partition>;
}

export class NodeProblems {
  readonly #sources: ProblemSource[];
  readonly #commits: StalledCommits;

  constructor({ env, paths, directories, partitions }: NodeProblemsOptions) {
    this.#commits = new StalledCommits(env.clock, partitions);
    this.#sources = [
      () => paths.flatMap((path) => directoryProblems(path, directories)),
      () => directories.flatMap(keptLogProblems),
    ];
    const help = "Problems that this node reports about itself";
    env.metrics.observed("ottla_node_problems", help, ["kind"], () => this.#counts());
  }

  add(source: ProblemSource): void {
    this.#sources.push(source);
  }

  /** Causes come before their effects. */
  list(): NodeProblem[] {
    return [...this.#sources.flatMap((source) => source()), ...this.#commits.problems()];
  }

  /** For /healthz. */
  warnings(): string[] {
    return this.list().flatMap(({ text, isNote }) => (isNote === true ? [] : [text]));
  }

  stop(): void {
    this.#commits.stop();
  }

  #counts(): Observation[] {
    const byKind = Map.groupBy(this.list(), ({ kind }) => kind);
    return [...byKind].map(([kind, { length }]) => ({ labels: { kind }, value: length }));
  }
}

function directoryProblems(path: string, opened: readonly LogDirectory[]): NodeProblem[] {
  const failure = opened.find((one) => one.path === path)?.failure;
  if (failure === null) return [];
  const remedy = "Repair or replace the disk, and restart the broker";
  if (failure === undefined) {
    const text = `it has started without its log directory ${path}, and its log says why. ${remedy}`;
    return [{ kind: "directory-missing", directory: path, text }];
  }
  // The rest of the error may name a topic.
  const code = /: (E[A-Z]+)$/.exec(failure)?.[1];
  const cause = code === undefined ? "" : ` with ${code}`;
  const text = `log directory ${path} has failed${cause}, and its replicas are offline. ${remedy}`;
  return [{ kind: "directory-failed", directory: path, text, detail: failure }];
}
