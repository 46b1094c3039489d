// shell: what a broker's log directories remember of the metadata, so that the controller can tell whether
// they, or the metadata, come from an older backup. The numbers are entries of the high watermark checkpoint,
// under names that no replica has, because every release keeps entries that it does not know.
import type { Uuid } from "../../base/uuid.ts";
import type { LogDirectory } from "../../cluster/log/directories/log-directory.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { DirectoryUse } from "../../proto/peer/peer-api.ts";
import type { LogDirectories } from "./log-directories.ts";
import { metadataTopic } from "./replica-logs.ts";

// No topic has a colon in its name.
const metadataEndEntry = "metadata:end-0";
const producerIdEntry = "metadata:next-producer-id-0";

/** The broker epoch of the last registration with that directory. */
function epochEntry({ identity }: LogDirectory): string {
  return `directory:${identity.directoryId}-0`;
}

export function directoryUses({ all, working }: LogDirectories): DirectoryUse[] {
  return working.map((directory) => {
    const { identity, integrity, offsets } = directory;
    const { history } = integrity;
    const hasRecords = offsets.withRecords().some(({ topicName }) => topicName !== metadataTopic);
    const remembered = Math.max(...all.map((one) => one.offsets.get("highWatermark", epochEntry(directory))));
    return {
      directoryId: identity.directoryId,
      brokerEpoch: hasRecords ? (history?.brokerEpoch ?? 0) : -1,
      hasHistory: history !== null,
      incarnationIds: [...(history?.incarnationIds ?? [])],
      metadataEnd: hasRecords ? offsets.get("highWatermark", metadataEndEntry) : 0,
      nextProducerId: hasRecords ? offsets.get("highWatermark", producerIdEntry) : 0,
      isBehindOthers: remembered > (history?.brokerEpoch ?? remembered),
    };
  });
}

export function noteRegistration(
  { all, data, working }: LogDirectories,
  { epoch, incarnationId }: { readonly epoch: number; readonly incarnationId: Uuid },
): void {
  const registration = { brokerEpoch: epoch, incarnationIds: [incarnationId] };
  for (const directory of all) {
    // A directory stores only the first registration of a process.
    if (directory.integrity.isReported) continue;
    for (const used of working) directory.offsets.set("highWatermark", epochEntry(used), epoch);
    directory.noteReported(data.includes(directory) ? registration : null);
  }
}

/** Only for images that hold this process's registration: the controller has compared those. */
export function noteApplied({ working }: LogDirectories, { end, nextProducerId }: MetadataImage): void {
  for (const { offsets } of working) {
    offsets.set("highWatermark", metadataEndEntry, end);
    offsets.set("highWatermark", producerIdEntry, nextProducerId);
  }
}
