// adapter: reads a replication slot in batches, with back-pressure, and confirms stored offsets.
import type { EventEmitter } from "node:events";
import type { Duplex } from "node:stream";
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

export interface StreamContext {
  readonly options: ChangeOptions;
  readonly stalled: (reason: string | null) => void;
}

export class ReplicationStream implements Disposable {
  readonly #session: Session;
  readonly #connection: Connection;
  readonly #context: StreamContext;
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
  }

  /** Resolves once the slot belongs to this connection. */
  async start(slot: string, publications: readonly string[], lsn: bigint): Promise<void> {
    const { options } = this.#context;
    const names = publications.map(sqlIdentifier).join(",").replaceAll("'", "''");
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
    const intervalMs = Math.min(heartbeatMs(options), options["status.update.interval.ms"]);
    this.#timer = setInterval(() => this.#tick(), intervalMs);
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
    // The server answers each status, so only the time since the previous one counts as silence.
    const expectedMs = Math.min(heartbeatMs(options), options["status.update.interval.ms"]);
    if (silentMs - expectedMs > timeoutMs) this.#fail(retriable(reason));
    else if (silentMs - expectedMs > silenceMs) {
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
