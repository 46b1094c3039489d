// shell: requests that read and change the settings of topics, groups and brokers. The active controller
// makes the changes; the response waits until this broker has applied them.

import { configKeyOf } from "../../cluster/metadata/apply.ts";
import { configuredGroups, shareGroupSettings } from "../../cluster/metadata/group-configs.ts";
import { findMirror, type MetadataImage } from "../../cluster/metadata/image.ts";
import { registryUrl } from "../../cluster/metadata/schema-registry.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import { endsNoteKey, mirrorSettings } from "../../proto/mirror.ts";
import { isTopicName } from "../../proto/topic-name.ts";
import { configSource, dynamicNames, type SettingSynonym } from "../config/dynamic-settings.ts";
import { schemasUrlSetting } from "../config/schema-settings.ts";
import { type ConfigDefinition, setting, string } from "../config/setting-types.ts";
import { groupDefinitions, shareNumberOf } from "../config/share-settings.ts";
import { tlsStatusSetting } from "../config/tls-settings.ts";
import { topicSettings } from "../config/topic-settings.ts";
import type { BrokerDeps } from "./deps.ts";
import { forwardToController, waitForImage } from "./forwarding.ts";
import { expectedError, requireTopicByName } from "./lookups.ts";

const timeoutMs = 10_000;
/**
 * A broker that is further behind responds without having applied the change; it is still committed.
 */
const appliedTimeoutMs = 2_000;
const setOperation = 0;

interface ChangedResource {
  readonly resourceType: number;
  readonly resourceName: string;
  readonly configs: readonly { name: string; value: string | null; configOperation?: number }[];
}

type AlteredConfigs = ResponseOf<"AlterConfigs">["responses"][number];

export async function handleIncrementalAlterConfigs(
  deps: BrokerDeps,
  request: RequestOf<"IncrementalAlterConfigs">,
  context: RequestContext,
): Promise<ResponseOf<"IncrementalAlterConfigs">> {
  const api = apis.IncrementalAlterConfigs;
  const response = await forwardToController(deps, api, { request, context, timeoutMs });
  if (!request.validateOnly) await waitForValues(deps, request.resources, response.responses);
  return response;
}

export async function handleAlterConfigs(
  deps: BrokerDeps,
  request: RequestOf<"AlterConfigs">,
  context: RequestContext,
): Promise<ResponseOf<"AlterConfigs">> {
  const response = await forwardToController(deps, apis.AlterConfigs, { request, context, timeoutMs });
  if (!request.validateOnly) await waitForValues(deps, request.resources, response.responses);
  return response;
}

async function waitForValues(
  deps: BrokerDeps,
  resources: readonly ChangedResource[],
  results: readonly AlteredConfigs[],
): Promise<void> {
  const keyOf = (one: Omit<ChangedResource, "configs">): string => `${one.resourceType} ${one.resourceName}`;
  const changed = new Set(results.filter(({ errorCode }) => errorCode === ErrorCode.NONE).map(keyOf));
  const done = resources
    .filter((resource) => changed.has(keyOf(resource)))
    .flatMap(({ resourceType, resourceName, configs }) =>
      configs
        .filter(({ configOperation = setOperation }) => configOperation === setOperation)
        .map(({ name, value }) => ({ resourceType, resourceName, name, value })),
    );
  const isThere = (image: MetadataImage): boolean =>
    done.every((one) => image.configs.get(configKeyOf(one))?.get(one.name) === one.value);
  await waitForImage(deps, isThere, appliedTimeoutMs);
}

export function handleListConfigResources(
  { metadata: { image } }: BrokerDeps,
  request: RequestOf<"ListConfigResources">,
  { apiVersion }: RequestContext,
): ResponseOf<"ListConfigResources"> {
  const names = new Map<number, () => string[]>([
    [configResourceTypes.group, () => configuredGroups(image)],
    [configResourceTypes.clientMetrics, () => []],
    [configResourceTypes.brokerLogger, () => []],
    [
      configResourceTypes.broker,
      () => [...image.brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => String(id)),
    ],
    [configResourceTypes.topic, () => [...image.topicIdsByName.keys()]],
  ]);
  const requested = new Set(apiVersion === 0 ? [configResourceTypes.clientMetrics] : request.resourceTypes);
  const types = [...(requested.size === 0 ? names.keys() : requested)];
  if (types.some((type) => !names.has(type)))
    return { throttleTimeMs: 0, errorCode: ErrorCode.UNSUPPORTED_VERSION, configResources: [] };
  const configResources = types.flatMap((resourceType) =>
    names.get(resourceType)!().map((resourceName) => ({ resourceType, resourceName })),
  );
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, configResources };
}

type Request = RequestOf<"DescribeConfigs">;
type Response = ResponseOf<"DescribeConfigs">;
type Resource = Request["resources"][number];
type Result = Response["results"][number];
type Config = Result["configs"][number];

/** The numbers of Kafka's ConfigType by the names of our value types. */
const configTypes: Readonly<Record<string, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  long: 5,
  double: 6,
  list: 7,
  password: 9,
};

export function handleDescribeConfigs(deps: BrokerDeps, request: Request, context: RequestContext): Response {
  const results = request.resources.map((resource) => describe(deps, resource, request, context));
  return { throttleTimeMs: 0, results };
}

function describe(deps: BrokerDeps, resource: Resource, request: Request, context: RequestContext): Result {
  const { resourceType, resourceName, configurationKeys } = resource;
  try {
    const all = configsOf(deps, resource, context);
    // As in Kafka, an empty list asks for all settings, as null does.
    const names = new Set(configurationKeys);
    const wanted = names.size === 0 ? all : all.filter(({ definition }) => names.has(definition.name));
    const configs = wanted.map((row) => rowOf(row, request));
    return { errorCode: ErrorCode.NONE, errorMessage: null, resourceType, resourceName, configs };
  } catch (error) {
    const { code, message } = expectedError(error);
    return { errorCode: code, errorMessage: message, resourceType, resourceName, configs: [] };
  }
}

interface Described {
  readonly definition: ConfigDefinition;
  readonly readOnly: boolean;
  /** The effective value comes first. Empty: the setting is not set and has no default. */
  readonly synonyms: readonly SettingSynonym[];
}

function configsOf(deps: BrokerDeps, resource: Resource, context: RequestContext): Described[] {
  const { resourceType: type, resourceName: name } = resource;
  if (type === configResourceTypes.topic) return [...topicConfigs(deps, name), ...mirrorConfigs(deps, name)];
  if (type === configResourceTypes.group) return groupConfigs(deps, name);
  if (type === configResourceTypes.broker)
    return [...brokerConfigs(deps, name), ...registryConfigs(deps, resource, context)];
  const text = `resources of type ${type} have no settings; only topics, brokers and groups do`;
  throw new BrokerError("INVALID_REQUEST", text);
}

function groupConfigs({ metadata: { image }, config }: BrokerDeps, groupId: string): Described[] {
  if (groupId === "") throw new BrokerError("INVALID_REQUEST", "the group id is empty; name a group");
  const effective = shareGroupSettings(image, groupId, config.share);
  return [...groupDefinitions(config.share)].map(([name, definition]) => {
    const ofBroker = config.values.entry(`group.${name}`);
    const source =
      ofBroker === null || ofBroker.source === "default" ? configSource.default : configSource.staticBroker;
    const synonyms: SettingSynonym[] = [
      { name: ofBroker?.definition.name ?? name, text: definition.defaultText!, source },
    ];
    const own = image.configs.get(`group:${groupId}`)?.get(name);
    if (own !== undefined) synonyms.unshift({ name, text: own, source: configSource.group });
    // The bounds may have changed since the value was set.
    const field = shareNumberOf(name);
    if (field !== undefined) synonyms[0] = { ...synonyms[0]!, text: String(effective[field]) };
    return { definition, readOnly: false, synonyms };
  });
}

function topicConfigs(deps: BrokerDeps, topicName: string): Described[] {
  if (!isTopicName(topicName)) {
    throw new BrokerError("INVALID_TOPIC_EXCEPTION", `"${topicName.slice(0, 300)}" is an invalid topic name`);
  }
  requireTopicByName(deps.metadata.image, topicName);
  const all = [...topicSettings.values()].map((definition) => ({
    definition,
    readOnly: false,
    synonyms: deps.topicConfigs.synonyms(topicName, definition.name),
  }));
  // Only the settings of Kafka 3 have no default.
  return all.filter(({ synonyms }) => synonyms.length > 0);
}

/** They count as defaults, because tools copy a topic's own settings into their requests. */
function mirrorConfigs({ metadata }: BrokerDeps, topicName: string): Described[] {
  const mirror = findMirror(metadata.image, topicName);
  if (mirror === undefined) return [];
  const { mirrorNotes, topicIdsByName } = metadata.image;
  const [sinceMs, ends = ""] = mirrorNotes.get(endsNoteKey(topicIdsByName.get(topicName)!))?.split(" ") ?? [];
  const row = (name: string, text: string, doc: string): Described => ({
    definition: setting(name, string, null, doc),
    readOnly: true,
    synonyms: [{ name, text, source: configSource.default }],
  });
  return [
    row(mirrorSettings.state, mirror.state, "The state that `ottla mirror` has given this topic."),
    row(mirrorSettings.origins, mirror.origins.join(), "The topics whose offsets this one shares."),
    ...(Number(sinceMs) === mirror.sinceMs
      ? [row(mirrorSettings.ends, ends, "Where the copied records end, by partition.")]
      : []),
  ];
}

function brokerConfigs(deps: BrokerDeps, resourceName: string): Described[] {
  const { configs } = deps.metadata.image;
  const dynamic: [string, number][] = [["broker:", configSource.dynamicDefaultBroker]];
  const isDefaults = resourceName === "";
  if (!isDefaults) dynamic.unshift([`broker:${resourceName}`, configSource.dynamicBroker]);
  const changeable = dynamicNames(isDefaults ? "allBrokers" : "broker");
  if (!isDefaults && resourceName !== String(deps.nodeId)) {
    // Clients learn from this wording which broker has responded (client/cluster/advertised-address.ts).
    const text =
      `the settings of broker "${resourceName}" were asked for at broker ${deps.nodeId}; ` +
      "ask that broker";
    throw new BrokerError("INVALID_REQUEST", text);
  }
  const described: Described[] = [];
  for (const { definition, text, source } of deps.config.values.entries()) {
    const { name, defaultText } = definition;
    const synonyms: SettingSynonym[] = [];
    for (const [key, from] of dynamic) {
      const value = configs.get(key)?.get(name);
      if (value !== undefined) synonyms.push({ name, text: value, source: from });
    }
    const isStatic = source !== "default" && text !== null;
    if (isStatic && !isDefaults) synonyms.push({ name, text, source: configSource.staticBroker });
    if (defaultText !== null && !isDefaults) {
      synonyms.push({ name, text: defaultText, source: configSource.default });
    }
    // For the defaults of all brokers, only the settings that have one are listed.
    if (!isDefaults || synonyms.length > 0)
      described.push({ definition, readOnly: !changeable.includes(name), synonyms });
  }
  const status = isDefaults ? null : deps.tls?.status();
  if (status) {
    const synonym = {
      name: tlsStatusSetting.name,
      text: JSON.stringify(status),
      source: configSource.default,
    };
    described.push({ definition: tlsStatusSetting, readOnly: true, synonyms: [synonym] });
  }
  return described;
}

/** Brokers' defaults have the URL only on request, because tools copy all of those to change one. */
function registryConfigs(deps: BrokerDeps, resource: Resource, context: RequestContext): Described[] {
  const { name } = schemasUrlSetting;
  if (resource.resourceName === "" && !resource.configurationKeys?.includes(name)) return [];
  const text = registryUrl(deps.metadata.image, deps.nodeId, context.listenerName);
  if (text === null) return [];
  const synonyms = [{ name, text, source: configSource.staticBroker }];
  return [{ definition: schemasUrlSetting, readOnly: true, synonyms }];
}

function rowOf({ definition, readOnly, synonyms }: Described, request: Request): Config {
  const { name, sensitive, type, effect } = definition;
  // Consoles show this text where the setting is changed.
  const doc = effect ? definition.doc : `This setting has no effect in Ottla. ${definition.doc}`;
  const first = synonyms[0];
  const shown = (text: string): string | null => (sensitive ? null : text);
  const source = first?.source ?? configSource.default;
  return {
    name,
    value: first === undefined ? null : shown(first.text),
    readOnly,
    isDefault: source === configSource.default,
    configSource: source,
    isSensitive: sensitive,
    synonyms: request.includeSynonyms
      ? synonyms.map((one) => ({ name: one.name, value: shown(one.text), source: one.source }))
      : [],
    configType: configTypes[type.name] ?? 0,
    documentation: request.includeDocumentation ? doc : null,
  };
}
