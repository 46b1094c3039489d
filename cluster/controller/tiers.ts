// core: the controller's decisions about tiered storage: when a topic gets or loses its tier, and the
// pointers that leaders commit. The controller never uses the store itself.
import { splitList } from "../../base/text.ts";
import type { Uuid } from "../../base/uuid.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { BrokerError } from "../../proto/errors.ts";
import { findPartition, hasRemoteStore, type MetadataImage } from "../metadata/image.ts";
import { levelTooLow, metadataVersionOf, requiredVersion } from "../metadata/metadata-version.ts";
import type { NewRecord } from "../metadata/records.ts";
import {
  asksForTier,
  emptyPointer,
  hasObjects,
  type PointerChange,
  type TierChangeRequest,
  type TierLeader,
  type TierPointer,
  tieringConfigs,
} from "../metadata/tiers.ts";
import type { TopicSettings } from "./settings.ts";

// ---- Topic settings ----

interface TopicChange {
  readonly topicId: Uuid;
  readonly name: string;
  /** The topic's own settings after the change. */
  readonly configs: ReadonlyMap<string, string>;
  /** The request sets remote.storage.enable. A value that was stored without effect stays so until then. */
  readonly setsEnable: boolean;
}

/** The records that go with new settings of a topic. Throws INVALID_CONFIG. */
export function tierRecordsFor(
  image: MetadataImage,
  topic: TopicChange,
  settings: TopicSettings,
): NewRecord[] {
  const { topicId, name, configs } = topic;
  const tier = image.tiers.get(topicId);
  const isWanted = asksForTier(configs);
  if (tier === undefined && !(isWanted && topic.setsEnable && canTier(image))) return [];
  const mayDelete = configs.get(tieringConfigs.deleteOnDisable)?.trim().toLowerCase() === "true";
  if (tier !== undefined && !isWanted && (mayDelete || !hasObjects(tier)))
    return [{ type: "TopicTier", topicId, tierId: -1 }];
  const after = { ...image, configs: new Map(image.configs).set(`topic:${name}`, configs) };
  const isCompacted = (state: MetadataImage): boolean =>
    splitList(settings.effective(state, name, "cleanup.policy").text).includes("compact");
  // The brokers' default may have become "compact" since the topic was tiered.
  if (isCompacted(after) && (tier === undefined || !isCompacted(image))) {
    const remedy =
      tier === undefined
        ? `Set cleanup.policy=delete, or leave out ${tieringConfigs.enable}`
        : `To compact it, set ${tieringConfigs.enable}=false and wait until its remote records have expired`;
    throw new BrokerError("INVALID_CONFIG", `a compacted topic cannot use tiered storage. ${remedy}`);
  }
  return tier === undefined ? [{ type: "TopicTier", topicId, tierId: image.end }] : [];
}

export function canTier(image: MetadataImage): boolean {
  return hasRemoteStore(image) && metadataVersionOf(image) >= requiredVersion.tiering;
}

// ---- Requests of brokers ----

/** Throws BrokerError. A repeated request succeeds, and changes nothing more. */
export function tierChangeRecords(image: MetadataImage, request: TierChangeRequest): NewRecord[] {
  const { nodeId, brokerEpoch, change } = request;
  const tooLow = levelTooLow(image, "remote tiers", requiredVersion.tiering);
  if (tooLow !== null) throw new BrokerError("UNSUPPORTED_VERSION", tooLow);
  if (image.brokers.get(nodeId)?.epoch !== brokerEpoch)
    throw new BrokerError("STALE_BROKER_EPOCH", `broker ${nodeId} has registered again`);
  if (change.kind === "marker") return [markerRecord(image, brokerEpoch, change)];
  if (change.kind === "emptied") return [{ type: "RetiredTier", folder: change.folder, isEmptied: true }];
  return pointerRecords(image, change);
}

function markerRecord(
  image: MetadataImage,
  brokerEpoch: number,
  { name, replaces }: { readonly name: string; readonly replaces: string },
): NewRecord {
  const { storeMarker, brokers } = image;
  if (name === storeMarker.name) {
    const epochs = [...brokers.values()].map(({ epoch }) => epoch);
    const foundBy = epochs.filter((epoch) => epoch === brokerEpoch || storeMarker.foundBy.includes(epoch));
    return { type: "StoreMarker", name, foundBy };
  }
  if (replaces !== storeMarker.name || image.tiers.values().some(hasObjects))
    throw new BrokerError("INVALID_UPDATE_VERSION", "the cluster already uses another store");
  return { type: "StoreMarker", name, foundBy: [brokerEpoch] };
}

function pointerRecords(image: MetadataImage, change: TierLeader & PointerChange): NewRecord[] {
  const { topicId, partition } = change;
  const tier = image.tiers.get(topicId);
  if (tier?.id !== change.tierId) throw new BrokerError("NOT_LEADER_OR_FOLLOWER", "the tier was removed");
  if (findPartition(image, topicId, partition)?.leaderEpoch !== change.leaderEpoch)
    throw new BrokerError("NOT_LEADER_OR_FOLLOWER", "the partition has another leader epoch");
  const pointer = nextPointer(tier.pointers.get(partition), change);
  const records: NewRecord[] = [{ type: "TierPointer", topicId, partition, pointer }];
  if (change.kind === "pointer" && change.isStoreAhead) records.push(pauseRecord);
  const isWanted = asksForTier(image.configs.get(`topic:${image.topics.get(topicId)!.name}`));
  if (!isWanted && !hasObjects({ ...tier, pointers: new Map(tier.pointers).set(partition, pointer) }))
    records.push({ type: "TopicTier", topicId, tierId: -1 });
  return records;
}

const pauseRecord: NewRecord = {
  type: "Config",
  resourceType: configResourceTypes.broker,
  resourceName: "",
  name: tieringConfigs.mayDelete,
  value: "false",
};

export function nextPointer(current: TierPointer | undefined, change: PointerChange): TierPointer {
  if (change.kind === "start") return withStart(current ?? emptyPointer(0), change);
  const { pointer, previousSequence } = change;
  if (current === undefined) return pointer;
  if (current.sequence === pointer.sequence && current.key === pointer.key) return current;
  if (current.sequence !== previousSequence)
    throw new BrokerError("INVALID_UPDATE_VERSION", "another upload was committed meanwhile");
  // The start may have risen during the upload.
  return withStart(pointer, current);
}

function withStart(pointer: TierPointer, other: Pick<TierPointer, "start" | "startPosition">): TierPointer {
  const start = Math.max(pointer.start, other.start);
  if (start >= pointer.end) return emptyPointer(start, pointer.sequence, pointer.endPosition);
  return { ...pointer, start, startPosition: Math.max(pointer.startPosition, other.startPosition) };
}
