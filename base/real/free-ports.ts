// adapter: checks and finds free TCP ports, for servers that must know their port before they start.
import { createServer } from "node:net";

/**
 * Below the range that the system uses for outgoing connections, one of which could take the port before its
 * server has started, and below the range of development clusters.
 */
const range = { first: 10_000, size: 10_000 };
const attemptsMax = 200;
const handedOut = new Set<number>();

export function isPortFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(true)));
  });
}

/** Returns those of `ports` that cannot be bound. */
export async function portsInUse(host: string, ports: readonly number[]): Promise<number[]> {
  const isFree = await Promise.all(ports.map((port) => isPortFree(host, port)));
  return ports.filter((_, index) => !isFree[index]);
}

/** Returns a port that is free now and that no earlier call in this process has returned. */
export async function freePort(host = "127.0.0.1"): Promise<number> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const port = range.first + Math.floor(Math.random() * range.size);
    if (handedOut.has(port)) continue;
    handedOut.add(port);
    if (await isPortFree(host, port)) return port;
  }
  throw new Error(`found no free port from ${range.first} to ${range.first + range.size - 1} on ${host}`);
}
