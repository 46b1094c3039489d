// test: the noisy team of main.ts: 200 connections to one broker, which ignore throttle times. It prints a
// line once all are connected, and then the bytes received in each second, until it is killed.
import { once } from "node:events";
import type { Socket } from "node:net";
import { apis } from "../../../proto/kafka/apis.ts";
import { encodeRequest } from "../../../proto/kafka/frames.ts";
import { openSocket, type WireConfig } from "../../../tools/operations/canary/wire.ts";
import { produceRequest } from "../../broker/broker-fixture.ts";

export interface Noise {
  readonly connection: WireConfig;
  readonly act: keyof typeof acts;
  /** The size of the batches that it writes, or of those in the topic that it reads. */
  readonly bytes: number;
}

const connections = 200;
const { connection, act, bytes }: Noise = JSON.parse(process.argv[2]!);
const head = { correlationId: 1, clientId: "noisy" };
const written = produceRequest(-1, "x".repeat(bytes), "noisy");
const produce = encodeRequest({ ...head, api: apis.Produce, version: 9, body: written });
// These are the Java client's limits.
const partitions = Array.from({ length: 20 }, (_, partition) => ({ partition, partitionMaxBytes: 2 ** 20 }));
const wanted = {
  maxWaitMs: 500,
  minBytes: 1,
  maxBytes: 50 * 2 ** 20,
  topics: [{ topic: "backlog", partitions }],
};
const fetch = encodeRequest({ ...head, api: apis.Fetch, version: 11, body: wanted });

let receivedBytes = 0;

/** Sends the request whenever fewer than `inFlight` wait for their response. */
function repeat(socket: Socket, request: Uint8Array, inFlight: number): void {
  let length: number[] = [];
  let left = 0;
  socket.on("data", (chunk: Buffer) => {
    receivedBytes += chunk.length;
    for (let at = 0; at < chunk.length; ) {
      if (left === 0) {
        if (length.push(chunk[at++]!) === 4) [left, length] = [Buffer.from(length).readInt32BE(), []];
        continue;
      }
      const skipped = Math.min(left, chunk.length - at);
      at += skipped;
      left -= skipped;
      if (left === 0) socket.write(request);
    }
  });
  for (let n = 0; n < inFlight; n++) socket.write(request);
}

const acts = {
  idle: (socket: Socket) => socket.resume(),
  write: (socket: Socket) => repeat(socket, produce, 5),
  read: (socket: Socket) => repeat(socket, fetch, 1),
  freezeWriting: (socket: Socket) => socket.write(produce.subarray(0, -1_000)),
  // The kernel's buffers swallow the first few responses.
  freezeReading: (socket: Socket) => socket.pause().write(Buffer.concat(new Array(20).fill(fetch))),
};

/** A connection that the broker closes is replaced, as by a restarted program. */
async function keepUp(socket: Socket): Promise<void> {
  for (;;) {
    acts[act](socket.on("error", () => {}));
    await once(socket, "close").catch(() => {});
    socket = await openSocket(connection, connection.bootstrap);
  }
}

const sockets: Socket[] = [];
while (sockets.length < connections) sockets.push(await openSocket(connection, connection.bootstrap));
console.log("connected");
setInterval(() => {
  console.log(receivedBytes);
  receivedBytes = 0;
}, 1_000);
await Promise.all(sockets.map(keepUp));
