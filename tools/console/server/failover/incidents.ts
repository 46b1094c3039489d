// Turns each outage into an incident: how many partitions moved, the four phases, and how long a producer
// waited. An incident has counts, never names: the nodes' listeners know nothing of the login's rights.

import type { NodeEvent } from "../../../operations/timeline/events.ts";
import { marksOf, type Phases, phasesOf } from "../../../operations/timeline/phases.ts";
import { between, type Gap } from "./history.ts";
import type { Outage } from "./outages.ts";
import { type Cause, type ControllerTerm, findOutages, partitionOf } from "./outages.ts";
import type { Wait } from "./waits.ts";

export interface Incident {
  readonly node: number;
  readonly cause: Cause;
  /** When the failure happened if `isStartExact`, otherwise when it was first noticed. */
  readonly startMs: number;
  readonly isStartExact: boolean;
  readonly wasController: boolean;
  readonly newController: number | null;
  /** Partitions that got another leader. Null if the controller's decision was not seen. */
  readonly moved: number | null;
  /** Partitions that were left without a leader, and those that got one that may lack records. */
  readonly offline: number;
  readonly unclean: number;
  /** Null if no failover took place. */
  readonly phases: Phases | null;
  /** A majority of the voters was away before the failover had ended. The remaining phases are unknown. */
  readonly lackedMajority: boolean;
  /** The end of the last known phase. */
  readonly endMs: number;
  /** The canary's longest wait; null if it was off or did not have to wait. */
  readonly waitMs: number | null;
  readonly backMs: number | null;
  readonly behind: number;
  readonly caughtUpMs: number | null;
  /** Events of its time were dropped, so the counts may be too low. */
  readonly hasGaps: boolean;
}

export interface Observed {
  /** In the order of their times. */
  readonly events: readonly NodeEvent[];
  readonly gaps: readonly Gap[];
  /** Whether a node's listener responds now, if known. */
  readonly responding: ReadonlyMap<number, boolean>;
  /** The canary's long waits. */
  readonly waits: readonly Wait[];
  readonly nowMs: number;
}

export const incidentsMax = 50;
/** A later write says when a producer had something to send, not when the cluster was ready for it. */
const promptMs = 5_000;
/** Brokers learn of a decision at slightly different times. */
const closeMs = 50;

/** The latest incidents, newest first. */
export function foldIncidents(observed: Observed): {
  incidents: Incident[];
  controllerTerms: ControllerTerm[];
} {
  const { outages, controllerTerms } = findOutages(observed.events, observed.responding, observed.nowMs);
  const lossFrom = majorityLosses(observed.events, outages);
  const incidents = outages.slice(-incidentsMax).map((outage, at, all) => {
    const next = all.slice(at + 1).find(({ node, cause }) => node === outage.node && cause !== "moved");
    return incidentOf(outage, next?.startMs ?? Number.POSITIVE_INFINITY, lossFrom(outage.startMs), observed);
  });
  return { incidents: incidents.reverse(), controllerTerms };
}

function incidentOf(outage: Outage, nextMs: number, lossMs: number, observed: Observed): Incident {
  const { isFenced, isRestarted, ...shown } = outage;
  const { node, cause, startMs } = outage;
  const backMs = cause === "moved" ? startMs : outage.backMs;
  const untilMs = Math.min(nextMs, backMs ?? nextMs);
  const events = cause === "moved" ? [] : between(observed.events, startMs, untilMs);
  const moves = events.filter(({ kind, detail }) => kind === "leader-moved" && detail.from === node);
  const led = new Set(moves.map(partitionOf));
  const distinct = (some: readonly NodeEvent[]): number => new Set(some.map(partitionOf)).size;
  const later = between(observed.events, startMs, Math.min(nextMs, untilMs + promptMs));
  const isUnnoticed = backMs !== null && !isFenced && outage.newController === null && cause !== "died";
  const { phases, endMs, waitMs } = measure(outage, led, later, observed.waits, lossMs);
  const lastMs = Math.max(endMs, outage.caughtUpMs ?? Math.min(nextMs, observed.nowMs));
  return {
    ...shown,
    backMs,
    // The process lived on, so something else closed its connections.
    cause: cause === "died" && backMs !== null && !isRestarted && isWitness(node, events) ? "silent" : cause,
    moved: isFenced ? distinct(moves.filter(({ detail }) => detail.to !== -1 && detail.to !== node)) : null,
    offline: distinct(moves.filter(({ detail }) => detail.to === -1)),
    unclean: distinct(events.filter((one) => one.kind === "unclean-election" && led.has(partitionOf(one)))),
    ...(cause === "moved" || isUnnoticed ? { phases: null, endMs: backMs! } : { phases, endMs }),
    lackedMajority: cause !== "moved" && lossMs < untilMs && phases.publish === null,
    waitMs,
    hasGaps:
      cause !== "moved" && observed.gaps.some(({ fromMs, toMs }) => fromMs <= lastMs && toMs >= startMs),
  };
}

const isWitness = (node: number, events: readonly NodeEvent[]): boolean =>
  events.some((event) => event.node === node);

function measure(
  { node, startMs, wasController }: Outage,
  led: ReadonlySet<string>,
  all: readonly NodeEvent[],
  waits: readonly Wait[],
  lossMs: number,
): { phases: Phases; endMs: number; waitMs: number | null } {
  const events = all.filter(({ wallMs }) => wallMs < lossMs);
  const followed = followedPartition(node, led, events);
  const failed = {
    victim: node,
    wallMs: startMs,
    wasController,
    wasLeader: led.size > 0,
    topic: String(followed?.detail.topic),
    partition: Number(followed?.detail.partition),
  };
  const seen = marksOf(failed, events);
  const isPrompt = (seen.firstWrite ?? 0) - (seen.published ?? 0) <= promptMs;
  const marks = isPrompt ? seen : { ...seen, firstWrite: null };
  const decidedMs = startMs + Math.max(marks.published ?? 0, marks.elected ?? 0, marks.givenUp ?? 0);
  // The canary pauses between records, so its wait can begin a little after the failure.
  const overlapping = waits
    .filter(({ sentMs, waitMs }) => sentMs <= Math.max(decidedMs, startMs + 200) && sentMs + waitMs > startMs)
    .reduce<Wait | null>((most, one) => (one.waitMs > (most?.waitMs ?? 0) ? one : most), null);
  const gapMs = overlapping === null ? 0 : overlapping.sentMs + overlapping.waitMs - startMs;
  // If no moved partition is written to, only a canary that waited for this failover shows when it ended.
  const hasWaited =
    overlapping !== null && gapMs >= (marks.published ?? 0) - closeMs && startMs + gapMs < lossMs;
  const phases = phasesOf({ ...failed, wasLeader: !hasWaited }, marks, gapMs);
  const endMs = Math.max(decidedMs, startMs + (marks.published ?? 0) + (phases.firstWrite ?? 0));
  return { phases, endMs, waitMs: overlapping?.waitMs ?? null };
}

/** An event of the partition whose phases are shown: the first that was written to under its new leader. */
function followedPartition(
  node: number,
  led: ReadonlySet<string>,
  events: readonly NodeEvent[],
): NodeEvent | undefined {
  if (led.size === 0)
    return events.find(
      ({ kind, detail }) => kind === "in-sync-shrunk" && [detail.left].flat().includes(node),
    );
  const first = (kind: string): NodeEvent | undefined =>
    events.find((event) => event.kind === kind && event.node !== node && led.has(partitionOf(event)));
  return first("first-acknowledged-write") ?? first("became-leader");
}

/**
 * Returns a function that finds the first moment from `fromMs` on at which a majority of the voters was down,
 * or infinity. No failover can proceed then, and there may be no node to record anything, so a phase that
 * spans such a time would only measure how long the nodes stayed down.
 */
function majorityLosses(
  events: readonly NodeEvent[],
  outages: readonly Outage[],
): (fromMs: number) => number {
  const links = events.filter(({ kind }) => kind === "peer-heard" || kind === "peer-connection-lost");
  // Every node reports its links, but only to voters. A node that reports alone has nobody to name it.
  const voters = new Set(links.map(({ detail }) => detail.peer));
  if (links.length > 0 && links.every(({ node }) => node === links[0]!.node)) voters.add(links[0]!.node);
  const absences = outages
    .filter(({ node, cause }) => voters.has(node) && cause !== "moved")
    .map(({ node, cause, startMs, backMs }) => {
      // No other node noticed that it stopped, so it may have been down since its last event.
      const last =
        cause === "restarted" ? events.findLast((one) => one.node === node && one.wallMs < startMs) : null;
      return { node, fromMs: last?.wallMs ?? startMs, toMs: backMs ?? Number.POSITIVE_INFINITY };
    });
  const isLost = (atMs: number): boolean => {
    const away = absences.filter(({ fromMs, toMs }) => fromMs <= atMs && atMs < toMs);
    return away.length > 0 && 2 * new Set(away.map(({ node }) => node)).size >= voters.size;
  };
  const losses = absences.map(({ fromMs }) => fromMs).filter(isLost);
  return (fromMs) => (isLost(fromMs) ? fromMs : Math.min(...losses.filter((ms) => ms >= fromMs)));
}
