// adapter: streams a node's timeline as server-sent events: first the past events, then each new one.
// Source: https://html.spec.whatwg.org/multipage/server-sent-events.html
//
// Invariants: only the timeline itself buffers events. A client that does not read gets no further writes,
// and is disconnected after a while. One that has fallen behind the oldest event gets the numbers of the
// events that it missed.
import type { IncomingMessage, ServerResponse } from "node:http";
import { limits } from "../../base/limits.ts";
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from "../../base/timers.ts";

/** What the HTTP server needs of a node's timeline. */
export interface TimelineSource {
  readonly node: number;
  /** Different for each process. Sequence numbers start from 0 again with it. */
  readonly incarnation: string;
  /** The node's wall clock, from which clients can tell how far the clocks of nodes are apart. */
  readonly nowMs: number;
  /** The sequence number of the oldest event that is still there. */
  readonly first: number;
  /** The sequence number of the next event. */
  readonly next: number;
  since(from: number, atMost?: number): readonly { readonly sequence: number }[];
  watch(watcher: () => void): () => void;
}

export interface StreamTiming {
  /** The time between comments that keep the connection open. */
  readonly keepaliveMs: number;
  /** How long a client may leave written data unread. */
  readonly stallTimeoutMs: number;
}

export const streamTiming: StreamTiming = { keepaliveMs: 5_000, stallTimeoutMs: 15_000 };

const retryMs = 1_000;
const eventsPerWrite = 200;
/** SEQUENCE, or SEQUENCE@INCARNATION as in the ids of the stream. */
const idShape = /^(\d{1,15})(?:@([\w-]{1,64}))?$/;

export class TimelineStreams {
  readonly #source: TimelineSource;
  readonly #timing: StreamTiming;
  #open = 0;

  constructor(source: TimelineSource, timing: StreamTiming) {
    this.#source = source;
    this.#timing = timing;
  }

  get isFull(): boolean {
    return this.#open >= limits.timelineStreamsMax;
  }

  /**
   * Sends the stream as the response. It ends when the client disconnects, does not read, or the server
   * closes.
   */
  open(request: IncomingMessage, response: ServerResponse, from: number): void {
    const source = this.#source;
    const last = request.headers["last-event-id"];
    const stream = new TimelineStream(response, source, this.#timing, startPosition(source, last, from));
    this.#open++;
    response.once("close", () => {
      this.#open--;
      stream.close();
    });
  }
}

/** Returns the first sequence number to send. An id of another incarnation says nothing about this one. */
function startPosition({ incarnation, next }: TimelineSource, lastId: unknown, from: number): number {
  const [, sequence, life] = (typeof lastId === "string" && idShape.exec(lastId)) || [];
  if (sequence === undefined) return from;
  if (life !== undefined && life !== incarnation) return 0;
  const after = Number(sequence) + 1;
  return after > next ? 0 : after;
}

class TimelineStream {
  readonly #response: ServerResponse;
  readonly #source: TimelineSource;
  readonly #stallTimeoutMs: number;
  readonly #unwatch: () => void;
  readonly #keepalive: NodeJS.Timeout;
  #stallTimer: NodeJS.Timeout | null = null;
  #position: number;
  #isScheduled = false;

  constructor(response: ServerResponse, source: TimelineSource, timing: StreamTiming, from: number) {
    this.#response = response;
    this.#source = source;
    this.#stallTimeoutMs = timing.stallTimeoutMs;
    this.#position = from;
    response.writeHead(200, {
      "content-type": "text/event-stream",
      "cache-control": "no-store",
      // Tells proxies not to buffer the events.
      "x-accel-buffering": "no",
    });
    response.on("drain", () => this.#onDrain());
    this.#unwatch = source.watch(() => this.#scheduleFlush());
    this.#keepalive = setInterval(() => {
      if (this.#stallTimer === null) this.#write(":\n\n");
    }, timing.keepaliveMs);
    const { node, incarnation, nowMs, first, next } = source;
    const data = JSON.stringify({ node, incarnation, nowMs, first, next });
    this.#write(`retry: ${retryMs}\nevent: node\ndata: ${data}\n\n`);
    this.#flush();
  }

  close(): void {
    this.#unwatch();
    clearInterval(this.#keepalive);
    if (this.#stallTimer !== null) clearTimeout(this.#stallTimer);
    this.#response.destroy();
  }

  /** Events of the same turn are written together. */
  #scheduleFlush(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (this.#stallTimer === null && !this.#response.destroyed && this.#position < this.#source.next) {
      this.#write(this.#nextPart());
    }
  }

  #nextPart(): string {
    const { incarnation } = this.#source;
    let text = "";
    for (const event of this.#source.since(this.#position, eventsPerWrite)) {
      const { sequence } = event;
      if (this.#position < sequence)
        text += `event: dropped\ndata: ${JSON.stringify({ from: this.#position, to: sequence })}\n\n`;
      text += `id: ${sequence}@${incarnation}\ndata: ${JSON.stringify(event)}\n\n`;
      this.#position = sequence + 1;
    }
    return text;
  }

  #write(text: string): void {
    if (this.#response.destroyed || this.#response.write(text)) return;
    this.#stallTimer ??= setTimeout(() => this.close(), this.#stallTimeoutMs);
  }

  #onDrain(): void {
    if (this.#stallTimer !== null) clearTimeout(this.#stallTimer);
    this.#stallTimer = null;
    this.#flush();
  }
}
