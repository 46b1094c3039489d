// adapter: checks and finds free TCP ports, for servers that must know their port before they start.
import { createSocket } from "node:dgram";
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

/**
 * Outgoing connections use ports from here on (ip_local_port_range of Linux), so these can be taken at any
 * time.
 */
const ephemeralFrom = 32_768;

const claimMs = 300_000;

/**
 * A broker's ports look free while it starts or restarts. So whoever picks them binds the UDP port of the
 * same number for a while. False if another caller has done so.
 */
function claim(port: number): Promise<boolean> {
  const socket = createSocket("udp4").unref();
  return new Promise((resolve) => {
    socket.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code !== "EADDRINUSE"));
    socket.bind({ address: "127.0.0.1", port, exclusive: true }, () => resolve(true));
    setTimeout(() => socket.close(), claimMs).unref();
  });
}

/** Claims a block of ten free ports for each broker, and returns the first port. */
export async function freeFirstPort(host: string, brokers: number): Promise<number> {
  for (let attempt = 0; attempt < 200; attempt++) {
    const first = 20_000 + 10 * Math.floor(Math.random() * 1_270);
    if (first + 10 * brokers > ephemeralFrom) continue;
    const wanted = Array.from({ length: 10 * brokers }, (_, i) => first + i);
    const blocks = wanted.filter((port) => port % 10 === 0);
    // The claim comes first, because checking a port briefly takes it from a server that is about to bind it.
    if (!(await Promise.all(blocks.map(claim))).every(Boolean)) continue;
    if ((await portsInUse(host, wanted)).length === 0) return first;
  }
  throw new Error(`no ${10 * brokers} free ports found between 20000 and ${ephemeralFrom} on ${host}`);
}
