// test: client connections over real sockets lose and reorder no byte, whatever pauses and cuts there are.

import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, it } from "vitest";
import type { Listener, Socket } from "../../base/ports/network.ts";
import { realClock } from "../../base/real/clock.ts";
import { realNetwork } from "../../base/real/network.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { until } from "../../test/support/until.ts";
import { BrokerLife } from "./broker-life.ts";
import { ClientCut, gatedNetwork } from "./gated-network.ts";

const host = "127.0.0.1";
const killed = { kind: "killed", reason: "it was killed" } as const;
const clients: Socket[] = [];
let life: BrokerLife;
let cut: ClientCut;

async function serve(onConnection: (socket: Socket) => void): Promise<Listener> {
  life = new BrokerLife({ name: "broker-1", clock: realClock(), onHalt: () => {} });
  cut = new ClientCut();
  return gatedNetwork(realNetwork(), { life, cut }).listen({ host, port: 0, onConnection });
}

async function connect(port: number): Promise<{ socket: Socket; received: Buffer[]; closed: Promise<void> }> {
  const socket = await realNetwork().connect({ host, port, timeoutMs: 1_000 });
  clients.push(socket);
  const received: Buffer[] = [];
  const { promise: closed, resolve } = Promise.withResolvers<void>();
  socket.start({
    onData: (chunk) => void received.push(Buffer.from(chunk)),
    onDrain: () => {},
    onClose: () => resolve(),
  });
  return { socket, received, closed };
}

afterEach(async () => {
  for (const socket of clients.splice(0)) socket.destroy();
  await life.end(killed);
});

it("passes on every byte in order through random pauses, cuts and back-pressure", async () => {
  const { address } = await serve((socket) => {
    let isFull = false;
    socket.start({
      onData: (chunk) => {
        isFull = !socket.write([new Uint8Array(chunk)]);
        if (isFull) socket.pause();
      },
      onDrain: () => socket.resume(),
      onClose: () => {},
    });
  });
  const random = createVirtualWorld({ seed: 7 }).random;
  const client = await connect(address.port);
  const sent: Buffer[] = [];
  let sentBytes = 0;
  const receivedBytes = (): number => client.received.reduce((sum, chunk) => sum + chunk.length, 0);
  for (let step = 0; step < 400; step++) {
    const bytes = Buffer.alloc(random.below(40_000), step);
    sent.push(bytes);
    sentBytes += bytes.length;
    client.socket.write([bytes]);
    const what = random.below(6);
    if (what === 0) life.pause();
    if (what === 1) cut.set(true);
    if (what === 2) life.resume();
    if (what === 3) cut.set(false);
    if (step % 7 === 0) await sleep(1);
    else await nextTurn();
  }
  life.resume();
  cut.set(false);
  await until("all bytes have arrived", () => receivedBytes() >= sentBytes);
  expect(receivedBytes()).toBe(sentBytes);
  expect(Buffer.compare(Buffer.concat(client.received), Buffer.concat(sent))).toBe(0);
});

it("accepts connections from a pause after it, and resets all at the end of the life", async () => {
  const accepted: Socket[] = [];
  const { address } = await serve((socket) => {
    accepted.push(socket);
    socket.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} });
  });
  life.pause();
  const early = await connect(address.port);
  await sleep(10);
  expect(accepted).toHaveLength(0);
  life.resume();
  await until("the connection is accepted", () => accepted.length > 0);
  expect(accepted).toHaveLength(1);
  life.pause();
  const never = await connect(address.port);
  await sleep(10);
  await life.end(killed);
  await Promise.all([early.closed, never.closed]);
  expect(accepted).toHaveLength(1);
  await expect(connect(address.port)).rejects.toThrow();
});

it("closes a connection for the broker at once, and for the client once it can be reached", async () => {
  const ends: (Error | null)[] = [];
  const accepted: Socket[] = [];
  const { address } = await serve((socket) => {
    accepted.push(socket);
    socket.start({ onData: () => {}, onDrain: () => {}, onClose: (error) => void ends.push(error) });
  });
  const client = await connect(address.port);
  await until("the connection is accepted", () => accepted.length > 0);
  cut.set(true);
  accepted[0]!.write([Buffer.from("held")]);
  accepted[0]!.end();
  await sleep(10);
  expect(client.received).toEqual([]);
  cut.set(false);
  await client.closed;
  expect(Buffer.concat(client.received).toString()).toBe("held");
  const second = await connect(address.port);
  await until("the second connection is accepted", () => accepted.length > 1);
  cut.set(true);
  const before = ends.length;
  accepted[1]!.destroy();
  await nextTurn();
  expect(ends.slice(before)).toEqual([null]);
  let isOver = false;
  void second.closed.then(() => (isOver = true));
  await sleep(10);
  expect(isOver).toBe(false);
  cut.set(false);
  await second.closed;
});

it("keeps a copy of data that waits while clients are cut off", async () => {
  const accepted = Promise.withResolvers<Socket>();
  const { address } = await serve((socket) => {
    socket.start({ onData: () => {}, onDrain: () => {}, onClose: () => {} });
    accepted.resolve(socket);
  });
  const client = await connect(address.port);
  const socket = await accepted.promise;
  cut.set(true);
  const buffer = Buffer.from("held");
  socket.write([buffer], () => void buffer.fill("x"));
  expect(buffer.toString()).toBe("xxxx");
  cut.set(false);
  await until("the held bytes have arrived", () => client.received.length > 0);
  expect(Buffer.concat(client.received).toString()).toBe("held");
});

it.each(["paused", "still deciding"])("closes a connection whose broker ends while %s", async (state) => {
  life = new BrokerLife({ name: "broker-1", clock: realClock(), onHalt: () => {} });
  const real = realNetwork();
  const arrived = Promise.withResolvers<void>();
  const listen: typeof real.listen = (options) =>
    real.listen({
      ...options,
      admit: (remote) => {
        arrived.resolve();
        return options.admit!(remote);
      },
    });
  const network = gatedNetwork({ ...real, listen }, { life, cut: new ClientCut() });
  const admit = (): Promise<boolean> => new Promise(() => {});
  const { address } = await network.listen({ host, port: 0, admit, onConnection: () => {} });
  if (state === "paused") life.pause();
  const client = await connect(address.port);
  await arrived.promise;
  await life.end(killed);
  await client.closed;
});
