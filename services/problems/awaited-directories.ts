// shell: reports the directories that a broker lacks although partitions wait for them. A disk that is not
// mounted looks like a new, empty directory, so nothing else would name the cause.
import {
  allPartitions,
  directoryOf,
  isDirectoryLost,
  type MetadataImage,
} from "../../cluster/metadata/image.ts";
import type { NodeProblem, ProblemSource } from "./node-problem.ts";

const namesMax = 5;

export function awaitedDirectories(nodeId: number, latest: () => MetadataImage): ProblemSource {
  let last: { image: MetadataImage; problems: NodeProblem[] } | null = null;
  return () => {
    const image = latest();
    if (last?.image !== image) last = { image, problems: problemsIn(image, nodeId) };
    return last.problems;
  };
}

function problemsIn(image: MetadataImage, nodeId: number): NodeProblem[] {
  const waiting = allPartitions(image).filter(
    (one) => one.leader < 0 && one.elr.includes(nodeId) && isDirectoryLost(image, one, nodeId),
  );
  return [...Map.groupBy(waiting, (one) => directoryOf(one, nodeId))].map(([directoryId, partitions]) => {
    const names = partitions
      .slice(0, namesMax)
      .map((one) => `${image.topics.get(one.topicId)!.name}-${one.partition}`);
    const more = partitions.length > namesMax ? ` and ${partitions.length - namesMax} more` : "";
    const text =
      `partitions are offline because it has no working log directory with directory.id=${directoryId} in ` +
      "its meta.properties. Mount that disk, or put it back into log.dirs, and restart the broker";
    return { kind: "directory-awaited", text, detail: names.join(", ") + more };
  });
}
