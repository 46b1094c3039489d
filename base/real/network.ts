// adapter: TCP connections through node:net. They all receive into one shared buffer: allocating one for each
// read costs more than all other work for a small request.
import { createServer, Socket as NodeSocket, type OnReadOpts, connect as tcpConnect } from "node:net";
import { limits } from "../limits.ts";
import type { Address, ConnectOptions, Listener, ListenOptions, Network, Socket } from "../ports/network.ts";
import { clearTimeout, setImmediate, setTimeout } from "../timers.ts";
import { SlicedWriter } from "./sliced-writer.ts";
import { ignoreErrors, PlainSocket, RealSocket, remoteOf, streamedSocket } from "./socket.ts";
import { TlsAcceptor } from "./tls/accept.ts";
import { connectTls } from "./tls/connect.ts";
import { loadTlsSource } from "./tls/source.ts";

/** Room for several requests, or for a batch of usual size. */
const receiveSlabBytes = 256 * 1024;

/** On Windows a pending read owns its buffer, so sockets cannot share one. */
const sharesSlab = process.platform !== "win32";
let sharedSlab: Buffer | null = null;

function receiveSlab(): Buffer {
  if (!sharesSlab) return Buffer.allocUnsafeSlow(receiveSlabBytes);
  sharedSlab ??= Buffer.allocUnsafeSlow(receiveSlabBytes);
  return sharedSlab;
}

export function realNetwork(): Network {
  return { listen, connect, loadTls: loadTlsSource };
}

async function listen(options: ListenOptions): Promise<Listener> {
  const acceptor = options.tls === undefined ? null : new TlsAcceptor(options.tls);
  const server = createServer({
    noDelay: true,
    pauseOnConnect: true,
    highWaterMark: limits.socketHighWaterBytes,
  });
  const serve = (node: NodeSocket, remote: Address): void => {
    if (!server.listening || node.destroyed) {
      node.destroy();
      options.onHandshakeFailure?.(remote, "the connection was closed before it was served", true);
    } else if (acceptor === null) {
      options.onConnection(acceptedSocket(node, remote, receiveSlab()));
    } else {
      acceptor.accept(node, {
        onSecure: (secure, subject) =>
          options.onConnection(streamedSocket(secure, remote, subject, new SlicedWriter(secure))),
        onFailure: (reason, isSilent) => options.onHandshakeFailure?.(remote, reason, isSilent),
      });
    }
  };
  const close = (): Promise<void> => {
    acceptor?.close();
    return stopListening(server);
  };
  // Without `maxConnections`, since Node would drop connections silently. The caller limits them.
  server.on("connection", (node) => {
    const remote = remoteOf(node);
    const proceed = (isAdmitted: boolean): void => void (isAdmitted ? serve(node, remote) : node.destroy());
    const admission = options.admit?.(remote) ?? true;
    if (typeof admission === "boolean") return proceed(admission);
    ignoreErrors(node);
    admission.then(proceed, () => proceed(false));
  });
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host: options.host, port: options.port }, () => {
      server.off("error", reject);
      // Later errors concern single connections (no free descriptors). The server keeps accepting.
      server.on("error", () => {});
      const bound = server.address();
      const port = typeof bound === "object" && bound !== null ? bound.port : options.port;
      resolve({ address: { host: options.host, port }, close });
    });
  });
}

/** Node's callback waits for the end of all connections. The port is free one turn after the call. */
function stopListening(server: ReturnType<typeof createServer>): Promise<void> {
  return new Promise((resolve) => {
    server.close();
    setImmediate(resolve);
  });
}

function connect(options: ConnectOptions): Promise<Socket> {
  if (options.tls !== undefined) return connectTls(options, options.tls);
  const { host, port, timeoutMs } = options;
  return new Promise((resolve, reject) => {
    const opening = openPlainSocket({ host, port });
    const { node } = opening;
    const timer = setTimeout(() => {
      const text = `connect to ${host}:${port}: no answer within ${timeoutMs} ms`;
      node.destroy(Object.assign(new Error(text), { code: "ETIMEDOUT" }));
    }, timeoutMs);
    const stopWaiting = (): void => {
      clearTimeout(timer);
      node.off("error", fail);
      node.off("connect", succeed);
    };
    const fail = (error: Error): void => {
      stopWaiting();
      ignoreErrors(node);
      reject(error);
    };
    const succeed = (): void => {
      stopWaiting();
      resolve(opening.opened(remoteOf(node)));
    };
    node.once("error", fail);
    node.once("connect", succeed);
  });
}

export interface OpeningSocket {
  readonly node: NodeSocket;
  /** To be called once `node` has connected. */
  readonly opened: (remote: Address) => Socket;
}

/** Starts to connect. The caller handles errors and the timeout. */
export function openPlainSocket({ host, port }: Address): OpeningSocket {
  const opening = openingSocket(receiveSlab(), (onread) =>
    tcpConnect({ host, port, noDelay: true, onread, highWaterMark: limits.socketHighWaterBytes } as never),
  );
  opening.node.pause();
  return opening;
}

/** `node` is a paused socket that was just accepted. It receives into `slab` if Node allows it. */
function acceptedSocket(node: NodeSocket, remote: Address, slab: Buffer): Socket {
  let pooled: RealSocket | null = null;
  const callback = (length: number): boolean => {
    pooled?.deliver(slab.subarray(0, length));
    return true;
  };
  const taken = takeOver(node, { buffer: slab, callback });
  if (taken !== null) {
    pooled = new PlainSocket(taken, remote);
    return pooled;
  }
  return streamedSocket(node, remote);
}

/** `open` must return a new socket that receives with `onread`. */
function openingSocket(slab: Buffer, open: (onread: OnReadOpts) => NodeSocket): OpeningSocket {
  let socket: RealSocket | null = null;
  const callback = (length: number): boolean => {
    socket?.deliver(slab.subarray(0, length));
    // False would stop reading. `pause` does that.
    return true;
  };
  const node = open({ buffer: slab, callback });
  return {
    node,
    opened: (remote) => {
      socket = new RealSocket(node, remote);
      return socket;
    },
  };
}

interface Handle {
  useUserBuffer(buffer: Buffer): void;
}

/** Undocumented fields of Node's sockets. */
interface Insides {
  _handle: Handle | null;
  /** The server that counts its connections. */
  _server: unknown;
  server: unknown;
}

/**
 * Makes an accepted socket receive into a buffer of ours. Node supports `onread` for sockets that connect,
 * and for sockets created around a handle, but not for those of a server. So this takes the handle out of
 * `node`, which must be unused, and creates a socket around it. Returns null when the undocumented fields are
 * not as expected: then `node` works as it is.
 */
export function takeOver(node: NodeSocket, onread: OnReadOpts): NodeSocket | null {
  const insides = node as unknown as Insides;
  const { _handle: handle, _server: server } = insides;
  if (typeof handle?.useUserBuffer !== "function" || server === undefined) return null;
  const options = { handle, onread, pauseOnCreate: true, highWaterMark: limits.socketHighWaterBytes };
  insides._handle = null;
  insides._server = null;
  const taken = new NodeSocket(options as unknown as ConstructorParameters<typeof NodeSocket>[0]);
  const takenInsides = taken as unknown as Insides;
  takenInsides._server = server;
  takenInsides.server = insides.server;
  taken.setNoDelay(true);
  node.destroy();
  return taken;
}
