// shell: the file `former-voter` in the metadata folder of a voter that must not use its log. It holds
// a state and the generation of the node's log, and has no effect once the log is of a later one.
//
//   refused 0   the node has heard of a later generation, and does not start
//   rejoins 0   an operator has given up this metadata; the node waits for a later generation's snapshot
//   emptied 0   the node has lost its disk and founded a cluster; it starts only with a configured cluster.id
import type { Disk } from "../../../base/ports/disk.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { readWholeFile, replaceFile } from "../../log/durability/atomic-file.ts";

export const formerVoterFile = "former-voter";

export type FormerVoterState = "refused" | "rejoins" | "emptied";

export function readFormerVoter(disk: Disk, folder: string, generation: number): FormerVoterState | null {
  const text = Buffer.from(readWholeFile(disk, `${folder}/${formerVoterFile}`) ?? []).toString();
  return (
    (["refused", "rejoins", "emptied"] as const).find((state) => text === `${state} ${generation}\n`) ?? null
  );
}

export function markFormerVoter(
  disk: Disk,
  folder: string,
  generation: number,
  state: FormerVoterState,
): Promise<void> {
  return replaceFile(disk, folder, formerVoterFile, Buffer.from(`${state} ${generation}\n`));
}

export function formerVoterText(folder: string, state: "refused" | "emptied"): string {
  const directory = folder.slice(0, folder.lastIndexOf("/"));
  if (state === "emptied") {
    return (
      "this node has started a new cluster, but an older one still has it as a voter. To rejoin that one, " +
      `move everything out of ${directory}, and set its cluster.id and controller.quorum.voters; ` +
      "`ottla log dump` reads what clients have written here. To keep the new cluster instead, set " +
      `cluster.id to the id in ${directory}/meta.properties`
    );
  }
  return (
    "the controller quorum was rebuilt without this voter, so it cannot join with its old metadata. Start " +
    "it with empty directories or, to keep its partitions, first run: " +
    typedCommand(["ottla", "cluster", "recover", directory, "--rejoin"])
  );
}
