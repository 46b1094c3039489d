// adapter: reads and writes the messages of a gRPC call directly on its HTTP/2 stream. grpc-js passes each
// message through an object stream, several promises and a copy, which costs more than appending a batch.
// It still does everything else: connections, TLS, keep-alive, headers, statuses and cancellation.
//
// grpc-js does not expose the HTTP/2 stream. If a version keeps it elsewhere, the messages go through the
// call as usual, and the bytes on the wire are the same.
import { Duplex, type Writable } from "node:stream";
import { messageBuffers } from "./message-buffers.ts";
import { prefixBytes, writePrefix } from "./message-splitter.ts";

/** The properties that lead from a call of grpc-js to its HTTP/2 stream. */
const routes = {
  client: ["call", "call", "child", "underlyingCalls", "0", "call", "child", "http2Stream"],
  server: ["call", "stream"],
} as const;

export type CallSide = keyof typeof routes;

/** Null unless the stream is found, and grpc-js has read nothing from it. */
export function unreadStreamOf(call: object, side: CallSide): Duplex | null {
  let found: unknown = call;
  for (const key of routes[side]) found = (found as Record<string, unknown> | null | undefined)?.[key];
  if (!(found instanceof Duplex) || found.readableObjectMode) return null;
  return found.writable && !found.readableDidRead && found.listenerCount("data") === 1 ? found : null;
}

/** All messages of a call take the same path, so that none overtakes another. */
export class DirectPath {
  readonly #call: Writable;
  #stream: Duplex | null = null;
  /** Messages that wait for the choice of the path; null after it. */
  #held: { frame: Buffer; onWritten: () => void }[] | null = [];

  constructor(call: Writable) {
    this.#call = call;
  }

  /** With null, the messages go through the call. Only the first choice counts. */
  choose(stream: Duplex | null, onChunk: (chunk: Buffer) => void): void {
    const held = this.#held;
    if (held === null) return;
    this.#held = null;
    this.#stream = stream;
    stream?.removeAllListeners("data").on("data", onChunk);
    for (const { frame, onWritten } of held) this.write(frame, onWritten);
  }

  /**
   * `frame` is a message after `prefixBytes` unused bytes. It comes from `messageBuffers`, and belongs to the
   * path from here on. One that goes through the call is not reused: grpc-js may keep it after `onWritten`.
   */
  write(frame: Buffer, onWritten: () => void): void {
    const stream = this.#stream;
    if (this.#held !== null) this.#held.push({ frame, onWritten });
    else if (stream === null) this.#call.write(frame.subarray(prefixBytes), onWritten);
    // Otherwise the call is over, and grpc-js is about to report why.
    else if (stream.writable) {
      writePrefix(frame);
      stream.write(frame, (error) => {
        // A destroyed stream cancels its writes, although the socket may still be sending part of a frame.
        if (!error && !stream.destroyed) messageBuffers.give(frame);
        onWritten();
      });
    }
  }
}
