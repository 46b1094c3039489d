// adapter: opens the sockets of the load generator, which bypasses the client so that retries and back-off do
// not distort a measurement. Anything that a connection option requires of a socket belongs here.
import { connect, type OnReadOpts, type Socket } from "node:net";
import { readConnection } from "../../client/core.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";

/** Rejects if the connection is refused, or is not established within `connectTimeoutMs`. */
export function openSocket(
  connection: BenchConnection,
  address: string,
  onread?: OnReadOpts,
): Promise<Socket> {
  const { connectTimeoutMs } = readConnection("ottla bench", connection);
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon);
  const port = Number(address.slice(colon + 1));
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, noDelay: true, onread });
    const giveUp = (): void => void socket.destroy(new Error(`not connected after ${connectTimeoutMs} ms`));
    const timer = setTimeout(giveUp, connectTimeoutMs);
    socket.once("error", (error) => {
      clearTimeout(timer);
      reject(new Error(`${address}: ${error.message}`));
    });
    socket.once("connect", () => {
      clearTimeout(timer);
      resolve(socket);
    });
  });
}

export function bootstrapAddresses({ bootstrap }: BenchConnection): string[] {
  return bootstrap.split(",");
}
