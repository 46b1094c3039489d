// shell: the settings with which a new dead-letter topic keeps its records at least as long as its queue.
import { configResourceTypes } from "../../proto/config-resources.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { brokerError } from "../errors.ts";
import { isDenial } from "./share-errors.ts";
import type { ShareFetcher } from "./share-fetcher.ts";

type Configs = readonly { readonly name: string; readonly value: string | null }[] | null | undefined;

const names = ["retention.ms", "retention.bytes"];
const forever = -1;

/** Has only the settings in which the queue exceeds the brokers' defaults. Rejects like a request. */
export async function letterRetention(
  { cluster, env }: Pick<ShareFetcher, "cluster" | "env">,
  queue: string,
  topic: string,
): Promise<Record<string, string>> {
  const resources = [
    { resourceType: configResourceTypes.topic, resourceName: queue, configurationKeys: names },
  ];
  const [own] = (await cluster.toAny(apis.DescribeConfigs, { resources })).results;
  if (own!.errorCode !== ErrorCode.NONE) {
    const error = brokerError(`read the retention of ${queue}`, own!.errorCode, own!.errorMessage);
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
  const longer = own!.configs.filter(
    ({ name }) => limitIn(own!.configs, name) > limitIn(usual?.configs, name),
  );
  return Object.fromEntries(longer.map(({ name, value }) => [name, value!]));
}

/** Kafka's defaults apply where the broker does not reveal a value. */
function limitIn(configs: Configs, name: string): number {
  const fallback = name === "retention.ms" ? 604_800_000 : forever;
  const limit = Number(configs?.find((one) => one.name === name)?.value ?? fallback);
  return limit < 0 ? Number.POSITIVE_INFINITY : limit;
}
