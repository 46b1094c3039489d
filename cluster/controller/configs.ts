// core: IncrementalAlterConfigs and AlterConfigs, and the configs that a new active controller writes. The
// changes of one resource succeed or fail together. When a change concerns elections, the same batch updates
// the ISRs and the ELRs.
//
// While fewer than min.insync.replicas are in sync, the leader does not move the high watermark, and the
// controller keeps an ELR. If the two used different values, an election could lose committed records. So the
// metadata holds the value for all brokers. Kafka does the same from 4.0 on where KIP-966 is enabled.
//
// Sources: https://kafka.apache.org/protocol#The_Messages_IncrementalAlterConfigs, KIP-226, KIP-339; Kafka,
// ConfigurationControlManager and ActivationRecordsGenerator

import { duplicatesOf } from "../../base/duplicates.ts";
import { limits } from "../../base/limits.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { splitList } from "../../base/text.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type {
  AlterConfigsRequest,
  AlterConfigsResponse,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from "../../proto/kafka/generated/messages.ts";
import {
  configuredGroups,
  deadLetterTopicConfig,
  groupConfigNames,
  isUnstorableDefault,
  requireShareGroups,
} from "../metadata/group-configs.ts";
import type { ConfigKey, MetadataImage } from "../metadata/image.ts";
import {
  dormantCompressionMark,
  knownVersions,
  metadataVersionFeature,
  metadataVersionOf,
  metadataVersionProblem,
} from "../metadata/metadata-version.ts";
import type { NewRecord } from "../metadata/records.ts";
import { isRegistryTopic, unsafeSchemasConfig } from "../metadata/schema-registry.ts";
import { asksForTier, tieringConfigs } from "../metadata/tiers.ts";
import { electionConfigRecords } from "./elections.ts";
import { factorChosenMark } from "./internal-replicas.ts";
import {
  type ConfigScope,
  type ControllerDecision,
  type ControllerSettings,
  minIsrConfig,
} from "./settings.ts";
import { tierRecordsFor } from "./tiers.ts";

/** Kafka's AlterConfigOp. */
const operations = { set: 0, delete: 1, append: 2, subtract: 3 } as const;
const electionConfigs = [minIsrConfig, "unclean.leader.election.enable"];
const codecConfig = "compression.type";
const valueLengthMax = 32_767;
/** The longest useful value of a group is a topic name. */
const groupValueLengthMax = 255;
/**
 * Stored next to min.insync.replicas once a request has changed it. From then on, it overrides the node's
 * configuration.
 */
const minIsrAlteredMark = "ottla.min.insync.replicas.altered";
const allBrokers: ConfigKey = "broker:";

type Result = IncrementalAlterConfigsResponse["responses"][number];
type Values = ReadonlyMap<string, string>;

interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
}

/** The resource whose configs change. */
interface Subject {
  readonly scope: ConfigScope;
  readonly resourceName: string;
}

interface ConfigEdit {
  readonly name: string;
  readonly operation: number;
  readonly value: string | null;
}

/** The first records of a new active controller. Throws UNSUPPORTED_VERSION if it does not know the level. */
export function activationRecords(image: MetadataImage, settings: ControllerSettings): NewRecord[] {
  const records: NewRecord[] = [];
  const level = metadataVersionOf(image);
  const problem = metadataVersionProblem(level, knownVersions);
  if (problem !== null) throw new BrokerError("UNSUPPORTED_VERSION", problem);
  // A new cluster gets the newest level; an existing one keeps its level until an operator raises it.
  if (level === 0)
    records.push({ type: "FeatureLevel", name: metadataVersionFeature, featureLevel: knownVersions.max });
  const configs = image.configs.get(allBrokers) ?? new Map<string, string>();
  const { value, isExplicit } = settings.minInsyncReplicas;
  const present = configs.get(minIsrConfig);
  const isConfigured = isExplicit && !configs.has(minIsrAlteredMark);
  if (present !== undefined && (!isConfigured || present === String(value))) return records;
  records.push({
    type: "Config",
    resourceType: configResourceTypes.broker,
    resourceName: "",
    name: minIsrConfig,
    value: String(value),
  });
  const changed = new Map(configs).set(minIsrConfig, String(value));
  const after = { ...image, configs: new Map(image.configs).set(allBrokers, changed) };
  records.push(...electionConfigRecords(after, settings.topics));
  return records;
}

export function decideIncrementalAlterConfigs(
  image: MetadataImage,
  request: IncrementalAlterConfigsRequest,
  settings: ControllerSettings,
): ControllerDecision<IncrementalAlterConfigsResponse> {
  const changes = new ConfigChanges(image, settings);
  const duplicates = duplicatesOf(request.resources.map(keyOf));
  const responses = request.resources.map((resource) => {
    const edits = resource.configs.map(({ name, configOperation, value }) => {
      return { name, operation: configOperation, value };
    });
    const isDuplicate = duplicates.has(keyOf(resource));
    return changes.alter(resource, edits, { isReplaced: false, isDuplicate });
  });
  const records = request.validateOnly ? [] : changes.records();
  return { records, reply: { throttleTimeMs: 0, responses } };
}

/** Resets the configs that the request does not name. */
export function decideAlterConfigs(
  image: MetadataImage,
  request: AlterConfigsRequest,
  settings: ControllerSettings,
): ControllerDecision<AlterConfigsResponse> {
  const changes = new ConfigChanges(image, settings);
  const duplicates = duplicatesOf(request.resources.map(keyOf));
  const responses = request.resources.map((resource) => {
    const edits = resource.configs.map(({ name, value }) => ({ name, operation: operations.set, value }));
    const isDuplicate = duplicates.has(keyOf(resource));
    return changes.alter(resource, edits, { isReplaced: true, isDuplicate });
  });
  const records = request.validateOnly ? [] : changes.records();
  return { records, reply: { throttleTimeMs: 0, responses } };
}

function keyOf({ resourceType, resourceName }: Resource): string {
  return `${resourceType} ${resourceName}`;
}

/** The changes of one request. Each resource sees the changes to the resources before it. */
class ConfigChanges {
  readonly #image: MetadataImage;
  readonly #settings: ControllerSettings;
  readonly #records: NewRecord[] = [];
  readonly #configs: Map<ConfigKey, Values>;
  #changesElections = false;
  #groupCount: number | null = null;

  constructor(image: MetadataImage, settings: ControllerSettings) {
    this.#image = image;
    this.#settings = settings;
    this.#configs = new Map(image.configs);
  }

  records(): NewRecord[] {
    if (!this.#changesElections) return this.#records;
    const after = { ...this.#image, configs: this.#configs };
    return [...this.#records, ...electionConfigRecords(after, this.#settings.topics)];
  }

  /** `isReplaced`: configs that no edit names are reset. */
  alter(
    resource: Resource,
    edits: readonly ConfigEdit[],
    { isReplaced, isDuplicate }: { isReplaced: boolean; isDuplicate: boolean },
  ): Result {
    const { resourceType, resourceName } = resource;
    try {
      if (isDuplicate) throw new BrokerError("INVALID_REQUEST", "the request contains it twice");
      this.#alter(resource, edits, isReplaced);
      return { errorCode: ErrorCode.NONE, errorMessage: null, resourceType, resourceName };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const errorMessage = `changing the settings of ${shownResource(resource)}: ${error.message}`;
      return { errorCode: error.code, errorMessage, resourceType, resourceName };
    }
  }

  #alter(resource: Resource, edits: readonly ConfigEdit[], isReplaced: boolean): void {
    const { resourceType } = resource;
    const { scope, key, resourceName } = this.#locate(resource);
    const before: Values = this.#configs.get(key) ?? new Map();
    const after = new Map(isReplaced ? [...before].filter(([name]) => name === factorChosenMark) : before);
    const edited = new Set<string>();
    for (const edit of edits) {
      if (edited.has(edit.name)) throw new BrokerError("INVALID_REQUEST", `${edit.name} is changed twice`);
      edited.add(edit.name);
      this.#edit(after, { scope, resourceName }, edit);
    }
    // A request that replaces all configs repeats the value without meaning to change anything.
    const keepsCodec = isReplaced
      ? before.get(codecConfig) === after.get(codecConfig)
      : !edited.has(codecConfig);
    if (keepsCodec && before.has(dormantCompressionMark)) after.set(dormantCompressionMark, "true");
    else after.delete(dormantCompressionMark);
    if (scope === "topic" && isRegistryTopic(this.#image, resourceName)) {
      const problem = unsafeSchemasConfig(after);
      if (problem !== null) throw new BrokerError("POLICY_VIOLATION", problem);
    }
    if (isUnstorableDefault(this.#image, deadLetterTopicConfig, after.get(deadLetterTopicConfig)))
      after.delete(deadLetterTopicConfig);
    if (after.has(deadLetterTopicConfig)) requireShareGroups(this.#image);
    if (scope === "group") this.#admitGroup(resourceName, before, after);
    if (scope === "allBrokers") this.#keepMinIsr(after, edited);
    if (scope === "topic") {
      const setsEnable = isReplaced ? !asksForTier(before) : edited.has(tieringConfigs.enable);
      const topic = {
        topicId: this.#image.topicIdsByName.get(resourceName)!,
        name: resourceName,
        setsEnable,
      };
      this.#records.push(...tierRecordsFor(this.#image, { ...topic, configs: after }, this.#settings.topics));
    }
    for (const name of new Set([...after.keys(), ...before.keys()])) {
      const value = after.get(name) ?? null;
      if (value === (before.get(name) ?? null)) continue;
      this.#records.push({ type: "Config", resourceType, resourceName, name, value });
      if (electionConfigs.includes(name)) this.#changesElections = true;
    }
    this.#configs.set(key, after);
  }

  /** Checks a group's values as a whole, and counts the group. */
  #admitGroup(resourceName: string, before: Values, after: Values): void {
    const { heartbeatIntervalMs: interval, sessionTimeoutMs: timeout } = groupConfigNames;
    const read = (name: string): number =>
      Number(
        after.get(name) ??
          this.#settings.configs.inForce(this.#image, { scope: "group", resourceName }, name),
      );
    if ((after.has(interval) || after.has(timeout)) && read(interval) >= read(timeout)) {
      const text = `${interval} (${read(interval)}) must be less than ${timeout} (${read(timeout)})`;
      throw new BrokerError("INVALID_CONFIG", text);
    }
    this.#groupCount ??= configuredGroups(this.#image).length;
    const added = Math.sign(after.size) - Math.sign(before.size);
    if (added > 0 && this.#groupCount >= limits.configuredGroupsMax) {
      const max = limits.configuredGroupsMax;
      const text = `at most ${max} groups can have settings; reset those of unused groups`;
      throw new BrokerError("POLICY_VIOLATION", text);
    }
    this.#groupCount += added;
  }

  /**
   * The metadata always holds a cluster-wide value. A reset restores the one from the node's configuration.
   */
  #keepMinIsr(after: Map<string, string>, edited: ReadonlySet<string>): void {
    if (!after.has(minIsrConfig)) {
      after.set(minIsrConfig, String(this.#settings.minInsyncReplicas.value));
      after.delete(minIsrAlteredMark);
    } else if (edited.has(minIsrConfig)) after.set(minIsrAlteredMark, "true");
  }

  #locate({ resourceType, resourceName }: Resource): {
    scope: ConfigScope;
    key: ConfigKey;
    resourceName: string;
  } {
    if (resourceType === configResourceTypes.topic) {
      if (!this.#image.topicIdsByName.has(resourceName))
        throw new BrokerError("UNKNOWN_TOPIC_OR_PARTITION", "the topic does not exist");
      return { scope: "topic", key: `topic:${resourceName}`, resourceName };
    }
    if (resourceType === configResourceTypes.group) {
      requireShareGroups(this.#image);
      if (resourceName === "" || new TextEncoder().encode(resourceName).length > limits.groupIdBytesMax)
        throw new BrokerError("INVALID_REQUEST", `a group id must have 1 to ${limits.groupIdBytesMax} bytes`);
      return { scope: "group", key: `group:${resourceName}`, resourceName };
    }
    if (resourceType !== configResourceTypes.broker) {
      const text = `resource type ${resourceType} has no settings; only topics, brokers and groups do`;
      throw new BrokerError("INVALID_REQUEST", text);
    }
    if (resourceName === "") return { scope: "allBrokers", key: allBrokers, resourceName };
    if (!/^\d{1,10}$/.test(resourceName)) {
      const text = "the resource name must be a broker id, or empty for all brokers";
      throw new BrokerError("INVALID_REQUEST", text);
    }
    const id = Number(resourceName);
    if (!this.#image.brokers.has(id))
      throw new BrokerError("BROKER_ID_NOT_REGISTERED", "no broker has this id");
    // Clients may send "007".
    return { scope: "broker", key: `broker:${id}`, resourceName: String(id) };
  }

  #edit(after: Map<string, string>, subject: Subject, { name, operation, value }: ConfigEdit): void {
    const { configs } = this.#settings;
    const { scope } = subject;
    const names = configs.names(scope);
    if (!names.includes(name)) throw this.#unknownConfig(scope, name, names);
    if (operation === operations.delete) {
      after.delete(name);
      return;
    }
    if (value === null) throw new BrokerError("INVALID_REQUEST", `${name} has no value`);
    const changed = this.#valueAfter(after, subject, { name, operation, value });
    const lengthMax = scope === "group" ? groupValueLengthMax : valueLengthMax;
    if (changed.length > lengthMax)
      throw new BrokerError("INVALID_CONFIG", `the value of ${name} has over ${lengthMax} characters`);
    const problem = configs.problem(scope, name, changed);
    if (problem !== null) throw new BrokerError("INVALID_CONFIG", problem);
    after.set(name, configs.plain(scope, name, changed));
  }

  #valueAfter(
    after: Values,
    subject: Subject,
    { name, operation, value }: ConfigEdit & { value: string },
  ): string {
    const { configs } = this.#settings;
    if (operation === operations.set) return value;
    if (operation !== operations.append && operation !== operations.subtract)
      throw new BrokerError("INVALID_REQUEST", `${name}: operation ${operation} does not exist`);
    if (!configs.isList(subject.scope, name)) {
      const text = `${name} is not a list, so it can be set, but not appended to or subtracted from`;
      throw new BrokerError("INVALID_CONFIG", text);
    }
    const present = splitList(after.get(name) ?? configs.inForce(this.#image, subject, name));
    const given = splitList(value);
    if (operation === operations.subtract) return without(present, given).join(",");
    return [...present, ...without(given, present)].join(",");
  }

  #unknownConfig(scope: ConfigScope, name: string, names: readonly string[]): BrokerError {
    const shown = name.slice(0, 100);
    const reason = this.#settings.configs.whyNot(scope, name);
    if (reason !== null)
      return new BrokerError(scope === "group" ? "INVALID_CONFIG" : "INVALID_REQUEST", reason);
    const nearest = nearestName(shown, names);
    const hint = nearest === null ? "" : `; the nearest one is ${nearest}`;
    const owner = scope === "allBrokers" ? "brokers" : `${scope}s`;
    return new BrokerError("INVALID_CONFIG", `${owner} have no setting "${shown}"${hint}`);
  }
}

function without(items: readonly string[], others: readonly string[]): string[] {
  const unwanted = new Set(others);
  return items.filter((item) => !unwanted.has(item));
}

function shownResource({ resourceType, resourceName }: Resource): string {
  const shown = resourceName.slice(0, 260);
  if (resourceType === configResourceTypes.topic) return `topic "${shown}"`;
  if (resourceType === configResourceTypes.group) return `group "${shown}"`;
  if (resourceType !== configResourceTypes.broker) return `"${shown}"`;
  return shown === "" ? "all brokers" : `broker ${shown}`;
}
