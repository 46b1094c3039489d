// shell: what `mirror describe`, `cluster status` and the console report about a cluster's mirrors.
import { isCopy, mirrorProblem, processReports, type TopicMirror } from "../../../proto/mirror.ts";
import { someOf } from "./ends.ts";
import type { Mirrors } from "./mirror-calls.ts";

/** The lag is the sum over some topics, and the times are those of the worst one. */
export interface CopyProgress {
  /** Offsets that were left at the last report; null if unknown. */
  readonly lag: number | null;
  /** Null during the first copy. */
  readonly caughtUpAgoMs: number | null;
  readonly reportedAgoMs: number;
}

export interface MirrorSource extends CopyProgress {
  readonly clusterId: string;
  readonly topics: number;
  /** Topics with a problem. */
  readonly failing: number;
}

export interface MirrorSummary {
  readonly sources: readonly MirrorSource[];
  readonly problems: readonly string[];
  readonly notes: readonly string[];
}

export function progressOf(copies: readonly TopicMirror[], nowMs: number): CopyProgress {
  const ago = (time: "caughtUpMs" | "reportedMs"): number =>
    copies.reduce((most, one) => Math.max(most, nowMs - one[time]), 0);
  return {
    lag: copies.some(({ lag }) => lag < 0) ? null : copies.reduce((sum, { lag }) => sum + lag, 0),
    caughtUpAgoMs: copies.some(({ caughtUpMs }) => caughtUpMs === 0) ? null : ago("caughtUpMs"),
    reportedAgoMs: ago("reportedMs"),
  };
}

export function summaryOf({ topics, notes, nowMs }: Mirrors): MirrorSummary {
  const copies = topics.map(({ mirror }) => mirror).filter(isCopy);
  const sources = [...Map.groupBy(copies, (one) => one.sourceClusterId)].map(([clusterId, all]) => {
    // A failed topic gets no more reports, and would make a running process look dead.
    const active = all.filter(({ state }) => state === "MIRRORING");
    const failing = all.filter((one) => mirrorProblem(one, nowMs) !== null).length;
    return { clusterId, topics: all.length, failing, ...progressOf(active.length > 0 ? active : all, nowMs) };
  });
  const reports = processReports(notes, nowMs);
  const ofTopics = [...Map.groupBy(topics, ({ mirror }) => mirrorProblem(mirror, nowMs))]
    .sort(([, one], [, other]) => other.length - one.length)
    .flatMap(([text, all]) => (text === null ? [] : [`${someOf(all.map(({ name }) => name))}: ${text}`]));
  const missed = topics
    .filter(({ mirror }) => isCopy(mirror) && mirror.missed > 0)
    .map(
      ({ name, mirror }) =>
        `${name}: the source deleted ${mirror.missed.toLocaleString("en")} records before they were copied`,
    );
  return {
    sources,
    problems: [...ofTopics, ...reports.flatMap((one) => one.problems)],
    notes: [...missed, ...reports.flatMap((one) => one.notes)],
  };
}

const textsMax = 3;

/** Every topic can have a text of its own, which is too much for an overview. */
export function firstTexts(texts: readonly string[]): readonly string[] {
  if (texts.length <= textsMax) return texts;
  return [...texts.slice(0, textsMax), `\`ottla mirror describe\` lists ${texts.length - textsMax} more`];
}
