// shell: the file `former-voter` in the metadata folder of a voter that a recovery has left behind. It holds
// a state and the generation of the node's log, and has no effect once the log is of a later one.
//
//   refused 0   the node has heard of a later generation, and does not start
//   rejoins 0   an operator has given up this metadata; the node waits for a later generation's snapshot
import type { Disk } from "../../../base/ports/disk.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { readWholeFile, replaceFile } from "../../log/durability/atomic-file.ts";

export const formerVoterFile = "former-voter";

export type FormerVoterState = "refused" | "rejoins";

export function readFormerVoter(disk: Disk, folder: string, generation: number): FormerVoterState | null {
  const text = Buffer.from(readWholeFile(disk, `${folder}/${formerVoterFile}`) ?? []).toString();
  return (["refused", "rejoins"] as const).find((state) => text === `${state} ${generation}\n`) ?? null;
}

export function markFormerVoter(
  disk: Disk,
  folder: string,
  generation: number,
  state: FormerVoterState,
): Promise<void> {
  return replaceFile(disk, folder, formerVoterFile, Buffer.from(`${state} ${generation}\n`));
}

export function formerVoterText(folder: string): string {
  const directory = folder.slice(0, folder.lastIndexOf("/"));
  return (
    "the controller quorum was rebuilt without this voter, so it cannot join with its old metadata. Start " +
    "it with empty directories or, to keep its partitions, first run: " +
    typedCommand(["ottla", "cluster", "recover", directory, "--rejoin"])
  );
}
