// core: when an offset that a mirror has copied from another cluster may replace the stored one. Deciding
// this at the coordinator keeps a late or restarted mirror from rewinding a group that has moved here.
import { copiedOffsetEpoch, isCopy, type TopicMirror } from "../../../proto/mirror.ts";
import type { GroupImage, StoredOffset } from "../state/group-image.ts";

export function isCopiedEpoch(leaderEpoch: number): boolean {
  return leaderEpoch === copiedOffsetEpoch.running || leaderEpoch === copiedOffsetEpoch.final;
}

export function hasCopiedOffsets({ offsets }: GroupImage): boolean {
  return offsets
    .values()
    .some((topic) => topic.values().some(({ leaderEpoch }) => isCopiedEpoch(leaderEpoch)));
}

/** A promotion that has not finished within this time no longer protects its offsets from the mirror. */
const promotionMs = 600_000;

export function mayReplace(
  stored: StoredOffset | undefined,
  copy: StoredOffset,
  mirror: TopicMirror,
): boolean {
  if (!isCopy(mirror)) return false;
  if (stored === undefined) return true;
  // On the way back, the groups' own offsets date from before the move. A group that has stayed here has
  // committed since, or has no offset at the source.
  const isEarlier = stored.committedAtMs < mirror.sinceMs;
  if (!isCopiedEpoch(stored.leaderEpoch)) return isEarlier && copy.offset >= 0;
  if (isEarlier) return true;
  if (stored.leaderEpoch === copiedOffsetEpoch.running || copy.leaderEpoch === copiedOffsetEpoch.final)
    return true;
  return copy.offset > stored.offset || copy.committedAtMs - stored.committedAtMs > promotionMs;
}

/** A copied offset ages only once its topic is writable, so that a backup keeps it. */
export function agesFromMs(
  { leaderEpoch, committedAtMs }: StoredOffset,
  mirror: TopicMirror | undefined,
): number {
  if (mirror === undefined || !isCopiedEpoch(leaderEpoch)) return committedAtMs;
  return isCopy(mirror) ? Number.POSITIVE_INFINITY : Math.max(committedAtMs, mirror.sinceMs);
}
