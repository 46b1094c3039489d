// test: what the checkers know of the cluster: the logs on the disks, the committed records, and the newest
// metadata.
import { directoryOf, emptyImage, type MetadataImage } from "../../../cluster/metadata/image.ts";
import type { AlterPartitionItem } from "../../../proto/peer/peer-api.ts";
import { CommittedLog } from "../committed-log.ts";
import { DiskLog } from "../disk-log.ts";
import type { CheckCounts } from "../invariants.ts";
import type { Plan } from "../plan.ts";
import type { SimCluster } from "../sim-cluster.ts";
import { dataPath, type SimNode, secondPath } from "../sim-node.ts";

export const metadataFolder = "__cluster_metadata-0";

export class ClusterView {
  readonly plan: Plan;
  readonly cluster: SimCluster;
  readonly checks: CheckCounts;
  /** The committed records of the metadata log. */
  readonly metadata = new CommittedLog(metadataFolder);
  /** The committed records of each partition, by topic id and partition. */
  readonly partitions = new Map<string, CommittedLog>();
  /** The newest image that any node has applied. */
  latest: MetadataImage = emptyImage;
  /**
   * Brokers that lost their disk or unsynced records that counted, with their broker epoch at that time.
   * Until they register again, ISRs may be wrong about them.
   */
  readonly lostRecords = new Map<number, number>();
  /** The same brokers, also after they have registered again. */
  readonly everLostRecords = new Set<number>();
  /** The AlterPartition requests that leaders sent to the controller, by topic id and partition. */
  readonly isrRequests = new Map<string, AlterPartitionItem[]>();
  /**
   * Nodes that have ever been the active controller. A node's requests to itself do not cross the network.
   */
  readonly wereController = new Set<number>();
  readonly #logs = new Map<string, DiskLog>();

  constructor(parts: { plan: Plan; cluster: SimCluster; checks: CheckCounts }) {
    this.plan = parts.plan;
    this.cluster = parts.cluster;
    this.checks = parts.checks;
  }

  /** A replica's log as it is now. */
  logOf(node: SimNode, folder: string): DiskLog {
    const path = this.folderOf(node, folder);
    const key = `${node.id}${path}`;
    let log = this.#logs.get(key);
    if (log === undefined) {
      log = new DiskLog(node.machine.disk, path);
      this.#logs.set(key, log);
    }
    log.refresh();
    return log;
  }

  /**
   * The folder of a replica's log. Both log directories can have one, if one directory was missing for a
   * while, or failed and the replica was recreated in the other. After a power cut, a new one may be only in
   * a journal. In those cases, this is the folder that the process has open, or else the one in the metadata.
   */
  folderOf(node: SimNode, folder: string): string {
    const first = `${dataPath}/${folder}`;
    const second = `${secondPath}/${folder}`;
    const { names } = node.machine.disk;
    const present = [first, second].filter((path) => names.find(path) !== null);
    if (present.length === 1) return present[0]!;
    return this.#directoryOf(node, folder) === directoryIdAt(node, secondPath) ? second : first;
  }

  #directoryOf(node: SimNode, folder: string): string | null {
    const at = folder.lastIndexOf("-");
    const topicId = this.latest.topicIdsByName.get(folder.slice(0, at)) ?? "";
    const index = Number(folder.slice(at + 1));
    const open = node.running?.brokerServer?.replicas?.partition(topicId, index);
    if (open !== undefined && open.role !== "offline") return open.directoryId;
    const image = this.latest.topics.get(topicId)?.partitions[index];
    return image === undefined ? null : directoryOf(image, node.id);
  }

  committedOf(topicId: string, partition: number): CommittedLog {
    const key = `${topicId}/${partition}`;
    let log = this.partitions.get(key);
    if (log === undefined) {
      log = new CommittedLog(key, this.plan.tiered !== null);
      this.partitions.set(key, log);
    }
    return log;
  }

  noteLostRecords(node: SimNode): void {
    this.lostRecords.set(node.id, this.latest.brokers.get(node.id)?.epoch ?? -1);
    this.everLostRecords.add(node.id);
  }

  /** ISRs may be wrong about this broker. */
  mayLackRecords(id: number): boolean {
    const epoch = this.lostRecords.get(id);
    if (epoch === undefined) return false;
    if ((this.latest.brokers.get(id)?.epoch ?? -1) === epoch) return true;
    this.lostRecords.delete(id);
    return false;
  }
}

/** The id in the directory's meta.properties. */
function directoryIdAt(node: SimNode, path: string): string | null {
  const found = node.machine.disk.filesIn(path).find(({ name }) => name === "meta.properties");
  const text = found === undefined ? "" : Buffer.from(found.file.current.view()).toString();
  return /^directory\.id=(.+)$/m.exec(text)?.[1] ?? null;
}
