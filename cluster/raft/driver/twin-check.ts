// shell: notices a second process with this node's id, as after settings or a disk were copied. The other
// nodes talk to only one of the two, so the second hears of no leader, and takes over when the first stops.
//
// A node that has not heard of a leader since its start therefore calls the addresses of its own id. Caller
// and callee tell each other which process they are. Older releases refuse the call.
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { Uuid } from "../../../base/uuid.ts";
import type { PeerAddress, PeerCaller, Peers, RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { RaftStream } from "./voter-link.ts";

const checkEveryMs = 5_000;
const forgetAfterMs = 3 * checkEveryMs;

interface TwinCheckOptions {
  readonly processId: Uuid;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
  /** Where other nodes look for this one. */
  addresses(): readonly PeerAddress[];
  /** From this node to itself. */
  hello(): RaftMessage;
}

export class TwinCheck {
  readonly #options: TwinCheckOptions;
  #callers: PeerCaller[] = [];
  #timer: Timer;
  #seen: { readonly text: string; readonly atMs: number } | null = null;

  constructor(options: TwinCheckOptions) {
    this.#options = options;
    this.#timer = options.clock.after(checkEveryMs, () => this.#call());
  }

  /** Null unless a second process was noticed a moment ago. */
  get problem(): string | null {
    const isRecent =
      this.#seen !== null && this.#options.clock.monotonicMs() - this.#seen.atMs < forgetAfterMs;
    return isRecent ? this.#seen!.text : null;
  }

  /** Answers the first message on a stream if it is such a call. Returns false for any other message. */
  answer(message: RaftMessage, stream: RaftStream): boolean {
    if (!this.#isOwnHello(message)) return false;
    this.#note(message, "has started, and takes this node's place if it stops");
    stream.send(this.#hello());
    return true;
  }

  /** Makes no more calls, but still answers them. */
  stop(): void {
    this.#timer.cancel();
    for (const caller of this.#callers.splice(0)) caller.close();
  }

  #call(): void {
    const { clock, peers, addresses } = this.#options;
    this.stop();
    this.#timer = clock.after(checkEveryMs, () => this.#call());
    for (const [text, address] of new Map(addresses().map((one) => [`${one.host}:${one.port}`, one]))) {
      const caller = peers.connect(address);
      this.#callers.push(caller);
      const stream = caller.openRaft();
      stream.start({
        onMessage: (message) => {
          if (this.#isOwnHello(message)) this.#note(message, `is running at ${text}`);
        },
        onClose: () => {},
      });
      stream.send(this.#hello());
    }
  }

  /** A copied disk has the same directory id, so this field holds the id of the process instead. */
  #hello(): RaftMessage {
    return { ...this.#options.hello(), fromDirectoryId: this.#options.processId, echo: true };
  }

  #isOwnHello({ kind, echo, clusterId, fromId, toId }: RaftMessage): boolean {
    if (kind !== "hello" || !echo || fromId !== toId) return false;
    const own = this.#options.hello();
    return fromId === own.fromId && clusterId === own.clusterId;
  }

  #note({ fromId, fromDirectoryId }: RaftMessage, state: string): void {
    const { processId, clock, log } = this.#options;
    if (fromDirectoryId === processId) return;
    const text = `a second process with node.id ${fromId} ${state}. Stop one of them, or change its id`;
    if (this.problem === null) log.error({}, text);
    this.#seen = { text, atMs: clock.monotonicMs() };
  }
}
