// shell: admin calls about the settings of topics, brokers and groups.
import { compareText } from "../../base/text.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { brokerError, ClientError } from "../errors.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { checkFilter } from "./coordinator-requests.ts";

/** Whose settings these are: a topic's, a group's, one broker's, or those of all brokers. */
export type ConfigSubject =
  | { readonly type: "topic"; readonly name: string }
  /** The group need not exist yet. */
  | { readonly type: "group"; readonly name: string }
  | { readonly type: "broker"; readonly id: number }
  /**
   * Applies to every broker that does not override it. `describeConfigs` returns only the settings that were
   * set.
   */
  | { readonly type: "allBrokers" };

/** Indexed by the protocol's number for the source. */
const sources = [
  "unknown",
  "topic",
  "dynamicBroker",
  "dynamicDefault",
  "static",
  "default",
  "logger",
  // Client metrics, which are no subject here.
  "unknown",
  "group",
] as const;

/** Where a value comes from. "dynamicBroker" and "dynamicDefault" were set with `alterConfigs`. */
export type ConfigSource = (typeof sources)[number];

export interface ConfigEntry {
  readonly name: string;
  /** Null when it is secret or not set. */
  readonly value: string | null;
  readonly source: ConfigSource;
  readonly isReadOnly: boolean;
  readonly isSensitive: boolean;
  readonly documentation: string | null;
}

export interface ConfigDescription {
  readonly subject: ConfigSubject;
  readonly configs: readonly ConfigEntry[];
}

/** Changes to one subject. Set at least one of `set`, `delete`, `append` and `subtract`. */
export interface ConfigChange {
  readonly subject: ConfigSubject;
  readonly set?: Readonly<Record<string, string | number | boolean>>;
  /** Settings to reset to their defaults. */
  readonly delete?: readonly string[];
  /** Values to add to settings that are lists. */
  readonly append?: Readonly<Record<string, string>>;
  /** Values to remove from settings that are lists. */
  readonly subtract?: Readonly<Record<string, string>>;
}

const { topic, broker, group } = configResourceTypes;
const resourceTypes = { topic, broker, allBrokers: broker, group } as const;
const operations = { set: 0, delete: 1, append: 2, subtract: 3 } as const;

/** The protocol's resource type and name, and a label for messages. */
function resourceOf(subject: ConfigSubject): { type: number; name: string; text: string } {
  const type = resourceTypes[subject.type];
  if (subject.type === "allBrokers") return { type, name: "", text: "all brokers" };
  const name = subject.type === "broker" ? String(subject.id) : subject.name;
  return { type, name, text: `${subject.type} ${name}` };
}

/** A ClientError, because the broker's own error is retriable. */
function unknownTopic(what: string): ClientError {
  return new ClientError("UNKNOWN_TOPIC", `${what}: the cluster has no such topic`);
}

const listedTypes = ["broker", "group", "topic"] as const;
export type ListedConfigType = (typeof listedTypes)[number];

export async function listConfigResources(
  calls: AdminCalls,
  types: readonly ListedConfigType[] = [],
): Promise<ConfigSubject[]> {
  const what = "list config resources";
  checkFilter(what, "types", types, listedTypes);
  const wanted = listedTypes.filter((type) => types.length === 0 || types.includes(type));
  const body = { resourceTypes: wanted.map((type) => resourceTypes[type]) };
  return await calls.retry(what, async () => {
    const response = await calls.cluster.toAny(apis.ListConfigResources, body, { versions: { min: 1 } });
    if (response.errorCode !== ErrorCode.NONE) throw brokerError(what, response.errorCode, response);
    return wanted.flatMap((type) =>
      response.configResources
        .flatMap((row) => (row.resourceType === resourceTypes[type] ? [row.resourceName] : []))
        .sort(compareText)
        .map((name): ConfigSubject => (type === "broker" ? { type, id: Number(name) } : { type, name })),
    );
  });
}

export async function describeConfigs(
  calls: AdminCalls,
  subjects: readonly ConfigSubject[],
  options: { readonly documentation?: boolean },
): Promise<ConfigDescription[]> {
  return await Promise.all(subjects.map((subject) => describeConfigsOf(calls, subject, options)));
}

async function describeConfigsOf(
  calls: AdminCalls,
  subject: ConfigSubject,
  options: { readonly documentation?: boolean },
): Promise<ConfigDescription> {
  const { type, name, text } = resourceOf(subject);
  const what = `describe the settings of ${text}`;
  const resources = [{ resourceType: type, resourceName: name, configurationKeys: null }];
  const body = (version: number) => {
    const known = { resources, includeSynonyms: false };
    return version >= 3 ? { ...known, includeDocumentation: options.documentation ?? false } : known;
  };
  return await calls.retry(what, async () => {
    const { cluster } = calls;
    // Only the broker itself knows its static settings.
    const isOfBroker = subject.type === "broker";
    if (isOfBroker && cluster.cache.broker(subject.id) === null) await cluster.refreshed();
    const response = isOfBroker
      ? await cluster.toBroker(subject.id, "control", apis.DescribeConfigs, body)
      : await cluster.toAny(apis.DescribeConfigs, body);
    const result = response.results[0];
    if (result === undefined) throw new ClientError("MALFORMED_ANSWER", `${what}: the response is empty`);
    if (result.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw unknownTopic(what);
    if (result.errorCode !== ErrorCode.NONE) throw brokerError(what, result.errorCode, result.errorMessage);
    const configs = result.configs.map((row) => ({
      name: row.name,
      value: row.value,
      source: sources[row.configSource] ?? "unknown",
      isReadOnly: row.readOnly,
      isSensitive: row.isSensitive,
      documentation: row.documentation,
    }));
    return { subject, configs };
  });
}

export async function alterConfigs(
  calls: AdminCalls,
  changes: readonly ConfigChange[],
  options: { readonly validateOnly?: boolean },
): Promise<void> {
  // Apache Kafka accepts a broker's settings only at that broker, which validates and forwards them.
  const batches = Map.groupBy(changes, ({ subject }) => (subject.type === "broker" ? subject.id : null));
  const outcomes = await Promise.allSettled(
    [...batches].map(([brokerId, batch]) => alterConfigsAt(calls, brokerId, batch, options)),
  );
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}

async function alterConfigsAt(
  calls: AdminCalls,
  brokerId: number | null,
  changes: readonly ConfigChange[],
  options: { readonly validateOnly?: boolean },
): Promise<void> {
  const subjects = changes.map(({ subject }) => resourceOf(subject));
  const resources = changes.map((change, index) => ({
    resourceType: subjects[index]!.type,
    resourceName: subjects[index]!.name,
    configs: operationsOf(change),
  }));
  const body = { resources, validateOnly: options.validateOnly ?? false };
  await calls.retry("alter settings", async () => {
    const { responses } = await (brokerId === null
      ? calls.toController(apis.IncrementalAlterConfigs, body)
      : calls.toBrokerOrController(brokerId, apis.IncrementalAlterConfigs, body));
    const refused = responses.find(({ errorCode }) => errorCode !== ErrorCode.NONE);
    if (refused === undefined) return;
    const { resourceType, resourceName, errorCode, errorMessage } = refused;
    const subject = subjects.find(({ type, name }) => type === resourceType && name === resourceName);
    const what = `alter the settings of ${subject?.text ?? resourceName}`;
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw unknownTopic(what);
    throw brokerError(what, errorCode, errorMessage);
  });
}

function operationsOf(
  change: ConfigChange,
): { name: string; configOperation: number; value: string | null }[] {
  const rowsOf = (operation: "set" | "append" | "subtract") =>
    Object.entries(change[operation] ?? {}).map(([name, value]) => ({
      name,
      configOperation: operations[operation],
      value: String(value),
    }));
  const deletions = (change.delete ?? []).map((name) => ({
    name,
    configOperation: operations.delete,
    value: null,
  }));
  return [...rowsOf("set"), ...deletions, ...rowsOf("append"), ...rowsOf("subtract")];
}
