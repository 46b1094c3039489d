// test: a server for commands that must fail before they connect. Without it, they would look for a cluster
// at the default address, where a real one may be running.
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { vi } from "vitest";

export interface UnusedServer extends AsyncDisposable {
  /** How many connections it has accepted. */
  connections(): number;
}

/** Points KAFKA_BOOTSTRAP at the server until it is disposed. */
export async function unusedServer(): Promise<UnusedServer> {
  let count = 0;
  const server = createServer((socket) => {
    count++;
    socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  vi.stubEnv("KAFKA_BOOTSTRAP", `127.0.0.1:${(server.address() as AddressInfo).port}`);
  return {
    connections: () => count,
    async [Symbol.asyncDispose]() {
      vi.unstubAllEnvs();
      await server[Symbol.asyncDispose]();
    },
  };
}
