// adapter: passes writes on to a TLS socket a slice at a time. Node encrypts each write as a whole, into a
// buffer that the connection then keeps until it closes, and that no memory statistic shows.
import { Writable } from "node:stream";

export const sliceBytes = 128 * 1024;

type Done = (error?: Error | null) => void;

export class SlicedWriter extends Writable {
  /** The part of `writableLength` that the target has already taken. */
  takenBytes = 0;
  readonly #target: Writable;

  constructor(target: Writable) {
    super();
    this.#target = target;
    // The target reports its own errors.
    this.on("error", () => {});
    target.on("close", () => this.destroy());
  }

  override _writev(writes: { chunk: Uint8Array }[], done: Done): void {
    // Reversed, because `pop` is cheaper than `shift`.
    this.#writeSlice(writes.map(({ chunk }) => chunk).reverse(), done);
  }

  override _final(done: Done): void {
    this.#target.end();
    done();
  }

  #writeSlice(left: Uint8Array[], done: Done): void {
    let bytes = 0;
    const written: Done = (error) => {
      this.takenBytes += bytes;
      if (!error && left.length > 0) return this.#writeSlice(left, done);
      this.takenBytes = 0;
      done(error);
    };
    this.#target.cork();
    for (let isLast = false; !isLast; ) {
      const chunk = left.pop()!;
      const part = chunk.subarray(0, sliceBytes - bytes);
      if (part.length < chunk.length) left.push(chunk.subarray(part.length));
      bytes += part.length;
      isLast = left.length === 0 || bytes === sliceBytes;
      this.#target.write(part, isLast ? written : undefined);
    }
    this.#target.uncork();
  }
}
