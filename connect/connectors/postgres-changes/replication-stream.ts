// Reads a replication slot in batches, with back-pressure, and confirms stored offsets.
import type { EventEmitter } from "node:events";
import type { Duplex } from "node:stream";
import type { SourceContext } from "../../connector.ts";
import { fullMessage, retriable } from "../../errors.ts";
import { type ChangeOptions, heartbeatMs } from "./change-options.ts";
import { decodeMessage, encodeStatus, lsnText, type Message } from "./pgoutput.ts";
import { type Session, sqlStateOf } from "./session.ts";
import { sqlIdentifier } from "./table-selection.ts";

/** Half of the default wal_sender_timeout. An idle server sends a keepalive at least this often. */
const silenceMs = 30_000;
/** A server cannot shut down while a reader has unconfirmed changes, so a paused task disconnects. */
const pausedMs = 60_000;

/** pg's connection, which its type declarations describe only in part. */
interface Connection extends EventEmitter {
  readonly stream: Duplex;
  sendCopyFromChunk(chunk: Buffer): void;
}

type StreamContext = Pick<SourceContext<ChangeOptions>, "options" | "stalled">;

export class ReplicationStream implements Disposable {
  readonly #session: Session;
  readonly #connection: Connection;
  readonly #context: StreamContext;
  readonly #intervalMs: number;
  #queue: Message[] = [];
  #queuedBytes = 0;
  #arrival = Promise.withResolvers<void>();
  #failure: unknown = null;
  /** 0 confirms nothing. The position at the start may never have been stored. */
  #confirmed = 0n;
  #timer: NodeJS.Timeout | undefined;
  #lastMessageMs = performance.now();
  #busySinceMs: number | null = null;
  #isSilent = false;

  constructor(session: Session, context: StreamContext) {
    this.#session = session;
    this.#connection = session.client.connection as unknown as Connection;
    this.#context = context;
    this.#intervalMs = Math.min(heartbeatMs(context.options), context.options["status.update.interval.ms"]);
  }

  /** Resolves once the slot belongs to this connection. */
  async start(slot: string, publications: readonly string[], lsn: bigint): Promise<void> {
    const names = publications.map(sqlIdentifier).join().replaceAll("'", "''");
    const started = Promise.withResolvers<void>();
    this.#connection.once("replicationStart", () => started.resolve());
    this.#connection.on("copyData", ({ chunk }: { chunk: Buffer }) => this.#receive(chunk));
    const ended = this.#session
      .query(
        `START_REPLICATION SLOT ${sqlIdentifier(slot)} LOGICAL ${lsnText(lsn)} ` +
          `(proto_version '1', publication_names '${names}')`,
      )
      .then(
        () => this.#fail(retriable("the server has ended the replication")),
        (error: unknown) => this.#fail(explained(error)),
      );
    await Promise.race([started.promise, ended]);
    if (this.#failure !== null) throw this.#failure;
    this.#timer = setInterval(() => this.#tick(), this.#intervalMs);
    this.#sendStatus(true);
  }

  #fail(error: unknown): void {
    this.#failure ??= error;
    clearInterval(this.#timer);
    this.#connection.stream.destroy();
    this.#arrival.resolve();
  }

  /** pg reuses `chunk`, so it has to be decoded now. */
  #receive(chunk: Buffer): void {
    if (this.#failure !== null) return;
    let message: Message | null;
    try {
      message = decodeMessage(chunk);
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (message === null) return;
    if (message.tag === "keepalive" && message.needsReply) this.#sendStatus(false);
    if (message.tag === "keepalive" && this.#queue.at(-1)?.tag === "keepalive") this.#queue.pop();
    this.#queue.push(message);
    this.#queuedBytes += chunk.length;
    const { options } = this.#context;
    const maxBytes = options["max.queue.size.in.bytes"] || Number.POSITIVE_INFINITY;
    if (this.#queue.length >= options["max.queue.size"] || this.#queuedBytes >= maxBytes) {
      this.#connection.stream.pause();
    }
    this.#arrival.resolve();
  }

  /** The status also keeps the connection alive while reading is paused and keepalives go unseen. */
  #tick(): void {
    const { options, stalled } = this.#context;
    const nowMs = performance.now();
    this.#sendStatus(true);
    if (this.#busySinceMs !== null) {
      if (nowMs - this.#busySinceMs > pausedMs)
        this.#fail(retriable("disconnected while the task was not reading"));
      return;
    }
    const silentMs = nowMs - this.#lastMessageMs;
    const timeoutMs = options["database.query.timeout.ms"] || Number.POSITIVE_INFINITY;
    const reason = `the server has sent nothing for ${Math.round(silentMs / 1_000)} s`;
    // The server responds to each status, so only the time since the previous one counts as silence.
    if (silentMs - this.#intervalMs > timeoutMs) this.#fail(retriable(reason));
    else if (silentMs - this.#intervalMs > silenceMs) {
      this.#isSilent = true;
      stalled(reason);
    }
  }

  #sendStatus(wantsReply: boolean): void {
    this.#connection.sendCopyFromChunk(encodeStatus(this.#confirmed, Date.now(), wantsReply));
  }

  /** Makes an idle server send a keepalive. */
  ping(): void {
    if (this.#failure === null) this.#sendStatus(true);
  }

  /** Lets the server discard the transactions that committed before `lsn`. */
  confirm(lsn: bigint): void {
    if (lsn <= this.#confirmed) return;
    this.#confirmed = lsn;
    this.#sendStatus(false);
  }

  /** Waits for messages. Throws once the connection has ended and all of its messages have been returned. */
  async next(): Promise<readonly Message[]> {
    this.#busySinceMs = null;
    this.#lastMessageMs = performance.now();
    while (this.#queue.length === 0) {
      if (this.#failure !== null) throw this.#failure;
      this.#arrival = Promise.withResolvers();
      await this.#arrival.promise;
    }
    this.#endSilence();
    this.#busySinceMs = performance.now();
    const batch = this.#queue.splice(0, this.#context.options["max.batch.size"]);
    if (this.#queue.length === 0) {
      this.#queuedBytes = 0;
      this.#connection.stream.resume();
    }
    return batch;
  }

  /** Waits until `decide` has seen enough of the queue. Returns null if no more messages can be queued. */
  async lookAhead<T>(decide: (queued: readonly Message[]) => T | null): Promise<T | null> {
    for (;;) {
      const decision = decide(this.#queue);
      if (decision !== null || this.#failure !== null || this.#connection.stream.isPaused()) return decision;
      this.#arrival = Promise.withResolvers();
      await this.#arrival.promise;
    }
  }

  #endSilence(): void {
    if (this.#isSilent) this.#context.stalled(null);
    this.#isSilent = false;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#endSilence();
  }
}

function explained(error: unknown): unknown {
  if (sqlStateOf(error) !== "42704" || !/publication/.test(fullMessage(error))) return error;
  const remedy = "drop the slot and reset the connector's offsets";
  return new Error(`the slot has changes from a time when the ${fullMessage(error)}; ${remedy}`);
}
