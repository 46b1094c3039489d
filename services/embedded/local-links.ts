// shell: the network between embedded brokers. Its links deliver whole messages, in order, in a later turn. A
// broker can be isolated: its links then seem to stay open, until the other end has waited too long.
//
//     send --> inbox of the other end --(not isolated, other end started)--> its life --> onMessage
import { assert } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Link, LinkEvents, Links } from "../../base/ports/links.ts";
import type { BrokerLife } from "./broker-life.ts";

/** A link closes when its messages have waited for this long, as with gRPC's keepalive. */
const stallMs = 4_000;

interface Listening {
  readonly life: BrokerLife;
  readonly onLink: (link: Link) => void;
}

export class LocalNetwork {
  readonly #clock: Clock;
  readonly #listening = new Map<string, Listening>();
  readonly #cutOff = new Set<string>();
  readonly #links = new Set<Connection>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the network for one life of a machine. */
  linksOf(life: BrokerLife): Links {
    life.onFlowChange(() => this.#updateLinks());
    return {
      listen: (service, onLink) => {
        life.check();
        const key = `${life.name}/${service}`;
        const entry: Listening = { life, onLink };
        this.#listening.set(key, entry);
        const stop = (): void => {
          if (this.#listening.get(key) === entry) this.#listening.delete(key);
        };
        life.onEnd(stop);
        return stop;
      },
      open: (to, service, { timeoutMs }) => {
        life.check();
        const connection = new Connection({
          clock: this.#clock,
          isCut: () => this.#cutOff.has(life.name) || this.#cutOff.has(to),
          listening: () => this.#listening.get(`${to}/${service}`) ?? null,
          forget: (one) => this.#links.delete(one),
        });
        this.#links.add(connection);
        return connection.open({ life, to, timeoutMs });
      },
    };
  }

  /** Isolates a machine from all others, or ends that. */
  setCutOff(name: string, isCutOff: boolean): void {
    if (isCutOff) this.#cutOff.add(name);
    else this.#cutOff.delete(name);
    this.#updateLinks();
  }

  isCutOff(name: string): boolean {
    return this.#cutOff.has(name);
  }

  #updateLinks(): void {
    for (const link of [...this.#links]) link.update();
  }
}

interface ConnectionContext {
  readonly clock: Clock;
  isCut(): boolean;
  listening(): Listening | null;
  forget(connection: Connection): void;
}

class Connection {
  readonly context: ConnectionContext;
  /** Null until the other machine has accepted. */
  #server: LinkEnd | null = null;
  #client: LinkEnd | null = null;
  #openTimer: Timer | null = null;

  constructor(context: ConnectionContext) {
    this.context = context;
  }

  open(options: { life: BrokerLife; to: string; timeoutMs: number }): Link {
    const { life, to, timeoutMs } = options;
    const { clock } = this.context;
    const client = new LinkEnd({ connection: this, life, remote: to });
    const server = new LinkEnd({ connection: this, life: null, remote: life.name });
    client.join(server);
    this.#client = client;
    this.#openTimer = clock.after(timeoutMs, () => this.#fail(`no answer within ${timeoutMs} ms`));
    clock.endOfTurn(() => this.update());
    return client;
  }

  /** Called when waiting messages may be deliverable. */
  update(): void {
    if (this.#openTimer !== null) this.#tryAccept();
    this.#client?.flow();
    this.#server?.flow();
  }

  #tryAccept(): void {
    const client = this.#client!;
    const listening = this.context.listening();
    if (this.context.isCut()) return;
    if (listening === null) {
      this.#fail("nothing is listening there");
      return;
    }
    if (!listening.life.runsAtOnce) return;
    this.#cancelOpenTimer();
    const server = client.other!;
    this.#server = server;
    server.accepted(listening.life);
    listening.life.deliver(() => listening.onLink(server));
  }

  #fail(why: string): void {
    this.#cancelOpenTimer();
    const client = this.#client!;
    client.close(new Error(`connect to ${client.remote}: ${why}`));
  }

  #cancelOpenTimer(): void {
    this.#openTimer?.cancel();
    this.#openTimer = null;
  }

  /** Once both ends are closed, the connection is forgotten. */
  onEndClosed(): void {
    const { context } = this;
    if (!this.#client!.isClosed) return;
    this.#cancelOpenTimer();
    if (this.#server === null) this.#client!.other!.close(null);
    if (this.#server === null || this.#server.isClosed) context.forget(this);
  }
}

type Arrival = { kind: "message"; bytes: Uint8Array } | { kind: "finish" } | { kind: "reset"; error: Error };

class LinkEnd implements Link {
  readonly remote: string;
  readonly #connection: Connection;
  #life: BrokerLife | null;
  #events: LinkEvents | null = null;
  #other: LinkEnd | null = null;
  #inbox: Arrival[] = [];
  #inboxBytes = 0;
  #isFlowScheduled = false;
  #stall: Timer | null = null;
  #hasFinished = false;
  #stopWatchingLife: () => void = () => {};
  isClosed = false;

  constructor(options: { connection: Connection; life: BrokerLife | null; remote: string }) {
    this.remote = options.remote;
    this.#connection = options.connection;
    this.#life = options.life;
    this.#watchLife();
  }

  get other(): LinkEnd | null {
    return this.#other;
  }

  join(other: LinkEnd): void {
    this.#other = other;
    other.#other = this;
  }

  accepted(life: BrokerLife): void {
    this.#life = life;
    this.#watchLife();
  }

  start(events: LinkEvents): void {
    assert(this.#events === null, "a link should be started once");
    this.#events = events;
    this.#scheduleFlow();
  }

  send(message: Uint8Array): boolean {
    this.#life?.check();
    if (this.isClosed || this.#hasFinished) return true;
    const other = this.#other!;
    other.#arrive({ kind: "message", bytes: message });
    if (other.#inboxBytes <= limits.peerStreamQueuedBytesMax) return true;
    const text = `${other.#inboxBytes} bytes are queued on a link to ${this.remote} and not taken`;
    this.#reset(new Error(text));
    return false;
  }

  end(): void {
    this.#life?.check();
    if (this.isClosed || this.#hasFinished) return;
    this.#hasFinished = true;
    this.#other!.#arrive({ kind: "finish" });
  }

  destroy(): void {
    this.#life?.check();
    if (!this.isClosed) this.#reset(null);
  }

  /** Closes this end only; `onClose` is called in a later turn. */
  close(error: Error | null): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#inbox = [];
    this.#inboxBytes = 0;
    this.#stall?.cancel();
    this.#stopWatchingLife();
    const life = this.#life;
    const events = this.#events;
    if (life !== null && events !== null && !life.isOver) {
      this.#connection.context.clock.endOfTurn(() => life.deliver(() => events.onClose(error)));
    }
    this.#connection.onEndClosed();
  }

  flow(): void {
    this.#isFlowScheduled = false;
    const life = this.#life;
    while (this.#inbox.length > 0 && !this.isClosed) {
      if (life === null || this.#events === null || !life.runsAtOnce || this.#connection.context.isCut()) {
        this.#startStallTimer();
        return;
      }
      this.#stall?.cancel();
      this.#stall = null;
      this.#take(this.#inbox.shift()!, life, this.#events);
    }
  }

  #take(arrival: Arrival, life: BrokerLife, events: LinkEvents): void {
    if (arrival.kind === "message") {
      this.#inboxBytes -= countedBytes(arrival.bytes);
      life.deliver(() => {
        if (!this.isClosed) events.onMessage(arrival.bytes);
      });
      return;
    }
    if (arrival.kind === "finish" && !this.#hasFinished) {
      this.#hasFinished = true;
      this.#other!.#arrive({ kind: "finish" });
    }
    this.close(arrival.kind === "reset" ? arrival.error : null);
  }

  #arrive(arrival: Arrival): void {
    if (this.isClosed) return;
    this.#inbox.push(arrival);
    if (arrival.kind === "message") this.#inboxBytes += countedBytes(arrival.bytes);
    this.#scheduleFlow();
  }

  #scheduleFlow(): void {
    if (this.#isFlowScheduled || this.#inbox.length === 0) return;
    this.#isFlowScheduled = true;
    this.#connection.context.clock.endOfTurn(() => this.flow());
  }

  /** Messages that cannot be delivered for too long close the link, the sender's end first. */
  #startStallTimer(): void {
    if (this.#inbox.at(-1)?.kind === "reset") return;
    this.#stall ??= this.#connection.context.clock.after(stallMs, () => {
      this.#stall = null;
      const error = new Error(`nothing that was sent was taken for ${stallMs} ms`);
      this.#other!.close(error);
      if (this.#life === null) this.close(error);
      else this.#arrive({ kind: "reset", error });
    });
  }

  #reset(error: Error | null): void {
    this.#other!.#arrive({ kind: "reset", error: new Error("the other end closed the link") });
    this.close(error);
  }

  /** When the broker's life ends, the machine resets its links. */
  #watchLife(): void {
    if (this.#life === null) return;
    this.#stopWatchingLife = this.#life.onEnd(() => {
      if (!this.isClosed) this.#reset(null);
    });
  }
}

function countedBytes({ length }: Uint8Array): number {
  return Math.min(length, limits.peerMessageBytesMax);
}
