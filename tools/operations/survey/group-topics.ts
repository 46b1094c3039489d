// shell: finds the topics that groups read, for guards that must not overlook a reader.
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import type { GroupListing } from "../../../client/admin/group-calls.ts";
import { topicsOf } from "../../../client/admin/lag-rows.ts";
import { tryListShareOffsets } from "../../../client/admin/share-offsets.ts";
import { hasBrokerCode } from "../../../client/errors.ts";
import { surveyGroups } from "./survey.ts";

export interface GroupTopics {
  readonly groupId: string;
  readonly isShare: boolean;
  /** The login may not describe the group, so it may read any topic. */
  readonly isDenied: boolean;
  /** Those with its offsets or members, as far as the login may describe them. */
  readonly topics: readonly string[];
}

export async function topicsOfGroups(
  calls: AdminCalls,
  listed: readonly GroupListing[],
): Promise<GroupTopics[]> {
  const ids = listed.map(({ groupId }) => groupId).filter(Boolean);
  const shareIds = new Set(listed.filter(({ type }) => type === "share").map(({ groupId }) => groupId));
  const found = await surveyGroups(calls, ids);
  // One hidden topic hides all members of a group, and with them its type. Its offsets still show.
  const missed = found.filter(({ groupId, shared }) => shared === undefined && shareIds.has(groupId));
  const starts = await tryListShareOffsets(
    calls,
    missed.map(({ groupId }) => groupId),
  );
  return found.map((one) => {
    const { groupId, shared } = one;
    const offsets = starts.get(groupId) ?? one.offsets;
    const isDenied = hasBrokerCode(offsets, "GROUP_AUTHORIZATION_FAILED");
    if (offsets instanceof Error && !isDenied && !hasBrokerCode(offsets, "GROUP_ID_NOT_FOUND")) throw offsets;
    const isShare = shared !== undefined || shareIds.has(groupId);
    return { groupId, isShare, isDenied, topics: topicsOf({ ...one, offsets }) };
  });
}
