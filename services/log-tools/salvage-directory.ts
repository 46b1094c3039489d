// shell: `ottla log salvage`: repairs the damaged logs of a stopped node's directory, and marks their losses
// as accepted. It also puts logs that were set aside back in their place.
import type { Env } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import { ForeignDirectoryError, readIdentity } from "../../cluster/log/directories/directory-identity.ts";
import { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import { type FoundLog, readTopicId } from "../../cluster/log/directories/partition-folders.ts";
import { damagedJournalText } from "../../cluster/log/durability/journal-replay.ts";
import { baseOffsetsOf, folderName, reasonFile } from "../../cluster/log/file-names.ts";
import { examineLog } from "../../cluster/log/salvage/examine-log.ts";
import { lossLines } from "../../cluster/log/salvage/repair-plan.ts";
import { metadataLogConfig, metadataTopic } from "../storage/replica-logs.ts";
import type { DirectoryReport, LogFinding, LogSelection } from "./check-directory.ts";

/** Only the index interval matters for a log that gets no appends. */
const config = { ...metadataLogConfig, isGapless: false };
const electionText =
  "after a power cut, a partition that no other broker can lead therefore stays offline until you run " +
  "`ottla cluster elect-leaders --unclean`";

/** `restored`: the names of folders in the directory that were set aside. */
export async function salvageDirectory(
  env: Env,
  path: string,
  selection: LogSelection & { readonly restored: readonly string[]; readonly otherPaths?: readonly string[] },
): Promise<DirectoryReport> {
  const { clusterId, nodeId } = readIdentity(env.disk, path)!;
  const otherPaths = (selection.otherPaths ?? []).filter((other) => {
    const identity = readIdentity(env.disk, other);
    return identity === null || (identity.clusterId === clusterId && identity.nodeId === nodeId);
  });
  const directory = await LogDirectory.open({ env, path, otherPaths, clusterId, nodeId, onFailed: () => {} });
  try {
    const restored: FoundLog[] = [];
    for (const folder of selection.restored) restored.push(await restore(directory, folder));
    const present = new Set([...restored, ...directory.found].map(folderName));
    const missing = [...directory.offsets.withRecords()].filter(
      (log) => !present.has(folderName(log)) && !selection.isElsewhere(folderName(log)),
    );
    const others = [...directory.found, ...missing].filter(
      (log) =>
        log.topicName !== metadataTopic &&
        selection.includes(folderName(log)) &&
        !restored.some((one) => folderName(one) === folderName(log)),
    );
    const findings: LogFinding[] = directory.integrity.hasDamagedJournal
      ? [{ log: "sync-journal", state: "salvaged", lost: [], details: [damagedJournalText, electionText] }]
      : [];
    let bytes = 0;
    for (const log of [...restored, ...others]) {
      const name = folderName(log);
      selection.onLog(name);
      if (missing.includes(log)) directory.createFolder({ path: `${path}/${name}`, topicId: log.topicId });
      const before = directory.damaged.marks.get(name)?.state;
      const { repairs, bytes: read } = await directory.damaged.salvage(name, {
        epochMax: Number.POSITIVE_INFINITY,
        isAccepted: true,
        hasRecoveryPoint: !restored.includes(log),
        open: () => directory.openLogInSteps({ key: log, topicId: log.topicId, config }, env),
      });
      bytes += read;
      // It is unknown what compaction has purged from it.
      if (restored.includes(log)) directory.offsets.set("purged", name, directory.opened(log)!.end);
      if (repairs.length === 0 && (before === undefined || before === "accepted")) continue;
      const lost = repairs.flatMap(({ holes }) => holes.map(({ from, to }) => ({ from, to })));
      findings.push({ log: name, state: "salvaged", lost, details: lossLines(repairs) });
    }
    await directory.writeCheckpoints();
    directory.aside.refresh();
    return { path, logs: restored.length + others.length, bytes, findings, setAside: directory.aside.list() };
  } finally {
    await directory.close();
  }
}

/** The log is marked as damaged first, so that a crash cannot leave it looking like an in-sync replica. */
async function restore(directory: LogDirectory, folder: string): Promise<FoundLog> {
  const { env, path, offsets, damaged } = directory;
  const { disk } = env;
  const from = `${path}/${folder}`;
  const [, topicName, partition] = /^(.+)-(\d+)\.[\w-]{22}-(?:aside|damaged)$/.exec(folder) ?? [];
  const topicId = disk.isDirectory(from) ? readTopicId(disk, from) : null;
  if (topicName === undefined || topicId === null) {
    throw new ForeignDirectoryError(
      `${from} is not a whole log that was set aside; \`ottla log dump\` prints the records of a part`,
    );
  }
  const log = { topicName, partition: Number(partition), topicId };
  const name = folderName(log);
  await clearPlace(directory, log, topicId);
  offsets.setTopicId(name, topicId);
  offsets.set("start", name, baseOffsetsOf(disk.list(from))[0] ?? 0);
  await directory.writeCheckpoints();
  await damaged.markBeforeMove(name, from);
  if (disk.exists(`${from}/${reasonFile}`)) disk.remove(`${from}/${reasonFile}`);
  await disk.syncDirectory(from);
  disk.rename(from, `${path}/${name}`);
  await disk.syncDirectory(path);
  return log;
}

/** Removes the log that took the partition's place, if it has no records. */
async function clearPlace(directory: LogDirectory, log: FoundLog, topicId: Uuid): Promise<void> {
  const { env, path, offsets } = directory;
  const name = folderName(log);
  const folder = `${path}/${name}`;
  if (env.disk.exists(folder)) {
    const facts = { folder, startOffset: offsets.get("start", name), recoveryPoint: 0, isClean: true };
    const { intact } = await examineLog(env, { ...facts, epochMax: 2 ** 31, pause: async () => {} });
    if (intact.end > 0 || (readTopicId(env.disk, folder) ?? topicId) !== topicId) {
      throw new ForeignDirectoryError(
        `${folder} has records of its own, or belongs to a newer topic; to add the old records, pipe ` +
          "`ottla log dump` into `ottla produce --records`",
      );
    }
  }
  directory.deleteLog(log, { mayReturn: true });
  await directory.writeCheckpoints();
}
