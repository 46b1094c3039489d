// core: gRPC's framing of the messages in a stream: a byte that says whether the message is compressed, its
// length in four bytes, and the message.
//
// Source: https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md
import { ProtocolError } from "../../proto/errors.ts";

export const prefixBytes = 5;

/** Fills in the first `prefixBytes` of the frame; the rest is the message. */
export function writePrefix(frame: Buffer): void {
  frame[0] = 0;
  frame.writeUInt32BE(frame.length - prefixBytes, 1);
}

export class MessageTooLargeError extends ProtocolError {}

export interface BufferSource {
  take(length: number): Buffer;
  give(buffer: Buffer): void;
}

export class MessageSplitter {
  readonly #messageBytesMax: number;
  readonly #buffers: BufferSource;
  readonly #onMessage: (message: Buffer) => void;
  #prefixRead = 0;
  #length = 0;
  /** The pieces of an incomplete message. Nothing is allocated for bytes that were only announced. */
  #pieces: Buffer[] = [];
  #piecesBytes = 0;

  /** A message is valid only until `onMessage` returns. */
  constructor(messageBytesMax: number, buffers: BufferSource, onMessage: (message: Buffer) => void) {
    this.#messageBytesMax = messageBytesMax;
    this.#buffers = buffers;
    this.#onMessage = onMessage;
  }

  /**
   * Passes on the messages that this chunk completes; one that lies within the chunk is a view into it.
   * After an error the stream cannot be read any further.
   */
  push(chunk: Buffer): ProtocolError | null {
    let at = 0;
    for (;;) {
      for (; this.#prefixRead < prefixBytes; this.#prefixRead++) {
        if (at === chunk.length) return null;
        const byte = chunk[at++]!;
        if (this.#prefixRead > 0) this.#length = this.#length * 256 + byte;
        else if (byte !== 0) return new ProtocolError("received a compressed message; nodes do not compress");
      }
      const length = this.#length;
      if (length > this.#messageBytesMax) {
        const text = `received a message of ${length} bytes; the limit is ${this.#messageBytesMax}`;
        return new MessageTooLargeError(text);
      }
      const end = at + length - this.#piecesBytes;
      if (end > chunk.length) {
        if (at < chunk.length) this.#pieces.push(chunk.subarray(at));
        this.#piecesBytes += chunk.length - at;
        return null;
      }
      this.#complete(chunk.subarray(at, end));
      at = end;
    }
  }

  #complete(lastPiece: Buffer): void {
    const joined = this.#piecesBytes > 0 ? this.#join(lastPiece) : null;
    this.#prefixRead = 0;
    this.#length = 0;
    this.#onMessage(joined ?? lastPiece);
    if (joined !== null) this.#buffers.give(joined);
  }

  /** Only a complete message takes a buffer, so a stream that stalls or ends midway holds none. */
  #join(lastPiece: Buffer): Buffer {
    const message = this.#buffers.take(this.#length);
    let at = 0;
    for (const piece of this.#pieces) {
      message.set(piece, at);
      at += piece.length;
    }
    message.set(lastPiece, at);
    this.#pieces = [];
    this.#piecesBytes = 0;
    return message;
  }
}
