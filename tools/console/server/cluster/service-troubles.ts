// What is wrong with the things that run on the cluster: Connect, Streams and transactions.
import type { ConnectorRow } from "../connect/connectors.ts";
import type { WorkerSearch } from "../connect/workers.ts";
import type { ApplicationList } from "../streams/applications.ts";
import type { Blockers } from "../transactions/blockers.ts";
import type { Trouble } from "./troubles.ts";

export interface Findings {
  readonly troubles: readonly Trouble[];
  /** Each is a sentence about something that could not be checked. */
  readonly unchecked: readonly string[];
}

const shownMax = 5;
const counted = (count: number, thing: string): string =>
  `${count.toLocaleString("en")} ${thing}${count === 1 ? "" : "s"}`;

/** The worst ones, and a link to the rest. */
function some(troubles: readonly Trouble[], thing: string, page: string): Trouble[] {
  const all = troubles.toSorted((one, other) => +(other.tone === "bad") - +(one.tone === "bad"));
  if (all.length <= shownMax) return all;
  const title = `${counted(all.length - shownMax + 1, `more ${thing}`)} need attention.`;
  const rest: Trouble = { tone: all[shownMax - 1]!.tone, title, text: "", link: { page, label: "Show all" } };
  return [...all.slice(0, shownMax - 1), rest];
}

function troubleOf(row: ConnectorRow): Trouble[] {
  const { name, state, trace, tasks } = row;
  const link = { page: "connector", name, label: "Show the connector" };
  const report = (tone: Trouble["tone"], title: string, text: string | null = null): Trouble[] => [
    { tone, title, text: text ?? "", link },
  ];
  const share = ({ length }: readonly unknown[]): string => `${length} of ${counted(tasks.length, "task")}`;
  if (state === "FAILED") return report("bad", `Connector ${name} has failed.`, trace);
  const failed = tasks.filter((task) => task.state === "FAILED");
  if (failed[0]) return report("bad", `Connector ${name}: ${share(failed)} failed.`, failed[0].trace);
  if (state === "PAUSED" || state === "STOPPED") return [];
  // A running task has a trace while it makes no progress, or while it waits to be restarted.
  const stalled = tasks.filter((task) => task.state !== "PAUSED" && (task.trouble ?? task.trace) !== null);
  if (stalled[0])
    return report(
      "warning",
      `Connector ${name}: ${share(stalled)} stalled.`,
      stalled[0].trouble ?? stalled[0].trace,
    );
  if (trace !== null) return report("warning", `Connector ${name} is stalled.`, trace);
  const isUnassigned = [row, ...tasks].some((one) => one.state === "UNASSIGNED");
  return isUnassigned ? report("warning", `Connector ${name} has work that no worker runs.`) : [];
}

export function connectorFindings(rows: readonly ConnectorRow[]): Findings {
  return { troubles: some(rows.flatMap(troubleOf), "connector", "connect"), unchecked: [] };
}

/** `isGiven`: the console calls the worker of `--connect`, whose address may be that of a load balancer. */
export function workerFindings(
  { url, workers, deserted, hasTracesOnly, problem }: WorkerSearch,
  isGiven: boolean,
): Findings {
  const link = { page: "connect", tab: "workers", label: "Show the workers" };
  const silent = workers.flatMap(({ problem }): Trouble[] =>
    problem?.kind === "unavailable"
      ? [{ tone: "bad", title: "A Connect worker is unreachable.", text: problem.message, link }]
      : [],
  );
  const gone = deserted.map(
    (name): Trouble => ({
      tone: "warning",
      title: `No worker of the Connect cluster ${name} is running.`,
      text: "",
      link: { page: "group", name, label: "Show its group" },
    }),
  );
  const groups = new Set(workers.map(({ group }) => group));
  const own = workers.find((one) => one.url === url)?.group;
  const others =
    isGiven && own === undefined && groups.size === 1 ? [] : [...groups].filter((one) => one !== own);
  const unchecked = others.map((group) => {
    const flag = `--connect ${workers.find((one) => one.group === group)!.url}`;
    const owner = group ?? "the standalone worker";
    return `The connectors of ${owner}: to check them, start the console with ${flag}`;
  });
  if (hasTracesOnly)
    unchecked.push(
      "Connect has a topic here, but no worker was found. Name a standalone one with --connect.",
    );
  if (problem !== null) unchecked.push(`Connect workers: ${problem.message}`);
  return { troubles: some([...silent, ...gone], "worker", "connect"), unchecked };
}

/** An instance that fails leaves its group like one that is stopped, but never without unprocessed input. */
export function streamsFindings(
  { applications, unchecked, problem }: ApplicationList,
  readOnlyTopics: ReadonlySet<string>,
): Findings {
  const troubles = applications
    .filter(({ state, lag }) => state === "stopped" && (lag ?? 0) > 0)
    .filter(({ topics }) => !topics.every((topic) => readOnlyTopics.has(topic)))
    .map(
      ({ name, lag }): Trouble => ({
        tone: "warning",
        title: `Streams application ${name} has failed or was stopped.`,
        text: `No instance is running, and its lag is ${counted(lag!, "record")}.`,
        link: { page: "application", name, label: "Show the application" },
      }),
    );
  const unknown =
    unchecked + applications.filter((one) => one.state === "stopped" && one.lag === null).length;
  const reason = problem?.message ?? (unknown > 0 ? `${counted(unknown, "group")} not examined yet.` : null);
  return {
    troubles: some(troubles, "application", "streams"),
    unchecked: reason === null ? [] : [`Streams applications: ${reason}`],
  };
}

export function transactionFindings({ hanging, problem, leaderless }: Blockers): Findings {
  const trouble: Trouble = {
    tone: "bad",
    title: `${counted(hanging ?? 0, "transaction")} ${hanging === 1 ? "is" : "are"} hanging.`,
    text: "Consumers with read_committed cannot read past a hanging transaction until it is aborted.",
    page: "transactions",
  };
  const reason =
    problem?.message ?? (leaderless > 0 ? `${counted(leaderless, "partition")} without a leader.` : null);
  return {
    troubles: hanging ? [trouble] : [],
    unchecked: reason === null ? [] : [`Hanging transactions: ${reason}`],
  };
}
