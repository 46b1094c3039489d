// core: decides which node is set aside because it is much slower than the others. Brokers measure their own
// delays and report them in heartbeats. The verdict returns in the responses: handovers.ts then moves the
// node's leaderships, and each leader drops it from the ISRs that can spare it.
//
// The verdict is not stored. Brokers repeat it in their heartbeats, and a new active controller adopts it.
// Time is real time, because the controller may be the slow node, whose ticks hardly pass.
import type { BrokerSpeed, SessionBeat, SlowBroker, SlowPart } from "../../proto/peer/peer-api.ts";
import { isActive, type MetadataImage, machineOf } from "../metadata/image.ts";
import type { ControllerEvent } from "./controller-events.ts";

export const slowThresholdConfig = "ottla.slow.broker.threshold.ms";

/** A slow node's delay is at least this many times that of the others. */
const slownessMin = 5;
/** How long a node must be healthy before it returns. Each relapse doubles this, up to the maximum. */
const healthyMsMin = 30_000;
const healthyMsMax = 480_000;
/** A node that is slow again within this time of its return has relapsed. */
const relapseMs = 60_000;
/** If the delay appears on another node within this time of a verdict, it has moved with the leaderships. */
const followsMs = 20_000;
/** Delays of that kind are then ignored until there has been none for this long. */
const overloadMs = 300_000;
/** Later than this, a broker that repeats a verdict has probably been cut off, and missed its end. */
const adoptionMs = 5_000;

/**
 * A node is busy rather than slow if its load reaches `min`, and `ratio` times that of the busiest other
 * node. Replicas write equally much, whereas a thread that is denied the CPU uses less of it than its peers.
 */
const busyLoads = {
  disk: { load: "diskKibPerSecond", min: 5_000, ratio: 1.25 },
  network: { load: "clientKibPerSecond", min: 5_000, ratio: 1.25 },
  cpu: { load: "cpuPercent", min: 10, ratio: 0.5 },
} as const satisfies Record<SlowPart, { load: keyof BrokerSpeed; min: number; ratio: number }>;

export function evidenceOf({ part, delayMs, peersMs }: SlowBroker): string {
  const symptom = {
    disk: `a sync of its disk takes ${delayMs} ms`,
    cpu: `its main thread runs ${delayMs} ms late`,
    network: `a round trip to other brokers takes ${delayMs} ms`,
  }[part];
  return `${symptom}, against delays of ${peersMs} ms on other nodes`;
}

/** All brokers of the slow one's node. */
export function setAsideIds(image: MetadataImage, slow: SlowBroker | null): number[] {
  if (slow === null) return [];
  const machine = machineOf(image, slow.nodeId);
  return [...image.brokers.keys()].filter((id) => machineOf(image, id) === machine);
}

interface Report extends BrokerSpeed {
  readonly nodeId: number;
  readonly brokerEpoch: number;
  readonly unreachableBrokerIds: readonly number[];
}

/** A node whose usual delay stands out. */
interface Outlier {
  readonly machine: number;
  readonly verdict: SlowBroker;
  readonly isLasting: boolean;
  readonly isBusy: boolean;
  /** Two of the other nodes cannot connect to each other, so they could not do without it. */
  readonly isBridge: boolean;
}

interface Aside {
  readonly machine: number;
  verdict: SlowBroker;
  readonly sinceMs: number;
  readonly healthyMs: number;
  lastSlowMs: number;
}

export class SlowBrokers {
  readonly #reports = new Map<number, Report>();
  readonly #overloadedUntilMs = new Map<SlowPart, number>();
  #aside: Aside | null = null;
  #returned: { readonly aside: Aside; readonly atMs: number } | null = null;
  #adoptsUntilMs = 0;

  get verdict(): SlowBroker | null {
    return this.#aside?.verdict ?? null;
  }

  /** For a new active controller. */
  reset(nowMs: number): void {
    this.#reports.clear();
    this.#aside = null;
    this.#adoptsUntilMs = nowMs + adoptionMs;
  }

  heartbeat(image: MetadataImage, beat: SessionBeat, nowMs: number): void {
    const { nodeId, brokerEpoch, speed, slowBroker, unreachableBrokerIds } = beat;
    if (speed === null) this.#reports.delete(nodeId);
    else this.#reports.set(nodeId, { ...speed, nodeId, brokerEpoch, unreachableBrokerIds });
    if (slowBroker !== null && nowMs < this.#adoptsUntilMs)
      this.#setAside(machineOf(image, slowBroker.nodeId), slowBroker, nowMs);
  }

  /** Returns the change, if there is one. A negative threshold turns the rule off. */
  judge(image: MetadataImage, thresholdMs: number, nowMs: number): ControllerEvent | null {
    const outliers = thresholdMs < 0 ? [] : outliersOf(this.#nodes(image), thresholdMs);
    const lasting = outliers.filter(({ isLasting }) => isLasting);
    const isOverload = ({ verdict }: Outlier): boolean =>
      nowMs < (this.#overloadedUntilMs.get(verdict.part) ?? 0);
    for (const { verdict } of lasting.filter(isOverload))
      this.#overloadedUntilMs.set(verdict.part, nowMs + overloadMs);
    const slowest = lasting.find((one) => !one.isBusy && !one.isBridge && !isOverload(one));
    const aside = this.#aside;
    if (aside === null) return slowest ? this.#setAside(slowest.machine, slowest.verdict, nowMs) : null;

    const { nodeId, brokerEpoch, part } = aside.verdict;
    if (thresholdMs < 0) return this.#reinstate(`${slowThresholdConfig} is -1`, nowMs);
    if (image.brokers.get(nodeId)?.epoch !== brokerEpoch)
      return this.#reinstate("it was restarted or removed", nowMs);
    const own = outliers.find(({ machine }) => machine === aside.machine);
    if (own !== undefined) {
      aside.verdict = own.verdict;
      aside.lastSlowMs = nowMs;
      return null;
    }
    if (nowMs - aside.sinceMs < followsMs && lasting.some(({ verdict }) => verdict.part === part)) {
      this.#overloadedUntilMs.set(part, nowMs + overloadMs);
      return this.#reinstate("the delay has moved with its partitions, so their load is the cause", nowMs);
    }
    if (slowest !== undefined) return this.#reinstate(`broker ${slowest.verdict.nodeId} is slower`, nowMs);
    if (nowMs - aside.lastSlowMs < aside.healthyMs) return null;
    return this.#reinstate(`it has not been slower than the others for ${aside.healthyMs / 1_000} s`, nowMs);
  }

  /** The reports by machine. Empty while one is missing: a leader of an older release would not comply. */
  #nodes(image: MetadataImage): Map<number, Report[]> {
    const reports: Report[] = [];
    for (const { id, epoch } of image.brokers.values().filter(isActive)) {
      const report = this.#reports.get(id);
      if (report?.brokerEpoch !== epoch) return new Map();
      reports.push(report);
    }
    return Map.groupBy(reports, ({ nodeId }) => machineOf(image, nodeId));
  }

  #setAside(machine: number, verdict: SlowBroker, nowMs: number): ControllerEvent {
    const returned = this.#returned;
    const isRelapse = returned?.aside.machine === machine && nowMs - returned.atMs < relapseMs;
    const healthyMs = isRelapse ? Math.min(healthyMsMax, 2 * returned.aside.healthyMs) : healthyMsMin;
    this.#aside = { machine, verdict, healthyMs, sinceMs: nowMs, lastSlowMs: nowMs };
    this.#adoptsUntilMs = 0;
    return { kind: "broker-set-aside", detail: { broker: verdict.nodeId, evidence: evidenceOf(verdict) } };
  }

  #reinstate(evidence: string, nowMs: number): ControllerEvent {
    const aside = this.#aside!;
    this.#aside = null;
    this.#returned = { aside, atMs: nowMs };
    return { kind: "broker-reinstated", detail: { broker: aside.verdict.nodeId, evidence } };
  }
}

/**
 * The slowest first. A lasting delay is compared with the others' usual one, which rises sooner and falls
 * later. So a cause that all nodes share singles out none of them, not even at its beginning or end.
 */
function outliersOf(nodes: ReadonlyMap<number, readonly Report[]>, thresholdMs: number): Outlier[] {
  const slowestOf = (reports: readonly Report[]): Report =>
    reports.reduce((slowest, one) => (one.usualMs > slowest.usualMs ? one : slowest));
  const outliers: Outlier[] = [];
  for (const [machine, reports] of nodes) {
    const { nodeId, brokerEpoch, part, usualMs, lastingMs } = slowestOf(reports);
    if (usualMs < thresholdMs || nodes.size < 2) continue;
    const others = [...nodes.values()].filter((other) => other !== reports);
    const peersMs = others.map((other) => slowestOf(other).usualMs).sort((a, b) => a - b)[
      others.length >> 1
    ]!;
    const limitMs = Math.max(thresholdMs, slownessMin * peersMs);
    if (usualMs < limitMs) continue;
    const { load, min, ratio } = busyLoads[part];
    const loadOf = (node: readonly Report[]): number => node.reduce((sum, one) => sum + one[load], 0);
    const isOther = (id: number): boolean => others.flat().some((one) => one.nodeId === id);
    outliers.push({
      machine,
      verdict: { nodeId, brokerEpoch, part, delayMs: usualMs, peersMs },
      isLasting: lastingMs >= limitMs,
      isBusy: loadOf(reports) >= Math.max(min, ratio * Math.max(...others.map(loadOf))),
      isBridge: others.flat().some(({ unreachableBrokerIds }) => unreachableBrokerIds.some(isOther)),
    });
  }
  return outliers.sort((one, other) => other.verdict.delayMs - one.verdict.delayMs);
}
