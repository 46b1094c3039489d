// A TCP relay that a test puts between a connector and its server, to cause an outage.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/**
 * Forwards connections from a free port on loopback to a server. It can be the contract suite's `outage`.
 *
 * @example
 * await using relay = await Relay.start(5432);
 * const url = `postgres://127.0.0.1:${relay.port}/shop`;
 */
export class Relay implements AsyncDisposable {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #isDown = false;

  private constructor(port: number, host: string) {
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      if (this.#isDown) return void client.resetAndDestroy();
      const server = connect({ port, host, allowHalfOpen: true, noDelay: true });
      this.#forward(client, server);
      this.#forward(server, client);
    });
  }

  static async start(port: number, host = "127.0.0.1"): Promise<Relay> {
    const relay = new Relay(port, host);
    await once(relay.#server.listen(0, "127.0.0.1"), "listening");
    return relay;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  #forward(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.pipe(to);
    from.on("error", () => to.destroy());
    from.on("close", () => this.#sockets.delete(from));
  }

  /** Cuts all connections, and resets new ones until `end` is called. */
  begin(): void {
    this.#isDown = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  end(): void {
    this.#isDown = false;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.begin();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}
