// core: what one client connection holds of the memory budget, and when it must not be read.
//
// A large request reserves its announced size before more of it is read, and is then read to its end.
// Otherwise the budget could fill up with halves of requests, none of which can complete. Small requests
// never wait for other connections, so heartbeats and commits always get through.
//
// A slow client holds its memory far longer than a fast one. Once a connection has taken more than a second
// over a transfer, its next ones use shares in which slow clients can only delay each other. A slow request
// moves there at once if it fits, and so do the requests that a quota holds back. A response does not,
// because another large one would take its place.
import { limits } from "../../base/limits.ts";
import {
  type ClientShares,
  type MemoryBudget,
  MemoryHold,
  type MemoryShare,
} from "../../base/memory-budget.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { FrameSplitter } from "../../proto/kafka/frame-splitter.ts";

export const sweepEveryMs = 1_000;
/** A transfer that this many sweeps find in progress makes its connection slow, for `slowForSweeps`. */
const slowSweeps = 2;
const slowForSweeps = 60;
const slowUses = { requests: "slowSenders", responses: "slowReaders" } as const;
/**
 * A client has stalled if it moves less than `progressBytes` in this many sweeps. The kernel may accept data
 * in steps of megabytes, so a slow reader can look stalled. It gets more time unless others are waiting.
 */
const stalledSweeps = { waitedFor: 10, short: 60 };
const progressBytes = 16 * 1024;
/** Commits and fetches for thousands of partitions count as small too. */
const smallControlBytes = 1024 * 1024;
/** One read from a socket can complete this much. The budget cannot limit it, so nobody waits for it. */
const oneReadBytes = 512 * 1024;

type IncompleteFrame = Pick<FrameSplitter, "announcedBytes" | "pendingBytes" | "pendingApiKey">;

export class ConnectionMemory {
  readonly responses: MemoryHold;
  readonly #requests: MemoryHold;
  readonly #budget: MemoryBudget;
  #principal: string;
  #shares: ClientShares;
  readonly #frame: IncompleteFrame;
  readonly #onAdmitted: () => void;
  #wholeBytes = 0;
  /** Sweeps since the incomplete frame was admitted; -1 if it was not. */
  #admittedSweeps = -1;
  /** Sweeps that have found the present response unsent. */
  #unsentSweeps = 0;
  #slowSweepsLeft = 0;
  #leaveQueue: (() => void) | null = null;
  readonly #sending = new Progress();
  readonly #receiving = new Progress();

  /** `onAdmitted` is called when the socket may be read again. */
  constructor(budget: MemoryBudget, principal: string, frame: IncompleteFrame, onAdmitted: () => void) {
    this.#principal = principal;
    this.#shares = budget.join(principal);
    this.responses = new MemoryHold(this.#shares.responses);
    this.#requests = new MemoryHold(this.#shares.requests);
    this.#budget = budget;
    this.#frame = frame;
    this.#onAdmitted = onAdmitted;
  }

  /** Called after each step of a login, which may have changed the principal. */
  belongTo(principal: string): void {
    if (principal === this.#principal) return;
    this.#stopWaiting();
    this.#budget.leave(this.#principal);
    this.#principal = principal;
    this.#shares = this.#budget.join(principal);
    this.#requests.moveTo(this.#shareFor("requests"));
    this.responses.moveTo(this.#shareFor("responses"));
  }

  /** The frame that was incomplete, if any, has arrived. */
  frameEnded(): void {
    this.#admittedSweeps = -1;
    this.#stopWaiting();
  }

  #stopWaiting(): void {
    this.#leaveQueue?.();
    this.#leaveQueue = null;
  }

  /** A Fetch begins. Returns where the memory of its response is counted. */
  beginFetch(): MemoryHold {
    this.responses.moveTo(this.#shareFor("responses"));
    return this.responses;
  }

  readonly slowDown = (): void => {
    this.#slowSweepsLeft = slowForSweeps;
    this.beginFetch();
  };

  #shareFor(use: "requests" | "responses"): MemoryShare {
    return this.#shares[this.#slowSweepsLeft > 0 ? slowUses[use] : use];
  }

  /** `wholeBytes`: the complete requests that the connection holds. */
  update(wholeBytes: number, isThrottled: boolean): void {
    this.#wholeBytes = wholeBytes;
    this.#count();
    if (!isThrottled) return;
    // A turn that came now would reserve memory for a socket that is not read.
    this.#stopWaiting();
    const { slowSenders } = this.#shares;
    if (this.#requests.bytes <= Math.max(oneReadBytes, slowSenders.available))
      this.#requests.moveTo(slowSenders);
  }

  /** Reserves memory or queues for it, so it must be called only if nothing else pauses the socket. */
  mayRead(): boolean {
    if (this.#admittedSweeps >= 0) return true;
    if (this.#leaveQueue !== null) return false;
    const share = this.#shareFor("requests");
    this.#requests.moveTo(share);
    // One connection takes at most half of what the others leave.
    if (this.#wholeBytes > limits.smallMessageBytes && this.#wholeBytes >= share.free) return false;
    const { announcedBytes, pendingApiKey } = this.#frame;
    if (announcedBytes <= (pendingApiKey === apis.Produce.key ? limits.smallMessageBytes : smallControlBytes))
      return true;
    if (share.available > 0) this.#admit();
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

  /** The first chunk of a frame is not counted, or the waiting connections could use up the share. */
  #count(): void {
    const arriving = this.#admittedSweeps < 0 ? 0 : Math.max(this.#reserved(), this.#frame.pendingBytes);
    this.#requests.set(this.#wholeBytes + arriving);
  }

  /** Among fast clients a reservation lapses soon, so that a slow sender holds only what it has sent. */
  #reserved(): number {
    const { announcedBytes } = this.#frame;
    const { share } = this.#requests;
    if (share === this.#shares.slowSenders) return announcedBytes;
    return this.#admittedSweeps < slowSweeps ? Math.min(announcedBytes, Math.ceil(share.bytes / 2)) : 0;
  }

  /**
   * Called every `sweepEveryMs`. `sentBytes` is all that the kernel has accepted. Returns what the client has
   * stopped doing, if it thereby holds memory that is short.
   */
  sweep({ sentBytes, isPaused }: { sentBytes: number; isPaused: boolean }): string | null {
    const isReceiving = this.#admittedSweeps >= 0;
    if (isReceiving) this.#admittedSweeps++;
    const { slowSenders } = this.#shares;
    if (this.#admittedSweeps >= slowSweeps && slowSenders.available >= this.#frame.announcedBytes)
      this.#requests.moveTo(slowSenders);
    this.#count();
    const isSending = this.responses.bytes > 0;
    this.#unsentSweeps = isSending ? this.#unsentSweeps + 1 : 0;
    const isSlow = Math.max(this.#admittedSweeps, this.#unsentSweeps) >= slowSweeps;
    this.#slowSweepsLeft = isSlow ? slowForSweeps : Math.max(0, this.#slowSweepsLeft - 1);
    const unread = this.#sending.stalledFor(isSending, sentBytes);
    const unsent = this.#receiving.stalledFor(isReceiving && !isPaused, this.#frame.pendingBytes);
    if (holdsUp(this.responses, unread) || holdsUp(this.#requests, unread)) return "reading its responses";
    return holdsUp(this.#requests, unsent) ? "sending its request" : null;
  }

  /** The client has taken a whole response. */
  responseSent(): void {
    this.#unsentSweeps = 0;
    this.#sending.reset();
  }

  close(): void {
    this.frameEnded();
    this.responses.close();
    this.#requests.close();
    this.#budget.leave(this.#principal);
  }
}

function holdsUp({ bytes, share }: MemoryHold, sweeps: number): boolean {
  return bytes > 0 && share.isShort && sweeps >= stalledSweeps[share.waiting > 0 ? "waitedFor" : "short"];
}

/** Counts sweeps and not time, so that a pause of the broker is not blamed on its clients. */
class Progress {
  #bytes = 0;
  #sweeps = 0;

  reset(): void {
    this.#sweeps = 0;
  }

  stalledFor(isExpected: boolean, bytes: number): number {
    if (!isExpected || bytes - this.#bytes >= progressBytes) this.reset();
    if (this.#sweeps === 0) this.#bytes = bytes;
    return this.#sweeps++;
  }
}
