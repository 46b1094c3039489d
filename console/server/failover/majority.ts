// core: finds when a majority of the voters was away. No failover can proceed then, and there may be no node
// to record anything, so a phase that spans such a time would only measure how long the nodes stayed down.
import type { NodeEvent } from "../../../operations/timeline/events.ts";
import type { Outage } from "./outages.ts";

/** Returns a function that gives the first such moment from `fromMs` on, or infinity. */
export function majorityLosses(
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
      // Nobody saw it go, so it may have been away since its last event.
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
