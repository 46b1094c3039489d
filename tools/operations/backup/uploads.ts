// shell: the uploads in flight. They are bounded together, so a slow store slows the reading down.
import { asError } from "../../../client/errors.ts";

const bytesMax = 16 * 1024 * 1024;
const atOnceMax = 32;

export class Uploads {
  readonly #queue: (() => Promise<void>)[] = [];
  /** Those that are queued or running. They never reject. */
  readonly #pending = new Set<Promise<void>>();
  #running = 0;
  #bytes = 0;
  #error: Error | null = null;

  add(bytes: number, upload: () => Promise<void>): void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#bytes += bytes;
    this.#pending.add(promise);
    this.#queue.push(async () => {
      try {
        if (this.#error === null) await upload();
      } catch (error) {
        this.#error ??= asError(error);
      }
      this.#bytes -= bytes;
      this.#pending.delete(promise);
      resolve();
    });
    if (this.#running < atOnceMax) void this.#work();
  }

  async #work(): Promise<void> {
    this.#running++;
    while (this.#queue.length > 0) await this.#queue.shift()!();
    this.#running--;
  }

  /** Waits until more may be added. Rejects if any upload has failed. */
  async room(): Promise<void> {
    while (this.#bytes > bytesMax || this.#queue.length > atOnceMax)
      await this.#pending.values().next().value;
    if (this.#error !== null) throw this.#error;
  }

  /** Waits for those that were added so far. Rejects if any upload has failed. */
  async done(): Promise<void> {
    await Promise.all(this.#pending);
    if (this.#error !== null) throw this.#error;
  }
}
