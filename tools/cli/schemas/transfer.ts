// `ottla schemas export | import`.
import { readFile, realpath, rename, rm, stat, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { onStopSignal } from "../../../base/real/stop-signals.ts";
import { hasClientCode } from "../../../client/errors.ts";
import { restoredSubjectOf } from "../../../registry/core/subject-names.ts";
import type { ConnectionFlags } from "../options/options.ts";
import { print, printJson, progress } from "../output/print.ts";
import { ClusterFailure, UsageError } from "../usage-error.ts";
import { type ImportChoices, modeNote, versionText } from "./import-plan.ts";
import { readSettled, type Transfer } from "./read-registry.ts";
import { usingRegistry } from "./registry-access.ts";
import { changesOf, listed, type PreparedImport, prepareImport, runImport } from "./run-import.ts";
import { parseSnapshot, type Snapshot, snapshotText } from "./snapshot.ts";

const progressMs = 2_000;
const unknownHighestId =
  "warning: the exported registry does not report its highest id. If it has deleted its newest schemas " +
  "permanently, new ones can get their ids, and old records are then decoded wrongly. To prevent that, " +
  "import with --next-id and a number above every id that it has given out";
const partialExport =
  "warning: the export is incomplete, because ACLs hide subjects or contexts from the user who made it. " +
  "A full export needs a super user, or DESCRIBE on all topics and ALTER_CONFIGS on the cluster";
const retryDelaysMs = [200, 500, 1_000, 2_000];

export async function exportSchemas(file: string, options: ConnectionFlags): Promise<void> {
  const path = await realpath(file).catch(() => file);
  const partial = `${path}.${process.pid}.partial`;
  const unwritable = (error: Error): never => {
    throw new UsageError(`${file} cannot be written: ${error.message}`);
  };
  if ((await stat(path).catch(() => null))?.isFile() === false)
    unwritable(new Error("it is no regular file"));
  await writeFile(partial, "").catch(unwritable);
  await rm(partial);
  const snapshot = await usingTransfer(options, readSettled);
  try {
    await writeFile(partial, snapshotText(snapshot), { flush: true });
    await rename(partial, path);
  } catch (error) {
    await rm(partial, { force: true });
    unwritable(error as Error);
  }
  if (snapshot.isPartial) progress(partialExport);
  if (snapshot.highestIds === null) progress(unknownHighestId);
  if (options.json) printJson({ file, ...countsOf(snapshot), partial: snapshot.isPartial });
  else print(`exported ${contentText(snapshot)} to ${file}`);
}

export async function importSchemas(
  path: string,
  options: ConnectionFlags & ImportChoices & { dryRun?: boolean },
): Promise<void> {
  const file = parseSnapshot(await textOf(path), path);
  const { dryRun = false } = options;
  const changes = await usingTransfer(options, async (transfer) => {
    const prepared = await prepareImport(transfer, file, options);
    const { problems, steps } = prepared.plan;
    if (problems.length > 0) {
      // An earlier import may have been cut off.
      printModes(prepared.registry.settings.filter(({ mode }) => mode === "IMPORT"));
      throw new ClusterFailure(listed(`${path} cannot be imported, so nothing was changed:`, problems));
    }
    const planned = changesOf(prepared.plan);
    if (dryRun || planned.length === 0) {
      printNotes(prepared);
      return planned;
    }
    if (steps.length > 0)
      progress("subjects are in IMPORT mode while they are written; if this is cut off, run it again");
    const stop = new AbortController();
    const stopListening = onStopSignal(() => stop.abort());
    printNotes(await runImport(transfer, prepared, stop.signal).finally(stopListening));
    return planned;
  });
  if (file.isPartial) progress(partialExport);
  if (file.highestIds === null && options.nextId === undefined) progress(unknownHighestId);
  if (options.json) printJson({ file: path, ...countsOf(file), changes, executed: !dryRun });
  else if (changes.length === 0) print(`the registry has ${contentText(file)} already; nothing was changed`);
  else if (dryRun) print(["nothing was changed; the import would", ...changes].join("\n  "));
  else print(`imported and verified ${contentText(file)}, with ${counted(changes.length, "change")}`);
}

function printNotes({ plan, registry }: PreparedImport): void {
  const reprinted = "warning: the registry has printed these in its own way, so their guids differ:";
  if (plan.reprinted.length > 0) progress(listed(reprinted, plan.reprinted.map(versionText)));
  const home = restoredSubjectOf("SUBJECT");
  const displaced = `note: the registry has replaced these, so their ids belong in ${home}:`;
  if (plan.displaced.length > 0) progress(listed(displaced, plan.displaced.map(versionText)));
  printModes(registry.settings);
}

function printModes(settings: Snapshot["settings"]): void {
  const closed = settings.filter(({ mode }) => mode !== null && mode !== "READWRITE");
  const notes = closed.map(({ subject, mode }) => modeNote(subject, mode!));
  if (notes.length > 0) progress(notes.length === 1 ? `note: ${notes[0]}` : listed("note:", notes));
}

/** An export can be larger than the other input files. */
async function textOf(path: string): Promise<string> {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(await readFile(path));
  } catch (error) {
    throw new UsageError(`${path} cannot be read: ${(error as Error).message}`);
  }
}

function countsOf({ versions }: Snapshot): { subjects: number; versions: number; deleted: number } {
  const subjects = new Set(versions.map(({ subject }) => subject)).size;
  return { subjects, versions: versions.length, deleted: versions.filter((each) => each.isDeleted).length };
}

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;

function contentText(snapshot: Snapshot): string {
  const { subjects, versions, deleted } = countsOf(snapshot);
  const note = deleted === 0 ? "" : ` (${deleted} deleted)`;
  return `${counted(versions, "version")}${note} of ${counted(subjects, "subject")}`;
}

function usingTransfer<T>(options: ConnectionFlags, work: (transfer: Transfer) => Promise<T>): Promise<T> {
  let reportedMs = performance.now();
  const onProgress: Transfer["onProgress"] = (activity, done, total) => {
    if (performance.now() - reportedMs < progressMs) return;
    reportedMs = performance.now();
    progress(`${activity}: ${done} of ${total}`);
  };
  return usingRegistry(options, ({ client }) => work({ client, retry, onProgress }));
}

async function retry<T>(request: () => Promise<T>): Promise<T> {
  for (const delayMs of retryDelaysMs) {
    try {
      return await request();
    } catch (error) {
      if (!hasClientCode(error, "REGISTRY_UNAVAILABLE") || !error.retriable) throw error;
    }
    await sleep(delayMs);
  }
  return await request();
}
