// adapter: decides when the requests of all HTTP servers begin. Node reports every request that has arrived
// in one turn of the event loop: those of all connections, and a thousand that one connection has pipelined.
// Handled at once, they would hold the thread for seconds, and their responses would fill the heap.
import type { IncomingMessage, ServerResponse } from "node:http";
import { monotonicMs, setImmediate } from "../timers.ts";

const sliceMs = 20;
/** About what Node keeps for a request, besides its headers. */
const requestBytes = 2 * 1024;
const pipelinedBytesMax = 8 * 1024 * 1024;

let sliceStartMs: number | null = null;
let pipelinedBytes = 0;

/** False if HTTP has had its share of this turn of the event loop. */
function hasTime(): boolean {
  if (sliceStartMs !== null) return monotonicMs() - sliceStartMs < sliceMs;
  sliceStartMs = monotonicMs();
  setImmediate(() => {
    sliceStartMs = null;
  });
  return true;
}

/** To be awaited before a piece of work. */
export async function httpTurn(): Promise<void> {
  while (!hasTime()) await new Promise((resolve) => setImmediate(resolve));
}

/**
 * Waits until the earlier responses on the request's connection are sent. False if the connection has closed,
 * or was closed because too many requests are waiting like this.
 */
export async function earlierResponsesSent(
  request: IncomingMessage,
  response: ServerResponse,
): Promise<boolean> {
  if (response.socket !== null) return true;
  const { rawHeaders, url = "", socket } = request;
  const bytes = rawHeaders.reduce((sum, { length }) => sum + length + 32, requestBytes + url.length);
  if (pipelinedBytes + bytes > pipelinedBytesMax) socket.destroy();
  if (socket.destroyed) return false;
  pipelinedBytes += bytes;
  await new Promise((resolve) => {
    response.once("socket", resolve);
    request.once("close", resolve);
  });
  pipelinedBytes -= bytes;
  return !socket.destroyed;
}
