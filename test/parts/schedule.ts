// test: when CI runs each part. The fixed list always runs, and eight sets take turns. On two slow cores the
// list takes about 32 minutes and a set up to 28. Only `simulation` and `mutants` are too long for CI.
import { withFixtures } from "./fixtures.ts";
import type { History } from "./history.ts";
import { filesOf, type Part, parts } from "./parts.ts";
import type { PartResult } from "./report.ts";

export const fixedList: readonly string[] = [
  "everyday",
  "components",
  "build",
  "demo",
  "seeds",
  "kills",
  "groups",
  "transactions",
  "connect-workers",
  "schemas",
  "conformance",
  "stored-data",
  "releases",
  "samples",
  "planted-bugs",
];

export const sets: readonly { readonly name: string; readonly parts: readonly string[] }[] = [
  {
    name: "cluster",
    parts: ["disks", "operator", "soak", "processes", "consensus", "regression-seeds"],
  },
  {
    name: "clients",
    parts: [
      "streams",
      "slow",
      "clients",
      "handlers",
      "kafkajs",
      "apache-kafka",
      "runtimes",
      "security",
      "security-clients",
    ],
  },
  {
    name: "connect",
    parts: ["connectors", "type-matrix", "contract"],
  },
  {
    name: "tools",
    parts: [
      "console",
      "commands",
      "console-browser",
      "expensive-requests",
      "schemas-processes",
      "operator-manual",
    ],
  },
  {
    name: "delivery",
    parts: ["package", "deploy", "containers", "connect-manual", "connect"],
  },
  {
    name: "growth",
    parts: ["memory", "load", "scaling", "queues", "site"],
  },
  {
    name: "postgres",
    parts: ["routine-work", "postgres-18", "moving"],
  },
  {
    name: "operations",
    parts: ["growing", "kubernetes", "monitoring", "release-script"],
  },
];

export interface Plan {
  readonly fixed: readonly Part[];
  /** The set whose turn it is. */
  readonly set: string;
  readonly due: readonly Part[];
  /** Parts of the other sets that a change has touched since they last passed. */
  readonly early: readonly Part[];
}

/** `changedSince` returns the paths that differ from a commit, or null if the commit is unknown. */
export function planOf(history: History, changedSince: (commit: string) => readonly string[] | null): Plan {
  const first = history.turn % sets.length;
  const due = sets[first]!;
  const waiting = [...sets.slice(first + 1), ...sets.slice(0, first)];
  const isTouched = (part: Part): boolean => {
    const commit = history.passedOn[part.name];
    const changed = commit === undefined ? null : changedSince(commit);
    const own = filesOf([part]).flatMap((file) => withFixtures(file).map(({ path }) => path));
    const covered = [...part.covers, ...own, "package-lock.json"];
    return changed === null || changed.some((path) => covered.some((prefix) => path.startsWith(prefix)));
  };
  return {
    fixed: fixedList.map(partNamed),
    set: due.name,
    due: due.parts.map(partNamed),
    early: waiting.flatMap((set) => set.parts.map(partNamed)).filter(isTouched),
  };
}

export function partNamed(name: string): Part {
  const part = parts.find((one) => one.name === name);
  if (part === undefined) throw new Error(`there is no part ${name}; --list names them`);
  return part;
}

/**
 * After a run that passed. `commit` is null if files were not committed. A part that skipped tests has not
 * shown that the commit is good.
 */
export function historyAfter(history: History, done: readonly PartResult[], commit: string | null): History {
  const complete = done.filter(({ results }) => !results.some(({ state }) => state === "skipped"));
  const passed = commit === null ? {} : Object.fromEntries(complete.map(({ name }) => [name, commit]));
  return { turn: history.turn + 1, passedOn: { ...history.passedOn, ...passed } };
}

/**
 * The minute after which no early part starts, given the minute at which the due ones ended. The longest part
 * takes about fourteen, and a run should end within the hour.
 */
export function lastEarlyMinute(dueEnded: number): number {
  return Math.min(48, Math.max(46, dueEnded + 5));
}
