// core: what a recovery from one node would do, and what it would give up.
import type { Uuid } from "../../base/uuid.ts";
import { type MetadataImage, machineOf } from "../../cluster/metadata/image.ts";
import { fateOf, type PartitionFate, type Recovery } from "../../cluster/metadata/recovered-image.ts";
import type { Voter } from "../../cluster/raft/core/events.ts";
import { generationOf, perGeneration } from "../../proto/peer/generations.ts";
import { ConfigError } from "../config/setting-types.ts";

/** What a stopped node knows about its cluster. */
export interface Survivor {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly directoryId: Uuid;
  readonly image: MetadataImage;
  /** Empty if the voters have never all met, so that none are recorded. */
  readonly voters: readonly Voter[];
  readonly term: number;
  /** When the last entry of its log was written; null if it has only a snapshot. */
  readonly changedAtMs: number | null;
  readonly formerVoter: "refused" | "rejoins" | null;
}

export interface RecoveryPlan extends Recovery {
  /** The only voter afterwards. */
  readonly voter: Voter;
  /** The numbers of each topic's partitions, by their fate. */
  readonly topics: readonly ({ readonly name: string } & Partial<Record<PartitionFate, number[]>>)[];
}

/** By default, all other voters are lost. Throws ConfigError. */
export function planRecovery(survivor: Survivor, namedAsLost?: readonly number[]): RecoveryPlan {
  const { nodeId, image, voters } = survivor;
  const voter = voterOf(survivor);
  const voterIds = voters.map(({ id }) => id);
  const nodeIds = new Set([...voterIds, ...[...image.brokers.keys()].map((id) => machineOf(image, id))]);
  const otherIds = [...nodeIds].filter((id) => id !== nodeId).sort((one, other) => one - other);
  const lostIds = namedAsLost ?? voterIds.filter((id) => id !== nodeId);
  const stranger = lostIds.find((id) => !otherIds.includes(id));
  if (stranger !== undefined)
    throw new ConfigError(`--lost ${stranger}: the other nodes are ${otherIds.join(", ")}`);
  // If two survivors are recovered by mistake, they get different generations, and the later one prevails.
  const step = 1 + otherIds.filter((id) => id < nodeId).length;
  const topics = [...image.topics.values()].map(({ name, partitions }) => ({
    name,
    ...Object.groupBy(partitions.keys(), (index) => fateOf(image, partitions[index]!, lostIds).fate),
  }));
  return {
    generation: generationOf(image.end) + step,
    term: survivor.term + step * perGeneration.epochs,
    lostIds,
    voter,
    topics: topics.sort((one, other) => (one.name < other.name ? -1 : 1)),
  };
}

function voterOf({ nodeId: id, directoryId, image, voters }: Survivor): Voter {
  const broker = image.brokers.get(id);
  if (machineOf(image, id) !== id)
    throw new ConfigError(`this is the extra broker ${id}; name the directories of its node`);
  const address = broker
    ? { host: broker.peerHost, port: broker.peerPort }
    : voters.find((one) => one.id === id);
  if (address !== undefined) return { ...address, id, directoryId };
  throw new ConfigError(
    `the metadata of node ${id} is empty, or from before it joined the cluster; recover from another node`,
  );
}
