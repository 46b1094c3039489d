// shell: calls and streams between nodes without gRPC, for the simulation and for embedded clusters. They use
// ordered links, and encode and decode every message.
//
// As with gRPC, a call whose connection breaks rejects, and the caller cannot know whether it was carried
// out. A failed invariant in a handler stops the process.
import { InvariantError } from "../../base/assert.ts";
import type { Env } from "../../base/ports/env.ts";
import type { Link, Links } from "../../base/ports/links.ts";
import {
  type CallName,
  callCodecs,
  callNames,
  type MessageCodec,
  peerCodecs,
  unaryMethods,
} from "../../proto/peer/codec.ts";
import type { PeerApi, PeerStream, Peers } from "../../proto/peer/peer-api.ts";

/** Called with each message when it is sent. */
export type PeerTap = (message: { from: string; to: string; service: string; value: unknown }) => void;

const connectTimeoutMs = 1_000;

const streams = {
  session: { up: peerCodecs.SessionBeat, down: peerCodecs.SessionAnswer },
  raft: { up: peerCodecs.RaftMessage, down: peerCodecs.RaftMessage },
  pull: { up: peerCodecs.PullPositions, down: peerCodecs.PullData },
  calls: { up: peerCodecs.CallRequests, down: peerCodecs.CallResponses },
} as const;

interface LinkWiring {
  readonly links: Links;
  readonly env: Pick<Env, "clock" | "host" | "log">;
  /** The name of this machine. */
  readonly name: string;
  readonly tap?: PeerTap;
}

/** Returns the peers as one process reaches them. Addresses are names of machines; ports are ignored. */
export function peersOver(wiring: LinkWiring): Peers {
  return {
    connect: ({ host }) => {
      const caller = new LinkCaller(wiring, host);
      const { session, raft, pull, calls } = streams;
      return {
        ...unaryMethods((name, request, options) => caller.call(name, request, options)),
        openSession: () => caller.open("session", session.up, session.down),
        openRaft: () => caller.open("raft", raft.up, raft.down),
        openPull: () => caller.open("pull", pull.up, pull.down),
        openCalls: () => caller.open("calls", calls.up, calls.down),
        close: () => caller.close(),
      };
    },
  };
}

class LinkCaller {
  readonly #wiring: LinkWiring;
  readonly #to: string;
  readonly #active = new Set<() => void>();

  constructor(wiring: LinkWiring, to: string) {
    this.#wiring = wiring;
    this.#to = to;
  }

  close(): void {
    for (const end of [...this.#active]) end();
  }

  open<Out, In>(service: string, out: MessageCodec<Out>, into: MessageCodec<In>): PeerStream<Out, In> {
    const { links, name, tap } = this.#wiring;
    const to = this.#to;
    const link = links.open(to, service, { timeoutMs: connectTimeoutMs });
    const stream = new LinkStream<Out, In>(link, {
      out,
      into,
      sent: (value) => tap?.({ from: name, to, service, value }),
      onOver: () => void this.#active.delete(breakOff),
      overwrites: tap !== undefined && service === "pull",
    });
    const breakOff = (): void => stream.breakOff(new Error(`the connection to ${to} was closed here`));
    this.#active.add(breakOff);
    return stream;
  }

  call<Req, Res>(name: CallName, request: Req, { timeoutMs }: { timeoutMs: number }): Promise<Res> {
    const { links, env, tap, name: from } = this.#wiring;
    const to = this.#to;
    const codecs = callCodecs[name] as unknown as { request: MessageCodec<Req>; response: MessageCodec<Res> };
    return new Promise((resolve, reject) => {
      const link = links.open(to, name, { timeoutMs: Math.min(timeoutMs, connectTimeoutMs) });
      const finish = (settle: () => void): void => {
        if (!this.#active.delete(cancel)) return;
        timer.cancel();
        link.destroy();
        settle();
      };
      const fail = (why: string): void => finish(() => reject(new Error(`${name} to ${to}: ${why}`)));
      const cancel = (): void => fail("cancelled");
      const timer = env.clock.after(timeoutMs, () => fail(`no answer within ${timeoutMs} ms`));
      this.#active.add(cancel);
      link.start({
        onMessage: (bytes) => finish(() => resolve(codecs.response.decode(bytes))),
        onClose: (error) => fail(error?.message ?? "closed"),
      });
      tap?.({ from, to, service: name, value: request });
      link.send(codecs.request.encode(request));
    });
  }
}

interface LinkStreamOptions<Out, In> {
  readonly out: MessageCodec<Out>;
  readonly into: MessageCodec<In>;
  sent(value: Out): void;
  onOver(): void;
  /**
   * Overwrites each message after `onMessage`. A pull stream over gRPC reuses its buffers, so the simulation
   * must notice a follower that keeps one.
   */
  readonly overwrites?: boolean;
}

class LinkStream<Out, In> implements PeerStream<Out, In> {
  readonly #link: Link;
  readonly #options: LinkStreamOptions<Out, In>;
  #onClose: ((error: Error | null) => void) | null = null;
  #isOver = false;

  constructor(link: Link, options: LinkStreamOptions<Out, In>) {
    this.#link = link;
    this.#options = options;
  }

  start(events: { onMessage(message: In): void; onClose(error: Error | null): void }): void {
    this.#onClose = (error) => events.onClose(error);
    this.#link.start({
      onMessage: (bytes) => {
        if (!this.#isOver) events.onMessage(this.#options.into.decode(bytes));
        if (this.#options.overwrites === true) bytes.fill(0xdb);
      },
      onClose: (error) => this.#over(error),
    });
  }

  send(message: Out): void {
    if (this.#isOver) return;
    this.#options.sent(message);
    this.#link.send(this.#options.out.encode(message));
  }

  close(): void {
    this.#link.end();
  }

  breakOff(error: Error): void {
    this.#link.destroy();
    this.#over(error);
  }

  #over(error: Error | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#options.onOver();
    this.#onClose?.(error);
  }
}

/** Accepts calls and streams from other nodes. */
export function servePeers(api: PeerApi, wiring: LinkWiring): void {
  const { links, name, tap } = wiring;
  const serve = <Out, In>(
    service: string,
    codecs: { out: MessageCodec<Out>; into: MessageCodec<In> },
    accept: (stream: PeerStream<Out, In>) => void,
  ): void => {
    links.listen(service, (link) => {
      const sent = (value: Out): void => tap?.({ from: name, to: link.remote, service, value });
      accept(new LinkStream(link, { ...codecs, sent, onOver: () => {} }));
    });
  };
  const { session, raft, pull } = streams;
  serve("session", { out: session.down, into: session.up }, (stream) => api.session(stream));
  serve("raft", { out: raft.down, into: raft.up }, (stream) => api.raft(stream));
  serve("pull", { out: pull.down, into: pull.up }, (stream) => api.pull(stream));
  serve("calls", { out: streams.calls.down, into: streams.calls.up }, (stream) => api.calls(stream));
  for (const call of callNames) {
    links.listen(call, (link) => serveCall(call, link, { ...wiring, api }));
  }
}

function serveCall(call: CallName, link: Link, wiring: LinkWiring & { api: PeerApi }): void {
  const { api, env, name, tap } = wiring;
  const codecs = callCodecs[call] as unknown as {
    request: MessageCodec<object>;
    response: MessageCodec<object>;
  };
  const run = (api[call] as (request: object) => Promise<object>).bind(api);
  const failed = (error: unknown): void => {
    if (error instanceof InvariantError) env.host.halt(`${call}: ${error.message}`);
    env.log.warn({ method: call, error: String(error) }, "a call from a peer failed");
    link.destroy();
  };
  link.start({
    onMessage: (bytes) => {
      const respond = (response: object): void => {
        tap?.({ from: name, to: link.remote, service: call, value: response });
        link.send(codecs.response.encode(response));
        link.end();
      };
      try {
        run(codecs.request.decode(bytes)).then(respond, failed);
      } catch (error) {
        failed(error);
      }
    },
    onClose: () => {},
  });
}
