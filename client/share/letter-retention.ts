// shell: the settings with which a new dead-letter topic keeps its records at least as long as its queues.
import { configResourceTypes } from "../../proto/config-resources.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { brokerError } from "../errors.ts";
import { isDenial } from "./share-errors.ts";
import type { ShareFetcher } from "./share-fetcher.ts";

type Configs = readonly { readonly name: string; readonly value: string | null }[] | null | undefined;

const names = ["retention.ms", "retention.bytes"];
const forever = -1;
const harmlessCodes: readonly number[] = [ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION];

/** Has only the settings in which a queue exceeds the brokers' defaults. Rejects like a request. */
export async function letterRetention(
  { cluster, env }: Pick<ShareFetcher, "cluster" | "env">,
  queues: readonly string[],
  topic: string,
): Promise<Record<string, string>> {
  const resources = queues.map((resourceName) => ({
    resourceType: configResourceTypes.topic,
    resourceName,
    configurationKeys: names,
  }));
  const { results } = await cluster.toAny(apis.DescribeConfigs, { resources });
  // A queue that does not exist yet has no say.
  const failed = results.find(({ errorCode }) => !harmlessCodes.includes(errorCode));
  if (failed !== undefined) {
    const error = brokerError(
      `read the retention of ${failed.resourceName}`,
      failed.errorCode,
      failed.errorMessage,
    );
    if (!isDenial(error)) throw error;
    const remedy = "set its retention.ms if that is too long";
    env.log.warn(
      { topic, reason: error.message },
      `a new dead-letter topic keeps its records forever; ${remedy}`,
    );
    return Object.fromEntries(names.map((name) => [name, String(forever)]));
  }
  const topics = [{ name: topic, numPartitions: 1, replicationFactor: 1 }];
  const [usual] = (await cluster.toAny(apis.CreateTopics, { topics, validateOnly: true })).topics;
  const longer = results
    .flatMap(({ configs }) => configs)
    .filter((own) => limitIn([own], own.name) > limitIn(usual?.configs, own.name))
    .sort((one, other) => (limitIn([one], one.name) < limitIn([other], other.name) ? -1 : 1));
  return Object.fromEntries(longer.map(({ name, value }) => [name, value!]));
}

/** Kafka's defaults apply where the broker does not reveal a value. */
function limitIn(configs: Configs, name: string): number {
  const fallback = name === "retention.ms" ? 604_800_000 : forever;
  const limit = Number(configs?.find((one) => one.name === name)?.value ?? fallback);
  return limit < 0 ? Number.POSITIVE_INFINITY : limit;
}
