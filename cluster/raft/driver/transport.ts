// shell: the streams between Raft nodes. A node sends to a voter on the stream that it has opened, and to
// others, or while that stream is broken, on the stream that the other node has opened.
//
// Invariants: there is one inbound stream from each node. A newer one replaces it, since the older one
// belongs to a process that has ended or given it up. Invalid messages (from another cluster, for another
// node, with damaged batches) are dropped here.
import { Backoff } from "../../../base/backoff.ts";
import { limits } from "../../../base/limits.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { Random } from "../../../base/ports/random.ts";
import { verifyCrc, walkBatches } from "../../../proto/batch/walk.ts";
import type {
  PeerAddress,
  PeerCaller,
  PeerStream,
  Peers,
  RaftMessage,
} from "../../../proto/peer/peer-api.ts";
import { isRefusal } from "../../../proto/peer/refusal.ts";
import { reasonToReject } from "../core/messages.ts";
import type { RaftTimelineEvent } from "./raft-settings.ts";

type RaftStream = PeerStream<RaftMessage, RaftMessage>;

interface Inbound {
  readonly stream: RaftStream;
  /** Null before the first message. */
  id: number | null;
}

interface TransportOptions {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly log: Log;
  readonly electionTimeoutMs: number;
  hello(toId: number): RaftMessage;
  onMessage(message: RaftMessage): void;
  onBroken(id: number): void;
  onRefused(id: number): void;
  onTimelineEvent(event: RaftTimelineEvent): void;
}

/** A stream that stays silent for this many election timeouts is reopened. */
const timeoutsWithoutAnswer = 3;

export class RaftTransport {
  private readonly options: TransportOptions;
  private readonly links = new Map<number, VoterLink>();
  private readonly inbound = new Map<number, Inbound>();
  private inboundCount = 0;
  private lastLeaderId = -1;
  private isClosed = false;

  constructor(options: TransportOptions) {
    this.options = options;
  }

  /** Opens a stream to each voter that has none. */
  connect(voters: readonly PeerAddress[]): void {
    const { nodeId, peers, clock, random, electionTimeoutMs } = this.options;
    for (const address of voters) {
      const { nodeId: id } = address;
      if (id === nodeId || this.links.has(id) || this.isClosed) continue;
      const link = new VoterLink({
        address,
        peers,
        clock,
        random,
        pauseMsMax: Math.max(20, electionTimeoutMs / 2),
        silenceMsMax: timeoutsWithoutAnswer * electionTimeoutMs,
        hello: () => this.options.hello(id),
        onMessage: (message) => this.received(message),
        onBroken: () => this.options.onBroken(id),
        onRefused: () => this.options.onRefused(id),
        onTimelineEvent: (kind) => this.options.onTimelineEvent({ kind, peer: id }),
      });
      this.links.set(id, link);
    }
  }

  /**
   * True if there is no working stream to this voter. For the last leader, also true if it has been silent
   * for an election timeout, because its process is suspended or the network drops its messages. Silence from
   * other nodes means nothing, since followers do not send to each other.
   */
  isDisconnected(id: number): boolean {
    const link = this.links.get(id);
    if (link === undefined) return false;
    return (
      link.isDisconnected || (id === this.lastLeaderId && link.silentMs >= this.options.electionTimeoutMs)
    );
  }

  /** True if this voter began to refuse connections, and no message has come from it since. */
  isGone(id: number): boolean {
    return this.links.get(id)?.isGone ?? false;
  }

  send(message: RaftMessage): void {
    const link = this.links.get(message.toId);
    if (link?.isOpen) link.send(message);
    else this.inbound.get(message.toId)?.stream.send(message);
  }

  /** A peer has opened a stream. */
  accept(stream: RaftStream): void {
    const inbound: Inbound = { stream, id: null };
    this.inboundCount += 1;
    stream.start({
      onMessage: (message) => this.receivedOn(inbound, message),
      onClose: () => {
        this.inboundCount -= 1;
        if (inbound.id !== null && this.inbound.get(inbound.id) === inbound) this.inbound.delete(inbound.id);
      },
    });
    if (this.isClosed || this.inboundCount > limits.raftObserversMax) stream.close();
  }

  /** Must be called once a tick. */
  check(): void {
    for (const link of this.links.values()) link.check();
  }

  close(): void {
    this.isClosed = true;
    for (const link of this.links.values()) link.close();
    for (const { stream } of [...this.inbound.values()]) stream.close();
    this.inbound.clear();
  }

  private receivedOn(inbound: Inbound, message: RaftMessage): void {
    if (!this.received(message)) {
      // Later messages on this stream would be invalid, too.
      inbound.stream.close();
      return;
    }
    if (inbound.id === message.fromId) return;
    const older = this.inbound.get(message.fromId);
    inbound.id = message.fromId;
    this.inbound.set(message.fromId, inbound);
    older?.stream.close();
  }

  /** False if the message is invalid. */
  private received(message: RaftMessage): boolean {
    if (this.isClosed) return true;
    const why = reasonToReject(message, this.options) ?? this.findDamage(message);
    if (why !== null) {
      const fields = { from: message.fromId, kind: message.kind };
      this.options.log.warn(fields, `ignoring a consensus message: ${why}`);
      return false;
    }
    this.links.get(message.fromId)?.heard();
    if (message.kind === "append") this.lastLeaderId = message.fromId;
    this.options.onMessage(message);
    return true;
  }

  private findDamage(message: RaftMessage): string | null {
    if (message.kind !== "append") return null;
    const { payload } = message;
    let end = 0;
    try {
      for (const { at, byteLength } of walkBatches(payload)) {
        if (!verifyCrc(payload, at, this.options.codecs))
          return `the batch at byte ${at} has a wrong checksum`;
        end = at + byteLength;
      }
    } catch (error) {
      return String(error);
    }
    return end === payload.length ? null : `its last batch is cut off at byte ${payload.length}`;
  }
}

interface VoterLinkOptions {
  readonly address: PeerAddress;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly random: Random;
  /** The maximum delay between attempts. */
  readonly pauseMsMax: number;
  /** A stream that stays silent for this long is reopened. */
  readonly silenceMsMax: number;
  /** The first message on each stream. */
  hello(): RaftMessage;
  onMessage(message: RaftMessage): void;
  /** The stream broke, and messages in flight may be lost. */
  onBroken(): void;
  /** The first refused connection after a stream that lasted. Called before `onBroken`. */
  onRefused(): void;
  onTimelineEvent(kind: "peer-heard" | "peer-connection-lost"): void;
}

/** The stream that this node opens to a voter, and opens again whenever it breaks. */
class VoterLink {
  isGone = false;
  private readonly options: VoterLinkOptions;
  private readonly backoff: Backoff;
  private caller: PeerCaller | null = null;
  private stream: RaftStream | null = null;
  private openedMs = 0;
  private timer: Timer | null = null;
  private unansweredSinceMs: number | null = null;
  private heardMs = Number.NEGATIVE_INFINITY;
  private isHeard = false;
  private isLost = false;
  /** A wrong address or a firewall refuses every attempt, so only one refusal counts per lasting stream. */
  private trustsRefusal = false;
  private isClosed = false;

  constructor(options: VoterLinkOptions) {
    this.options = options;
    const { pauseMsMax } = options;
    this.backoff = new Backoff({ baseMs: Math.min(20, pauseMsMax), maxMs: pauseMsMax }, options.random);
    this.open();
  }

  /** True if there is no stream, or no message has arrived since the last one was closed. */
  get isDisconnected(): boolean {
    return this.stream === null || this.isLost;
  }

  /** Infinite before the first message. */
  get silentMs(): number {
    return this.options.clock.monotonicMs() - this.heardMs;
  }

  get isOpen(): boolean {
    return this.stream !== null;
  }

  send(message: RaftMessage): void {
    if (this.stream === null) return;
    this.unansweredSinceMs ??= this.options.clock.monotonicMs();
    this.stream.send(message);
  }

  /** A message came from this voter, on any stream. */
  heard(): void {
    this.unansweredSinceMs = null;
    this.heardMs = this.options.clock.monotonicMs();
    this.isLost = false;
    this.isGone = false;
    if (this.isHeard || this.stream === null) return;
    this.isHeard = true;
    this.options.onTimelineEvent("peer-heard");
  }

  /**
   * Replaces a silent stream, because the other machine may have failed without closing it. Must be called
   * once per tick.
   */
  check(): void {
    const { clock, silenceMsMax } = this.options;
    const since = this.unansweredSinceMs;
    if (this.stream === null || since === null || clock.monotonicMs() - since < silenceMsMax) return;
    this.broken(this.stream, false);
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.drop();
  }

  private open(): void {
    const { peers, address, clock, hello, onMessage } = this.options;
    this.timer = null;
    this.openedMs = clock.monotonicMs();
    this.unansweredSinceMs = null;
    this.caller = peers.connect(address);
    const stream = this.caller.openRaft();
    this.stream = stream;
    stream.start({
      onMessage: (message) => {
        if (this.stream === stream) onMessage(message);
      },
      onClose: (error) => this.broken(stream, true, isRefusal(error)),
    });
    if (this.stream === stream) stream.send(hello());
  }

  /**
   * `isClosedByPeer` is false if the stream was dropped for being silent, which is normal between two
   * followers.
   */
  private broken(stream: RaftStream, isClosedByPeer: boolean, isRefused = false): void {
    if (this.stream !== stream || this.isClosed) return;
    const { clock, pauseMsMax, onBroken, onRefused, onTimelineEvent } = this.options;
    this.drop();
    if (isClosedByPeer) this.isLost = true;
    if (isClosedByPeer && this.isHeard) {
      this.isHeard = false;
      onTimelineEvent("peer-connection-lost");
    }
    const hasLasted = clock.monotonicMs() - this.openedMs > 2 * pauseMsMax;
    if (hasLasted) this.backoff.reset();
    this.timer = clock.after(this.backoff.nextMs(), () => this.open());
    if (isRefused && this.trustsRefusal) {
      this.trustsRefusal = false;
      this.isGone = true;
      onRefused();
    }
    if (hasLasted && !isRefused) this.trustsRefusal = true;
    onBroken();
  }

  private drop(): void {
    const { stream, caller } = this;
    this.stream = null;
    this.caller = null;
    stream?.close();
    caller?.close();
  }
}
