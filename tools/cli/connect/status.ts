// `ottla connect list`, `status` and `logs`.

import { pause } from "../../../base/real/pause.ts";
import { remediesOf, remedyText } from "../../../connect/flags.ts";
import type { WorkerTarget } from "../../../connect/rest/worker-client.ts";
import type { WorkerLogLine } from "../../../connect/runtime/log-lines.ts";
import type { TaskReport } from "../../../connect/runtime/worker-metrics.ts";
import type { StoredFlag } from "../../../connect/state/flag-table.ts";
import { EndSignals } from "../launch/end-signals.ts";
import { type Cell, print, printJson, table } from "../output/print.ts";
import { jsonText, visible } from "../output/visible.ts";
import { connectorPath, requestWorker, type UrlOptions, withPeers, workerOf } from "./worker-client.ts";

const followMs = 500;

interface WorkStatus {
  readonly state: string;
  readonly worker_id: string;
  readonly trace?: string;
  readonly warnings?: readonly string[];
  readonly last_progress?: string;
}

export interface ConnectorStatus {
  readonly name: string;
  readonly type: string;
  readonly connector: WorkStatus;
  readonly tasks: readonly (WorkStatus & { readonly id: number })[];
  readonly flags?: readonly Pick<StoredFlag, "id" | "problem" | "repair" | "dismiss" | "since">[];
}

type Expanded = Record<string, { status?: ConnectorStatus }>;

export async function list(options: UrlOptions): Promise<void> {
  const all = await requestWorker<Expanded>(await workerOf(options), "GET", "/connectors?expand=status");
  if (options.json) return printJson(Object.keys(all));
  const rows = Object.entries(all).map(([name, { status: found }]) => [
    name,
    found?.type ?? null,
    found?.connector.state ?? "starting",
    found?.tasks.length ?? 0,
  ]);
  print(rows.length === 0 ? "there are no connectors" : table(["connector", "", "state", "tasks"], rows));
}

function lastProgress(task: WorkStatus, report: TaskReport | undefined): string | null {
  const timeMs = report?.lastProgressMs ?? Date.parse(task.last_progress ?? "");
  if (Number.isNaN(timeMs)) return null;
  const seconds = Math.max(0, Math.round((Date.now() - timeMs) / 1_000));
  if (seconds < 120) return `${seconds} s ago`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min ago`;
  return seconds < 172_800
    ? `${Math.round(seconds / 3_600)} h ago`
    : `${Math.round(seconds / 86_400)} days ago`;
}

/** Why the work has failed or stalled, and then its warnings. */
function notesOf(work: WorkStatus, report: TaskReport | undefined): string[] {
  const why = work.trace?.split("\n")[0] ?? report?.trouble ?? null;
  const next = report?.nextAttemptMs ?? null;
  const again = next === null ? "" : ` (next attempt in ${Math.ceil(next / 1_000)} s)`;
  return [...(why === null ? [] : [why + again]), ...(work.warnings ?? []).map((text) => `warning: ${text}`)];
}

/** Kafka Connect's workers have no such reports. */
async function taskReports(
  worker: WorkerTarget,
  workers: readonly string[],
): Promise<ReadonlyMap<string, TaskReport>> {
  const all = await Promise.all(
    withPeers(worker, workers).map((one) =>
      requestWorker<TaskReport[]>(one, "GET", "/ottla/tasks").catch(() => []),
    ),
  );
  return new Map(all.flat().map((report) => [`${report.connector}-${report.task}`, report]));
}

export async function status(name: string | undefined, options: UrlOptions): Promise<void> {
  const worker = await workerOf(options);
  const found =
    name === undefined
      ? Object.values(await requestWorker<Expanded>(worker, "GET", "/connectors?expand=status")).flatMap(
          (item) => (item.status === undefined ? [] : [item.status]),
        )
      : [await requestWorker<ConnectorStatus>(worker, "GET", `${connectorPath(name)}/status`)];
  const workers = found.flatMap((item) => item.tasks.map((task) => task.worker_id));
  const reports = await taskReports(worker, workers);
  if (options.json)
    return printJson(
      found.map((item) => ({
        ...item,
        tasks: item.tasks.map((task) => ({ ...task, ...reports.get(`${item.name}-${task.id}`) })),
      })),
    );
  if (found.length === 0) return print("there are no connectors");
  const rows = found.flatMap((item): Cell[][] => [
    [item.name, item.connector.state, item.connector.worker_id, null, null, null, null],
    ...item.tasks.map((task): Cell[] => {
      const report = reports.get(`${item.name}-${task.id}`);
      return [
        `  task ${task.id}`,
        task.state,
        task.worker_id,
        report?.recordsWritten ?? null,
        report?.skipped ?? null,
        report?.lag ?? null,
        lastProgress(task, report),
      ];
    }),
  ]);
  const notes = found.flatMap((item) =>
    [item.connector, ...item.tasks].flatMap((work) => {
      const task = "id" in work ? work.id : null;
      const report = task === null ? undefined : reports.get(`${item.name}-${task}`);
      const place = `${item.name}${task === null ? "" : `, task ${task}`}`;
      return notesOf(work, report).map((note) => visible(`${place}: ${note}`));
    }),
  );
  const flags = found.flatMap(({ name, flags = [] }) =>
    flags.map((flag) =>
      [`${name}: flag ${flag.id}, since ${flag.since}`, flag.problem, remedyText(remediesOf(name, flag))]
        .map(visible)
        .join("\n  "),
    ),
  );
  const head = ["connector", "state", "worker", "records", "skipped", "lag", "last progress"];
  print([table(head, rows), ...notes, ...flags].join("\n\n"));
}

export async function logs(
  name: string | undefined,
  options: UrlOptions & { follow?: boolean },
): Promise<void> {
  const { follow = false, json = false } = options;
  const worker = await workerOf(options);
  using signals = new EndSignals();
  const query = name === undefined ? "" : `&connector=${encodeURIComponent(name)}`;
  const all = await requestWorker<Expanded>(worker, "GET", "/connectors?expand=status");
  const workers = Object.values(all).flatMap(
    (item) => item.status?.tasks.map((task) => task.worker_id) ?? [],
  );
  const targets = withPeers(worker, workers);
  const after = new Map<WorkerTarget, number>();
  const ending = new AbortController();
  void signals.received.then(() => ending.abort());
  do {
    const found = await Promise.all(
      targets.map(async (one) => {
        const path = `/ottla/logs?after=${after.get(one) ?? 0}${query}`;
        const request = requestWorker<WorkerLogLine[]>(one, "GET", path);
        // Other workers may have died, but the one at --url must respond.
        const lines = await (one.url === worker.url ? request : request.catch((): WorkerLogLine[] => []));
        after.set(one, lines.at(-1)?.id ?? after.get(one) ?? 0);
        return lines;
      }),
    );
    // The worker at --url is often also one of the others, under another name.
    const seen = new Set<string>();
    for (const line of found.flat().sort((a, b) => a.time.localeCompare(b.time))) {
      const where =
        line.connector === null ? "" : ` ${line.connector}${line.task === null ? "" : `-${line.task}`}`;
      const text = `${line.time} ${line.level}${where} ${line.message}`;
      if (seen.has(text)) continue;
      seen.add(text);
      if (json) print(jsonText(line));
      else print(visible(text));
    }
    if (follow) await pause(followMs, ending.signal);
  } while (follow && !ending.signal.aborted);
}
