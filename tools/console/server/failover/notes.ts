// The events as the lanes show them. Those of many partitions become one note with a count. No note
// has a topic's name, because the nodes' listeners know nothing of the login's rights.
import { eventText, type NodeEvent } from "../../../operations/timeline/events.ts";

export interface Note {
  readonly node: number;
  readonly atMs: number;
  readonly text: string;
  /** A word or two for the lane; null for a minor event. */
  readonly label: string | null;
}

export const notesMax = 400;
/** Events of one kind and node within this time are counted together. */
const togetherMs = 1_000;

/** `#` stands for the number of partitions. */
const counts: ReadonlyMap<string, string> = new Map([
  ["leader-moved", "changed the leader of #"],
  ["unclean-election", "elected an unclean leader for #: records may be lost"],
  ["in-sync-changed", "changed the in-sync replicas of #"],
  ["replicas-changed", "changed the replicas of #"],
  ["became-leader", "became the leader of #"],
  ["first-acknowledged-write", "acknowledged the first write to #"],
  ["in-sync-shrunk", "continues with fewer in-sync replicas of #"],
  ["in-sync-expanded", "has more in-sync replicas of # again"],
  ["caught-up", "caught up with #"],
  ["truncated", "truncated #"],
  ["replica-offline", "cannot serve #: its log directory failed"],
]);

const processTexts: ReadonlyMap<string, string> = new Map([
  ["process-killed", "killed from the console"],
  ["process-paused", "paused from the console"],
  ["process-resumed", "the process continues"],
  ["process-slow", "slowed down from the console"],
  ["process-slow-disk", "disk slowed down from the console"],
  ["process-restore-speed", "restored to full speed from the console"],
]);

const labels: ReadonlyMap<string, string> = new Map([
  ["process-killed", "killed"],
  ["process-paused", "paused"],
  ["process-resumed", "resumed"],
  ["process-slow", "slow CPU"],
  ["process-slow-disk", "slow disk"],
  ["process-restore-speed", "full speed"],
  ["started", "started"],
  ["stopping", "stopping"],
  ["peer-connection-lost", "connection lost"],
  ["heartbeat-missed", "heartbeat missed"],
  ["pre-candidate", "asks for votes"],
  ["elected", "elected"],
  ["fenced", "fences"],
  ["unfenced", "unfences"],
  ["broker-set-aside", "sets aside"],
  ["broker-reinstated", "reinstates"],
  ["became-leader", "new leader"],
  ["in-sync-shrunk", "shrinks ISR"],
  ["first-acknowledged-write", "first write"],
]);

/** The latest notes, oldest first, and how many earlier ones were left out. */
export function notesOf(events: readonly NodeEvent[]): { notes: Note[]; omitted: number } {
  const groups: { first: NodeEvent; count: number }[] = [];
  const latest = new Map<string, (typeof groups)[number]>();
  for (const event of events) {
    const key = `${event.node} ${event.kind}`;
    const group = counts.has(event.kind) ? latest.get(key) : undefined;
    if (group !== undefined && event.wallMs - group.first.wallMs <= togetherMs) group.count++;
    else if (textOf(event, 1) !== null) latest.set(key, groups[groups.push({ first: event, count: 1 }) - 1]!);
  }
  const notes = groups.slice(-notesMax).map(({ first, count }) => ({
    node: first.node,
    atMs: first.wallMs,
    text: textOf(first, count)!,
    label: labelOf(first),
  }));
  return { notes, omitted: groups.length - notes.length };
}

function textOf(event: NodeEvent, count: number): string | null {
  if (!("topic" in event.detail)) return processTexts.get(event.kind) ?? eventText(event);
  const partitions = `${count.toLocaleString("en-US")} partition${count === 1 ? "" : "s"}`;
  return counts.get(event.kind)?.replace("#", partitions) ?? null;
}

function labelOf({ node, kind, detail }: NodeEvent): string | null {
  const label = labels.get(kind);
  if (label === undefined || (kind === "elected" && detail.node !== node)) return null;
  return kind.endsWith("fenced") || kind.startsWith("broker-") ? `${label} ${Number(detail.broker)}` : label;
}
