// core: what a leader knows about another node, and how it sends to it.
//
//   state       how the leader sends       next state
//   probe       one message at a time      replicate, once the logs agree
//   replicate   many messages in flight    probe, after a refusal or a broken connection
//   snapshot    one piece at a time        probe, once the node has the snapshot
//
// A node that needs entries below the log start goes from probe or replicate to snapshot.
//
// Invariants: `match` is what the node has acknowledged in this leader's term, from the directory
// `directoryId`. With another directory it begins at 0.
import { limits } from "../../../base/limits.ts";
import type { Uuid } from "../../../base/uuid.ts";
import type { SnapshotMark } from "./events.ts";

type FollowerSendState = "probe" | "replicate" | "snapshot";

interface InFlight {
  readonly end: number;
  readonly bytes: number;
}

interface SnapshotSending extends SnapshotMark {
  position: number;
  /** Round of the last piece; replies to earlier ones are ignored. */
  round: number;
  ticksSinceSent: number;
}

export class FollowerProgress {
  readonly id: number;
  /** Null until a message came from the node. */
  directoryId: Uuid | null;
  state: FollowerSendState = "probe";
  /** The node has everything below this offset on disk, and it matches the leader's log. */
  match = 0;
  /** The last round when `match` rose. */
  matchRound = 0;
  /** The next message to the node begins here. */
  next: number;
  /** The commit end in the last message to the node. */
  sentCommitEnd = 0;
  /** Refusals of earlier rounds are out of date. */
  refusalsFromRound = 0;
  /** True while waiting for the reply to a probe with entries. */
  isPaused = false;
  /** For how many more quorum checks its last reply counts: one, or more if the node keeps stalling. */
  activeChecks = 0;
  ticksSilent = 0;
  /** The largest metadata.version that the node supports; null until a message came from it. */
  versionMax: number | null = null;
  /** True if a message has arrived in this term. */
  isHeard = false;
  /** True if the node can be a voter. */
  mayVote = true;
  /** How many observers keep asking this follower who the leader is, as of its last reply. */
  seekers = 0;
  sending: SnapshotSending | null = null;
  private inFlight: InFlight[] = [];
  private bytesInFlight = 0;

  constructor(id: number, directoryId: Uuid | null, next: number) {
    this.id = id;
    this.directoryId = directoryId;
    this.next = next;
  }

  get messagesInFlight(): number {
    return this.inFlight.length;
  }

  get isWindowOpen(): boolean {
    return (
      this.inFlight.length < limits.raftInflightMessagesMax &&
      this.bytesInFlight < limits.raftInflightBytesMax
    );
  }

  /**
   * Records the node's directory. Returns true if it has changed, in which case nothing is known about its
   * log.
   */
  noteDirectory(directoryId: Uuid): boolean {
    if (this.directoryId === directoryId) return false;
    const changed = this.directoryId !== null;
    this.directoryId = directoryId;
    if (changed) {
      this.match = 0;
      this.probe(this.next);
    }
    return changed;
  }

  probe(next: number): void {
    this.state = "probe";
    this.next = next;
    this.isPaused = false;
    this.sending = null;
    this.clearFlight();
  }

  replicate(next: number): void {
    this.state = "replicate";
    this.next = next;
    this.isPaused = false;
    this.sending = null;
    this.clearFlight();
  }

  snapshot(mark: SnapshotMark): SnapshotSending {
    this.state = "snapshot";
    this.clearFlight();
    this.sending = { end: mark.end, epoch: mark.epoch, position: 0, round: 0, ticksSinceSent: 0 };
    return this.sending;
  }

  /** In state replicate, a message was sent without waiting for the replies to earlier ones. */
  sent(end: number, bytes: number): void {
    this.inFlight.push({ end, bytes });
    this.bytesInFlight += bytes;
    this.next = end;
  }

  /** The node has everything below `end` on disk. `round`: the last one sent to any node. */
  acknowledged(end: number, round: number): void {
    if (end > this.match) {
      this.match = end;
      this.matchRound = round;
    }
    let count = 0;
    while (count < this.inFlight.length && this.inFlight[count]!.end <= this.match) {
      this.bytesInFlight -= this.inFlight[count]!.bytes;
      count++;
    }
    if (count > 0) this.inFlight.splice(0, count);
  }

  private clearFlight(): void {
    this.inFlight = [];
    this.bytesInFlight = 0;
  }
}
