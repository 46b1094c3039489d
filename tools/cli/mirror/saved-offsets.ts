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
export function ownOffsetsText(own: readonly OwnOffset[], file: string, source: SourceFlags | null): string {
  const namesOf = (some: readonly OwnOffset[]): string =>
    someOf([...new Set(some.map(({ groupId }) => groupId))]);
  const { topic } = own[0]!;
  const start = `warning: these groups have offsets in ${topic} that the source lacks: ${namesOf(own)}`;
  if (source === null) return `${start}. They would be saved to ${file}`;
  const login = source.fromConfig ? ["--command-config", source.fromConfig] : [];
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
  return `${start}. ${effect}: ${commands.join("; ")}`;
}
