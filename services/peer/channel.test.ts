// test: connecting to a node that is silent or slow, or whose name leads to a new address.
import { promises as dns } from "node:dns";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect, it, onTestFinished, vi } from "vitest";
import type { PeerApi, PeerCaller } from "../../proto/peer/peer-api.ts";
import { skipWhen } from "../../test/parts/missing.ts";
import { silentLog } from "../../test/support/silent-log.ts";
import { until } from "../../test/support/until.ts";
import { grpcPeers } from "./caller.ts";
import { startPeerServer } from "./server.ts";

const never = 3_600_000;
const host = "127.0.0.1";
const twoAddresses = skipWhen(process.platform === "linux" ? null : "a second loopback address");

async function node(at: string, port = 0): ReturnType<typeof startPeerServer> {
  const api = { leaderEpochs: async () => ({ leaderEpochs: [] }) } as unknown as PeerApi;
  const process = { bootId: "", halt: expect.unreachable, during: expect.unreachable as never };
  const options = { api, nodeId: 1, host: at, port, log: silentLog, process, isServing: () => true };
  const server = await startPeerServer(options);
  onTestFinished(() => server.close());
  return server;
}

async function listener(
  serve: (socket: Socket) => void,
  port = 0,
): Promise<{ port: number; sockets: Socket[] }> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => {}));
    serve(socket);
  }).listen(port, host);
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server, "listening");
  return { port: (server.address() as AddressInfo).port, sockets };
}

const silence = (socket: Socket): void => void socket.resume();
const call = (caller: PeerCaller): Promise<unknown> =>
  caller.leaderEpochs({ partitions: [] }, { timeoutMs: never });

function dial(name: string, port: number, connectTimeoutMs: number): PeerCaller {
  const caller = grpcPeers(null, connectTimeoutMs).connect({ nodeId: 1, host: name, port });
  onTestFinished(() => caller.close());
  return caller;
}

/** Makes every name resolve to the result of `address`. */
function resolveTo(address: () => string): void {
  const lookup = async (): Promise<unknown> => [{ address: address(), family: 4 }];
  const spy = vi.spyOn(dns, "lookup").mockImplementation(lookup as never);
  onTestFinished(() => spy.mockRestore());
}

it("gives up on a handshake, closes the socket, and dials again for the next call", async () => {
  const { port, sockets } = await listener(silence);
  const caller = dial(host, port, 500);
  const text = `connect to ${host}:${port}: no answer within 500 ms`;
  const pull = new Promise((onClose) => caller.openPull().start({ onMessage: () => {}, onClose }));
  await expect(call(caller)).rejects.toThrow(text);
  expect(await pull).toMatchObject({ message: text });
  await expect(call(caller)).rejects.toThrow(text);
  await until("all are closed", () => sockets.length === 3 && sockets.every(({ closed }) => closed));
});

it("leaves no socket behind when it is closed while connecting", async () => {
  const { port, sockets } = await listener(silence);
  const caller = dial(host, port, never);
  const failed = expect(call(caller)).rejects.toThrow();
  await until("it has dialled", () => sockets.length === 1);
  caller.close();
  await failed;
  await until("the socket is closed", () => sockets[0]!.closed);
});

it("follows a name to its new address while the old one is silent", twoAddresses, async () => {
  let address = host;
  resolveTo(() => address);
  const old = await node(host);
  const caller = dial("node.test", old.address.port, never);
  await call(caller);
  await old.close();
  const { sockets } = await listener(silence, old.address.port);
  const answered = until("it answers", () => call(caller).then(() => true), { retriesErrors: true });
  await until("it dials the old address", () => sockets.length > 0);
  await node("127.0.0.2", old.address.port);
  address = "127.0.0.2";
  await answered;
});

it("keeps a slow attempt while the name leads to the same address", async () => {
  let lookups = 0;
  resolveTo(() => {
    lookups++;
    return host;
  });
  const server = await node(host);
  const { port, sockets } = await listener(() => {});
  const answered = call(dial("node.test", port, never));
  await until("the name was resolved again", () => lookups >= 3 && sockets.length > 0);
  sockets[0]!.pipe(connect(server.address.port, host).on("error", () => {})).pipe(sockets[0]!);
  await answered;
  expect(sockets).toHaveLength(1);
});

it("does not dial after it was closed before its address had arrived", async () => {
  const early = await listener(silence);
  const later = await listener(silence);
  const caller = dial(host, early.port, never);
  const failed = expect(call(caller)).rejects.toThrow();
  caller.close();
  await failed;
  await expect(call(dial(host, later.port, 500))).rejects.toThrow("no answer");
  expect(early.sockets).toHaveLength(0);
});
