// shell: finds the brokers that this one cannot connect to, although the controller hears from them. The
// broker reports them in its heartbeats, and the controller moves their leaderships.
//
// A working pull stream is proof enough, so a healthy cluster is not probed. A broker is probed when it is
// unfenced, when its stream falls silent and when a call to it fails, and from then on until it responds,
// whether it leads or not.
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import { Pace } from "../../cluster/machine/pace.ts";
import type { BrokerImage, MetadataImage } from "../../cluster/metadata/image.ts";
import { pullHeartbeatMs } from "../../cluster/replication/pull-pacing.ts";
import { unaryMethods } from "../../proto/peer/codec.ts";
import type {
  PeerAddress,
  PeerCaller,
  PeerStream,
  PullData,
  PullPositions,
} from "../../proto/peer/peer-api.ts";
import type { NodeProblem } from "../problems/node-problem.ts";

const tickMs = 250;
/** A leader sends something at least once a heartbeat interval, and checks that twice as often. */
const silenceMs = 1.75 * pullHeartbeatMs;
/** One probe may fail because either process was busy. */
const failuresMin = 2;
const reprobeMs = 1_000;
const warnEveryMs = 60_000;
const problemsMax = 3;

interface PeerReachabilityOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly nodeId: number;
  /** Null while it may be out of date. */
  image(): MetadataImage | null;
  /** Without one, nobody is fenced, so the image does not say which brokers are running. */
  hasController(): boolean;
  /** Replication has its own connection, which can fail although probes succeed. */
  cannotPullFrom(nodeId: number): boolean;
  /** Makes a new connection. Resolves with the error, or with null if the broker responded. */
  probe(address: PeerAddress): Promise<string | null>;
  onChange(): void;
}

/** One registration of another broker, while it is unfenced. */
interface Peer {
  readonly epoch: number;
  readonly address: PeerAddress;
  /** Until then, DNS may still return an earlier address, or none. */
  readonly settledAtMs: number;
  /** Null if no probe is needed. */
  probeAtMs: number | null;
  /** A probe is in flight, and nothing has been heard since it began. */
  probe: object | null;
  failures: number;
  warnAtMs: number;
}

function textOf({ address: { nodeId, host, port }, settledAtMs }: Peer, nowMs: number): string {
  const remedy =
    nowMs < settledAtMs
      ? "Wait a minute: after a start, DNS can take that long to return the new address"
      : "Check the network, and set that broker's ottla.peer.advertised.listener to an address that the " +
        "others can reach";
  return `cannot connect to broker ${nodeId} at ${host}:${port}, which is running. ${remedy}`;
}

export class PeerReachability {
  readonly #options: PeerReachabilityOptions;
  readonly #peers = new Map<number, Peer>();
  readonly #watched = new WeakMap<PeerCaller, PeerCaller>();
  readonly #pace = new Pace(tickMs);
  readonly #realClock: Clock;
  #timer: Timer;

  constructor(options: PeerReachabilityOptions) {
    this.#options = { ...options, clock: this.#pace.over(options.clock) };
    this.#realClock = options.clock;
    this.#timer = options.clock.after(tickMs, () => this.#tick());
  }

  get unreachableIds(): number[] {
    return [...this.#peers].filter(([, { failures }]) => failures >= failuresMin).map(([id]) => id);
  }

  problems(): NodeProblem[] {
    const { clock, hasController, cannotPullFrom } = this.#options;
    if (!hasController()) return [];
    return [...this.#peers]
      .filter(([id, { failures }]) => failures >= failuresMin || cannotPullFrom(id))
      .slice(0, problemsMax)
      .map(([, peer]) => ({ kind: "peer-unreachable", text: `it ${textOf(peer, clock.monotonicMs())}` }));
  }

  /** Returns a caller whose pull streams and failed calls count as evidence. */
  watch(nodeId: number, caller: PeerCaller): PeerCaller {
    // A broker that copies nothing from this peer has only its calls to go by.
    const onFailure = (error: unknown): never => {
      const peer = this.#peers.get(nodeId);
      if (peer !== undefined) peer.probeAtMs ??= this.#options.clock.monotonicMs() + reprobeMs;
      throw error;
    };
    const watched = this.#watched.get(caller) ?? {
      ...caller,
      ...unaryMethods((name, request, options) => caller[name](request as never, options).catch(onFailure)),
      openPull: () => this.#watchPull(nodeId, caller.openPull()),
    };
    this.#watched.set(caller, watched);
    return watched;
  }

  stop(): void {
    this.#timer.cancel();
    this.#peers.clear();
  }

  #watchPull(
    nodeId: number,
    stream: PeerStream<PullPositions, PullData>,
  ): PeerStream<PullPositions, PullData> {
    const { clock } = this.#options;
    const opened = this.#peers.get(nodeId);
    if (opened !== undefined) opened.probeAtMs ??= clock.monotonicMs() + silenceMs;
    return {
      send: (message) => stream.send(message),
      close: () => stream.close(),
      start: (events) =>
        stream.start({
          onClose: (error) => events.onClose(error),
          onMessage: (data) => {
            const peer = this.#peers.get(nodeId);
            if (peer !== undefined) this.#markReachable(nodeId, peer, clock.monotonicMs() + silenceMs);
            events.onMessage(data);
          },
        }),
    };
  }

  #tick(): void {
    const { clock, nodeId, image } = this.#options;
    this.#pace.tick(this.#realClock.monotonicMs());
    this.#timer = clock.after(tickMs, () => this.#tick());
    const nowMs = clock.monotonicMs();
    const brokers = image()?.brokers ?? new Map<number, BrokerImage>();
    for (const [id, { epoch }] of this.#peers) {
      const broker = brokers.get(id);
      if (broker?.epoch !== epoch || broker.fenced) this.#peers.delete(id);
    }
    for (const { id, epoch, fenced, peerHost: host, peerPort: port } of brokers.values()) {
      if (fenced || id === nodeId || this.#peers.has(id)) continue;
      const address = { nodeId: id, host, port };
      this.#peers.set(id, {
        epoch,
        address,
        settledAtMs: nowMs + limits.staleAddressMsMax,
        probeAtMs: nowMs + silenceMs,
        probe: null,
        failures: 0,
        warnAtMs: 0,
      });
    }
    for (const [id, peer] of this.#peers)
      if (peer.probe === null && peer.probeAtMs !== null && nowMs >= peer.probeAtMs)
        void this.#probe(id, peer);
  }

  async #probe(id: number, peer: Peer): Promise<void> {
    const { clock, log, onChange } = this.#options;
    const probe = {};
    peer.probe = probe;
    const error = await this.#options.probe(peer.address);
    if (peer.probe !== probe || this.#peers.get(id) !== peer) return;
    if (error === null) {
      this.#markReachable(id, peer, null);
      return;
    }
    const nowMs = clock.monotonicMs();
    peer.probe = null;
    const wasReachable = peer.failures < failuresMin;
    // A probe times out in real time.
    peer.failures += 1 / this.#pace.slowdown;
    if (peer.failures < failuresMin) return;
    peer.probeAtMs = nowMs + reprobeMs;
    if (wasReachable) onChange();
    if (nowMs < peer.warnAtMs || !this.#options.hasController()) return;
    peer.warnAtMs = nowMs + warnEveryMs;
    log[nowMs < peer.settledAtMs ? "info" : "warn"]({ broker: id, error }, textOf(peer, nowMs));
  }

  #markReachable(id: number, peer: Peer, probeAtMs: number | null): void {
    if (peer.failures >= failuresMin)
      this.#options.log.info({ broker: id }, `broker ${id} is reachable again`);
    peer.probeAtMs = probeAtMs;
    peer.probe = null;
    peer.failures = 0;
  }
}
