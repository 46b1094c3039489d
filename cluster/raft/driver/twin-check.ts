// shell: notices a second process with this node's id, as after settings or a disk were copied. The other
// nodes talk to only one of the two, so the second hears of no leader, and takes over when the first stops.
//
// A node that has not heard of a leader since its start therefore calls the addresses of its own id. Caller
// and callee tell each other which process they are. Older releases refuse the call. A restored voter asks at
// its recorded address before it trusts those of the others, where its original cluster may still run.
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import type { Log } from "../../../base/ports/log.ts";
import type { Uuid } from "../../../base/uuid.ts";
import type { PeerAddress, PeerCaller, Peers, RaftMessage } from "../../../proto/peer/peer-api.ts";
import type { Voter } from "../core/events.ts";
import type { RaftStream } from "./voter-link.ts";

const checkEveryMs = 5_000;
const forgetAfterMs = 3 * checkEveryMs;
const originalMsMax = 2_000;

type Listed = Pick<Voter, "id" | "host" | "port">;

const textOf = ({ host, port }: Omit<Listed, "id">): string => `${host}:${port}`;

/** The recorded address of this voter, if the settings move some voters and say nothing about others. */
export function originalAddressOf(
  nodeId: number,
  configured: readonly Listed[],
  recorded: readonly Listed[],
): PeerAddress | null {
  const settings = new Map(configured.map((one) => [one.id, textOf(one)]));
  const hasMoved = recorded.some((one) => settings.has(one.id) && settings.get(one.id) !== textOf(one));
  const hasUnlisted = recorded.some(({ id }) => id !== nodeId && !settings.has(id));
  const own = recorded.find(({ id }) => id === nodeId);
  return hasMoved && hasUnlisted && own !== undefined ? { nodeId, host: own.host, port: own.port } : null;
}

interface TwinCheckOptions {
  readonly processId: Uuid;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly log: Log;
  /** Where other nodes look for this one. */
  addresses(): readonly PeerAddress[];
  /** From this node to itself. */
  hello(): RaftMessage;
  readonly originalAddress: PeerAddress | null;
  /** `mayBeCopy` has become false. */
  onNoOriginal(): void;
}

export class TwinCheck {
  /** While this is true, the node must connect only to configured addresses. */
  mayBeCopy: boolean;
  readonly #options: TwinCheckOptions;
  readonly #stopProbing: (() => void) | null;
  #copyProblem: string | null = null;
  #callers: PeerCaller[] = [];
  #timer: Timer;
  #seen: { readonly text: string; readonly atMs: number } | null = null;

  constructor(options: TwinCheckOptions) {
    this.#options = options;
    this.#timer = options.clock.after(checkEveryMs, () => this.#call());
    this.mayBeCopy = options.originalAddress !== null;
    this.#stopProbing = options.originalAddress && this.#findOriginal(options.originalAddress);
  }

  /** Null unless a second process was noticed a moment ago. */
  get problem(): string | null {
    const isRecent =
      this.#seen !== null && this.#options.clock.monotonicMs() - this.#seen.atMs < forgetAfterMs;
    return this.#copyProblem ?? (isRecent ? this.#seen!.text : null);
  }

  /** Responds to the first message on a stream if it is such a call. Returns false for any other message. */
  respond(message: RaftMessage, stream: RaftStream): boolean {
    if (!this.#isOwnHello(message)) return false;
    this.#note(message, "has started, and takes this node's place if it stops");
    stream.send(this.#hello());
    return true;
  }

  /** Makes no more calls, but still responds to them. */
  stop(): void {
    this.#timer.cancel();
    for (const caller of this.#callers.splice(0)) caller.close();
  }

  close(): void {
    this.stop();
    this.#stopProbing?.();
  }

  #call(): void {
    const { clock, addresses } = this.#options;
    this.stop();
    this.#timer = clock.after(checkEveryMs, () => this.#call());
    for (const address of new Map(addresses().map((one) => [textOf(one), one])).values())
      this.#callers.push(
        this.#sendHello(address, (reply) => reply && this.#note(reply, `is running at ${textOf(address)}`)),
      );
  }

  #findOriginal(address: PeerAddress): () => void {
    const { clock, log, processId, onNoOriginal } = this.#options;
    let isOver = false;
    const end = (): void => {
      isOver = true;
      timer.cancel();
      caller.close();
    };
    const decide = (reply: RaftMessage | null): void => {
      if (isOver) return;
      end();
      if (reply === null || reply.fromDirectoryId === processId) {
        this.mayBeCopy = false;
        onNoOriginal();
        return;
      }
      this.#copyProblem =
        `it is a copy of the node that runs at ${textOf(address)}, and stays away from that cluster. List ` +
        "every voter with its new address in controller.quorum.voters, and restart it";
      log.error({}, this.#copyProblem);
    };
    const timer = clock.after(originalMsMax, () => decide(null));
    const caller = this.#sendHello(address, (reply) => clock.after(0, () => decide(reply)));
    return end;
  }

  /** `onReply` gets null when the stream closes. */
  #sendHello(address: PeerAddress, onReply: (reply: RaftMessage | null) => void): PeerCaller {
    const caller = this.#options.peers.connect(address);
    const stream = caller.openRaft();
    stream.start({
      onMessage: (message) => {
        if (this.#isOwnHello(message)) onReply(message);
      },
      onClose: () => onReply(null),
    });
    stream.send(this.#hello());
    return caller;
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
