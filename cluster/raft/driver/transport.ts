// shell: the streams between Raft nodes. A node sends to a voter on the stream that it has opened, and to
// others, or while that stream does not work, on the stream that the other node has opened.
//
// Invariants: there is one inbound stream from each node. A newer one replaces it, since the older one
// belongs to a process that has ended or given it up. Invalid messages (from another cluster, for another
// node, with damaged batches) are dropped here.
import { limits } from "../../../base/limits.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Codecs } from "../../../base/ports/codecs.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { Random } from "../../../base/ports/random.ts";
import { verifyCrc, walkBatches } from "../../../proto/batch/walk.ts";
import type { PeerAddress, Peers, RaftMessage } from "../../../proto/peer/peer-api.ts";
import { reasonToReject } from "../core/messages.ts";
import type { RaftTimelineEvent } from "./raft-settings.ts";
import { type RaftStream, VoterLink } from "./voter-link.ts";

interface Inbound {
  readonly stream: RaftStream;
  /** Null before the first message. */
  id: number | null;
  /** Its first message asked for an echo, so the node sends echoes too. */
  echoes: boolean;
  lastMessageMs: number;
  /** As the peer last reported it, relative to that of this node. */
  slowdown: number;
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
  /** All addresses under which a node is known, the most likely first. */
  addressesOf(id: number): readonly PeerAddress[];
  /** False if nobody needs to know that this node cannot be reached. */
  isNeeded(id: number): boolean;
  hello(toId: number): RaftMessage;
  slowdown(): number;
  onMessage(message: RaftMessage): void;
  /** Sees the first message of an inbound stream before it is checked. True: it has dealt with it. */
  intercept(message: RaftMessage, stream: RaftStream): boolean;
  onBroken(id: number): void;
  onRefused(id: number): void;
  onTimelineEvent(event: RaftTimelineEvent): void;
}

/** A stream that stays silent for this many election timeouts is reopened. */
const silentTimeoutsMax = 3;

export class RaftTransport {
  private readonly options: TransportOptions;
  private readonly links = new Map<number, VoterLink>();
  private readonly inbound = new Map<number, Inbound>();
  /** The directory with which each voter last responded. */
  private readonly directoryIds = new Map<number, string>();
  private inboundCount = 0;
  private lastLeaderId = -1;
  private isClosed = false;

  constructor(options: TransportOptions) {
    this.options = options;
  }

  /** Opens a stream to each voter that has none. Their addresses must be known. */
  connect(ids: readonly number[]): void {
    const { nodeId, peers, clock, random, electionTimeoutMs } = this.options;
    for (const id of ids) {
      if (id === nodeId || this.links.has(id) || this.isClosed) continue;
      const link = new VoterLink({
        addresses: () => this.options.addressesOf(id),
        peers,
        clock,
        random,
        pauseMsMax: Math.max(20, electionTimeoutMs / 2),
        echoMsMax: electionTimeoutMs / 2,
        silenceMsMax: silentTimeoutsMax * electionTimeoutMs,
        hello: () => ({ ...this.options.hello(id), echo: true }),
        onMessage: (message) => this.received(message, message.echo),
        onBroken: () => this.options.onBroken(id),
        onRefused: () => this.options.onRefused(id),
        onUnreachable: (failures, isLasting) => this.logUnreachable(id, failures, isLasting),
        onTimelineEvent: (kind) => this.options.onTimelineEvent({ kind, peer: id }),
      });
      this.links.set(id, link);
    }
  }

  private logUnreachable(id: number, failures: ReadonlyMap<string, string>, isLasting: boolean): void {
    if (!this.options.isNeeded(id)) return;
    const { log } = this.options;
    const fields = { controller: id, errors: Object.fromEntries(failures) };
    const text = `cannot connect to controller ${id} at ${[...failures.keys()].join(" or ")}`;
    const remedy = "If it is running, check the network and its address in controller.quorum.voters";
    if (isLasting) log.warn(fields, `${text}. ${remedy}`);
    else log.info(fields, `${text}. Retrying`);
  }

  /** The address at which this voter responds, or else the one that is being tried. Null for other nodes. */
  addressOf(id: number): PeerAddress | null {
    return this.links.get(id)?.address ?? null;
  }

  isWorking(id: number): boolean {
    return this.links.get(id)?.isWorking ?? false;
  }

  /** Null unless the stream to this voter works. */
  directoryOf(id: number): string | null {
    return this.isWorking(id) ? (this.directoryIds.get(id) ?? null) : null;
  }

  /** True if a stream that this voter has opened had a message within `ms` times its slowdown. */
  hasConnected(id: number, ms: number): boolean {
    const inbound = this.inbound.get(id);
    if (inbound === undefined) return false;
    return this.options.clock.monotonicMs() - inbound.lastMessageMs <= ms * inbound.slowdown;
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

  send(plain: RaftMessage): void {
    const slowdown = Math.round(this.options.slowdown());
    const message = slowdown > 1 ? { ...plain, slowdown } : plain;
    const link = this.links.get(message.toId);
    const inbound = this.inbound.get(message.toId);
    if (link?.isOpen && (link.isWorking || !inbound?.echoes)) link.send(message);
    else inbound?.stream.send(message);
  }

  /** A peer has opened a stream. */
  accept(stream: RaftStream): void {
    const inbound: Inbound = { stream, id: null, echoes: false, lastMessageMs: 0, slowdown: 1 };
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
    for (const [id, link] of this.links) link.check(this.inbound.get(id)?.echoes ?? true);
  }

  close(): void {
    this.isClosed = true;
    for (const link of this.links.values()) link.close();
    for (const { stream } of [...this.inbound.values()]) stream.close();
    this.inbound.clear();
  }

  private receivedOn(inbound: Inbound, message: RaftMessage): void {
    if (inbound.id === null && this.options.intercept(message, inbound.stream)) return;
    if (!this.received(message, message.echo && inbound.id !== null)) {
      // Later messages on this stream would be invalid, too.
      inbound.stream.close();
      return;
    }
    inbound.lastMessageMs = this.options.clock.monotonicMs();
    if (!message.echo) inbound.slowdown = Math.max(1, message.slowdown / this.options.slowdown());
    if (message.echo) inbound.stream.send({ ...this.options.hello(message.fromId), echo: true });
    if (inbound.id === message.fromId) return;
    inbound.echoes = message.echo;
    const older = this.inbound.get(message.fromId);
    inbound.id = message.fromId;
    this.inbound.set(message.fromId, inbound);
    older?.stream.close();
  }

  /** False if the message is invalid. Echoes, and later requests for them, do not go to the core. */
  private received(message: RaftMessage, isEcho = false): boolean {
    if (this.isClosed) return true;
    const why = reasonToReject(message, this.options) ?? this.findDamage(message);
    if (why !== null) {
      const fields = { from: message.fromId, kind: message.kind };
      this.options.log.warn(fields, `ignoring a consensus message: ${why}`);
      return false;
    }
    this.links.get(message.fromId)?.noteMessage();
    if (this.links.has(message.fromId)) this.directoryIds.set(message.fromId, message.fromDirectoryId);
    if (message.kind === "append") this.lastLeaderId = message.fromId;
    if (!isEcho) this.options.onMessage(message);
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
