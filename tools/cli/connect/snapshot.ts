// `ottla connect snapshot`: requests the backfill of a table, and follows its progress in the
// source's offset.

import { pause } from "../../../base/real/pause.ts";
import { remediesOf, remedyText } from "../../../connect/flags.ts";
import { EndSignals } from "../launch/end-signals.ts";
import { print, printJson, progress } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";
import type { ConnectorStatus } from "./status.ts";
import { connectorPath, requestWorker, type UrlOptions, workerOf } from "./worker-client.ts";

const pollMs = 500;
/** The request restarts the task. Until then, its status can still show an earlier failure. */
const restartMs = 15_000;

interface Offsets {
  readonly offsets: readonly { readonly offset: Readonly<Record<string, unknown>> }[];
}

/** The table may be given without its schema. */
const isOfTable = (flag: string, table: string): boolean =>
  [":", "."].some((mark) => flag.endsWith(mark + table));

export async function snapshot(
  name: string,
  table: string,
  options: UrlOptions & { wait: boolean; deleteStale?: boolean },
): Promise<void> {
  const worker = await workerOf(options);
  const path = connectorPath(name);
  const status = () => requestWorker<ConnectorStatus>(worker, "GET", `${path}/status`);
  const before = await status();
  const { state } = before.connector;
  await requestWorker(worker, "POST", `/ottla${path}/snapshot`, { table, delete_stale: options.deleteStale });
  const report = (isFinished: boolean, text: string): void =>
    options.json
      ? printJson({ table, finished: isFinished })
      : print(visible(`the backfill of ${table} ${text}`));
  if (state === "PAUSED" || state === "STOPPED") return report(false, `starts when ${name} is resumed`);
  if (!options.wait) return report(false, "is scheduled");
  const restartedMs = performance.now() + restartMs;
  using signals = new EndSignals();
  const ending = new AbortController();
  void signals.received.then(() => ending.abort());
  for (let shown = ""; !ending.signal.aborted; await pause(pollMs, ending.signal)) {
    const { offsets } = await requestWorker<Offsets>(worker, "GET", `${path}/offsets`);
    const running = offsets.find(({ offset }) => offset.backfill !== undefined)?.offset;
    if (running === undefined) {
      const flags = ((await status()).flags ?? []).filter(({ id }) => isOfTable(id, table));
      for (const flag of flags) progress(visible(`${flag.problem} ${remedyText(remediesOf(name, flag))}`));
      const failures = options.deleteStale ? /^(refused|undeleted)-rows:/ : /^refused-rows:/;
      const failed = flags.find(({ id }) => failures.test(id));
      if (failed !== undefined)
        throw new ClusterFailure(`the backfill has ended with the flag ${visible(failed.id)}`);
      if (offsets.some(({ offset }) => !offset.backfill_cancelled)) return report(true, "has finished");
      const cause = offsets.length === 0 ? "its offsets were reset" : "of a problem that its status shows";
      throw new ClusterFailure(`a backfill of ${name} was cancelled, because ${cause}`);
    }
    const [task] = (await status()).tasks;
    if (task?.trace && task.trace === before.tasks[0]?.trace && performance.now() < restartedMs) continue;
    const reason = task?.trace?.split("\n")[0];
    if (task?.state === "FAILED") {
      throw new ClusterFailure(`${reason}; the backfill continues when the task runs again`);
    }
    const count = running.backfill_rows ? `${running.backfill_rows} rows so far` : undefined;
    const line = [running.backfill_searching ? "deleting stale rows" : count, reason]
      .filter(Boolean)
      .join("; ");
    if (line !== shown && line !== "") progress(visible(line));
    shown = line;
  }
  report(false, "continues in the worker");
}
