// Fixes the range of a search at its first request. Later requests bring it back as their cursor,
// so the server keeps nothing, and pages neither skip nor repeat while producers write.

import type { TopicLog } from "../../../operations/records/topic-log.ts";
import { flag, list, object, optional, refuse, type Shape, text, type ValueOf, whole } from "../input.ts";
import { offlineReason } from "../plain-message.ts";
import type { Span } from "./partition-cursor.ts";
import type { Offline } from "./reading.ts";

export const partitionsMax = 100_000;

const spanShape: Shape<Span> = (value, place) => {
  const span = list(whole(), 3)(value, place);
  return span.length === 3 && span[1]! <= span[2]! ? (span as Span) : refuse(place, "[partition, from, to]");
};

export const cursorShape = object({
  topicId: text(64),
  isBackward: flag,
  isCommittedOnly: flag,
  spans: list(spanShape, partitionsMax),
  /** Where the range ended, to notice a truncation. */
  anchors: optional(list(object({ partition: whole(), offset: whole(), epoch: whole() }), partitionsMax)),
});

export type Cursor = ValueOf<typeof cursorShape>;

export interface Start {
  readonly from: "newest" | "oldest" | "time" | "offset";
  /** The time in Unix milliseconds, or the offset. */
  readonly at: number;
}

export interface Range {
  readonly spans: Span[];
  /** Partitions that are not part of the range, because their ends are unknown. */
  readonly leftOut: Offline[];
  /** Offsets after the range that an open transaction holds back. */
  readonly held: number;
}

const lookUpMs = 2_000;

export async function findRange(log: TopicLog, partitions: number[], { from, at }: Start): Promise<Range> {
  const leftOut: Offline[] = [];
  let known = partitions;
  const lookUp = async (place: Parameters<TopicLog["offsets"]>[1]): Promise<Map<number, number>> => {
    const found = await log.offsets(known, place, lookUpMs);
    for (const [partition, offset] of found)
      if (typeof offset !== "number") leftOut.push({ partition, reason: offlineReason(offset.message) });
    known = known.filter((partition) => typeof found.get(partition) === "number");
    return found as Map<number, number>;
  };
  // In this order, a transaction that is open throughout is counted, and no write falls between two
  // responses.
  const ends = await lookUp("end");
  const highs = await lookUp("readable");
  const starts = await lookUp("start");
  const times = from === "time" ? await lookUp({ time: at }) : null;
  let held = 0;
  const spans = known.map((partition): Span => {
    const high = highs.get(partition)!;
    const wanted = times?.get(partition) ?? (from === "offset" ? at : 0);
    if (wanted < 0) return [partition, high, high];
    held += Math.max(0, ends.get(partition)! - Math.max(high, wanted));
    return [partition, Math.min(high, Math.max(wanted, starts.get(partition)!)), high];
  });
  return { spans, leftOut, held };
}
