// adapter: a gRPC channel to another node, with a connect timeout and new DNS lookups. On its own, grpc-js
// dials the address that it resolved last until the kernel gives up, waits forever for the HTTP/2 handshake,
// and leaves such sockets open when the channel is closed.
//
// The name is resolved again while an attempt is in progress. A new address is therefore dialled within about
// a second, although the timeout is long enough for slow links.
import { setMaxListeners } from "node:events";
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  connectivityState,
  experimental,
} from "@grpc/grpc-js";

const { IDLE, READY } = connectivityState;
const scheme = "ottla-peer";
/** The channel option through which a resolver finds its channel. */
const attachOption = "ottla.attach_resolver";
/** The timeout is counted in ticks, so a stall of this process counts as one tick. */
const tickMs = 250;

type Attach = (listener: experimental.ResolverListener) => experimental.Resolver;

class PeerResolver implements experimental.Resolver {
  readonly #dns: experimental.Resolver;

  constructor(_: experimental.GrpcUri, listener: experimental.ResolverListener, options: ChannelOptions) {
    this.#dns = (options[attachOption] as Attach)(listener);
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.#dns.updateResolution();
  }

  destroy(): void {
    this.#dns.destroy();
  }
}

experimental.registerResolver(scheme, PeerResolver);

interface PeerChannelOptions {
  /** host:port */
  readonly target: string;
  readonly credentials: ChannelCredentials;
  readonly grpc: ChannelOptions;
  /** Covers TCP, TLS and HTTP/2. The system's resolver has its own timeout. */
  readonly connectTimeoutMs: number;
}

/** Connects with the first call, and closes itself if it stays without a connection for too long. */
export class PeerChannel {
  readonly client: Client;
  isClosed = false;
  /** Set if the channel has closed itself. Its calls then fail without naming the reason. */
  failure: Error | null = null;
  readonly #options: PeerChannelOptions;
  readonly #sockets = new AbortController();
  #dns: experimental.Resolver | null = null;
  #hasAddress = false;
  #timer: NodeJS.Timeout | null = null;
  #waitedMs = 0;

  constructor(options: PeerChannelOptions) {
    this.#options = options;
    const { target, credentials, grpc } = options;
    // A name can have any number of addresses.
    setMaxListeners(0, this.#sockets.signal);
    const attach: Attach = (listener) => this.#createResolver(listener);
    this.client = new Client(`${scheme}:${target}`, credentials, { ...grpc, [attachOption]: attach });
    this.#watch();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    const isConnected = this.#state === READY;
    this.#stopWaiting();
    this.client.close();
    // A working connection first delivers what has been written. A socket may be about to open in this turn,
    // and Node would leave it open if its signal were aborted already.
    if (!isConnected) setImmediate(() => this.#sockets.abort());
  }

  get #state(): connectivityState {
    return this.client.getChannel().getConnectivityState(false);
  }

  /** grpc-js passes an address to `net.connect` unchanged, so a signal in it can destroy the socket. */
  #createResolver(listener: experimental.ResolverListener): experimental.Resolver {
    const { signal } = this.#sockets;
    const withSignal: experimental.ResolverListener = (found, ...rest) => {
      // The resolver delivers an IP address even after it was destroyed, which would revive the channel.
      if (this.isClosed) return true;
      if (!found.ok) return listener(found, ...rest);
      this.#hasAddress = true;
      const value = found.value.map(({ addresses }) => ({
        addresses: addresses.map((address) => ({ ...address, signal })),
      }));
      return listener({ ok: true, value }, ...rest);
    };
    const { target, grpc } = this.#options;
    this.#dns = experimental.createResolver({ scheme: "dns", path: target }, withSignal, grpc);
    return this.#dns;
  }

  #watch(): void {
    if (this.isClosed) return;
    const state = this.#state;
    if (state === READY || state === IDLE) this.#stopWaiting();
    else if (this.#timer === null) {
      this.#timer = setInterval(() => this.#tick(), tickMs).unref();
      if (this.#hasAddress) this.#dns?.updateResolution();
    }
    // The callback runs in the middle of the channel's change of state.
    const onChange = (): void => queueMicrotask(() => this.#watch());
    this.client.getChannel().watchConnectivityState(state, Number.POSITIVE_INFINITY, onChange);
  }

  #tick(): void {
    const { target, connectTimeoutMs } = this.#options;
    this.#dns?.updateResolution();
    if (this.#hasAddress) this.#waitedMs += tickMs;
    if (this.#waitedMs < connectTimeoutMs) return;
    this.failure = new Error(`connect to ${target}: no answer within ${connectTimeoutMs} ms`);
    this.close();
  }

  #stopWaiting(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    this.#waitedMs = 0;
  }
}
