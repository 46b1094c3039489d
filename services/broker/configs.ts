// shell: requests that read and change the settings of topics and brokers. The active controller makes the
// changes; the response waits until this broker has applied them.

import { findMirror, type MetadataImage } from "../../cluster/metadata/image.ts";
import { registryUrl } from "../../cluster/metadata/schema-registry.ts";
import type { RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import { mirrorSettings } from "../../proto/mirror.ts";
import { configSource, dynamicNames, type SettingSynonym } from "../config/dynamic-settings.ts";
import { schemasUrlSetting } from "../config/schema-settings.ts";
import { type ConfigDefinition, setting, string } from "../config/setting-types.ts";
import { tlsStatusSetting } from "../config/tls-settings.ts";
import { topicSettings } from "../config/topic-settings.ts";
import type { BrokerDeps } from "./deps.ts";
import { forwardToController, waitForImage } from "./forwarding.ts";
import { expectedError, isValidTopicName, requireTopicByName } from "./lookups.ts";

const timeoutMs = 10_000;
/**
 * A broker that is further behind responds without having applied the change; it is still committed.
 */
const appliedTimeoutMs = 2_000;
const setOperation = 0;
const topicResource = 2;
const brokerResource = 4;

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
    done.every(({ resourceType, resourceName, name, value }) => {
      const key = `${resourceType === topicResource ? "topic" : "broker"}:${resourceName}`;
      return image.configs.get(key)?.get(name) === value;
    });
  await waitForImage(deps, isThere, appliedTimeoutMs);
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
    const all =
      resourceType === topicResource
        ? [...topicConfigs(deps, resourceName), ...mirrorConfigs(deps, resourceName)]
        : [...brokerConfigs(deps, resourceType, resourceName), ...registryConfigs(deps, resource, context)];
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

function topicConfigs(deps: BrokerDeps, topicName: string): Described[] {
  if (!isValidTopicName(topicName)) {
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
  const row = (name: string, text: string, doc: string): Described => ({
    definition: setting(name, string, null, doc),
    readOnly: true,
    synonyms: [{ name, text, source: configSource.default }],
  });
  return [
    row(mirrorSettings.state, mirror.state, "The state that `ottla mirror` has given this topic."),
    row(mirrorSettings.origins, mirror.origins.join(), "The topics whose offsets this one shares."),
  ];
}

function brokerConfigs(deps: BrokerDeps, resourceType: number, resourceName: string): Described[] {
  if (resourceType !== brokerResource) {
    const text = `resources of type ${resourceType} have no settings; only topics (2) and brokers (4) do`;
    throw new BrokerError("INVALID_REQUEST", text);
  }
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
