// core: events of the nodes' timelines, as `GET /timeline` returns them (docs/operate/timeline.md): their
// types, their text for people, conversion of their times, and removal of duplicates.

export interface NodeEvent {
  /** The node that recorded the event. */
  readonly node: number;
  readonly sequence: number;
  /** Unix ms: by the node's clock in its response, by the clock of this process after reading. */
  readonly wallMs: number;
  readonly monotonicMs: number;
  readonly kind: string;
  readonly detail: Readonly<Record<string, unknown>>;
}

export interface TimelineResponse {
  readonly node: number;
  /** Differs after each start of the process. */
  readonly incarnation: string;
  /** The node's clock when it answered. Builds before 0.1 do not send it. */
  readonly nowMs?: number;
  readonly next: number;
  /** Requested events that the node does not have in memory. */
  readonly dropped: number;
  readonly events: readonly Omit<NodeEvent, "node">[];
}

export interface WatchedNode {
  readonly id: number;
  /** HOST:PORT. */
  readonly http: string;
}

type Detail = Readonly<Record<string, unknown>>;

/** Like `orders-0`. */
const nameOf = (d: Detail): string => `${d.topic}-${d.partition}`;
const ids = (value: unknown): string => (Array.isArray(value) ? value.join(",") : String(value));

function inSync(d: Detail): string {
  const left = Array.isArray(d.left) && d.left.length > 0 ? ` without ${ids(d.left)}` : "";
  const joined = Array.isArray(d.joined) && d.joined.length > 0 ? ` with ${ids(d.joined)} again` : "";
  return `ISR of ${nameOf(d)}: ${ids(d.isr)}${left}${joined}`;
}

const sentences: Readonly<Record<string, (d: Detail, seenBy: number) => string>> = {
  started: (d) => `node ${d.node} started`,
  stopping: (d) => `node ${d.node} was asked to stop`,
  "session-connection-lost": (d) => `noticed: the controller lost its connection to broker ${d.broker}`,
  "peer-connection-lost": (d) => `noticed: connection to node ${d.peer} lost`,
  "heartbeat-missed": (d) => `noticed: a heartbeat of broker ${d.broker} is missing`,
  "session-expired": (d) => `session of broker ${d.broker} expired`,
  "session-lost": (d) => `broker ${d.broker} lost its session with controller ${d.controller} (${d.reason})`,
  "pre-candidate": (d) => `node ${d.node} has no controller and starts a pre-vote`,
  candidate: (d) => `node ${d.node} is a candidate for controller in term ${d.term}`,
  elected: (d, seenBy) =>
    seenBy === d.node
      ? `node ${d.node} elected controller in term ${d.term}`
      : `node ${d.node} is controller in term ${d.term}`,
  registered: (d) => `broker ${d.broker} registered`,
  fenced: (d) => `broker ${d.broker} fenced`,
  unfenced: (d) => `broker ${d.broker} unfenced`,
  "broker-set-aside": (d) => `broker ${d.broker} set aside: ${d.evidence}`,
  "broker-reinstated": (d) => `broker ${d.broker} reinstated: ${d.evidence}`,
  "shutting-down": (d) => `broker ${d.broker} is shutting down`,
  unregistered: (d) => `broker ${d.broker} removed from the cluster`,
  "replicas-changed": (d) =>
    ids(d.adding) === "" && ids(d.removing) === ""
      ? `${nameOf(d)} is on brokers ${ids(d.replicas)}`
      : `${nameOf(d)} is moving: adding ${ids(d.adding) || "none"}, removing ${ids(d.removing) || "none"}`,
  "leader-moved": (d) => `leader of ${nameOf(d)}: broker ${d.from} -> ${d.to} (epoch ${d.epoch})`,
  "unclean-election": (d) => `broker ${d.leader} leads ${nameOf(d)} UNCLEANLY: records may be lost`,
  "in-sync-changed": inSync,
  "topic-created": (d) => `topic ${d.topic} created (${d.partitions})`,
  "topic-deleted": (d) => `topic ${d.topic} deleted`,
  "first-acknowledged-write": (d) => `first write to ${nameOf(d)} acknowledged by broker ${d.broker}`,
  "caught-up": (d) =>
    `broker ${d.broker} has caught up with ${nameOf(d)} (${d.records} record${d.records === 1 ? "" : "s"})`,
  truncated: (d) => `broker ${d.broker} truncated ${nameOf(d)} from ${d.from} to ${d.to}`,
  "replica-offline": (d) => `broker ${d.broker} cannot serve ${nameOf(d)}: ${d.reason}`,
};

export function eventText(event: Pick<NodeEvent, "node" | "kind" | "detail">): string | null {
  return sentences[event.kind]?.(event.detail, event.node) ?? null;
}

/** Clocks have a resolution of one millisecond. */
const slackMs = 1;

/** Estimates the difference between the clock of a node and the clock of this process. */
export class ClockShift {
  /** Bounds of the difference between the clocks. */
  #leastMs = Number.NEGATIVE_INFINITY;
  #mostMs = Number.POSITIVE_INFINITY;

  /**
   * To be added to the node's times, in ms; 0 until something is known. It is also 0 if both clocks can be
   * the same, so that times of nodes on this machine stay exact.
   */
  get ms(): number {
    const least = this.#leastMs;
    const most = this.#mostMs;
    return least <= 0 && most >= 0 ? 0 : Math.round((least + most) / 2);
  }

  /**
   * `nowMs` is the node's time in its response, `sentMs` and `receivedMs` are the times of this process
   * before and after.
   */
  addSample({ sentMs, nowMs, receivedMs }: { sentMs: number; nowMs: number; receivedMs: number }): void {
    const least = sentMs - nowMs - slackMs;
    const most = receivedMs - nowMs + slackMs;
    // One of the clocks was set, or they have drifted apart.
    const isOther = least > this.#mostMs || most < this.#leastMs;
    this.#leastMs = isOther ? least : Math.max(least, this.#leastMs);
    this.#mostMs = isOther ? most : Math.min(most, this.#mostMs);
  }
}

/** Equal events of several nodes within this time are the same event. */
const momentMs = 5_000;

/**
 * After the event in a key, the listed events can recur, and a different controller may report them. Their
 * details contain only the broker id.
 */
const canHappenAgain: Readonly<Record<string, readonly string[]>> = {
  fenced: ["unfenced"],
  unfenced: ["fenced", "shutting-down", "session-connection-lost", "heartbeat-missed", "session-expired"],
};

/** Finds events that several nodes report, so that each is shown once. */
export class DistinctEvents {
  readonly #seen = new Map<string, { readonly wallMs: number; readonly nodes: Set<number> }>();

  /** Expects events in the order of their times. An event that a node sees a second time is new. */
  isNew({ node, kind, detail, wallMs }: NodeEvent): boolean {
    const about = JSON.stringify(detail);
    const key = `${kind} ${about}`;
    const before = this.#seen.get(key);
    if (before !== undefined && Math.abs(wallMs - before.wallMs) <= momentMs && !before.nodes.has(node)) {
      before.nodes.add(node);
      return false;
    }
    for (const [old, seen] of this.#seen) {
      if (wallMs - seen.wallMs <= momentMs) break;
      this.#seen.delete(old);
    }
    for (const other of canHappenAgain[kind] ?? []) this.#seen.delete(`${other} ${about}`);
    this.#seen.delete(key);
    this.#seen.set(key, { wallMs, nodes: new Set([node]) });
    return true;
  }
}
