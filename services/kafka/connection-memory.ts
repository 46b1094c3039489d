// core: what one client connection holds of the memory budget, and when it must not be read.
//
// A large request reserves its announced size before more of it is read, and is then read to its end.
// Otherwise the budget could fill up with halves of requests, none of which can complete. Small requests
// never wait for other connections, so heartbeats and commits always get through.
import { limits } from "../../base/limits.ts";
import { type MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";

export const sweepEveryMs = 1_000;
/** A client has stalled if it moves less than `progressBytes` in this many sweeps. */
export const stalledSweeps = 10;
const progressBytes = 16 * 1024;
/** Commits and fetches for thousands of partitions count as small too. */
const smallControlBytes = 1024 * 1024;

type IncompleteFrame = Pick<FrameSplitter, "announcedBytes" | "pendingBytes" | "pendingApiKey">;

export class ConnectionMemory {
  readonly responses: MemoryHold;
  readonly #requests: MemoryHold;
  readonly #frame: IncompleteFrame;
  readonly #onAdmitted: () => void;
  #wholeBytes = 0;
  /** Sweeps since the incomplete frame was admitted; -1 if it was not. */
  #admittedSweeps = -1;
  #leaveQueue: (() => void) | null = null;
  readonly #sending = new Progress();
  readonly #receiving = new Progress();

  /** `onAdmitted` is called when the socket may be read again. */
  constructor(budget: MemoryBudget, frame: IncompleteFrame, onAdmitted: () => void) {
    this.responses = new MemoryHold(budget.of.responses);
    this.#requests = new MemoryHold(budget.of.requests);
    this.#frame = frame;
    this.#onAdmitted = onAdmitted;
  }

  /** The frame that was incomplete, if any, has arrived. */
  frameEnded(): void {
    this.#admittedSweeps = -1;
    this.#leaveQueue?.();
    this.#leaveQueue = null;
  }

  /** `wholeBytes`: the complete requests that the connection holds. Returns whether it may be read. */
  update(wholeBytes: number): boolean {
    this.#wholeBytes = wholeBytes;
    this.#count();
    if (this.#admittedSweeps >= 0) return true;
    const { share } = this.#requests;
    // One connection takes at most half of what the others leave.
    if (this.#leaveQueue !== null || (wholeBytes > limits.smallMessageBytes && wholeBytes >= share.free))
      return false;
    const { announcedBytes, pendingApiKey } = this.#frame;
    if (announcedBytes <= (pendingApiKey === apis.Produce.key ? limits.smallMessageBytes : smallControlBytes))
      return true;
    if (share.free > 0) this.#admit();
    else {
      this.#leaveQueue = share.wait(() => {
        this.#admit();
        this.#onAdmitted();
      });
    }
    return this.#leaveQueue === null;
  }

  #admit(): void {
    this.#leaveQueue = null;
    this.#admittedSweeps = 0;
    this.#receiving.reset();
    this.#count();
  }

  /**
   * The first chunk of a frame is not counted, or the waiting connections could use up the share. A
   * reservation lapses soon, so that a slow sender holds only what it has sent.
   */
  #count(): void {
    if (this.#admittedSweeps < 0) this.#requests.set(this.#wholeBytes);
    else {
      const { announcedBytes, pendingBytes } = this.#frame;
      const reserved =
        this.#admittedSweeps < 2 ? Math.min(announcedBytes, Math.ceil(this.#requests.share.bytes / 2)) : 0;
      this.#requests.set(this.#wholeBytes + Math.max(reserved, pendingBytes));
    }
  }

  /**
   * Called every `sweepEveryMs`. `sentBytes` is all that the kernel has accepted. Returns what the client has
   * stopped doing, if it thereby holds memory that is short.
   */
  sweep({ sentBytes, isPaused }: { sentBytes: number; isPaused: boolean }): string | null {
    const isReceiving = this.#admittedSweeps >= 0;
    if (isReceiving) this.#admittedSweeps++;
    this.#count();
    const isUnread = this.#sending.hasStalled(this.responses.bytes > 0, sentBytes);
    const isUnsent = this.#receiving.hasStalled(isReceiving && !isPaused, this.#frame.pendingBytes);
    const isHoldingUp = ({ bytes, share }: MemoryHold): boolean => bytes > 0 && share.isShort;
    if (isUnread && (isHoldingUp(this.responses) || isHoldingUp(this.#requests)))
      return "reading its responses";
    return isUnsent && isHoldingUp(this.#requests) ? "sending its request" : null;
  }

  /** The client has taken a whole response. */
  responseSent(): void {
    this.#sending.reset();
  }

  close(): void {
    this.frameEnded();
    this.responses.close();
    this.#requests.close();
  }
}

/** Counts sweeps and not time, so that a pause of the broker is not blamed on its clients. */
class Progress {
  #bytes = 0;
  #sweeps = 0;

  reset(): void {
    this.#sweeps = 0;
  }

  hasStalled(isExpected: boolean, bytes: number): boolean {
    if (!isExpected || bytes - this.#bytes >= progressBytes) this.reset();
    if (this.#sweeps === 0) this.#bytes = bytes;
    return this.#sweeps++ >= stalledSweeps;
  }
}
