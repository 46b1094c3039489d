// shell: passes the core's decisions to the state machine in order: committed entries, snapshots and
// leadership changes. It reads committed entries from the log as it goes, and limits the work per turn to
// keep the node responsive.
import { assert } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import { readBatches } from "../../../proto/batch/read.ts";
import type { ReplicaLog } from "../../log/replica-log.ts";
import type { JournalEntry, JournalEvents } from "../../machine/state-machine.ts";

type ApplyItem =
  | { kind: "committed"; end: number }
  | { kind: "snapshot"; end: number; epoch: number; bytes: Uint8Array }
  | { kind: "leading"; term: number }
  | { kind: "notLeading"; term: number }
  | { kind: "leader"; leaderId: number; term: number };

interface ApplyListener {
  /** The state machine has applied everything below `end`. */
  onApplied(end: number): void;
  onLeader(leaderId: number, term: number): void;
  onNotLeading(): void;
}

/** About 2,500 records, or one batch: they take tens of milliseconds to apply. */
const bytesPerTurn = limits.raftMessageBytesMax / 4;

export class ApplyQueue {
  /** The state machine has applied everything below this offset. */
  end: number;
  /** The term in which the state machine leads; null when it does not. */
  leadingTerm: number | null = null;
  private readonly log: ReplicaLog;
  private readonly codecs: Codecs;
  private readonly events: JournalEvents;
  private readonly listener: ApplyListener;
  private queue: ApplyItem[] = [];

  constructor(options: {
    log: ReplicaLog;
    codecs: Codecs;
    events: JournalEvents;
    listener: ApplyListener;
    end: number;
  }) {
    this.log = options.log;
    this.codecs = options.codecs;
    this.events = options.events;
    this.listener = options.listener;
    this.end = options.end;
  }

  add(item: ApplyItem): void {
    const last = this.queue.at(-1);
    // The snapshot replaces these entries, and they are gone from the log.
    if (item.kind === "snapshot") this.queue = this.queue.filter(({ kind }) => kind !== "committed");
    if (item.kind === "committed" && last?.kind === "committed") last.end = item.end;
    else this.queue.push(item);
  }

  /** True if there is more to do in the next turn. */
  run(): boolean {
    let bytesLeft = bytesPerTurn;
    for (let next = this.queue[0]; next !== undefined; next = this.queue[0]) {
      if (next.kind === "committed" && next.end > this.end) {
        if (bytesLeft <= 0) return true;
        bytesLeft -= this.applyEntries(next.end);
        continue;
      }
      this.queue.shift();
      this.apply(next);
    }
    return false;
  }

  /** Applies some of the entries below `upTo`. Returns how many bytes were read. */
  private applyEntries(upTo: number): number {
    const maxBytes = bytesPerTurn;
    const bytes = this.log.read({ from: this.end, upTo, maxBytes, minOneBatch: true });
    const entries: JournalEntry[] = [];
    let { end } = this;
    for (const one of readBatches(bytes, this.codecs)) {
      end = one.nextOffset;
      if (one.isControl) continue;
      for (const { offset, timestamp, value } of one.records) {
        assert(value !== null, `the metadata record at ${offset} should have a value`);
        entries.push({ envelope: { offset, epoch: one.leaderEpoch, timestamp }, value });
      }
    }
    assert(end > this.end, `the log should hold the committed entry at ${this.end}`);
    this.end = end;
    if (entries.length > 0) this.events.onCommitted(entries);
    this.listener.onApplied(end);
    return bytes.length;
  }

  private apply(item: ApplyItem): void {
    switch (item.kind) {
      case "committed":
        return;
      case "snapshot": {
        const { end, epoch, bytes } = item;
        this.end = end;
        this.events.onSnapshot({ end, epoch, bytes });
        return;
      }
      case "leading":
        this.leadingTerm = item.term;
        this.events.onLeading(item.term);
        return;
      case "notLeading":
        this.listener.onNotLeading();
        if (this.leadingTerm === null) return;
        this.leadingTerm = null;
        this.events.onNotLeading();
        return;
      case "leader":
        this.listener.onLeader(item.leaderId, item.term);
    }
  }
}
