// shell: gives groups their offsets in topics that are being restored. The coordinators refuse to replace an
// offset that a group has committed itself (copied-offsets.ts).
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { messageOf } from "../../../base/message-of.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { alterConfigs } from "../../../client/admin/config-calls.ts";
import { alterGroupOffsets } from "../../../client/admin/group-offsets.ts";
import { hasBrokerCode, hasClientCode, isRetriable } from "../../../client/errors.ts";
import { metadataForCopy } from "../../../client/group/start-mark.ts";
import { copiedOffsetEpoch } from "../../../proto/mirror.ts";
import { copyStarts, shareSettings } from "../mirror/share-sync.ts";
import type { StoredGroup } from "./checkpoint.ts";
import { stopGroupsText } from "./restore-plan.ts";

const groupsAtOnce = 16;

/** `topicIds` is by name. Returns what keeps groups from getting their offsets. */
export async function restoreGroups(
  target: AdminCalls,
  groups: readonly StoredGroup[],
  topicIds: ReadonlyMap<string, string>,
  onWarning: (text: string) => void,
): Promise<string[]> {
  const problems: string[] = [];
  const active: string[] = [];
  await forEachAtOnce(groups, groupsAtOnce, async (group) => {
    try {
      if (group.isShare) await restoreShareGroup(target, group, topicIds, onWarning);
      else problems.push(...(await restoreOffsets(target, group, topicIds)));
    } catch (error) {
      if (hasClientCode(error, "TIMED_OUT", "CLOSED")) throw error;
      if (hasBrokerCode(error, "NON_EMPTY_GROUP")) active.push(group.id);
      else
        problems.push(`${messageOf(error)}. Fix that, or add --exclude-groups ${typedCommand([group.id])}`);
    }
  });
  return [...problems.sort(), ...(active.length > 0 ? [stopGroupsText(active.sort())] : [])];
}

async function restoreOffsets(
  target: AdminCalls,
  { id, offsets }: StoredGroup,
  topicIds: ReadonlyMap<string, string>,
): Promise<string[]> {
  const clusterId = target.cluster.cache.clusterId ?? "";
  const problems: string[] = [];
  // A refusal does not say which topic it is about.
  for (const [topic, ofTopic] of Map.groupBy(offsets, (one) => one.topic)) {
    const copies = ofTopic.map((one) => ({
      ...one,
      leaderEpoch: copiedOffsetEpoch.running,
      metadata: metadataForCopy(one.metadata ?? "", clusterId),
    }));
    await alterGroupOffsets(target, id, copies, topicIds).catch((error) => {
      if (!hasBrokerCode(error, "POLICY_VIOLATION")) throw error;
      const group = typedCommand([id]);
      problems.push(
        `group ${id} has committed offsets in ${topic} during the restore. To resume at the checkpoint's, ` +
          `run \`ottla group delete-offsets ${group} --topic ${topic}\`. To keep its own, add ` +
          `--exclude-groups ${group}`,
      );
    });
  }
  return problems;
}

/** A setting that the group has here stays as it is. */
async function restoreShareGroup(
  target: AdminCalls,
  { id, offsets, settings }: StoredGroup,
  topicIds: ReadonlyMap<string, string>,
  onWarning: (text: string) => void,
): Promise<void> {
  const limitOf = (): number => Number.MAX_SAFE_INTEGER;
  if (offsets.length > 0)
    await copyStarts(target, id, offsets, { limitOf, topicIdOf: (name) => topicIds.get(name) });
  const here = Object.keys(settings).length === 0 ? {} : await shareSettings(target, id);
  for (const [name, value] of Object.entries(settings)) {
    if (Object.hasOwn(here, name)) continue;
    await alterConfigs(target, [{ subject: { type: "group", name: id }, set: { [name]: value } }], {}).catch(
      (error) => {
        if (isRetriable(error) || hasClientCode(error, "TIMED_OUT", "CLOSED")) throw error;
        onWarning(
          `group ${id} lacks ${name}=${value}; use \`ottla config set --group\`: ${messageOf(error)}`,
        );
      },
    );
  }
}
