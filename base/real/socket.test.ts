// test: an accepted socket, which writes to its descriptor while nothing is queued, keeps the order of its
// bytes when the kernel takes only some of them, and notices a broken connection.
import { once } from "node:events";
import { connect, type Socket as NodeSocket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import type { Socket } from "../ports/network.ts";
import { realNetwork } from "./network.ts";
import { PlainSocket } from "./socket.ts";

/** Neither end reads yet. */
async function openPair(): Promise<{ accepted: Socket; peer: NodeSocket; closed: Promise<Error | null> }> {
  const opened = Promise.withResolvers<Socket>();
  const closed = Promise.withResolvers<Error | null>();
  const onConnection = (socket: Socket): void => {
    socket.start({ onData: () => {}, onDrain: () => {}, onClose: closed.resolve });
    socket.pause();
    opened.resolve(socket);
  };
  const listener = await realNetwork().listen({ host: "127.0.0.1", port: 0, onConnection });
  const peer = connect(listener.address).pause();
  const [accepted] = await Promise.all([opened.promise, once(peer, "connect")]);
  onTestFinished(() => {
    peer.destroy();
    accepted.destroy();
    return listener.close();
  });
  expect(accepted).toBeInstanceOf(PlainSocket);
  return { accepted, peer, closed: closed.promise };
}

it.each([1_024, 300_001])("keeps chunks of %i bytes in order, and frees each once", async (chunkBytes) => {
  const { accepted, peer } = await openPair();
  const written: Buffer[] = [];
  let freed = 0;
  const write = (): boolean => {
    const chunk = Buffer.alloc(chunkBytes, `${written.length},`);
    written.push(Buffer.from(chunk));
    return accepted.write([chunk], () => {
      chunk.fill(0);
      freed++;
    });
  };
  while (write());
  expect(freed).toBeLessThan(written.length);
  const received: Buffer[] = [];
  peer.on("data", (chunk: Buffer) => received.push(chunk)).resume();
  // The kernel has room again while earlier chunks are still queued.
  for (let turn = 0; turn < 10; turn++) {
    await nextTurn();
    write();
  }
  accepted.end();
  await once(peer, "end");
  expect(Buffer.concat(received).equals(Buffer.concat(written))).toBe(true);
  expect(freed).toBe(written.length);
});

it("closes with an error when it writes to a connection that was reset", async () => {
  const { accepted, peer, closed } = await openPair();
  peer.resetAndDestroy();
  let isClosed = false;
  void closed.then(() => (isClosed = true));
  while (!isClosed) {
    accepted.write([Uint8Array.of(1)]);
    await nextTurn();
  }
  expect(await closed).toBeInstanceOf(Error);
});

it.each(["end", "destroy"] as const)("writes nothing after %s", async (close) => {
  const { accepted, peer } = await openPair();
  accepted.write([Buffer.from("before")]);
  accepted[close]();
  accepted.write([Buffer.from("after")]);
  expect(Buffer.concat(await peer.toArray()).toString()).toBe("before");
});
