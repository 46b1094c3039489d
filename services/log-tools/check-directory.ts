// shell: `ottla log check`: reads all logs of a stopped node's directory, and changes nothing in it.
import type { Env } from "../../base/ports/env.ts";
import { isSalvaged, readDamageMark } from "../../cluster/log/directories/damaged-logs.ts";
import { readShutdownMark } from "../../cluster/log/directories/directory-integrity.ts";
import { movedStartOffset } from "../../cluster/log/directories/file-deletion.ts";
import { OffsetCheckpoints } from "../../cluster/log/directories/offset-checkpoints.ts";
import { type FoundLog, findFolders } from "../../cluster/log/directories/partition-folders.ts";
import { type AsideFolder, reasonOf } from "../../cluster/log/directories/set-aside.ts";
import { labelOf } from "../../cluster/log/durability/journal-format.ts";
import { damagedJournalText, readJournal } from "../../cluster/log/durability/journal-replay.ts";
import { folderName } from "../../cluster/log/file-names.ts";
import { examineLog } from "../../cluster/log/salvage/examine-log.ts";
import type { LostRange } from "../../cluster/log/salvage/repair-plan.ts";
import { losesRecords, lossLines } from "../../cluster/log/salvage/repair-plan.ts";

export interface LogFinding {
  /** As topic-partition, or the name of a journal file. */
  readonly log: string;
  readonly state: "damaged" | "missing" | "salvaged";
  /** Each from `from` up to, but not including, `to`. */
  readonly lost: readonly LostRange[];
  readonly details: readonly string[];
}

export interface DirectoryReport {
  readonly path: string;
  readonly logs: number;
  readonly bytes: number;
  readonly findings: readonly LogFinding[];
  readonly setAside: readonly AsideFolder[];
  /** The number of logs whose last records may be only in the sync journal. */
  readonly journaledLogs?: number;
}

export interface LogSelection {
  includes(name: string): boolean;
  /** True if another of the directories has this log. The node then decides whether it was moved there. */
  isElsewhere(name: string): boolean;
  /** Called before each log is read. */
  onLog(name: string): void;
}

export async function checkDirectory(
  env: Env,
  path: string,
  selection: LogSelection,
): Promise<DirectoryReport> {
  const { disk, clock } = env;
  const offsets = new OffsetCheckpoints(env, path);
  const folders = findFolders(disk, path, (name) => offsets.topicIdOf(name));
  const wasClean = readShutdownMark(env, path)?.state === "clean";
  offsets.addFound(folders.logs, wasClean);
  const journal = wasClean ? null : await readJournal(env, path);
  const journaled = (log: FoundLog) => journal?.runs.get(labelOf({ ...log, name: folderName(log) }));
  const logs = folders.logs.filter((log) => selection.includes(folderName(log)));
  const findings: LogFinding[] = [];
  let bytes = 0;
  for (const log of logs) {
    const name = folderName(log);
    const folder = `${path}/${name}`;
    selection.onLog(name);
    const recoveryPoint = offsets.get("recovery", name);
    const run = journaled(log);
    // The next start restores the rest from the sync journal, unless the log was synced beyond it.
    const journaledFrom = run !== undefined && run.end >= recoveryPoint ? run.from.end : recoveryPoint;
    const { repairs, bytes: read } = await examineLog(env, {
      folder,
      startOffset: Math.max(offsets.get("start", name), movedStartOffset(disk, folder)),
      recoveryPoint: Math.min(recoveryPoint, journaledFrom),
      isClean: wasClean || offsets.lacksRecoveryPoints,
      epochMax: Number.POSITIVE_INFINITY,
      pause: () => new Promise((resolve) => clock.endOfTurn(resolve)),
    });
    bytes += read;
    const mark = readDamageMark(disk, folder);
    const lost = losesRecords(repairs)
      ? repairs.flatMap(({ holes }) => holes.map(({ from, to }) => ({ from, to })))
      : [];
    if (repairs.length > 0) findings.push({ log: name, state: "damaged", lost, details: lossLines(repairs) });
    else if (mark !== null && mark.state !== "accepted") {
      const detail = isSalvaged(mark)
        ? "the broker has salvaged it, and waits until the loss is accepted"
        : "the broker has found damage in it, but all of it can be read now";
      findings.push({ log: name, state: "damaged", lost, details: [detail] });
    }
  }
  const present = new Set([...folders.logs.map(folderName), ...folders.condemned]);
  for (const log of offsets.withRecords()) {
    const name = folderName(log);
    if (journaled(log)?.isNew === true) continue;
    if (present.has(name) || selection.isElsewhere(name) || !selection.includes(name)) continue;
    const lost = [{ from: offsets.get("start", name), to: offsets.get("recovery", name) }];
    const detail = `its folder is gone, with offsets ${lost[0]!.from} to ${lost[0]!.to - 1}`;
    findings.push({ log: name, state: "missing", lost, details: [detail] });
  }
  for (const file of journal?.damaged ?? [])
    findings.push({
      log: file.slice(path.length + 1),
      state: "damaged",
      lost: [],
      details: [damagedJournalText],
    });
  const setAside = [...folders.aside, ...folders.damaged].map((one) => ({
    path: one,
    reason: reasonOf(disk, one),
  }));
  return { path, logs: logs.length, bytes, findings, setAside, journaledLogs: journal?.runs.size ?? 0 };
}
