// Derives what `ottla watch` shows from its sources: rows of brokers from metrics and metadata, the
// controller, a list of events, and the waits of the canary.

import type { NodeLoad } from "../../operations/status/node-metrics.ts";
import type { ProbedBroker } from "../../operations/status/probed-cluster.ts";
import { eventText, type NodeEvent } from "../../operations/timeline/events.ts";
import type { BrokerRow, CanarySlot, CanaryState, ShownEvent } from "./state.ts";

export interface HttpReading {
  /** As reported by the node; null if it has never answered. */
  readonly id: number | null;
  /** Null if the last request failed. */
  readonly load: NodeLoad | null;
}

/** A problem is not new if only a duration or an amount in it has changed. */
export function newProblems(before: readonly string[], now: readonly string[]): string[] {
  const keyOf = (text: string): string => text.replace(/[\d.]+ (s|records|bytes|[KMGT]?i?B)\b/g, "");
  const known = new Set(before.map(keyOf));
  return now.filter((text) => !known.has(keyOf(text)));
}

export interface ControllerNow {
  readonly id: number;
  readonly term: number | null;
}

const unknown = {
  term: null,
  leads: null,
  replicas: null,
  lag: null,
  inBytesPerSecond: null,
  outBytesPerSecond: null,
  cpuPercent: null,
  memoryBytes: null,
  transactionSeconds: null,
};

export function brokerRows(known: {
  readonly brokers: readonly Pick<ProbedBroker, "id" | "state">[];
  /** Voters and replicas, which the cluster may not list as brokers. */
  readonly otherIds: Iterable<number>;
  readonly activeVoterIds: readonly number[];
  readonly controller: number;
  readonly readings: readonly HttpReading[];
}): BrokerRow[] {
  const { brokers, otherIds, activeVoterIds, controller, readings } = known;
  const loads = new Map(readings.flatMap(({ id, load }) => (id === null ? [] : [[id, load] as const])));
  const states = new Map(brokers.map(({ id, state }) => [id, state]));
  const ids = [...new Set([...states.keys(), ...otherIds, ...loads.keys()])].sort((a, b) => a - b);
  return ids.map((id) => {
    const load = loads.get(id) ?? null;
    // A dedicated controller has no listener for clients.
    const state = states.get(id) ?? (load !== null || activeVoterIds.includes(id) ? "up" : "silent");
    const isController = id === controller;
    return { id, state: state === "down" ? "silent" : state, isController, ...(load ?? unknown) };
  });
}

/**
 * The timeline reports an election or a lost controller before the quorum can be asked. A single node can be
 * wrong about the loss; the next request to the quorum corrects that.
 */
export function controllerNow(before: ControllerNow, { kind, detail }: NodeEvent): ControllerNow {
  const { node: id, term } = detail;
  if (typeof id !== "number" || typeof term !== "number") return before;
  const knownTerm = before.term ?? -1;
  if (kind === "controller-lost") return term < knownTerm ? before : noController(before);
  if (kind !== "elected") return before;
  return term > knownTerm || (term === knownTerm && before.id < 0) ? { id, term } : before;
}

/** Keeps the term, so that older events are ignored. */
export function noController({ term }: ControllerNow): ControllerNow {
  return { id: -1, term };
}

const keptMax = 500;
const fullEventsMax = 3;
/** Events of one kind from one node within this time are grouped. */
const momentMs = 250;

interface Run {
  lastMs: number;
  count: number;
  /** The summary line for the group's events after the first three, or null. */
  rest: ShownEvent | null;
}

export class RecentEvents {
  readonly #onlyTopic: string | null;
  readonly #events: ShownEvent[] = [];
  /** The current group of each node and kind. */
  readonly #runs = new Map<string, Run>();
  #fresh: ShownEvent[] = [];

  constructor(onlyTopic: string | null) {
    this.#onlyTopic = onlyTopic;
  }

  /** The most recent events, the newest last. */
  get list(): readonly ShownEvent[] {
    return this.#events;
  }

  /** Returns the events since the previous call. */
  takeNew(): readonly ShownEvent[] {
    const fresh = this.#fresh;
    this.#fresh = [];
    return fresh;
  }

  add({ node, wallMs, kind, detail }: NodeEvent): void {
    const text = eventText({ node, kind, detail });
    if (text === null) return;
    if (this.#onlyTopic !== null && detail.topic !== undefined && detail.topic !== this.#onlyTopic) return;
    const key = `${node} ${kind}`;
    const known = this.#runs.get(key);
    const run =
      known !== undefined && Math.abs(wallMs - known.lastMs) <= momentMs
        ? known
        : { lastMs: wallMs, count: 0, rest: null };
    run.lastMs = wallMs;
    run.count++;
    this.#runs.set(key, run);
    if (run.count <= fullEventsMax) {
      this.#insert({ node, wallMs, kind, text });
      return;
    }
    const rest = { node, wallMs, kind, text: `... and ${run.count - fullEventsMax} more: ${kind}` };
    for (const list of [this.#events, this.#fresh]) {
      const at = run.rest === null ? -1 : list.lastIndexOf(run.rest);
      if (at >= 0) list.splice(at, 1);
    }
    run.rest = rest;
    this.#insert(rest);
  }

  #insert(event: ShownEvent): void {
    for (const list of [this.#events, this.#fresh]) {
      let at = list.length;
      while (at > 0 && list[at - 1]!.wallMs > event.wallMs) at--;
      list.splice(at, 0, event);
      if (list.length > keptMax) list.splice(0, list.length - keptMax);
    }
  }
}

export const slotMs = 500;
const slotsMax = 240;

interface Slot {
  /** Number of the slot since 1970. */
  readonly number: number;
  acknowledged: number;
  waitMs: number | null;
}

export class CanaryStrip {
  #slots: Slot[] = [];
  #sentMs: number | null = null;
  #acknowledged = 0;
  #lastWaitMs: number | null = null;
  #longest: { ms: number; endedMs: number } | null = null;

  /** Times are unix ms. */
  sent(nowMs: number): void {
    this.#sentMs ??= nowMs;
  }

  acknowledged(nowMs: number): void {
    if (this.#sentMs === null) return;
    const ms = Math.max(0, nowMs - this.#sentMs);
    this.#recordWait(this.#sentMs, nowMs);
    this.#sentMs = null;
    this.#slotAt(nowMs).acknowledged++;
    this.#acknowledged++;
    this.#lastWaitMs = ms;
    if (ms > (this.#longest?.ms ?? -1)) this.#longest = { ms, endedMs: nowMs };
  }

  state(nowMs: number): Omit<CanaryState, "topic" | "trouble"> {
    if (this.#sentMs !== null) this.#recordWait(this.#sentMs, nowMs);
    this.#slotAt(nowMs);
    return {
      acknowledged: this.#acknowledged,
      lastWaitMs: this.#lastWaitMs,
      waitingMs: this.#sentMs === null ? null : Math.max(0, nowMs - this.#sentMs),
      longest: this.#longest,
      slots: this.#slots.map(({ acknowledged, waitMs }): CanarySlot => ({ acknowledged, waitMs })),
      slotMs,
    };
  }

  /** Raises the wait of each slot during which the record was waiting. */
  #recordWait(fromMs: number, toMs: number): void {
    const last = Math.floor(toMs / slotMs);
    this.#slotAt(toMs);
    for (const slot of this.#slots) {
      if (slot.number < Math.floor(fromMs / slotMs) || slot.number > last) continue;
      const end = Math.min(toMs, (slot.number + 1) * slotMs);
      slot.waitMs = Math.max(slot.waitMs ?? 0, end - fromMs);
    }
  }

  /** Adds the missing slots up to `nowMs`. */
  #slotAt(nowMs: number): Slot {
    const number = Math.floor(nowMs / slotMs);
    const last = this.#slots.at(-1)?.number ?? number - 1;
    for (let next = Math.max(last + 1, number - slotsMax + 1); next <= number; next++)
      this.#slots.push({ number: next, acknowledged: 0, waitMs: null });
    if (this.#slots.length > slotsMax) this.#slots.splice(0, this.#slots.length - slotsMax);
    // If the clock was set back, events count for the newest slot.
    return this.#slots.find((slot) => slot.number === number) ?? this.#slots.at(-1)!;
  }
}
