// shell: asks a cluster about tiered storage, through Ottla's extensions of DescribeLogDirs.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { softwareName, softwareVersion } from "../../../client/connection/connection.ts";
import { brokerError } from "../../../client/errors.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { mayDescribeCluster } from "../access/visibility.ts";
import type { PartitionTier } from "./tier-totals.ts";

/**
 * Whether remote.storage.enable takes effect. foreign: the cluster is not Ottla. unknown: this login may not
 * describe the cluster.
 */
export type TieringSupport = "available" | "no-store" | "level-too-low" | "foreign" | "unknown";

const tieringLevel = 8;
const leadersMs = 2_000;

/** Completes "remote.storage.enable has no effect, because". */
export const dormancyReasons: Partial<Record<TieringSupport, string>> = {
  "no-store": "no broker of this cluster has ottla.remote.url",
  "level-too-low": `this cluster's metadata.version is below ${tieringLevel}`,
};

export async function tieringSupport(calls: AdminCalls): Promise<TieringSupport> {
  const { cluster } = calls;
  const what = "check for tiered storage";
  const software = { clientSoftwareName: softwareName, clientSoftwareVersion: softwareVersion };
  const { apiKeys, finalizedFeatures } = await calls.retry(what, () =>
    cluster.toAny(apis.ApiVersions, software),
  );
  if (!apiKeys.some(({ apiKey }) => apiKey === apis.DescribeMirrors.key)) return "foreign";
  const level = finalizedFeatures.find(({ name }) => name === "metadata.version")?.maxVersionLevel;
  if (level !== undefined && level < tieringLevel) return "level-too-low";
  // A request that is denied would be logged and counted as such.
  if ((await mayDescribeCluster(calls)) === false) return "unknown";
  return await calls.retry(what, async () => {
    const response = await cluster.toAny(apis.DescribeLogDirs, { topics: [], asksForTiers: true });
    if (response.errorCode !== ErrorCode.NONE) throw brokerError(what, response.errorCode);
    return response.hasRemoteStore ? "available" : "no-store";
  });
}

/** The tiered ones among these partitions, apart from those whose leaders do not answer in time. */
export async function tiersOf(
  { clock }: ClientEnv,
  calls: AdminCalls,
  partitions: readonly { topic: string; partition: number; leader: number }[],
): Promise<PartitionTier[]> {
  if ((await tieringSupport(calls)) !== "available") return [];
  await calls.cluster.refreshed();
  const tiers: PartitionTier[] = [];
  const asked = [...Map.groupBy(partitions, ({ leader }) => leader)].map(async ([leader, led]) => {
    const topics = [...Map.groupBy(led, ({ topic }) => topic)].map(([topic, ofTopic]) => ({
      topic,
      partitions: ofTopic.map(({ partition }) => partition),
    }));
    const body = { topics, asksForTiers: true };
    for (const one of (await calls.cluster.toBroker(leader, "control", apis.DescribeLogDirs, body)).tiers)
      tiers.push(one);
  });
  await withTimeout(clock, leadersMs, Promise.allSettled(asked));
  return [...tiers];
}
