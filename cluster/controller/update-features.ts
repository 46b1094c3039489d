// core: UpdateFeatures: raises metadata.version once every node knows the new level, or lowers it if the
// metadata has nothing that the lower level cannot express. The other features follow from it.
//
// Sources: https://kafka.apache.org/protocol#The_Messages_UpdateFeatures, KIP-584, KIP-778; Kafka,
// FeatureControlManager.updateFeatures

import { configResourceTypes } from "../../proto/config-resources.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { UpdateFeaturesRequest, UpdateFeaturesResponse } from "../../proto/kafka/generated/messages.ts";
import { isReadOnly } from "../../proto/mirror.ts";
import { deadLetterTopicConfig } from "../metadata/group-configs.ts";
import { allPartitions, findTopic, isReassigning, type MetadataImage } from "../metadata/image.ts";
import { transactionsTopic } from "../metadata/internal-topics.ts";
import {
  dormantCompressionMark,
  knownVersions,
  metadataVersionFeature,
  metadataVersionOf,
  requiredVersion,
  shareVersionFeature,
  shareVersionOf,
  transactionVersionFeature,
  transactionVersionOf,
} from "../metadata/metadata-version.ts";
import type { NewRecord } from "../metadata/records.ts";
import type { ApiError, ControllerDecision, TopicSettings } from "./settings.ts";

/** A node that follows the metadata log. */
export interface QuorumVersion {
  readonly id: number;
  readonly isVoter: boolean;
  /** The highest level that the node knows; null if it is not reachable. */
  readonly max: number | null;
}

type FeatureUpdate = UpdateFeaturesRequest["featureUpdates"][number];

/** Kafka's FeatureUpdate.UpgradeType; 2 is a safe downgrade. */
const upgrade = 1;
const unsafeDowngrade = 3;

export function decideUpdateFeatures(
  image: MetadataImage,
  request: UpdateFeaturesRequest,
  quorum: readonly QuorumVersion[],
  topics?: Pick<TopicSettings, "effective">,
): ControllerDecision<UpdateFeaturesResponse> {
  const level = requestedLevel(request) ?? metadataVersionOf(image);
  const problemOf = (update: FeatureUpdate): ApiError | null => {
    if (update.feature === transactionVersionFeature)
      return transactionVersionProblem(update.maxVersionLevel, level);
    if (update.feature === shareVersionFeature) return shareVersionProblem(update, level);
    return updateProblem(image, update, quorum);
  };
  const outcomes = request.featureUpdates.map((update) => ({ update, problem: problemOf(update) }));
  const failed = outcomes.find(({ problem }) => problem !== null);
  const reply = {
    throttleTimeMs: 0,
    // Since version 2, the response has only the first error instead of per-feature results.
    errorCode: ErrorCode[failed?.problem?.error ?? "NONE"],
    errorMessage: failed?.problem?.text ?? null,
    results: outcomes.map(({ update, problem }) => ({
      feature: update.feature,
      errorCode: ErrorCode[problem?.error ?? "NONE"],
      errorMessage: problem?.text ?? null,
    })),
  };
  if (failed !== undefined || request.validateOnly) return { records: [], reply };
  const record = { type: "FeatureLevel", name: metadataVersionFeature, featureLevel: level } as const;
  return {
    records: level === metadataVersionOf(image) ? [] : [...conversions(image, level, topics), record],
    reply,
  };
}

/** The records that go with a change of the level. */
function* conversions(
  image: MetadataImage,
  level: number,
  topics?: Pick<TopicSettings, "effective">,
): Generator<NewRecord> {
  if (level < requiredVersion.mirrors) {
    for (const topicId of image.mirrors.keys()) yield { type: "TopicMirror", topicId };
    for (const key of image.mirrorNotes.keys()) yield { type: "MirrorNote", key, value: null };
  }
  if (level < requiredVersion.tiering && image.storeMarker.name !== "")
    yield { type: "StoreMarker", name: "" };
  if (level < requiredVersion.compression || metadataVersionOf(image) >= requiredVersion.compression) return;
  const mark = {
    type: "Config",
    resourceType: configResourceTypes.topic,
    name: dormantCompressionMark,
    value: "true",
  } as const;
  for (const resourceName of image.topicIdsByName.keys())
    if ((topics?.effective(image, resourceName, "compression.type").text ?? "producer") !== "producer")
      yield { ...mark, resourceName };
}

/** The requested metadata.version level; undefined if it stays the same. */
function requestedLevel({ featureUpdates }: UpdateFeaturesRequest): number | undefined {
  return featureUpdates.find(({ feature }) => feature === metadataVersionFeature)?.maxVersionLevel;
}

function updateProblem(
  image: MetadataImage,
  { feature, maxVersionLevel: level, upgradeType, allowDowngrade }: FeatureUpdate,
  quorum: readonly QuorumVersion[],
): ApiError | null {
  const fail = (text: string): ApiError => ({ error: "FEATURE_UPDATE_FAILED", text });
  if (feature !== metadataVersionFeature) {
    const text =
      `there is no feature "${feature.slice(0, 80)}", only ${metadataVersionFeature}, ` +
      `${transactionVersionFeature} and ${shareVersionFeature}`;
    return { error: "INVALID_REQUEST", text };
  }
  const { min, max } = knownVersions;
  const present = metadataVersionOf(image);
  if (level < min || level > max)
    return fail(`the active controller knows ${feature} ${min} to ${max}, not ${level}`);
  if (level === present) return null;
  if (level > present) return raiseProblem(image, level, quorum);
  if (upgradeType === upgrade && !allowDowngrade)
    return fail(`${feature} is ${present}; ${level} is lower, but the request allows no downgrade`);
  if (upgradeType === unsafeDowngrade)
    return fail("an unsafe downgrade is not supported: it would lose metadata that was acknowledged");
  return lowerProblem(image, level);
}

/** Accepts the level that follows from `metadataVersion`, so that scripts for Kafka's features work. */
function transactionVersionProblem(level: number, metadataVersion: number): ApiError | null {
  const present = transactionVersionOf(metadataVersion);
  if (level === present) return null;
  const reason =
    present === 0
      ? `transactions need ${metadataVersionFeature} ${requiredVersion.transactions}`
      : "clients of the older levels are served too";
  const text = `${transactionVersionFeature} is ${present}, and cannot be ${level}: ${reason}`;
  return { error: "FEATURE_UPDATE_FAILED", text };
}

/** Scripts for Kafka enable share groups with an upgrade to level 1, which the present level includes. */
function shareVersionProblem(update: FeatureUpdate, metadataVersion: number): ApiError | null {
  const { maxVersionLevel: level, upgradeType, allowDowngrade } = update;
  const present = shareVersionOf(metadataVersion);
  const isIncluded = upgradeType === upgrade && !allowDowngrade && level > 0 && level < present;
  if (level === present || isIncluded) return null;
  const text =
    `${shareVersionFeature} is ${present}, and cannot be ${level}: share groups are enabled by ` +
    `${metadataVersionFeature} ${requiredVersion.shareGroups}` +
    (present === 0 ? "; run: ottla cluster upgrade" : "");
  return { error: "FEATURE_UPDATE_FAILED", text };
}

/** Names the first few settings that only the level of share groups can store. */
function shareSettingsIn({ configs }: MetadataImage): string[] {
  const found = [...configs].flatMap(([key, values]) => {
    const owner = `${key.replace(":", ' "')}"`;
    if (key.startsWith("group:")) return [`the settings of ${owner}`];
    return values.has(deadLetterTopicConfig) ? [`${deadLetterTopicConfig} of ${owner}`] : [];
  });
  return found.length > 5 ? [...found.slice(0, 5), `and ${found.length - 5} more`] : found;
}

function raiseProblem(
  image: MetadataImage,
  level: number,
  quorum: readonly QuorumVersion[],
): ApiError | null {
  const fail = (text: string): ApiError => ({ error: "FEATURE_UPDATE_FAILED", text });
  for (const { id, versions, fenced } of image.brokers.values()) {
    // If a controller from before release 0.1 registered the broker, the image has too low a level for it.
    const reported = fenced ? null : (quorum.find((node) => node.id === id)?.max ?? null);
    const max = Math.max(versions.max, reported ?? 0);
    if (max >= level) continue;
    const remedy = fenced ? "start it with a newer release, or remove it" : "start it with a newer release";
    return fail(`broker ${id} knows up to ${max} only, not ${level}: ${remedy}`);
  }
  for (const { id, max, isVoter } of quorum) {
    if (!isVoter) continue;
    if (max === null)
      return fail(`controller ${id} is not reachable, so its level is unknown: start it, or remove it`);
    if (max < level)
      return fail(`controller ${id} knows up to ${max} only, not ${level}: start it with a newer release`);
  }
  return null;
}

function lowerProblem(image: MetadataImage, level: number): ApiError | null {
  const fail = (text: string): ApiError => ({ error: "FEATURE_UPDATE_FAILED", text });
  if (level < requiredVersion.tiering && image.tiers.size + image.retiredTiers.size > 0) {
    const [name] = image.tiers.keys().map((topicId) => image.topics.get(topicId)!.name);
    const remedy =
      name === undefined
        ? "wait until the last remote records are deleted, which begins after a minute"
        : `switch it off for all topics, such as ${name}, and wait until their remote records are deleted`;
    return fail(`${metadataVersionFeature} ${level} has no tiered storage: ${remedy}`);
  }
  const settings = level < requiredVersion.shareGroups ? shareSettingsIn(image) : [];
  if (settings.length > 0)
    return fail(`${metadataVersionFeature} ${level} has no share groups: first reset ${settings.join(", ")}`);
  if (level < requiredVersion.mirrors && image.mirrors.values().some(isReadOnly))
    return fail(`${metadataVersionFeature} ${level} has no mirrors: promote or delete their topics first`);
  const extra = [...image.brokers.values()].find(({ parentId }) => parentId !== null);
  if (level < requiredVersion.extraBrokers && extra !== undefined) {
    const text =
      `${metadataVersionFeature} ${level} has one broker per node, and broker ${extra.id} is an extra ` +
      `broker of node ${extra.parentId}: drain and remove the extra brokers first`;
    return fail(text);
  }
  const counts = { ACLs: image.acls.size, users: image.scramUsers.size, quotas: image.quotas.size };
  const existing = Object.entries(counts).filter(([, count]) => count > 0);
  if (level < requiredVersion.security && existing.length > 0) {
    const list = existing.map(([kind, count]) => `${kind} (${count})`).join(", ");
    return fail(`${metadataVersionFeature} ${level} cannot store this cluster's ${list}: delete them first`);
  }
  if (level < requiredVersion.transactions && findTopic(image, transactionsTopic) !== undefined) {
    const text =
      `${metadataVersionFeature} ${level} has no transactions: stop the producers that use them, and ` +
      `delete topic ${transactionsTopic}`;
    return fail(text);
  }
  if (level >= requiredVersion.reassignments) return null;
  let count = 0;
  for (const partition of allPartitions(image)) if (isReassigning(partition)) count++;
  if (count === 0) return null;
  return fail(`${count} partitions are being reassigned; wait until that is complete, or cancel it`);
}
