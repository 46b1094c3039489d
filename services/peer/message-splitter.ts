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

export class MessageSplitter {
  readonly #messageBytesMax: number;
  readonly #onMessage: (message: Buffer) => void;
  #prefixRead = 0;
  #length = 0;
  /** The pieces of an incomplete message. Nothing is allocated for bytes that were only announced. */
  #pieces: Buffer[] = [];
  #piecesBytes = 0;

  constructor(messageBytesMax: number, onMessage: (message: Buffer) => void) {
    this.#messageBytesMax = messageBytesMax;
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
    let message = lastPiece;
    if (this.#piecesBytes > 0) {
      this.#pieces.push(lastPiece);
      message = Buffer.concat(this.#pieces, this.#length);
      this.#pieces = [];
      this.#piecesBytes = 0;
    }
    this.#prefixRead = 0;
    this.#length = 0;
    this.#onMessage(message);
  }
}
