// core: what brokers and `ottla mirror` agree on. docs/internals/design.md explains the design.
//
//   (new topic) --> MIRRORING --promote---> PROMOTED
//                    |   ^    --failover--> FAILED_OVER
//                    v   | recover
//                    FAILED                 (source of a promotion) --> READ_ONLY --way back--> MIRRORING
import type { Uuid } from "../base/uuid.ts";
import { type FieldSchema, field } from "./kafka/schema.ts";

export const mirrorStates = ["MIRRORING", "FAILED", "READ_ONLY", "PROMOTED", "FAILED_OVER"] as const;
export type MirrorState = (typeof mirrorStates)[number];

/** What the metadata holds about a topic that is, or was, part of a mirror. Times are unix ms. */
export interface TopicMirror {
  readonly state: MirrorState;
  /** When the topic became a copy, or stopped being one. */
  readonly sinceMs: number;
  /** For READ_ONLY, the cluster that the topic has moved to. */
  readonly sourceClusterId: string;
  readonly sourceTopicId: Uuid;
  /** "CLUSTER:TOPIC" ids of the topics whose offsets this one shares, oldest first. */
  readonly origins: readonly string[];
  /** When the mirror process last reported. */
  readonly reportedMs: number;
  /** The copy has everything that the source had at this time; 0 until it first catches up. */
  readonly caughtUpMs: number;
  /** Offsets that were still to be copied at `reportedMs`; -1 if unknown. */
  readonly lag: number;
  /** Offsets that the source deleted before they could be copied. */
  readonly missed: number;
  /** What needs an operator, with its remedy; empty if nothing does. */
  readonly problem: string;
  /** For PROMOTED, the sum of the source's end offsets at that time; otherwise -1 or `rehearsalMark`. */
  readonly sourceEnd: number;
}

/** The encoding of a TopicMirror, in requests and in the metadata log. An empty state stands for none. */
export const topicMirrorFields: readonly FieldSchema[] = [
  field("state", "string", "0+"),
  field("sinceMs", "int64", "0+"),
  field("sourceClusterId", "string", "0+"),
  field("sourceTopicId", "uuid", "0+"),
  field("origins", "[]string", "0+"),
  field("reportedMs", "int64", "0+"),
  field("caughtUpMs", "int64", "0+"),
  field("lag", "int64", "0+; = -1"),
  field("missed", "int64", "0+"),
  field("problem", "string", "0+"),
  field("sourceEnd", "int64", "0+; = -1"),
];

export type EncodedMirror = Omit<TopicMirror, "state"> & { readonly state: string };

export function decodedMirror(mirror: EncodedMirror): TopicMirror | null {
  return mirrorStates.some((state) => state === mirror.state) ? (mirror as TopicMirror) : null;
}

type HasState = { readonly state: string } | null | undefined;

/** True if the topic's records, log start and group offsets come from another cluster. */
export function isCopy(mirror: HasState): boolean {
  return mirror?.state === "MIRRORING" || mirror?.state === "FAILED";
}

export function isReadOnly(mirror: HasState): boolean {
  return isCopy(mirror) || mirror?.state === "READ_ONLY";
}

export function hasMovedHere(mirror: HasState): boolean {
  return mirror?.state === "PROMOTED" || mirror?.state === "FAILED_OVER";
}

/** In place of a source cluster, a restored topic names its checkpoint after this prefix. */
export const restorePrefix = "backup:";

/** True if `ottla backup restore` fills, or has filled, the topic. */
export function isRestore(mirror: Pick<TopicMirror, "sourceClusterId"> | undefined): boolean {
  return mirror?.sourceClusterId.startsWith(restorePrefix) ?? false;
}

export const rehearsalMark = -2;
export const rehearsalText =
  "nothing is copied during a rehearsal. To end it and discard what was written here, run " +
  "`ottla mirror recover --all`";

/** True if the operator has said that what is written to the topic will be discarded. */
export function isRehearsal(mirror: TopicMirror | undefined): boolean {
  return mirror?.state === "FAILED_OVER" && mirror.sourceEnd === rehearsalMark;
}

export const deletedNotePrefix = "deleted ";

/**
 * The note that keeps a mirror from bringing back a topic that was deleted after it had moved here. It holds
 * the number of the topic's origins, or nothing if release 0.5 wrote it.
 */
export function deletedNoteKey(name: string, sourceClusterId: string, sourceTopicId: Uuid): string {
  return `${deletedNotePrefix}${sourceClusterId} ${sourceTopicId} ${name}`;
}

/**
 * The note of where a copy's partitions ended when it became writable: its `sinceMs`, a space, and the
 * offsets with commas between them. Later offsets hold other records than they did at the source.
 */
export function endsNoteKey(topicId: Uuid): string {
  return `ends ${topicId}`;
}

/** For clients whose write is refused. */
export function readOnlyText(topic: string, mirror: Pick<TopicMirror, "state" | "sourceClusterId">): string {
  if (isRestore(mirror)) return `topic "${topic}" is read-only until \`ottla backup restore\` has finished`;
  return isCopy(mirror)
    ? `topic "${topic}" is a read-only mirror of cluster ${mirror.sourceClusterId}: write to that cluster, ` +
        "or run `ottla mirror promote` (`ottla mirror failover` if it is gone)"
    : `topic "${topic}" is read-only, because \`ottla mirror promote\` has moved it to cluster ` +
        `${mirror.sourceClusterId}: write to that cluster`;
}

/** DescribeConfigs lists these for a topic with a TopicMirror, so that read rights suffice to see them. */
export const mirrorSettings = {
  state: "ottla.mirror.state",
  origins: "ottla.mirror.origins",
  ends: "ottla.mirror.ends",
} as const;

/**
 * Leader epochs that mark a group offset as copied: by the running mirror, or by a promotion. Consumers see
 * -1, because the source's epochs mean nothing here.
 */
export const copiedOffsetEpoch = { running: -2, final: -3 } as const;

// ---- Health ----

/** A running mirror reports at least four times within this time. */
export const mirrorSilenceMs = 120_000;

/** What is wrong with a topic's mirror, and the remedy; null if nothing is. */
export function mirrorProblem(mirror: TopicMirror, nowMs: number): string | null {
  const isSilent = nowMs - mirror.reportedMs > mirrorSilenceMs;
  if (isSilent && isReadOnly(mirror) && isRestore(mirror))
    return "its restore has stopped. Run the same `ottla backup restore` again, or delete the topic";
  if (isSilent && mirror.state === "MIRRORING")
    return (
      "no mirror process is running. Start `ottla mirror run`, or `ottla mirror failover` if the " +
      "source is gone"
    );
  return mirror.problem || null;
}

/** What a mirror process reports about things other than its mirrored topics, such as groups and ACLs. */
export interface ProcessReport {
  readonly reportedMs: number;
  readonly sourceClusterId: string;
  readonly problems: readonly string[];
  /** Worth knowing, but no reason for an alert. */
  readonly notes: readonly string[];
}

/** The keys of the mirror notes that hold a ProcessReport as JSON start with this. */
export const processNotePrefix = "process ";

/** The reports of the processes that are running. */
export function processReports(notes: Iterable<readonly [string, string]>, nowMs: number): ProcessReport[] {
  const reports: ProcessReport[] = [];
  for (const [key, value] of notes) {
    const report = key.startsWith(processNotePrefix) ? parsedReport(value) : null;
    if (report !== null && nowMs - report.reportedMs <= mirrorSilenceMs) reports.push(report);
  }
  return reports;
}

function parsedReport(json: string): ProcessReport | null {
  try {
    const report: ProcessReport = JSON.parse(json);
    return Array.isArray(report.problems) && Array.isArray(report.notes) ? report : null;
  } catch {
    return null;
  }
}
