// adapter: reads the timelines of nodes over HTTP. TimelineReader reads those of one node, TimelineWatch
// merges those of all nodes while they grow.
//
// Times are converted to the clock of this process. An event that several nodes saw is reported once, by the
// first one. Nodes are asked independently, so that a hanging node does not delay the others.
import {
  ClockShift,
  DistinctEvents,
  type NodeEvent,
  type TimelineResponse,
  type WatchedNode,
} from "./events.ts";

/** Gets a path from the HTTP listener of a node. A caller's own function can add TLS and a login. */
export type NodeFetch = (http: string, path: string, signal: AbortSignal) => Promise<Response>;

const fetchWithoutLogin: NodeFetch = (http, path, signal) => fetch(`http://${http}${path}`, { signal });

export class TimelineWatch {
  readonly #fetchFromNode: NodeFetch | undefined;
  readonly #distinct = new DistinctEvents();
  readonly #readers: TimelineReader[];
  readonly #reading = new Map<TimelineReader, Promise<void>>();
  readonly #timer: NodeJS.Timeout;
  readonly #onEvent: (event: NodeEvent) => void;
  #found: NodeEvent[] = [];

  constructor(options: {
    nodes: readonly Pick<WatchedNode, "http">[];
    everyMs: number;
    onEvent: (event: NodeEvent) => void;
    fetchFromNode?: NodeFetch;
  }) {
    this.#fetchFromNode = options.fetchFromNode;
    this.#readers = options.nodes.map((node) => new TimelineReader(node, options.fetchFromNode));
    this.#onEvent = options.onEvent;
    this.#timer = setInterval(() => void this.poll(), options.everyMs);
  }

  /** Events that nodes dropped before they were read. */
  get dropped(): number {
    return this.#readers.reduce((sum, { dropped }) => sum + dropped, 0);
  }

  /** Adds a node. */
  add(http: string): void {
    this.#readers.push(new TimelineReader({ http }, this.#fetchFromNode));
  }

  /** Node id as reported by the node; null until it has answered. */
  nodeIdOf(http: string): number | null {
    return this.#readers.find((reader) => reader.http === http)?.nodeId ?? null;
  }

  /** Reads new events. Nodes that have not answered the previous request are not asked again. */
  async poll(): Promise<void> {
    // Reports the events that arrived since the last poll.
    this.#report();
    const reads = this.#readers.filter((reader) => !this.#reading.has(reader)).map((one) => this.#read(one));
    await Promise.all(reads);
    if (this.#reading.size === 0) this.#report();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #read(reader: TimelineReader): Promise<void> {
    const reading = reader
      .read()
      .then((events) => void this.#found.push(...events))
      // The next poll asks the node again.
      .catch(() => undefined)
      .finally(() => void this.#reading.delete(reader));
    this.#reading.set(reader, reading);
    return reading;
  }

  #report(): void {
    const found = this.#found.sort((a, b) => a.wallMs - b.wallMs);
    this.#found = [];
    for (const event of found) if (this.#distinct.isNew(event)) this.#onEvent(event);
  }
}

const responseTimeoutMs = 1_000;

export class TimelineReader {
  readonly http: string;
  /** As reported by the node; null until it has answered. */
  nodeId: number | null = null;
  /** Events that the node dropped before they were read. */
  dropped = 0;
  readonly #fetchFromNode: NodeFetch;
  readonly #shift = new ClockShift();
  #incarnation = "";
  #next = 0;

  constructor({ http }: Pick<WatchedNode, "http">, fetchFromNode = fetchWithoutLogin) {
    this.http = http;
    this.#fetchFromNode = fetchFromNode;
  }

  /** New events. Rejects if the node does not answer. */
  async read(): Promise<NodeEvent[]> {
    let page = await this.#fetch(this.#next);
    if (page.incarnation !== this.#incarnation && this.#next > 0) page = await this.#fetch(0);
    const isKnown = page.incarnation === this.#incarnation;
    this.#incarnation = page.incarnation;
    this.#next = page.next;
    this.nodeId = page.node;
    if (isKnown) this.dropped += page.dropped;
    const { ms } = this.#shift;
    return page.events.map((event) => ({ node: page.node, ...event, wallMs: event.wallMs + ms }));
  }

  async #fetch(from: number): Promise<TimelineResponse> {
    const sentMs = Date.now();
    const page = await this.#fetchFromNode(
      this.http,
      `/timeline?from=${from}`,
      AbortSignal.timeout(responseTimeoutMs),
    );
    const receivedMs = Date.now();
    if (!page.ok) throw new Error(`${this.http}/timeline answers ${page.status}`);
    const events = (await page.json()) as TimelineResponse;
    if (events.nowMs !== undefined) this.#shift.addSample({ sentMs, nowMs: events.nowMs, receivedMs });
    return events;
  }
}
