// core: when an offset that a mirror has copied from another cluster may replace the stored one. Deciding
// this at the coordinator keeps a late or restarted mirror from rewinding a group that has moved here.
import { copiedOffsetEpoch, isCopy, type TopicMirror } from "../../../proto/mirror.ts";
import type { StoredOffset } from "../state/group-image.ts";

export function isCopiedEpoch(leaderEpoch: number): boolean {
  return leaderEpoch === copiedOffsetEpoch.running || leaderEpoch === copiedOffsetEpoch.final;
}

/** A promotion that has not finished within this time no longer protects its offsets from the mirror. */
const promotionMs = 600_000;

export function mayReplace(
  stored: StoredOffset | undefined,
  copy: StoredOffset,
  mirror: TopicMirror,
): boolean {
  if (!isCopy(mirror)) return false;
  // On the way back, the groups' own offsets date from before the topic became a mirror.
  if (stored === undefined || stored.committedAtMs < mirror.sinceMs) return true;
  if (!isCopiedEpoch(stored.leaderEpoch)) return false;
  if (stored.leaderEpoch === copiedOffsetEpoch.running || copy.leaderEpoch === copiedOffsetEpoch.final)
    return true;
  return copy.offset > stored.offset || copy.committedAtMs - stored.committedAtMs > promotionMs;
}
