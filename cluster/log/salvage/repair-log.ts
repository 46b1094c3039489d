// shell: carries out the repairs of a log that is not open. The damaged bytes are set aside first, with the
// list of what is lost. Each segment is then replaced by one rename, so the work can be interrupted anywhere.
import type { DiskFile } from "../../../base/ports/disk.ts";
import { batch } from "../../../proto/batch/header.ts";
import type { SetAside } from "../directories/set-aside.ts";
import { cleanedSuffix, paddedOffset } from "../file-names.ts";
import { epochFileName } from "../leader-epoch-cache.ts";
import { removeIndexFiles } from "../segments/index-files.ts";
import { type LogFacts, type SalvageEnv, segmentPath } from "./examine-log.ts";
import { FileWindow } from "./intact-batches.ts";
import type { CopiedRange, SegmentRepair } from "./repair-plan.ts";
import { lossLines } from "./repair-plan.ts";

const stepBytes = 1024 * 1024;
const unsyncedBytesMax = 32 * 1024 * 1024;

type Place = Pick<LogFacts, "folder" | "pause">;

export async function repairLog(
  env: SalvageEnv,
  aside: SetAside,
  place: Place,
  repairs: readonly SegmentRepair[],
): Promise<void> {
  const { disk } = env;
  const { folder } = place;
  const name = folder.slice(folder.lastIndexOf("/") + 1);
  if (repairs.some(({ holes }) => holes.length > 0)) {
    await aside.keep(name, `${name} was salvaged: ${lossLines(repairs).join("; ")}`, async (path) => {
      for (const { baseOffset, holes } of repairs) {
        const pieces = holes.map(({ damaged }) => damaged).filter(({ length }) => length > 0);
        const target = `${path}/${paddedOffset(baseOffset)}.damaged`;
        if (pieces.length > 0) await writePieces(env, place, { baseOffset, pieces }, target);
      }
    });
  }
  // Recovery rebuilds it from the batches.
  const epochFile = `${folder}/${epochFileName}`;
  if (disk.exists(epochFile)) disk.remove(epochFile);
  // They may name open transactions whose records and markers are lost.
  for (const name of disk.list(folder))
    if (/\.(snapshot|resume)$/.test(name) && Number.parseInt(name, 10) > repairs[0]!.baseOffset)
      disk.remove(`${folder}/${name}`);
  await disk.syncDirectory(folder);
  for (const repair of repairs) {
    const path = segmentPath(folder, repair.baseOffset);
    // Recovery deletes a file of this name that a crash has left.
    await writePieces(env, place, repair, path + cleanedSuffix);
    removeIndexFiles(disk, path.slice(0, -".log".length));
    await disk.syncDirectory(folder);
    await disk.replace(path + cleanedSuffix, path);
    await disk.syncDirectory(folder);
  }
}

async function writePieces(
  { disk }: SalvageEnv,
  { folder, pause }: Place,
  { baseOffset, pieces }: Pick<SegmentRepair, "baseOffset" | "pieces">,
  path: string,
): Promise<void> {
  const target = disk.open(path, { create: true });
  let source: DiskFile | undefined;
  try {
    target.truncate(0);
    let position = 0;
    let syncedPosition = 0;
    for (const piece of pieces) {
      if (!(piece instanceof Uint8Array))
        source ??= disk.open(segmentPath(folder, baseOffset), { create: false });
      for (const bytes of piece instanceof Uint8Array ? [piece] : chunksOf(new FileWindow(source!), piece)) {
        await target.writeInBackground([bytes], position);
        position += bytes.length;
        if (position - syncedPosition >= unsyncedBytesMax) {
          await target.sync();
          syncedPosition = position;
        }
        await pause();
      }
    }
    await target.sync();
  } catch (error) {
    target.truncate(0);
    throw error;
  } finally {
    source?.close();
    target.close();
  }
}

function* chunksOf(
  file: FileWindow,
  { position, length, epoch, baseOffset }: CopiedRange,
): Generator<Uint8Array> {
  const end = position + length;
  const isPatched = epoch !== undefined || baseOffset !== undefined;
  while (position < end) {
    const size = isPatched
      ? batch.byteLength(file.read(position, 12), 0)
      : Math.min(stepBytes, end - position);
    const bytes = file.read(position, size);
    if (epoch !== undefined) batch.setLeaderEpoch(bytes, 0, epoch);
    if (baseOffset !== undefined) batch.setBaseOffset(bytes, 0, baseOffset);
    yield bytes;
    position += size;
  }
}
