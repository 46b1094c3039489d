// shell: collects the problems of one node from their sources.

import type { Env } from "../../base/ports/env.ts";
import type { Observation } from "../../base/ports/metrics.ts";
import { isSalvaged } from "../../cluster/log/directories/damaged-logs.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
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

const itemsMax = 5;
const itemLengthMax = 400;

/**
 * The damaged logs of a directory, and the folders that were set aside in it. These are only notes, because
 * an offline partition is reported separately, and a restart would not help.
 */
function keptLogProblems({ path, damaged, aside }: LogDirectory): NodeProblem[] {
  const problems: NodeProblem[] = [];
  if (damaged.marks.size > 0) {
    const text =
      `${path} has damaged logs that wait for another replica. If there is none, an unclean election ` +
      "continues with their intact records";
    const names = [...damaged.marks].map(([name, mark]) => (isSalvaged(mark) ? `${name} (salvaged)` : name));
    problems.push({ kind: "logs-damaged", text, detail: firstOf(names), isNote: true });
  }
  const folders = aside.list();
  if (folders.length > 0) {
    const text =
      `${path} has ${folders.length === 1 ? "1 folder" : `${folders.length} folders`} named *-aside, with ` +
      "data that the broker does not use. Read it with `ottla log dump`, and delete what you do not need";
    const reasons = folders.map((one) => `${one.path.slice(path.length + 1)}: ${one.reason}`);
    problems.push({ kind: "logs-set-aside", text, detail: firstOf(reasons), isNote: true });
  }
  return problems;
}

function firstOf(items: readonly string[]): string {
  const shown = items
    .slice(0, itemsMax)
    .map((one) => (one.length > itemLengthMax ? `${one.slice(0, itemLengthMax)}…` : one));
  return shown.join("; ") + (items.length > itemsMax ? `; and ${items.length - itemsMax} more` : "");
}
