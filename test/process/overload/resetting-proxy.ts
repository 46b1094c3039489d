// test: a TCP proxy in front of all brokers, which can reset its connections or restart.
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const host = "127.0.0.1";

export class ResettingProxy implements AsyncDisposable {
  /** The broker's port for each port of the proxy. */
  readonly #targets: ReadonlyMap<number, number>;
  readonly #links = new Set<readonly [Socket, Socket]>();
  #servers: Server[] = [];

  constructor(targets: ReadonlyMap<number, number>) {
    this.#targets = targets;
  }

  async start(): Promise<void> {
    this.#servers = [...this.#targets].map(([port, target]) =>
      createServer({ noDelay: true }, (socket) => this.#forward(socket, target)).listen(port, host),
    );
    await Promise.all(this.#servers.map((server) => once(server, "listening")));
  }

  #forward(client: Socket, port: number): void {
    const broker = connect({ host, port, noDelay: true });
    const link = [client, broker] as const;
    this.#links.add(link);
    for (const [from, to] of [link, [broker, client]] as const) {
      from.pipe(to);
      from.on("error", () => to.destroy());
      from.on("close", () => {
        this.#links.delete(link);
        to.destroySoon();
      });
    }
  }

  /** Sends a reset to both ends of the chosen connections, as a firewall does. Returns their number. */
  reset(isChosen: () => boolean): number {
    const chosen = [...this.#links].filter(([, broker]) => !broker.connecting && isChosen());
    for (const socket of chosen.flat()) socket.resetAndDestroy();
    return chosen.length;
  }

  /** To a broker, this looks as if all clients had exited. */
  async restart(downMs: number): Promise<void> {
    await this[Symbol.asyncDispose]();
    await sleep(downMs);
    await this.start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = this.#servers.map((server) => once(server.close(), "close"));
    for (const socket of [...this.#links].flat()) socket.destroy();
    await Promise.all(closed);
  }
}
