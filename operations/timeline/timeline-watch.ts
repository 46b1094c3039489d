// adapter: reads the timelines of nodes over HTTP. TimelineReader reads those of one node, TimelineWatch
// merges those of all nodes while they grow.
//
// Times are converted to the clock of this process. An event that several nodes saw is reported once, by the
// first one. Nodes are asked independently, so that a hanging node does not delay the others.
import {
  ClockShift,
  DistinctEvents,
  type NodeEvent,
  type TimelineAnswer,
  type WatchedNode,
} from "./events.ts";

/** Gets a path from the HTTP listener of a node. A caller's own function can add TLS and a login. */
export type AskNode = (http: string, path: string, signal: AbortSignal) => Promise<Response>;

const askOpenNode: AskNode = (http, path, signal) => fetch(`http://${http}${path}`, { signal });

export class TimelineWatch {
  readonly #askNode: AskNode | undefined;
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
    askNode?: AskNode;
  }) {
    this.#askNode = options.askNode;
    this.#readers = options.nodes.map((node) => new TimelineReader(node, options.askNode));
    this.#onEvent = options.onEvent;
    this.#timer = setInterval(() => void this.poll(), options.everyMs);
  }

  /** Events that nodes dropped before they were read. */
  get dropped(): number {
    return this.#readers.reduce((sum, { dropped }) => sum + dropped, 0);
  }

  /** Adds a node. */
  add(http: string): void {
    this.#readers.push(new TimelineReader({ http }, this.#askNode));
  }

  /** Node id as reported by the node; null until it has answered. */
  nodeIdOf(http: string): number | null {
    return this.#readers.find((reader) => reader.http === http)?.nodeId ?? null;
  }

  /** Reads new events. Nodes that have not answered the previous request are not asked again. */
  async poll(): Promise<void> {
    // Reports the events that arrived since the last poll.
    this.#report();
    const asked = this.#readers.filter((reader) => !this.#reading.has(reader)).map((one) => this.#read(one));
    await Promise.all(asked);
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

const answerMs = 1_000;

export class TimelineReader {
  readonly http: string;
  /** As reported by the node; null until it has answered. */
  nodeId: number | null = null;
  /** Events that the node dropped before they were read. */
  dropped = 0;
  readonly #askNode: AskNode;
  readonly #shift = new ClockShift();
  #incarnation = "";
  #next = 0;

  constructor({ http }: Pick<WatchedNode, "http">, askNode = askOpenNode) {
    this.http = http;
    this.#askNode = askNode;
  }

  /** New events. Rejects if the node does not answer. */
  async read(): Promise<NodeEvent[]> {
    let answer = await this.#ask(this.#next);
    if (answer.incarnation !== this.#incarnation && this.#next > 0) answer = await this.#ask(0);
    const isKnown = answer.incarnation === this.#incarnation;
    this.#incarnation = answer.incarnation;
    this.#next = answer.next;
    this.nodeId = answer.node;
    if (isKnown) this.dropped += answer.dropped;
    const { ms } = this.#shift;
    return answer.events.map((event) => ({ node: answer.node, ...event, wallMs: event.wallMs + ms }));
  }

  async #ask(from: number): Promise<TimelineAnswer> {
    const askedMs = Date.now();
    const answer = await this.#askNode(this.http, `/timeline?from=${from}`, AbortSignal.timeout(answerMs));
    const answeredMs = Date.now();
    if (!answer.ok) throw new Error(`${this.http}/timeline answers ${answer.status}`);
    const events = (await answer.json()) as TimelineAnswer;
    if (events.nowMs !== undefined) this.#shift.heard({ askedMs, nowMs: events.nowMs, answeredMs });
    return events;
  }
}
