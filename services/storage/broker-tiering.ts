// shell: connects tiered storage to the rest of a broker, and words its problems for operators.
import type { MemoryBudget } from "../../base/memory-budget.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Env } from "../../base/ports/env.ts";
import type { ObjectStore } from "../../base/ports/object-store.ts";
import { waitForChange } from "../../base/with-timeout.ts";
import { canTier } from "../../cluster/controller/tiers.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import {
  asksForTier,
  isTiered,
  type TierChange,
  type TierChangeRequest,
  tierChangeApiKey,
  tieringConfigs,
} from "../../cluster/metadata/tiers.ts";
import type { TieringDeps } from "../../cluster/tiering/deps.ts";
import { Tiering } from "../../cluster/tiering/tiering.ts";
import { BrokerError } from "../../proto/errors.ts";
import type { ControllerPort } from "../broker/deps.ts";
import type { TopicConfigs } from "../config/dynamic-settings.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/setting-types.ts";
import type { MetadataHolder } from "../membership/cluster-metadata.ts";
import type { NodeProblem } from "../problems/node-problem.ts";

const commitTimeoutMs = 10_000;
const namesMax = 5;

/** Does not contact the store, so a broker starts while that is down. Rejects with ConfigError. */
export async function openRemoteStore(url: string, env: Env): Promise<ObjectStore> {
  try {
    if (env.openStore === undefined) throw new Error("This environment has no tiered storage.");
    return await env.openStore(url);
  } catch (error) {
    throw new ConfigError(`ottla.remote.url: ${messageOf(error)}`);
  }
}

export function remoteUrlOf({ values, isBroker }: NodeConfig): string | null {
  return (isBroker && values.get("ottla.remote.url")?.trim()) || null;
}

interface BrokerTieringOptions extends Pick<TieringDeps, "clusterId" | "broker" | "store" | "replica"> {
  readonly env: Env;
  readonly memory: MemoryBudget;
  readonly metadata: MetadataHolder;
  readonly controller: ControllerPort;
  readonly topicConfigs: TopicConfigs;
}

export function createTiering(options: BrokerTieringOptions): Tiering {
  const { env, clusterId, broker, store, replica, memory, metadata, controller, topicConfigs } = options;
  const commit = async (change: TierChange): Promise<void> => {
    const request: TierChangeRequest = { nodeId: broker.nodeId, brokerEpoch: broker.epoch, change };
    const body = Buffer.from(JSON.stringify(request));
    const call = { apiKey: tierChangeApiKey, apiVersion: 0, clientId: "", body, timeoutMs: commitTimeoutMs };
    const { metadataEnd } = await controller.forwardChange(call, { cancelled: false }).catch((error) => {
      const isStale = error instanceof BrokerError && error.errorName === "STALE_BROKER_EPOCH";
      throw isStale ? new BrokerError("NOT_LEADER_OR_FOLLOWER", error.message) : error;
    });
    const isApplied = (): boolean => metadata.image.end >= metadataEnd;
    if (!isApplied() && !(await waitForChange(env.clock, commitTimeoutMs, [metadata], isApplied)))
      throw new BrokerError("REQUEST_TIMED_OUT", "this broker has not received the committed change");
  };
  return new Tiering({
    ...env,
    log: env.log.child({ component: "tiering" }),
    clusterId,
    broker,
    store,
    replica,
    memory,
    commit,
    image: () => metadata.applying,
    isImageComplete: () => metadata.isComplete,
    settings: () => topicConfigs.tiering(),
    topicSettings: (topicName) => topicConfigs.tier(topicName),
  });
}

export function* tieringProblems(tiering: Tiering, image: MetadataImage): Generator<NodeProblem> {
  const { url, markerUrl, failure, isMarkerMissing } = tiering.link;
  const effect = "Uploads and reads of tiered records wait, and the disks fill";
  if (url === "" && image.tiers.size > 0) {
    const text = `it has no store, but topics are tiered. ${effect}. Set ottla.remote.url, and restart it`;
    yield { kind: "remote-not-configured", text };
  }
  if (failure !== null) {
    const text = `requests to tiered storage fail. ${effect}. Check the store, and the broker's credentials`;
    yield { kind: "remote-store-failing", text, detail: failure };
  } else if (isMarkerMissing) {
    const text =
      `its ottla.remote.url is not the store that the cluster uses. ${effect}. Give all brokers the same ` +
      "bucket, or a folder that is shared and mounted";
    yield {
      kind: "remote-store-differs",
      text,
      detail: `${markerUrl} is missing. If the other objects are there, put any file in its place`,
    };
  }
  const losses = tiering
    .led()
    .flatMap(({ loss, partition: { id } }) =>
      loss === null
        ? []
        : [`${id.topicName}-${id.partition} continues at offset ${loss.end}: ${loss.reason}`],
    );
  if (losses.length > 0) {
    const text =
      "tiered records are missing or damaged, and their readers wait. Put the objects back, or move those " +
      "groups to the offset where the partition continues, with `ottla group reset --to-offset`. " +
      "To give up all older records too, intact or not, use `ottla topic delete-records`";
    yield { kind: "remote-records-lost", text, detail: firstOf(losses, "; ") };
  }
  yield* tieringNotes(image);
}

function* tieringNotes(image: MetadataImage): Generator<NodeProblem> {
  const { enable, mayDelete } = tieringConfigs;
  if (image.configs.get("broker:")?.get(mayDelete) === "false") {
    const text =
      "nothing is deleted from tiered storage, as after a recovery or a restore. It may hold the last copy " +
      "of records that the cluster has lost, and no longer serves. If you need none of them and no other " +
      `cluster with this id uses the store, run \`ottla config set --all-brokers ${mayDelete}=true\``;
    yield { kind: "remote-deletion-paused", text, isNote: true };
  }
  const dormant = [...image.configs]
    .filter(([key, values]) => key.startsWith("topic:") && asksForTier(values))
    .map(([key]) => key.slice("topic:".length))
    .filter((name) => !isTiered(image, name));
  if (dormant.length > 0) {
    const remedy = canTier(image)
      ? "To tier them, set it again with `ottla config set`; otherwise delete that setting"
      : "It needs ottla.remote.url and `ottla cluster upgrade`, and must then be set again";
    const text = `some topics are not tiered: their ${enable} was set when it had no effect. ${remedy}`;
    yield { kind: "tiering-dormant", text, detail: firstOf(dormant, ", "), isNote: true };
  }
}

function firstOf(items: readonly string[], separator: string): string {
  const more = items.length > namesMax ? ` and ${items.length - namesMax} more` : "";
  return items.slice(0, namesMax).join(separator) + more;
}
