// A TCP proxy on loopback that delays both directions, like netem but without privileges. Node's timers are
// too coarse for a millisecond, so it sleeps in short blocking steps; its thread must have little else to do.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { median } from "../measure/row.ts";

const host = "127.0.0.1";
const anyPort = { host, port: 0 };
/** Bytes that arrive during a step are noticed up to this much later. Shorter steps cost more CPU time. */
const stepMs = 0.35;
/** A sleep overshoots by about this much. */
const slackMs = 0.1;
const neverNotified = new Int32Array(new SharedArrayBuffer(4));

export class DelayProxy implements Disposable {
  /** Totals of what has been forwarded. */
  readonly forwarded = { bytes: 0, chunks: 0, heldMs: 0 };
  readonly #delayMs: number;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  /** In order of arrival; null closes the connection. */
  readonly #queue: { arrivedMs: number; from: Socket; to: Socket; bytes: Buffer | null }[] = [];

  constructor(delayMs: number) {
    this.#delayMs = delayMs;
  }

  /** Listens at `address`, and resolves with its port. Connections lead to the port `target`. */
  forward(target: number, address = anyPort): Promise<number> {
    return this.#listen(address, (incoming) => {
      const outgoing = connect({ host, port: target, noDelay: true });
      this.#relay(incoming, outgoing);
      this.#relay(outgoing, incoming);
    });
  }

  /** Measures what the proxy adds to a round trip, with an echo server. */
  async addedRoundTripMs(): Promise<number> {
    const echo = await this.#listen(anyPort, (socket) => socket.on("error", () => {}).pipe(socket));
    return (await roundTripMs(await this.forward(echo))) - (await roundTripMs(echo));
  }

  async #listen(address: typeof anyPort, onConnection: (socket: Socket) => void): Promise<number> {
    const server = createServer({ noDelay: true }, onConnection).listen(address);
    this.#servers.push(server);
    await once(server, "listening");
    return (server.address() as AddressInfo).port;
  }

  #relay(from: Socket, to: Socket): void {
    const hold = (bytes: Buffer | null): void => {
      if (this.#queue.push({ arrivedMs: performance.now(), from, to, bytes }) === 1) setImmediate(this.#step);
    };
    this.#sockets.add(from);
    from.on("data", hold).on("error", () => {});
    from.on("close", () => {
      this.#sockets.delete(from);
      hold(null);
    });
    to.on("drain", () => from.resume());
  }

  #untilDueMs(): number {
    return this.#queue[0]!.arrivedMs + this.#delayMs - slackMs - performance.now();
  }

  readonly #step = (): void => {
    const waitMs = Math.min(stepMs, this.#untilDueMs());
    if (waitMs > 0) Atomics.wait(neverNotified, 0, 0, waitMs);
    while (this.#queue.length > 0 && this.#untilDueMs() <= 0) {
      const { arrivedMs, from, to, bytes } = this.#queue.shift()!;
      if (bytes === null) {
        to.destroySoon();
        continue;
      }
      this.forwarded.bytes += bytes.length;
      this.forwarded.chunks += 1;
      this.forwarded.heldMs += performance.now() - arrivedMs;
      if (!to.write(bytes)) from.pause();
    }
    if (this.#queue.length > 0) setImmediate(this.#step);
  };

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}

async function roundTripMs(port: number): Promise<number> {
  const socket = connect({ host, port, noDelay: true });
  const times: number[] = [];
  while (times.length < 100) {
    const sentMs = performance.now();
    socket.write("?");
    await once(socket, "data");
    times.push(performance.now() - sentMs);
  }
  socket.destroy();
  return median(times);
}
