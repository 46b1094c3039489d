// test: which parts CI wants to run; follow.ts fits them into its time. On two slow cores the fixed list
// takes about 32 minutes and a set up to 28. Only `simulation` and `mutants` are too long for CI.
import type { Changes } from "./git.ts";
import type { History } from "./history.ts";
import type { Part } from "./part.ts";
import { parts } from "./parts.ts";
import { distancesFrom } from "./reach.ts";
import type { PartResult } from "./report.ts";
import { isFailed } from "./results.ts";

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
    parts: ["postgres-18", "moving"],
  },
  {
    name: "operations",
    parts: ["growing", "kubernetes", "monitoring", "release-script"],
  },
  {
    name: "readers",
    parts: ["pairs", "routine-work", "incident"],
  },
  {
    name: "lifetime",
    parts: ["lifetime", "backup", "tiered"],
  },
];

/** A change counts half as much after this many commits. */
const halfLifeCommits = 25;

/** In the order in which they run. A part can be in several lists, but runs once. */
export interface Plan {
  readonly failed: readonly Part[];
  readonly fixed: readonly Part[];
  /** The first of `due`, if the last run had no time for the set. */
  readonly overdue: readonly Part[];
  /**
   * The parts of all sets that a change has touched since they last passed, the most directly touched first.
   */
  readonly touched: readonly Part[];
  /** The set whose turn it is, and what is left of it. */
  readonly set: string;
  readonly due: readonly Part[];
  /** By part, the commit that it was compared with. */
  readonly bases: Readonly<Record<string, string>>;
}

export interface Clone {
  /** For parts that have not passed on any commit of this clone. */
  readonly base: string;
  /** Null if the commit is unknown. */
  changedSince(commit: string): Changes | null;
}

const rotating: readonly Part[] = sets.flatMap((set) => set.parts.map(partNamed));
let distances: ReadonlyMap<Part, (path: string) => number> | undefined;

/**
 * A changed file counts for more the closer it is to the part, the fewer parts are as close, and the newer it
 * is.
 */
function urgencyOf(part: Part, changes: Changes): number {
  distances ??= new Map(rotating.map((one) => [one, distancesFrom(one)]));
  let urgency = 0;
  for (const [path, age] of changes) {
    const distance = distances.get(part)!(path);
    const asClose = [...distances.values()].filter((distanceOf) => distanceOf(path) <= distance);
    urgency += 2 ** -(distance + age / halfLifeCommits) / asClose.length;
  }
  return urgency;
}

export function planOf(history: History, { base, changedSince }: Clone): Plan {
  const commits = new Set([base, ...Object.values(history.passedOn)]);
  const changes = new Map([...commits].map((commit) => [commit, changedSince(commit)]));
  const rated = rotating.map((part) => {
    const passedOn = history.passedOn[part.name] ?? base;
    const commit = changes.get(passedOn) ? passedOn : base;
    const changed = changes.get(commit);
    // A shallow clone may lack the base too, and then anything may have changed.
    return { part, commit, urgency: changed ? urgencyOf(part, changed) : 1 };
  });
  const set = sets[history.turn % sets.length]!;
  // A new machine may have time for only one part of the set, so that must not always be the same.
  const first = Math.floor(history.turn / sets.length) % set.parts.length;
  const due = [...set.parts.slice(first), ...set.parts.slice(0, first)]
    .filter((name) => !history.hadTurn.includes(name))
    .map(partNamed);
  return {
    failed: parts.filter(({ name }) => history.failed.includes(name)),
    fixed: fixedList.map(partNamed),
    overdue: history.isOverdue ? due.slice(0, 1) : [],
    touched: rated
      .filter(({ urgency }) => urgency > 0)
      .sort((a, b) => b.urgency - a.urgency)
      .map(({ part }) => part),
    set: set.name,
    due,
    bases: Object.fromEntries(rated.map(({ part, commit }) => [part.name, commit])),
  };
}

export function partNamed(name: string): Part {
  const part = parts.find((one) => one.name === name);
  if (part === undefined) throw new Error(`there is no part ${name}; --list names them`);
  return part;
}

/**
 * A part that has not passed keeps its base, and so stays touched. `commit` is null if files were not
 * committed.
 */
export function historyAfter(
  history: History,
  plan: Plan,
  done: readonly PartResult[],
  commit: string | null,
): History {
  const namesWith = (isWanted: (result: PartResult) => boolean): string[] =>
    done.filter(isWanted).map(({ name }) => name);
  const passed = namesWith(({ ended }) => ended === "passed");
  const failed = namesWith(({ ended, results }) => ended === "failed" || results.some(isFailed));
  // A part that is too long for this machine even when it goes first must not hold up the others for ever.
  const tooLong = namesWith(({ name, ended }) => ended === "deferred" && name === plan.overdue[0]?.name);
  const served = [...passed, ...failed, ...tooLong];
  const hadTurn = plan.due.map(({ name }) => name).filter((name) => served.includes(name));
  const isSetDone = hadTurn.length === plan.due.length;
  return {
    turn: history.turn + (isSetDone ? 1 : 0),
    hadTurn: isSetDone ? [] : [...history.hadTurn, ...hadTurn],
    isOverdue: !isSetDone && hadTurn.length === 0,
    failed: [...new Set([...plan.failed.map(({ name }) => name), ...failed])].filter(
      (name) => !passed.includes(name),
    ),
    passedOn: {
      ...plan.bases,
      ...(commit !== null && Object.fromEntries(passed.map((name) => [name, commit]))),
    },
  };
}
