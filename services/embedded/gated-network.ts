// shell: the client network for one life of a broker. While the broker is paused, received bytes wait, as in
// the kernel's buffers. While it is cut off from clients, connections seem to stay open and new ones get no
// response. When the life ends, all connections are closed.
import { limits } from "../../base/limits.ts";
import type { Address, Listener, Network, Socket, SocketEvents } from "../../base/ports/network.ts";
import { type BrokerLife, settled } from "./broker-life.ts";

export function gatedNetwork(inner: Network, gate: SocketGate): Network {
  const { life } = gate;
  return {
    loadTls: (spec) => inner.loadTls(spec),
    connect: (options) => {
      life.check();
      const opened = inner.connect(options);
      return settled(
        life,
        opened.then((socket) => new GatedSocket(socket, gate, null)),
      );
    },
    listen: (options) => {
      life.check();
      const { admit, onHandshakeFailure } = options;
      const opened = inner.listen({
        ...options,
        admit: admit && ((remote) => admission(life, () => admit(remote))),
        onHandshakeFailure: (...failure) => life.deliver(() => onHandshakeFailure?.(...failure)),
        onConnection: (socket) => {
          new GatedSocket(socket, gate, options.onConnection);
        },
      });
      return settled(
        life,
        opened.then((listener) => gatedListener(listener, life)),
      );
    },
  };
}

/** For HTTP requests. Resolves once the broker runs and clients can reach it; never after its life. */
export function whenReachable({ life, cut }: SocketGate): Promise<void> {
  return new Promise((resolve) => {
    if (!cut.isCut) return life.deliver(resolve);
    const stop = cut.onChange(() => {
      if (cut.isCut) return;
      stop();
      life.deliver(resolve);
    });
  });
}

/** Refuses when the life ends before the broker has decided, because nothing else would close the socket. */
function admission(life: BrokerLife, admit: () => Promise<boolean> | boolean): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  const unregister = life.onEnd(() => resolve(false));
  life.deliver(() => void Promise.resolve(admit()).then(resolve, reject));
  return promise.finally(unregister);
}

function gatedListener(inner: Listener, life: BrokerLife): Listener {
  const unregister = life.onEnd(() => inner.close());
  return {
    address: inner.address,
    close: () => {
      unregister();
      return settled(life, inner.close());
    },
  };
}

interface SocketGate {
  readonly life: BrokerLife;
  readonly cut: ClientCut;
}

type Arrival =
  | { kind: "data"; bytes: Uint8Array }
  | { kind: "drain" }
  | { kind: "close"; error: Error | null };

/**
 * A connection with a client. What arrives while the broker is paused waits here, and the real socket then
 * reads no further. What the broker writes while it is cut off from clients is held back. No byte is lost or
 * reordered.
 *
 *     client --> real socket --> arrived --(running, not cut)--> broker
 *     client <-- real socket <--(not cut)-- held <-- broker
 */
class GatedSocket implements Socket {
  readonly remote: Address;
  readonly peerSubject: string | null | undefined;
  readonly #inner: Socket;
  readonly #gate: SocketGate;
  readonly #unregister: (() => void)[];
  readonly #closed = Promise.withResolvers<void>();
  /** Passes the socket to the broker, once, when the broker can take it. */
  #announce: ((socket: Socket) => void) | null;
  #events: SocketEvents | null = null;
  /** The broker has called `pause`. */
  #isPaused = false;
  /** The broker knows that the socket is closed, or needs no more events from it. */
  #isOver = false;
  #isInnerClosed = false;
  #arrived: Arrival[] = [];
  /** "end" or "destroy" can only be the last item. */
  #held: (Uint8Array | "end" | "destroy")[] = [];
  #heldBytes = 0;
  #owesDrain = false;

  /** `onConnection` is called with an accepted socket. */
  constructor(inner: Socket, gate: SocketGate, onConnection: ((socket: Socket) => void) | null) {
    this.remote = inner.remote;
    this.peerSubject = inner.peerSubject;
    this.#inner = inner;
    this.#gate = gate;
    this.#announce = onConnection;
    this.#unregister = [
      gate.life.onEnd(() => this.#endWithLife()),
      gate.life.onFlowChange(() => this.#flow()),
      gate.cut.onChange(() => this.#flow()),
    ];
    inner.start({
      onData: (chunk) => this.#received(chunk),
      onDrain: () => this.#arrive({ kind: "drain" }),
      onClose: (error) => this.#innerClosed(error),
    });
    this.#flow();
  }

  start(events: SocketEvents): void {
    this.#gate.life.check();
    this.#events = events;
    this.#flow();
  }

  write(chunks: readonly Uint8Array[], sent?: () => void): boolean {
    const { life, cut } = this.#gate;
    life.check();
    if (!cut.isCut) return this.#inner.write(chunks, sent);
    const isOver = typeof this.#held.at(-1) === "string";
    for (const chunk of isOver ? [] : chunks) {
      this.#held.push(sent === undefined ? chunk : new Uint8Array(chunk));
      this.#heldBytes += chunk.length;
    }
    sent?.();
    if (isOver) return true;
    if (this.pendingBytes() <= limits.socketHighWaterBytes) return true;
    this.#owesDrain = true;
    return false;
  }

  pendingBytes(): number {
    return this.#inner.pendingBytes() + this.#heldBytes;
  }

  pause(): void {
    this.#isPaused = true;
    this.#flow();
  }

  resume(): void {
    this.#isPaused = false;
    this.#flow();
  }

  end(): void {
    this.#gate.life.check();
    if (typeof this.#held.at(-1) !== "string") this.#held.push("end");
    this.#flow();
  }

  /** The broker sees the end in any case, the client once it can be reached. */
  destroy(): void {
    this.#gate.life.check();
    this.#held = ["destroy"];
    this.#heldBytes = 0;
    this.#arrived = [];
    this.#finish(null);
    this.#flow();
  }

  /** Without waiting data, the chunk is passed on without a copy. */
  #received(chunk: Uint8Array): void {
    const { life, cut } = this.#gate;
    const isDirect = life.runsAtOnce && !cut.isCut && !this.#isPaused && this.#arrived.length === 0;
    const events = this.#events;
    if (isDirect && events !== null && !this.#isOver) life.deliver(() => events.onData(chunk));
    else this.#arrive({ kind: "data", bytes: new Uint8Array(chunk) });
  }

  #arrive(arrival: Arrival): void {
    if (this.#isOver) return;
    this.#arrived.push(arrival);
    this.#flow();
  }

  #innerClosed(error: Error | null): void {
    this.#isInnerClosed = true;
    this.#closed.resolve();
    this.#arrive({ kind: "close", error });
    this.#forgetIfDone();
  }

  /** Passes on the waiting data, if that is possible now. */
  #flow(): void {
    const { life, cut } = this.#gate;
    if (life.isOver) return;
    const isOpen = life.runsAtOnce && !cut.isCut;
    if (!cut.isCut) this.#release();
    if (isOpen && this.#announce !== null) {
      const announce = this.#announce;
      this.#announce = null;
      life.deliver(() => announce(this));
    }
    while (isOpen && this.#canDeliver()) this.#deliver(this.#arrived.shift()!);
    if (this.#isInnerClosed) return;
    if (isOpen && this.#events !== null && !this.#isPaused) this.#inner.resume();
    else this.#inner.pause();
  }

  #canDeliver(): boolean {
    const next = this.#arrived[0];
    if (next === undefined || this.#events === null || this.#isOver) return false;
    return next.kind !== "data" || !this.#isPaused;
  }

  #deliver(arrival: Arrival): void {
    const { life } = this.#gate;
    const events = this.#events!;
    if (arrival.kind === "close") this.#finish(arrival.error);
    else if (arrival.kind === "drain") life.deliver(() => events.onDrain());
    else life.deliver(() => events.onData(arrival.bytes));
  }

  /** Calls the broker's `onClose`, never within a call of the broker. */
  #finish(error: Error | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const { life } = this.#gate;
    const events = this.#events;
    if (events !== null) void Promise.resolve().then(() => life.deliver(() => events.onClose(error)));
    this.#forgetIfDone();
  }

  #release(): void {
    const held = this.#held;
    if (held.length === 0) return;
    this.#held = [];
    this.#heldBytes = 0;
    const chunks = held.filter((item) => typeof item !== "string");
    if (chunks.length > 0) this.#inner.write(chunks);
    if (held.at(-1) === "end") this.#inner.end();
    if (held.at(-1) === "destroy") this.#inner.destroy();
    if (this.#owesDrain && !this.#isOver) this.#arrived.push({ kind: "drain" });
    this.#owesDrain = false;
  }

  #endWithLife(): Promise<void> {
    this.#isOver = true;
    this.#inner.destroy();
    this.#forgetIfDone();
    return this.#closed.promise;
  }

  #forgetIfDone(): void {
    if (this.#isOver && this.#isInnerClosed) for (const unregister of this.#unregister) unregister();
  }
}

/** Whether a broker's machine is cut off from clients. This persists across restarts of the broker. */
export class ClientCut {
  readonly #listeners = new Set<() => void>();
  #isCut = false;

  get isCut(): boolean {
    return this.#isCut;
  }

  set(isCut: boolean): void {
    this.#isCut = isCut;
    for (const listener of [...this.#listeners]) listener();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
