// A connection of the load generator: sends prepared frames and reads only the first bytes of the
// responses. It receives into one buffer, so that large responses allocate no memory. `FrameSource` holds the
// prepared requests for all partitions.
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { realCodecs } from "../../../base/real/codecs.ts";
import { makeBatch, makeProduceFrame } from "../../operations/canary/produce-frame.ts";
import { openSocket } from "../../operations/canary/wire.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { contentBatches } from "./batches.ts";
import { FrameHeads, type FramePieces, piecesOf, stampedHead } from "./frames.ts";
import type { ProduceLoad } from "./load-spec.ts";

const receiveBytes = 262_144;

export class RawConnection {
  readonly #socket: Socket;

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** `onEnd` is called with the reason when the connection ends, twice after an error; not after `close`. */
  static async open(options: {
    connection: BenchConnection;
    address: string;
    headBytes: number;
    onFrame: (head: Uint8Array, frameBytes: number) => void;
    onEnd: (reason: string) => void;
  }): Promise<RawConnection> {
    const { connection, address, onEnd } = options;
    const heads = new FrameHeads(options.headBytes, options.onFrame);
    const socket: Socket = await openSocket(connection, address, {
      buffer: Buffer.allocUnsafe(receiveBytes),
      callback(bytes, chunk) {
        // Requests triggered by the responses in one chunk go out together.
        socket.cork();
        heads.push(chunk, bytes);
        socket.uncork();
        return true;
      },
    });
    socket.once("error", (error) => onEnd(error.message));
    socket.once("close", () => onEnd("closed by the broker"));
    return new RawConnection(socket);
  }

  send(frame: Uint8Array): void {
    this.#socket.write(frame);
  }

  /** Sends one frame that consists of two parts. */
  sendPieces(head: Uint8Array, rest: Uint8Array): void {
    this.#socket.cork();
    this.#socket.write(head);
    this.#socket.write(rest);
    this.#socket.uncork();
  }

  /** Bytes that the kernel has not accepted yet. */
  get waitingBytes(): number {
    return this.#socket.writableLength;
  }

  /** Whether the caller should wait before it sends more. */
  get isFull(): boolean {
    return this.#socket.writableNeedDrain;
  }

  /** Calls `listener` once the socket has room, at the earliest in the next turn of the event loop. */
  onceTaken(listener: () => void): void {
    if (this.isFull) this.#socket.once("drain", listener);
    else setImmediate(listener);
  }

  close(): void {
    this.#socket.removeAllListeners("close");
    this.#socket.destroy();
  }
}

/** Number of different batches that are cut from a text. */
const variants = 16;
/** Limit for the size of all complete prepared requests together. */
const wholeBytesMax = 128 * 2 ** 20;

export class FrameSource {
  readonly #spec: ProduceLoad;
  readonly #version: number;
  readonly #batches: readonly Uint8Array[];
  /** One of the two is filled, by partition. */
  readonly #requests: Uint8Array[] = [];
  readonly #pieces: FramePieces[] = [];

  constructor(spec: ProduceLoad, version: number, partitions: number) {
    this.#spec = spec;
    this.#version = version;
    this.#batches = batchesOf(spec);
    const isSplit = spec.stampOffsetMs !== undefined || partitions * this.batchBytes(0) > wholeBytesMax;
    const rests: Uint8Array[] = [];
    for (let partition = 0; partition < partitions; partition++) {
      const frame = this.#make(partition, spec.acks);
      if (!isSplit) {
        this.#requests.push(frame);
        continue;
      }
      const variant = partition % this.#batches.length;
      const pieces = piecesOf(frame, this.#batches[variant]!, rests[variant] ?? null);
      rests[variant] = pieces.rest;
      this.#pieces.push(pieces);
    }
  }

  batchBytes(partition: number): number {
    return this.#batches[partition % this.#batches.length]!.length;
  }

  send(connection: RawConnection, partition: number): void {
    const whole = this.#requests[partition];
    if (whole !== undefined) {
      connection.send(whole);
      return;
    }
    const { stampOffsetMs } = this.#spec;
    const timestamp =
      stampOffsetMs === undefined ? Date.now() : Math.round(systemMonotonicMs() + stampOffsetMs);
    const pieces = this.#pieces[partition]!;
    connection.sendPieces(stampedHead(pieces, timestamp, realCodecs), pieces.rest);
  }

  /** Sends a request with acks=1, whatever the other requests use. */
  sendAcknowledged(connection: RawConnection, partition: number): void {
    connection.send(this.#make(partition, 1));
  }

  #make(partition: number, acks: -1 | 1 | 0): Uint8Array {
    const batch = this.#batches[partition % this.#batches.length]!;
    return makeProduceFrame({ topic: this.#spec.topic, partition, acks, version: this.#version, batch });
  }
}

function batchesOf(spec: ProduceLoad): Uint8Array[] {
  const { recordsPerBatch: records, valueBytes, contentFile, codec = "none" } = spec;
  if (contentFile === undefined && codec === "none") {
    return [makeBatch({ records, valueBytes }, realCodecs, Date.now())];
  }
  const content = contentFile === undefined ? Buffer.from("x") : readFileSync(contentFile);
  const options = { count: variants, codecs: realCodecs, timestamp: Date.now() };
  return contentBatches({ content, records, valueBytes, codec }, options);
}
