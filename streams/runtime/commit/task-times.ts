// core: the stream times with which a task starts. They are committed with offsets, but belong to stores: a
// store keeps its times when it gets another input, and one that is filled from old records starts with none.
import type { PlannedSubTopology } from "../../plan/plan.ts";
import { highestMark, taskTime } from "../../task/stream-time.ts";
import type { Operator } from "../../topology/operator.ts";
import {
  type CommittedTimes,
  decodeTimes,
  mentionsChangelog,
  mergeTimes,
  omitsChangelogs,
} from "./commit-metadata.ts";

export interface StoreHistory {
  /** By store. */
  readonly changelogIds: ReadonlyMap<string, string>;
  /** The changelog ids of the stores with `ManifestEntry.isBackfilled`. */
  readonly backfilled: readonly string[];
  /** The metadata of commits that mention the task's changelogs, but are of topics that it does not read. */
  readonly formerCommits: readonly string[];
}

export interface TaskTimes {
  readonly operators: Map<string, number>;
  /** In the order of the commits. */
  readonly partitions: readonly number[];
}

/** What operators append to a name for `TaskContext.checkpoint`. With none, it is the highest timestamp. */
const checkpointSuffixes = ["", "@", "<"];

export function dependsOnTime({ kind, times }: Operator): boolean {
  return kind === "process" || Object.keys(times).length > 0;
}

/** `commits` has the metadata of each of the task's partitions. */
export function startTimes(
  { operators }: PlannedSubTopology,
  commits: readonly string[],
  { changelogIds, backfilled, formerCommits }: StoreHistory,
): TaskTimes {
  const beginsBackfill = backfilled.some(
    (id) => !commits.some((commit) => mentionsChangelog(commit, id) || omitsChangelogs(commit)),
  );
  const own = commits.map((commit) => decodeTimes(beginsBackfill ? "" : commit));
  const kept = [...formerCommits, ...(beginsBackfill ? commits : [])].map((commit) =>
    timesOfStores(operators, decodeTimes(commit), (store) =>
      mentionsChangelog(commit, changelogIds.get(store) ?? ""),
    ),
  );
  return { operators: mergeTimes([...own, ...kept]), partitions: own.map(({ time }) => time) };
}

/** The part of a commit's times that belongs to the operators of some stores. */
function timesOfStores(
  operators: readonly Operator[],
  { operators: committed }: CommittedTimes,
  isIncluded: (store: string) => boolean,
): CommittedTimes {
  const own = committed.get(taskTime) ?? -1;
  // The others must not default to the task's time.
  const times = new Map(operators.flatMap((each) => Object.keys(each.times).map((name) => [name, -1])));
  for (const operator of operators) {
    const stores = operator.stores.map(({ name }) => name);
    if (!stores.some(isIncluded)) continue;
    if (operator.kind === "process") times.set(taskTime, own);
    const names = Object.keys(operator.times);
    for (const name of names) times.set(name, committed.get(name) ?? own);
    for (const name of [...names, ...stores]) {
      for (const key of checkpointSuffixes.map((suffix) => highestMark + name + suffix)) {
        const time = committed.get(key);
        if (time !== undefined) times.set(key, time);
      }
    }
  }
  return { time: -1, operators: times };
}
