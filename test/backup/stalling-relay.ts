// test: a relay to an HTTP server that swallows chosen requests, so that a test can kill a command at a known
// step.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export interface StallingRelay extends Disposable {
  readonly port: number;
  /** From now on, requests that match never reach the server. */
  stalls: RegExp | null;
  /** How many have matched. */
  stalled: number;
}

export async function startStallingRelay(serverPort: number): Promise<StallingRelay> {
  const sockets = new Set<Socket>();
  const server = createServer((near) => {
    const far = connect(serverPort, "127.0.0.1");
    let isStalled = false;
    near.on("data", (chunk: Buffer) => {
      if (!isStalled && relay.stalls?.test(chunk.toString("latin1"))) {
        isStalled = true;
        relay.stalled++;
      }
      if (!isStalled) far.write(chunk);
    });
    far.pipe(near);
    for (const socket of [near, far]) {
      sockets.add(socket);
      socket.on("error", () => near.destroy());
    }
    near.on("close", () => far.destroy());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const relay: StallingRelay = {
    port: (server.address() as AddressInfo).port,
    stalls: null,
    stalled: 0,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
  return relay;
}
