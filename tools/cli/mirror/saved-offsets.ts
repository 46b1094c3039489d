// The file in which `ottla mirror recover` saves the offsets that only the target has, and its advice on
// restoring them.
import { mkdir, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { typedCommand } from "../../../base/shell-command.ts";
import { someOf } from "../../operations/mirror/ends.ts";
import type { OwnOffset } from "../../operations/mirror/own-offsets.ts";
import type { SourceFlags } from "./flags.ts";

/** Writes the lines that `ottla group reset --from-file` reads. `sameEnds` is by partition. */
export async function saveOffsets(
  path: string,
  own: readonly OwnOffset[],
  sameEnds: readonly number[],
): Promise<void> {
  const lines = own.map(({ groupId, topic, partition, offset }) => {
    // From there on the source may have other records, which the group must not skip.
    const limit = sameEnds[partition] ?? 0;
    return `"${groupId.replaceAll('"', '""')}",${topic},${partition},${Math.min(offset, limit)}\n`;
  });
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, lines.join(""), { mode: 0o600, flush: true });
}

/** `source` is null in a dry run. */
export function ownOffsetsWarnings(
  own: readonly OwnOffset[],
  file: string,
  source: SourceFlags | null,
): string[] {
  const confirmed = own.filter(({ isConfirmed }) => isConfirmed);
  const others = own.filter(({ isConfirmed }) => !isConfirmed);
  return [
    ...(confirmed.length > 0 ? [confirmedText(confirmed, file, source)] : []),
    ...(others.length > 0 ? [unconfirmedText(others, file, source !== null)] : []),
  ];
}

const namesOf = (own: readonly OwnOffset[]): string =>
  someOf([...new Set(own.map(({ groupId }) => groupId))]);

/** It suggests no reset, which could rewind a group that has continued on the source. */
function unconfirmedText(own: readonly OwnOffset[], file: string, isSaved: boolean): string {
  return (
    `warning: the source did not report whether these groups have offsets in ${own[0]!.topic}: ` +
    `${namesOf(own)}. Their offsets here ${isSaved ? "are" : "would be"} saved to ${file}. ` +
    "Use that file only if `ottla group describe` shows none at the source"
  );
}

function confirmedText(own: readonly OwnOffset[], file: string, source: SourceFlags | null): string {
  const { topic } = own[0]!;
  const start = `warning: these groups have offsets in ${topic} that the source lacks: ${namesOf(own)}`;
  if (source === null) return `${start}. They would be saved to ${file}`;
  // The login in --from-config usually may only describe groups.
  const login = source.fromConfig ? ["--command-config", "LOGIN"] : [];
  const commands = [...Map.groupBy(own, ({ isShareGroup }) => isShareGroup)].map(([isShare, some]) => {
    const flags = [
      ...(isShare ? ["--share"] : []),
      "--from-file",
      file,
      "--bootstrap",
      source.from,
      ...login,
    ];
    return `for ${namesOf(some)}, run \`ottla group reset GROUP ${typedCommand(flags)} --execute\``;
  });
  const effect = "The copy replaces them. To resume on the source, no later than the last common record";
  const rights = source.fromConfig ? ". LOGIN is a file with a login that has READ on the group" : "";
  return `${start}. ${effect}: ${commands.join("; ")}${rights}`;
}
