// adapter: implements the Socket port on one of Node's sockets, with or without TLS.
import type { Socket as NodeSocket } from "node:net";
import { assert } from "../assert.ts";
import { limits } from "../limits.ts";
import type { Address, Socket, SocketEvents } from "../ports/network.ts";
import type { SlicedWriter } from "./sliced-writer.ts";

// An import of node:fs would also load its promises and streams, which slows down the client's start.
const { writeSync } = process.getBuiltinModule("node:fs");

export class RealSocket implements Socket {
  readonly remote: Address;
  readonly peerSubject: string | null | undefined;
  protected readonly node: NodeSocket;
  private readonly output: NodeSocket | SlicedWriter;
  private events: SocketEvents | null = null;
  private error: Error | null = null;
  private needsDrain = false;
  private isDestroyed = false;
  private isClosed = false;

  constructor(node: NodeSocket, remote: Address, peerSubject?: string | null, writer?: SlicedWriter) {
    this.peerSubject = peerSubject;
    this.node = node;
    this.output = writer ?? node;
    this.remote = remote;
    node.on("error", (error) => {
      this.error ??= error;
    });
    this.output.on("drain", () => this.drained());
    node.on("close", () => this.closed());
  }

  start(events: SocketEvents): void {
    assert(this.events === null, "a socket should be started once");
    this.events = events;
    // The connection ended before `start`: the event must still come, but after this call.
    if (this.isClosed) void Promise.resolve().then(() => this.closed());
    else this.node.resume();
  }

  deliver(chunk: Uint8Array): void {
    if (!this.isDestroyed) this.events?.onData(chunk);
  }

  /** Closes the socket. `onClose` reports `error` in place of any other. */
  fail(error: Error): void {
    this.error = error;
    this.node.destroy();
  }

  write(chunks: readonly Uint8Array[], sent?: () => void): boolean {
    const { node, output } = this;
    if (!node.writable || !output.writable || this.isDestroyed) {
      sent?.();
      return true;
    }
    const last = chunks.length - 1;
    if (last === 0) {
      this.writeOne(chunks[0]!, sent);
    } else {
      output.cork();
      for (let at = 0; at <= last; at++) output.write(chunks[at]!, at === last ? sent : undefined);
      output.uncork();
    }
    if (output.writableLength <= limits.socketHighWaterBytes) return true;
    this.needsDrain = true;
    return false;
  }

  protected writeOne(chunk: Uint8Array, sent: (() => void) | undefined): void {
    this.output.write(chunk, sent);
  }

  pendingBytes(): number {
    return this.output.writableLength;
  }

  unsentBytes(): number {
    if ("takenBytes" in this.output) return this.pendingBytes() - this.output.takenBytes;
    // Only libuv knows how much of a write is left.
    const handle = (this.node as unknown as { _handle: { writeQueueSize?: number } | null })._handle;
    return handle?.writeQueueSize ?? this.pendingBytes();
  }

  pause(): void {
    this.node.pause();
  }

  resume(): void {
    this.node.resume();
  }

  end(): void {
    this.output.end();
  }

  destroy(): void {
    this.isDestroyed = true;
    this.node.destroy();
  }

  private drained(): void {
    if (!this.needsDrain) return;
    this.needsDrain = false;
    if (!this.isDestroyed) this.events?.onDrain();
  }

  private closed(): void {
    this.isClosed = true;
    const { events } = this;
    if (events === null) return;
    this.events = null;
    events.onClose(this.isDestroyed ? null : this.error);
  }
}

/**
 * An open socket without TLS. While nothing is queued, it writes to the descriptor itself: for a small
 * response, Node's stream and write request add a third to the cost of the system call.
 */
export class PlainSocket extends RealSocket {
  protected override writeOne(chunk: Uint8Array, sent: (() => void) | undefined): void {
    const written = this.node.writableLength === 0 ? this.writeNow(chunk) : 0;
    if (written === chunk.length && written > 0) sent?.();
    else super.writeOne(written === 0 ? chunk : chunk.subarray(written), sent);
  }

  /** Returns how many bytes the kernel took. The descriptor does not block. */
  private writeNow(chunk: Uint8Array): number {
    // Never kept, because after a close the number may be that of a file. Windows has none for sockets.
    const descriptor = (this.node as unknown as { _handle: { fd?: number } | null })._handle?.fd ?? -1;
    if (descriptor < 0) return 0;
    try {
      return writeSync(descriptor, chunk, 0, chunk.length);
    } catch {
      // The kernel's buffer is full or the connection is broken. The stream handles both.
      return 0;
    }
  }
}

/** For a socket that receives into buffers of its own. */
export function streamedSocket(
  node: NodeSocket,
  remote: Address,
  peerSubject?: string | null,
  writer?: SlicedWriter,
): RealSocket {
  const socket = new RealSocket(node, remote, peerSubject, writer);
  node.on("data", (chunk: Buffer) => socket.deliver(chunk));
  // Adding a data listener resumes the stream, which has to wait for `start`.
  node.pause();
  return socket;
}

export function ignoreErrors(node: NodeSocket): void {
  node.on("error", () => {});
}

export function remoteOf(node: NodeSocket): Address {
  return { host: node.remoteAddress ?? "", port: node.remotePort ?? 0 };
}
