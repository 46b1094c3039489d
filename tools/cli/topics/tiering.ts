// Tiered storage in `ottla topic` and `ottla config`: the sizes of both tiers, and what a setting will do.

import type { ClientEnv } from "../../../base/ports/env.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import type { TopicDescription } from "../../../client/index.ts";
import { type PartitionTier, type TierTotals, tierTotals } from "../../operations/status/tier-totals.ts";
import { connectionArguments, connectionOf } from "../options/connection.ts";
import type { ConnectionFlags } from "../options/options.ts";
import { bytesText, spanText } from "../output/amounts.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { progress, table } from "../output/print.ts";

const enable = "remote.storage.enable";
const copyDisable = "remote.log.copy.disable";
const deleteOnDisable = "remote.log.delete.on.disable";

const isTrue = (value: unknown): boolean => String(value).trim().toLowerCase() === "true";

/** Null if it fails. These are additions to a command's work, so they must not fail it or hold it up. */
async function asking<T>(
  flags: ConnectionFlags,
  ask: (calls: AdminCalls, env: ClientEnv) => Promise<T>,
): Promise<T | null> {
  const { AdminCalls, readAdminOptions } = await import("../../../client/admin/admin-calls.ts");
  const env = (await import("../../../base/real/client-env.ts")).realClientEnv({ logLevel: "error" });
  const limits = { connectTimeoutMs: 2_000, requestTimeoutMs: 3_000, apiTimeoutMs: 3_000 };
  const calls = new AdminCalls(env, readAdminOptions({ ...connectionOf(flags), ...limits }));
  try {
    return await ask(calls, env);
  } catch {
    return null;
  } finally {
    calls.cluster.close();
  }
}

function lagText({ uploadLagBytes, uploadLagMs }: TierTotals): string {
  return uploadLagBytes === 0 ? "none" : `${bytesText(uploadLagBytes)} (${spanText(uploadLagMs)})`;
}

export function tierTotalsText(totals: TierTotals, unknownPartitions: number): string {
  const sizes = `${bytesText(totals.localBytes)} local, ${bytesText(totals.remoteBytes)} remote`;
  const partitions = unknownPartitions === 1 ? "1 partition" : `${unknownPartitions} partitions`;
  const lacking = unknownPartitions === 0 ? "" : `; no report from ${partitions}`;
  return `${sizes}, upload lag ${lagText(totals)}${lacking}`;
}

export function tiersText({ partitions }: TopicDescription, tiers: Map<number, PartitionTier>): string {
  const all = [...tiers.values()];
  const rows = partitions.map(({ partition }) => {
    const tier = tiers.get(partition);
    if (tier === undefined) return [partition, null, null, null, null, null];
    const sizes = [bytesText(tier.localBytes), bytesText(tier.remoteBytes), lagText(tier)];
    return [partition, tier.logStartOffset, tier.localStartOffset, ...sizes];
  });
  const state = all.some((one) => one.state === "read-only") ? " (uploads are off)" : "";
  return [
    `tiered storage${state}: ${tierTotalsText(tierTotals(all), partitions.length - all.length)}`,
    table(["partition", "first offset", "first local", "local", "remote", "upload lag"], rows),
  ].join("\n");
}

/** Null for another product's cluster, or if this login may not read them. */
function effectiveSettings(topic: string, flags: ConnectionFlags) {
  return asking(flags, async (calls) => {
    const { tieringSupport } = await import("../../operations/status/tiers.ts");
    const { mayUseTopic } = await import("../../operations/access/visibility.ts");
    const { readSettings } = await import("../../operations/mirror/topic-settings.ts");
    const support = await tieringSupport(calls);
    if (support === "foreign" || !(await mayUseTopic(calls, topic, "DESCRIBE_CONFIGS"))) return null;
    const settings = (await readSettings(calls, [topic])).get(topic)!;
    return settings instanceof Error ? null : { support, values: settings.values };
  });
}

/** For a topic whose tiers no broker has reported. */
export async function noteHiddenTiers(topic: string, flags: ConnectionFlags): Promise<void> {
  const settings = await effectiveSettings(topic, flags);
  if (settings === null || !isTrue(settings.values.get(enable))) return;
  const reason =
    settings.support === "unknown"
      ? "Its sizes and upload lag need DESCRIBE on the cluster"
      : "No leader reports a remote tier; `ottla cluster status` says why";
  progress(`note: ${topic} has ${enable}=true. ${reason}`);
}

/** Warns of local retention in `values` that the topic's other settings make pointless. */
export async function warnOfLocalRetention(
  topic: string,
  values: Readonly<Record<string, string>>,
  flags: ConnectionFlags,
): Promise<void> {
  const units = ["ms", "bytes"].filter((unit) => Number(values[`local.retention.${unit}`]) >= 0);
  const settings = units.length === 0 ? null : await effectiveSettings(topic, flags);
  if (settings === null) return;
  // The broker that answers may not have the change yet.
  const read = (name: string): string | undefined => values[name] ?? settings.values.get(name);
  for (const total of units.map((unit) => `retention.${unit}`)) {
    const limit = Number(read(total));
    if (!isTrue(read(enable))) progress(`warning: local.${total} has no effect without ${enable}=true`);
    else if (limit >= 0 && Number(read(`local.${total}`)) > limit)
      progress(
        `warning: local.${total} has no effect: ${total}=${limit} deletes records from both tiers first`,
      );
  }
}

/** Warns if `values` ask for tiering, and the cluster only stores the setting. */
export async function warnOfDormantTiering(
  topic: string,
  values: Readonly<Record<string, string>>,
  flags: ConnectionFlags,
): Promise<void> {
  if (!isTrue(values[enable])) return;
  const { dormancyReasons, tieringSupport } = await import("../../operations/status/tiers.ts");
  const support = (await asking(flags, tieringSupport)) ?? "unknown";
  if (support === "available" || support === "foreign") return;
  const command = (...args: string[]): string =>
    ottlaCommand(typedCommand([...args, ...connectionArguments(flags)]));
  if (support === "unknown")
    return progress(
      `note: ${enable} needs brokers with ottla.remote.url, which this login could not check. ` +
        `\`${command("cluster", "status")}\` shows that to a user who may describe the cluster`,
    );
  const remedy =
    support === "no-store"
      ? "Give all brokers a bucket or a shared folder in that setting, and restart them"
      : `Upgrade all brokers, give them ottla.remote.url, and run \`${command("cluster", "upgrade")}\``;
  progress(
    `warning: ${enable} has no effect, because ${dormancyReasons[support]}. ${remedy}. Then set it again: ` +
      command("config", "set", "--topic", topic, `${enable}=true`),
  );
}

/**
 * What a change that switches tiering off does to the records; null for any other change. It must be called
 * before the change. A setting that is removed counts as false.
 */
export async function switchOffText(
  topic: string,
  changed: Readonly<Record<string, unknown>>,
  flags: ConnectionFlags,
): Promise<string | null> {
  if (![enable, copyDisable, deleteOnDisable].some((name) => name in changed)) return null;
  const { tieringSupport } = await import("../../operations/status/tiers.ts");
  const { readSettings } = await import("../../operations/mirror/topic-settings.ts");
  const before = await asking(flags, async (calls) => {
    const support = await tieringSupport(calls);
    if (support !== "available" && support !== "unknown") return null;
    return (await readSettings(calls, [topic])).get(topic)!;
  });
  if (before === null || before instanceof Error) return null;
  const was = (name: string): boolean => isTrue(before.values.get(name));
  const is = (name: string): boolean => (name in changed ? isTrue(changed[name]) : was(name));
  const deletes = (has: typeof is): boolean => !has(enable) && has(deleteOnDisable);
  const uploads = (has: typeof is): boolean => has(enable) && !has(copyDisable);
  if (deletes(is) && !deletes(was))
    return `warning: with ${deleteOnDisable}=true, ${topic} loses all records that are no longer local`;
  if (uploads(is) || !uploads(was)) return null;
  return (
    `note: ${topic} stops uploading. Its remote records stay readable until retention deletes them. New ` +
    "records stay on the brokers' disks for the whole retention, so check that those have room"
  );
}
