// shell: the stream that a Raft node opens to a voter, and opens again whenever it breaks.
//
// The voter replies on a stream of its own, so its replies say nothing about this one. This node therefore
// asks for an echo: with the first hello, and regularly while it sends. A voter may be known under several
// addresses, of which some are out of date. After a stream on which nothing arrived, the next one is tried.
import { Backoff } from "../../../base/backoff.ts";
import { limits } from "../../../base/limits.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Random } from "../../../base/ports/random.ts";
import { isRefusal } from "../../../proto/errors.ts";
import type {
  PeerAddress,
  PeerCaller,
  PeerStream,
  Peers,
  RaftMessage,
} from "../../../proto/peer/peer-api.ts";

export type RaftStream = PeerStream<RaftMessage, RaftMessage>;

/** Longer than an ordinary restart of a voter. */
const warnAfterMs = 5_000;
const warnEveryMs = 60_000;

interface VoterLinkOptions {
  /** At least one, the most likely first. */
  addresses(): readonly PeerAddress[];
  readonly peers: Peers;
  readonly clock: Clock;
  readonly random: Random;
  /** The maximum delay between attempts. */
  readonly pauseMsMax: number;
  /** A stream that stays silent for this long is reopened. */
  readonly silenceMsMax: number;
  /** A stream whose echo takes longer does not count as working. */
  readonly echoMsMax: number;
  /** Asks for an echo. It is the first message on each stream. */
  hello(): RaftMessage;
  /** Returns false if the message is invalid. */
  onMessage(message: RaftMessage): boolean;
  /** The stream broke, and messages in flight may be lost. */
  onBroken(): void;
  /** The first refused connection after a stream that lasted. Called before `onBroken`. */
  onRefused(): void;
  /**
   * No stream has worked for a while. `failures`: the last error at each address, by host:port. `isLasting`:
   * a restart and stale DNS no longer explain it.
   */
  onUnreachable(failures: ReadonlyMap<string, string>, isLasting: boolean): void;
  onTimelineEvent(kind: "peer-heard" | "peer-connection-lost"): void;
}

const textOf = ({ host, port }: PeerAddress): string => `${host}:${port}`;

export class VoterLink {
  isGone = false;
  /** Of the current stream, or of the next one. */
  address: PeerAddress;
  private readonly options: VoterLinkOptions;
  private readonly backoff: Backoff;
  private readonly failures = new Map<string, string>();
  private caller: PeerCaller | null = null;
  private stream: RaftStream | null = null;
  private openedMs = 0;
  /** When the last message arrived on the current stream; null if none has. */
  private receivedMs: number | null = null;
  /** When an echo was requested; null if a message has arrived on the stream since. */
  private echoRequestedMs: number | null = null;
  /** The voter has sent an echo on the current stream. Older releases send none. */
  private echoes = false;
  private warnAtMs = 0;
  private workedMs = 0;
  private timer: Timer | null = null;
  private awaitingReplySinceMs: number | null = null;
  private lastMessageMs = Number.NEGATIVE_INFINITY;
  private isHeard = false;
  private isLost = false;
  /** A wrong address or a firewall refuses every attempt, so only one refusal counts per lasting stream. */
  private trustsRefusal = false;
  private isClosed = false;

  constructor(options: VoterLinkOptions) {
    this.options = options;
    const { pauseMsMax } = options;
    this.backoff = new Backoff({ baseMs: Math.min(20, pauseMsMax), maxMs: pauseMsMax }, options.random);
    this.address = options.addresses()[0]!;
    this.worked();
    this.open();
  }

  /** True if there is no stream, or no message has arrived since the last one was closed. */
  get isDisconnected(): boolean {
    return this.stream === null || this.isLost;
  }

  /** Infinite before the first message. */
  get silentMs(): number {
    return this.options.clock.monotonicMs() - this.lastMessageMs;
  }

  get isOpen(): boolean {
    return this.stream !== null;
  }

  get isWorking(): boolean {
    if (this.receivedMs === null) return false;
    return (
      this.echoRequestedMs === null ||
      this.options.clock.monotonicMs() - this.echoRequestedMs <= this.options.echoMsMax
    );
  }

  send(message: RaftMessage): void {
    if (this.stream === null) return;
    const { clock, echoMsMax, hello } = this.options;
    const nowMs = clock.monotonicMs();
    this.awaitingReplySinceMs ??= nowMs;
    this.stream.send(message);
    if (!this.echoes || this.echoRequestedMs !== null || nowMs - this.receivedMs! < echoMsMax / 2) return;
    this.echoRequestedMs = nowMs;
    this.stream?.send(hello());
  }

  /** A message came from this voter, on any stream. */
  noteMessage(): void {
    this.awaitingReplySinceMs = null;
    this.lastMessageMs = this.options.clock.monotonicMs();
    this.isLost = false;
    this.isGone = false;
    if (this.isHeard || this.stream === null) return;
    this.isHeard = true;
    this.options.onTimelineEvent("peer-heard");
  }

  /**
   * Replaces a silent stream, because the other machine may have failed without closing it. Must be called
   * once per tick. `expectsEcho` is false for a voter of a release that sends none.
   */
  check(expectsEcho: boolean): void {
    const { clock, silenceMsMax } = this.options;
    const since = (expectsEcho ? this.echoRequestedMs : null) ?? this.awaitingReplySinceMs;
    if (this.stream === null || since === null || clock.monotonicMs() - since < silenceMsMax) return;
    this.broken(this.stream, { isClosedByPeer: false, error: null });
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.drop();
  }

  private open(): void {
    const { peers, clock, hello, onMessage } = this.options;
    this.timer = null;
    this.openedMs = clock.monotonicMs();
    this.echoRequestedMs = this.openedMs;
    this.awaitingReplySinceMs = null;
    this.caller = peers.connect(this.address);
    const stream = this.caller.openRaft();
    this.stream = stream;
    stream.start({
      onMessage: (message) => {
        if (this.stream !== stream || !onMessage(message)) return;
        this.receivedMs = clock.monotonicMs();
        this.echoRequestedMs = null;
        this.echoes ||= message.echo;
      },
      onClose: (error) => this.broken(stream, { isClosedByPeer: true, error }),
    });
    if (this.stream === stream) stream.send(hello());
  }

  /** `isClosedByPeer` is false if the stream was dropped for being silent. */
  private broken(stream: RaftStream, how: { isClosedByPeer: boolean; error: Error | null }): void {
    if (this.stream !== stream || this.isClosed) return;
    const { clock, pauseMsMax, onBroken, onRefused, onTimelineEvent } = this.options;
    const { isClosedByPeer, error } = how;
    const isRefused = isRefusal(error);
    const hasLasted = clock.monotonicMs() - this.openedMs > 2 * pauseMsMax;
    if (this.receivedMs !== null) this.worked();
    else this.failed(error?.message ?? (isClosedByPeer ? "it closed the stream" : "it does not answer"));
    this.drop();
    if (isClosedByPeer) this.isLost = true;
    if (isClosedByPeer && this.isHeard) {
      this.isHeard = false;
      onTimelineEvent("peer-connection-lost");
    }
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

  private worked(): void {
    this.failures.clear();
    this.workedMs = this.options.clock.monotonicMs();
    this.warnAtMs = this.workedMs + warnAfterMs;
  }

  /** Notes why the current address did not work, and moves on to the next one. */
  private failed(reason: string): void {
    const { clock, addresses, onUnreachable } = this.options;
    const current = textOf(this.address);
    const known = new Map(addresses().map((address) => [textOf(address), address]));
    const texts = [...known.keys()];
    this.address = known.get(texts[(texts.indexOf(current) + 1) % texts.length]!) ?? this.address;
    for (const text of this.failures.keys()) if (!known.has(text)) this.failures.delete(text);
    this.failures.set(current, reason);
    if (clock.monotonicMs() < this.warnAtMs || this.failures.size < known.size) return;
    this.warnAtMs = clock.monotonicMs() + warnEveryMs;
    onUnreachable(this.failures, clock.monotonicMs() - this.workedMs >= limits.staleAddressMsMax);
  }

  private drop(): void {
    const { stream, caller } = this;
    this.stream = null;
    this.caller = null;
    this.receivedMs = null;
    this.echoes = false;
    stream?.close();
    caller?.close();
  }
}
