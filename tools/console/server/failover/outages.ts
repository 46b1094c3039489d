// Finds in the nodes' events when a node was away and when the controller changed. A lost connection or
// a missed heartbeat is only a suspicion. It becomes an outage when the cluster acts on it, when the node
// restarts, or while the node does not answer; otherwise it is forgotten.
import type { NodeEvent } from "../../../operations/timeline/events.ts";

/** `moved` is a change of controller without a failure, and `fenced` a fence without an earlier sign. */
export type Cause = "killed" | "paused" | "died" | "silent" | "shutdown" | "restarted" | "fenced" | "moved";

/** What the console itself did to a process, or saw of it. It records these beside the nodes' events. */
export type ProcessEvent =
  | "process-killed"
  | "process-paused"
  | "process-seen-paused"
  | "process-resumed"
  | "process-slow"
  | "process-slow-disk"
  | "process-restore-speed";

export interface Outage {
  readonly node: number;
  cause: Cause;
  /** When the failure happened if `isStartExact`, otherwise when it was first noticed. */
  readonly startMs: number;
  readonly isStartExact: boolean;
  readonly wasController: boolean;
  newController: number | null;
  /** The controller was seen to take its partitions away. */
  isFenced: boolean;
  isRestarted: boolean;
  backMs: number | null;
  /** Partitions whose in-sync replicas it has not rejoined. */
  behind: number;
  caughtUpMs: number | null;
}

/** From `startMs` until the next controller's term. */
export interface ControllerTerm {
  readonly node: number;
  readonly startMs: number;
}

/** Signs within this time belong to one failure. */
const sameFailureMs = 5_000;
/** The connections of a dead process all close within this time. */
const closingMs = 500;
/** A connection between voters that stays lost for this long is an outage, even if nobody can act on it. */
const lastingMs = 2_000;

export const partitionOf = ({ detail }: NodeEvent): string => `${detail.partition} ${detail.topic}`;
const idsOf = (list: unknown): number[] => (Array.isArray(list) ? list : []);

/** `events` are sorted by time. `responding` says whether each node's listener responds, if known. */
export function findOutages(
  events: readonly NodeEvent[],
  responding: ReadonlyMap<number, boolean>,
  nowMs: number,
): { outages: Outage[]; controllerTerms: ControllerTerm[] } {
  const fold = new OutageFold();
  for (const event of events) fold.add(event);
  return fold.finish(responding, nowMs);
}

class NodeState {
  suspicion: Outage | null = null;
  /** Another voter has lost its connection, and will record it when the connection is back. */
  isUnreachable = false;
  latest: Outage | null = null;
  hasStarted = false;
  /** It has started and has no session yet. A new controller may still fence its previous process. */
  isJoining = false;
  readonly behind = new Set<string>();

  get open(): Outage | null {
    return this.latest?.backMs === null ? this.latest : null;
  }
}

class OutageFold {
  readonly #outages: Outage[] = [];
  readonly #controllerTerms: ControllerTerm[] = [];
  readonly #nodes = new Map<number, NodeState>();
  #controller: number | null = null;
  #term = -1;
  /** False during a cluster's first elections. */
  #hasServed = false;
  #atMs = 0;

  add(event: NodeEvent): void {
    this.#atMs = event.wallMs;
    if ("topic" in event.detail) this.#replicas(event);
    else {
      this.#signs(event);
      this.#facts(event);
    }
  }

  finish(
    responding: ReadonlyMap<number, boolean>,
    nowMs: number,
  ): { outages: Outage[]; controllerTerms: ControllerTerm[] } {
    for (const [id, { suspicion, isUnreachable }] of this.#nodes) {
      if (suspicion === null || responding.get(id) === true) continue;
      if (responding.has(id) || (isUnreachable && nowMs - suspicion.startMs >= lastingMs))
        this.#confirm(id, "silent");
    }
    return {
      outages: this.#outages.sort((a, b) => a.startMs - b.startMs),
      controllerTerms: this.#controllerTerms,
    };
  }

  #signs({ node, kind, detail }: NodeEvent): void {
    // A node that was away blames the others, and may still believe that it is the controller.
    if (this.#node(node).open !== null) return;
    const isController = node === (this.#controller ?? node);
    if (kind === "session-connection-lost" && isController) this.#suspect(Number(detail.broker), "died");
    else if (kind === "heartbeat-missed" && isController) this.#suspect(Number(detail.broker), "silent");
    else if (kind === "session-lost" && (detail.reason === "closed" || detail.reason === "silent"))
      this.#suspect(Number(detail.controller), detail.reason === "closed" ? "died" : "silent");
    else if (kind === "peer-connection-lost") {
      const peer = this.#suspect(Number(detail.peer), "silent");
      peer.isUnreachable = peer.suspicion !== null;
    }
  }

  #facts({ node, kind, detail }: NodeEvent): void {
    const broker = Number(detail.broker);
    if (kind === "process-killed") this.#begin(node, "killed");
    else if (kind === "process-paused") this.#begin(node, "paused");
    else if (kind === "process-seen-paused") this.#confirm(node, "paused").cause = "paused";
    else if (kind === "process-resumed") this.#heard(node, false);
    else if (kind === "stopping") this.#begin(node, "shutdown");
    else if (kind === "shutting-down") this.#begin(broker, "shutdown").isFenced = true;
    else if (kind === "started") this.#started(node);
    else if (kind === "fenced") this.#fenced(broker);
    else if (kind === "elected") this.#elected(Number(detail.node), Number(detail.term));
    else if (kind === "peer-heard") this.#heard(Number(detail.peer), false);
    else if (kind === "unfenced") this.#heard(broker, true);
    else if (kind === "session-opened") {
      this.#hasServed = true;
      this.#heard(Number(detail.controller), false);
      this.#heard(broker, true);
    }
  }

  #suspect(id: number, cause: "died" | "silent"): NodeState {
    const state = this.#node(id);
    const { suspicion, open, isUnreachable } = state;
    if (open !== null) {
      if (open.cause === "silent" && cause === "died" && this.#atMs - open.startMs <= closingMs)
        open.cause = cause;
      return state;
    }
    const ageMs = this.#atMs - (suspicion?.startMs ?? Number.NEGATIVE_INFINITY);
    if (suspicion !== null && cause === "died" && ageMs <= closingMs) suspicion.cause = cause;
    // No event takes back a missed heartbeat, so an earlier one says nothing about this failure.
    const isStale = ageMs > sameFailureMs || (cause === "died" && suspicion?.cause === "silent");
    if (isStale && !isUnreachable) state.suspicion = this.#outage(id, cause, false);
    return state;
  }

  /** For a failure whose moment is known. */
  #begin(id: number, cause: Cause): Outage {
    const state = this.#node(id);
    if (!state.isUnreachable) state.suspicion = this.#outage(id, cause, true);
    return this.#confirm(id, cause);
  }

  /** Returns the node's open outage. `cause` is for one that had no sign. */
  #confirm(id: number, cause: Cause): Outage {
    const state = this.#node(id);
    const outage = state.open ?? state.suspicion ?? this.#outage(id, cause, false);
    if (outage !== state.latest) this.#outages.push(outage);
    state.latest = outage;
    state.suspicion = null;
    state.isUnreachable = false;
    outage.behind = state.behind.size;
    return outage;
  }

  #started(id: number): void {
    const state = this.#node(id);
    if (state.suspicion?.cause === "silent" && !state.isUnreachable) state.suspicion = null;
    if (state.suspicion !== null) state.suspicion.cause = "died";
    if (state.hasStarted || state.open !== null || state.suspicion !== null)
      this.#confirm(id, "restarted").isRestarted = true;
    state.hasStarted = true;
    state.isJoining = true;
  }

  #fenced(id: number): void {
    const state = this.#node(id);
    const { latest, suspicion } = state;
    // The node came back, but too late to avoid being fenced, or as a new process.
    const isLate = latest?.isFenced === false && this.#atMs - (latest.backMs ?? 0) <= sameFailureMs;
    if (latest !== null && isLate && suspicion === null) {
      latest.backMs = null;
      latest.caughtUpMs = null;
    }
    if (state.open !== null || !state.isJoining) this.#confirm(id, "fenced").isFenced = true;
  }

  #elected(id: number, term: number): void {
    if (term <= this.#term) return;
    const before = this.#controller;
    this.#term = term;
    if (id === before) return;
    if (before !== null && this.#hasServed) {
      const { open, suspicion, latest } = this.#node(before);
      const wasAway = latest?.wasController === true && latest.newController === null;
      if (open !== null || suspicion !== null) this.#confirm(before, "silent").newController = id;
      else if (wasAway && this.#atMs - latest.backMs! <= sameFailureMs) latest.newController = id;
      else this.#outages.push({ ...this.#outage(before, "moved", false), newController: id });
    }
    this.#controller = id;
    this.#controllerTerms.push({ node: id, startMs: this.#atMs });
  }

  /** `isServing`: as a broker with a session. That is what ends an outage once the broker was fenced. */
  #heard(id: number, isServing: boolean): void {
    const state = this.#node(id);
    const { suspicion, isUnreachable } = state;
    if (suspicion !== null && isUnreachable && this.#atMs - suspicion.startMs >= lastingMs)
      this.#confirm(id, "silent");
    state.suspicion = null;
    state.isUnreachable = false;
    if (isServing) state.isJoining = false;
    const { open } = state;
    if (open === null || (open.isFenced && !isServing)) return;
    // A process that was told to end can still open a session with the next controller.
    if ((open.cause === "shutdown" || open.cause === "killed") && !open.isRestarted) {
      if (this.#atMs - open.startMs < sameFailureMs || state.hasStarted) return;
    }
    open.backMs = this.#atMs;
    if (state.behind.size === 0) open.caughtUpMs = this.#atMs;
  }

  #replicas(event: NodeEvent): void {
    const { kind, detail } = event;
    const partition = partitionOf(event);
    for (const id of idsOf(detail.left)) this.#change(id, (behind) => behind.add(partition));
    for (const id of idsOf(detail.joined)) this.#change(id, (behind) => behind.delete(partition));
    if (kind !== "topic-deleted" && kind !== "replicas-changed") return;
    for (const id of this.#nodes.keys()) {
      this.#change(id, (behind) => {
        if (kind === "replicas-changed")
          return idsOf(detail.replicas).includes(id) || behind.delete(partition);
        for (let at = 0; at < Number(detail.partitions); at++) behind.delete(`${at} ${detail.topic}`);
        return true;
      });
    }
  }

  #change(id: number, change: (behind: Set<string>) => unknown): void {
    const { behind, latest } = this.#node(id);
    change(behind);
    if (latest === null || latest.caughtUpMs !== null) return;
    latest.behind = behind.size;
    if (latest.backMs !== null && behind.size === 0) latest.caughtUpMs = this.#atMs;
  }

  #outage(node: number, cause: Cause, isStartExact: boolean): Outage {
    return {
      node,
      cause,
      startMs: this.#atMs,
      isStartExact,
      wasController: node === this.#controller,
      newController: null,
      isFenced: false,
      isRestarted: false,
      backMs: null,
      behind: 0,
      caughtUpMs: null,
    };
  }

  #node(id: number): NodeState {
    if (!this.#nodes.has(id)) this.#nodes.set(id, new NodeState());
    return this.#nodes.get(id)!;
  }
}
