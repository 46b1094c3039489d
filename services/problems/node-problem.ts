// port: something on a node that needs an operator. /healthz, /metrics, `cluster status`, `watch` and the
// console all show it, and none of them has to know its kind.

export interface NodeProblem {
  /** A stable name, such as "disk-full". It labels the metric. */
  readonly kind: string;
  /**
   * What is wrong, then ". " and the remedy, with no period at the end. Tools put "broker N: " before it.
   * /healthz shows it without a login, so it must not name topics or groups.
   */
  readonly text: string;
  /** Shown only to those who may describe the cluster: partitions, files, or the error itself. */
  readonly detail?: string;
  /** The log directory that takes no writes, if that is the problem. */
  readonly directory?: string;
  /** True if it is worth knowing, but fails neither /healthz nor `cluster status`. */
  readonly isNote?: boolean;
}

/** Called for every request that asks, so it must not touch the disk. Returns a few problems at most. */
export type ProblemSource = () => readonly NodeProblem[];
