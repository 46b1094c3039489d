// adapter: mutual TLS for the connections between nodes. Both ends do the handshake here and give grpc-js the
// finished socket, since its own credentials neither reload, nor share a port with plain text, nor say why a
// handshake failed. The other node's principal is checked before a byte of gRPC is exchanged, and cannot
// change afterwards, so no call or stream gets past the check.
import { createServer, type Socket } from "node:net";
import {
  CallCredentials,
  ChannelCredentials,
  type experimental,
  type Server,
  ServerCredentials,
} from "@grpc/grpc-js";
import { limits } from "../../base/limits.ts";
import type { Address } from "../../base/ports/network.ts";
import type { ClientTls, ServerTls } from "../../base/ports/tls.ts";
import { ignoreErrors, remoteOf } from "../../base/real/socket.ts";
import { TlsAcceptor } from "../../base/real/tls/accept.ts";
import { shakeHands } from "../../base/real/tls/connect.ts";

const alpn = "h2";

/** Rejects with an Error whose `code` is EADDRINUSE or similar when it cannot listen. */
export async function listenWithTls(
  grpc: Server,
  { host, port }: Address,
  tls: PeerTls,
): Promise<{ port: number; close(): void }> {
  const server: ServerTls = { ...tls.server, alpn, refusalOf: tls.refusalOf };
  const acceptor = new TlsAcceptor(server, limits.peerHandshakesMax);
  const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
  const inject = (socket: Socket): void => injector.injectConnection(socket);
  const listener = createServer({ noDelay: true, pauseOnConnect: true }, (raw) => {
    const remote = remoteOf(raw);
    acceptor.accept(raw, {
      onSecure: inject,
      onPlain: tls.acceptsPlainText ? inject : undefined,
      onFailure: (reason, isSilent) => void (isSilent || tls.onRefused(remote, reason)),
    });
  });
  await new Promise<void>((resolve, reject) => {
    // Later errors concern single connections, and settle nothing.
    listener.on("error", reject).listen({ host, port }, resolve);
  });
  return {
    port: (listener.address() as { port: number }).port,
    close: () => {
      listener.close();
      acceptor.close();
    },
  };
}

/** The credentials for one node's address. */
export class PeerCredentials extends ChannelCredentials {
  readonly #address: Address;
  readonly #tls: PeerTls;
  readonly #client: ClientTls;

  constructor(address: Address, tls: PeerTls, client: ClientTls) {
    super();
    this.#address = address;
    this.#tls = tls;
    this.#client = client;
  }

  _isSecure(): boolean {
    return true;
  }

  _equals(other: ChannelCredentials): boolean {
    return other === this;
  }

  _createSecureConnector(): experimental.SecureConnector {
    return {
      connect: (socket) => this.#secure(socket),
      waitForReady: async () => {},
      getCallCredentials: () => CallCredentials.createEmpty(),
      destroy: () => {},
    };
  }

  async #secure(socket: Socket): Promise<{ socket: Socket; secure: boolean }> {
    const tls = this.#tls;
    const report = (error: Error): void => tls.onConnectFailure(this.#address, error.message);
    ignoreErrors(socket);
    try {
      const options = { ...this.#address, socket, alpn, timeoutMs: tls.server.handshakeTimeoutMs };
      return await shakeHands(options, this.#client, ({ node, subject, refusalIn }) => {
        node.on("error", (error) => {
          const refusal = refusalIn(error);
          if (refusal !== null) report(refusal);
        });
        const refusal = tls.refusalOf(subject);
        if (refusal !== null) throw new Error(refusal);
        return { socket: node, secure: true };
      });
    } catch (error) {
      // The channel destroys its sockets when this node closes it.
      if (socket.errored?.name !== "AbortError") report(error as Error);
      throw error;
    }
  }
}

/** How a node secures its connections with other nodes. */
export interface PeerTls {
  readonly server: ServerTls;
  /** Null: this node still connects in plain text. */
  readonly client: ClientTls | null;
  readonly acceptsPlainText: boolean;
  /** Why the holder of a verified certificate is not one of the nodes. Null: it is one. */
  readonly refusalOf: (subject: string | null) => string | null;
  onRefused(remote: Address, reason: string): void;
  onConnectFailure(peer: Address, reason: string): void;
}
