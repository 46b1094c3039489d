// test: the pool's limits, and that no buffer of a pull stream is reused while it is still read. Each buffer
// is overwritten at the moment it is given back.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { Duplex, PassThrough } from "node:stream";
import fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { DiskFile } from "../../base/ports/disk.ts";
import { createAuthority, issueCertificate } from "../../base/real/tls/authority.ts";
import { WriteBehindFile } from "../../cluster/log/segments/segment-file.ts";
import type { PeerApi, PeerStream, PullData, PullPositions } from "../../proto/peer/peer-api.ts";
import { testSeed } from "../../test/parts/seed.ts";
import { silentLog } from "../../test/support/silent-log.ts";
import { grpcPeers } from "./caller.ts";
import { DirectPath } from "./direct-path.ts";
import {
  freeBytesMax,
  MessageBuffers,
  messageBuffers,
  pooledBytesMax,
  pooledBytesMin,
} from "./message-buffers.ts";
import { startPeerServer } from "./server.ts";
import type { PeerTls } from "./tls.ts";

const host = "127.0.0.1";
const soon = { timeout: 20_000, interval: 2 };

describe("message buffers", () => {
  it("have one owner at a time, and stay within their limit", () => {
    const edges = [pooledBytesMin, 65_536, pooledBytesMax].flatMap((size) => [size - 1, size, size + 1]);
    const lengths = fc.array(fc.oneof(fc.constantFrom(...edges), fc.nat(200_000)), { size: "medium" });
    const pool = new MessageBuffers();
    fc.assert(
      fc.property(lengths, (wanted) => {
        const taken = wanted.map((length, index) => pool.take(length).fill(index, 0, Math.min(length, 1)));
        expect(taken.map(({ length }) => length)).toEqual(wanted);
        expect(taken.every((buffer, index) => buffer.length === 0 || buffer[0] === index)).toBe(true);
        for (const buffer of taken) pool.give(buffer);
        expect(pool.freeBytes).toBeLessThanOrEqual(freeBytesMax);
      }),
      { numRuns: 20 },
    );
  });

  it("are reused, and dropped after each burst", async () => {
    const pool = new MessageBuffers(1);
    for (let burst = 0; burst < 2; burst++) {
      const first = pool.take(70_000);
      pool.give(first);
      const second = pool.take(100_000);
      expect(second.buffer).toBe(first.buffer);
      pool.give(second);
      expect(pool.freeBytes).toBe(131_072);
      await vi.waitFor(() => expect(pool.freeBytes).toBe(0), soon);
      expect(pool.take(70_000).buffer).not.toBe(first.buffer);
    }
  });
});

/** Returns the buffers that are given back from here on. */
function overwriteGiven(): Set<Buffer> {
  const given = new Set<Buffer>();
  const spy = vi.spyOn(messageBuffers, "give").mockImplementation((buffer) => {
    expect(given.has(buffer)).toBe(false);
    given.add(buffer);
    MessageBuffers.prototype.give.call(messageBuffers, buffer.fill(0xdb));
  });
  onTestFinished(() => spy.mockRestore());
  return given;
}

describe("a frame on the direct path", () => {
  it.each(["written", "failed", "cancelled", "passed to grpc-js"])(
    "is reused only if it was written: %s",
    async (outcome) => {
      const given = overwriteGiven();
      const write = (_frame: Buffer, _encoding: string, done: (error?: Error) => void): void =>
        void setImmediate(() => {
          if (outcome === "cancelled") stream.destroy();
          done(outcome === "failed" ? new Error("broken") : undefined);
        });
      const stream: Duplex = new Duplex({ read() {}, write }).on("error", () => {});
      const path = new DirectPath(new PassThrough().resume());
      const written = new Promise<void>((resolve) => path.write(messageBuffers.take(9_000), resolve));
      path.choose(outcome === "passed to grpc-js" ? null : stream, () => {});
      expect(given.size).toBe(0);
      await written;
      expect(given.size).toBe(outcome === "written" ? 1 : 0);
    },
  );
});

async function peerTls(): Promise<PeerTls> {
  const authority = await createAuthority();
  const { key, certificate } = await issueCertificate(authority, { commonName: "node", hosts: [host] });
  const material = { identity: { key, chain: certificate }, trusted: [authority.certificate] };
  const source = { current: () => material };
  return {
    server: { source, clientAuth: "required", handshakeTimeoutMs: soon.timeout },
    client: { source, verify: "full" },
    acceptsPlainText: false,
    refusalOf: () => null,
    onRefused() {},
    onConnectFailure() {},
  };
}

/** Forwards the leader's bytes in chunks of generated sizes, one per turn, unless `hold` is pending. */
async function startRelay(port: number) {
  const cuts = fc.sample(fc.oneof(fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1, max: 70_000 })), {
    seed: testSeed,
    numRuns: 200,
  });
  const sockets: Socket[] = [];
  const cut = (): void => {
    for (const socket of sockets.splice(0)) socket.destroy();
  };
  const relay = { port: 0, hold: Promise.resolve(), cut };
  let count = 0;
  const forward = async (leader: Socket, follower: Socket): Promise<void> => {
    for await (const chunk of leader) {
      for (let at = 0; at < chunk.length; await new Promise(setImmediate)) {
        await relay.hold;
        follower.write(chunk.subarray(at, (at += cuts[count++ % cuts.length]!)));
      }
    }
  };
  const server = createServer({ noDelay: true }, (follower) => {
    const leader = connect({ host, port, noDelay: true });
    sockets.push(follower.on("error", cut), leader.on("error", cut));
    follower.pipe(leader);
    forward(leader, follower).catch(cut);
  });
  await once(server.listen(0, host), "listening");
  onTestFinished(() => {
    cut();
    server.close();
  });
  relay.port = (server.address() as AddressInfo).port;
  return relay;
}

/** A follower's file on a disk that writes nothing until `finish` is called. */
function slowFile() {
  const disk = Promise.withResolvers<void>();
  const written: Buffer[] = [];
  const writeInBackground = async (buffers: readonly Uint8Array[]): Promise<void> => {
    await disk.promise;
    written.push(Buffer.concat(buffers));
  };
  const pace = { isSlow: true, nowMs: () => 0, tookMs() {}, writeFailed() {} };
  const file = new WriteBehindFile({ size: () => 0, writeInBackground } as unknown as DiskFile, pace);
  const finish = async (): Promise<Buffer> => {
    disk.resolve();
    await file.written();
    return Buffer.concat(written);
  };
  return { file, finish };
}

async function replicate(isSecure: boolean) {
  const tls = isSecure ? await peerTls() : null;
  const accepted = Promise.withResolvers<PeerStream<PullData, PullPositions>>();
  const closed: string[] = [];
  const pull: PeerApi["pull"] = (stream) =>
    stream.start({ onMessage: () => accepted.resolve(stream), onClose: () => void closed.push("leader") });
  const process = { bootId: "", halt: expect.unreachable, during: expect.unreachable };
  const options = { nodeId: 1, host, port: 0, tls, log: silentLog, process, isServing: () => true };
  const server = await startPeerServer({ ...options, api: { pull } as PeerApi });
  const relay = await startRelay(server.address.port);
  const caller = grpcPeers(tls).connect({ nodeId: 1, host, port: relay.port });
  onTestFinished(() => {
    caller.close();
    return server.close();
  });
  const { file, finish } = slowFile();
  const follower = caller.openPull();
  follower.start({
    onMessage: ({ parts }) => {
      for (const { records } of parts) file.writeAt([records], file.size());
    },
    onClose: () => void closed.push("follower"),
  });
  follower.send({ nodeId: 2, brokerEpoch: 1, receivedBytes: 0, positions: [] });
  const leader = await accepted.promise;
  const sent: Buffer[] = [];
  const send = async (lengths: readonly number[]): Promise<void> => {
    for (const length of lengths) {
      const records = Buffer.alloc(length, `message ${sent.length};`);
      sent.push(records);
      const offsets = {
        highWatermark: 1,
        logStartOffset: 0,
        readOffset: 0,
        divergingEnd: -1,
        purgedEnd: 0,
        expiredEnd: 0,
      };
      const part = { topicId: "t", partition: 1, leaderEpoch: 1, errorCode: 0, divergingEpoch: -1, round: 1 };
      leader.send({ parts: [{ ...part, ...offsets, records }] });
      await new Promise(setImmediate);
    }
  };
  return { relay, send, sent, file, finish, closed };
}

describe.each([{ isSecure: false }, { isSecure: true }])("a pull stream: %o", ({ isSecure }) => {
  const mixed = fc.sample(fc.oneof(fc.nat(2 * pooledBytesMin), fc.nat(200_000)), {
    seed: testSeed,
    numRuns: 40,
  });
  /** More than the socket buffers and the stream's window hold. */
  const large = [...Array<number>(8).fill(1_000_000), pooledBytesMax - 100, pooledBytesMax];

  it("delivers every byte through a slow reader to a slow disk", soon, async () => {
    const given = overwriteGiven();
    const { relay, send, sent, file, finish } = await replicate(isSecure);
    await send(mixed);
    const reader = Promise.withResolvers<void>();
    relay.hold = reader.promise;
    await send([...large, ...mixed]);
    reader.resolve();
    const all = Buffer.concat(sent);
    await vi.waitFor(() => expect(file.size()).toBe(all.length), soon);
    expect((await finish()).equals(all)).toBe(true);
    // The leader has given back each frame, and the follower at least the large messages.
    await vi.waitFor(() => expect(given.size).toBeGreaterThanOrEqual(sent.length + large.length), soon);
    expect(new Set([...given].map(({ buffer }) => buffer)).size).toBeLessThan(given.size);
  });

  it("delivers only intact messages if it breaks midway, and so does the next one", soon, async () => {
    overwriteGiven();
    const broken = await replicate(isSecure);
    const next = await replicate(isSecure);
    await broken.send(large);
    await vi.waitFor(() => expect(broken.file.size()).toBeGreaterThan(0), soon);
    broken.relay.cut();
    await next.send([1_000_000, ...mixed, 1_000_000]);
    const all = Buffer.concat(next.sent);
    await vi.waitFor(() => expect([next.file.size(), broken.closed.length]).toEqual([all.length, 2]), soon);
    expect((await next.finish()).equals(all)).toBe(true);
    const arrived = await broken.finish();
    expect(arrived.equals(Buffer.concat(broken.sent, arrived.length))).toBe(true);
  });
});
