// test: pull streams on the direct path, against each other and against ends that use only grpc-js, as
// earlier releases do.
import {
  Client,
  credentials,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  status,
} from "@grpc/grpc-js";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { PeerStream, PullData, PullPositions } from "../../proto/peer/peer-api.ts";
import { kept } from "../../test/support/replication/kept-message.ts";
import { methodOf, peerDefinitions } from "./definitions.ts";
import { unreadStreamOf } from "./direct-path.ts";
import { clientStream, followerCodecs, leaderCodecs, type StreamCodecs, serverStream } from "./stream.ts";

const soon = { timeout: 20_000, interval: 2 };

interface End<Out, In> {
  readonly stream: PeerStream<Out, In>;
  readonly messages: In[];
  readonly closed: (Error | null)[];
  /** Messages that grpc-js has decoded. */
  throughCall: number;
}

function started<Out, In>(stream: PeerStream<Out, In>, call: NodeJS.EventEmitter): End<Out, In> {
  const end: End<Out, In> = { stream, messages: [], closed: [], throughCall: 0 };
  stream.start({
    onMessage: (message) => void end.messages.push(kept(message)),
    onClose: (error) => void end.closed.push(error),
  });
  call.on("data", () => end.throughCall++);
  return end;
}

const plain = <Out, In>({ direct: _, ...codecs }: StreamCodecs<Out, In>): StreamCodecs<Out, In> => codecs;

function limited<Out, In>(codecs: StreamCodecs<Out, In>, limit: string): StreamCodecs<Out, In> {
  return { ...codecs, direct: { ...codecs.direct!, [limit]: 100 } };
}

/** Returns before the follower is connected. */
async function open({ follower = followerCodecs, leader = leaderCodecs, options = {} }) {
  const replication = peerDefinitions().services.get("ottla.peer.v1.Replication")!;
  const server = new Server();
  const accepted = Promise.withResolvers<End<PullData, PullPositions>>();
  const pull = (call: ServerDuplexStream<Uint8Array, Uint8Array>): void =>
    accepted.resolve(started(serverStream(call, leader), call));
  server.addService(replication, { pull });
  const port = await new Promise((resolve) =>
    server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, bound) => resolve(bound)),
  );
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), options);
  onTestFinished(() => {
    client.close();
    server.forceShutdown();
  });
  const { path, requestSerialize, responseDeserialize } = methodOf("Pull");
  const call = client.makeBidiStreamRequest<Uint8Array, Uint8Array>(
    path,
    requestSerialize,
    responseDeserialize as (bytes: Buffer) => Uint8Array,
  );
  return { up: started(clientStream(call, follower), call), accepted: accepted.promise };
}

function positions(receivedBytes: number, count = 0): PullPositions {
  const offsets = { readOffset: 1, durableOffset: 1, logStartOffset: 0, leaderEpoch: 1, lastEpoch: 1 };
  const position = { topicId: "t", partition: 1, round: 1, stop: false, directoryId: "", ...offsets };
  return { nodeId: 1, brokerEpoch: 1, receivedBytes, positions: Array(count).fill(position) };
}

function data(bytes: number): PullData {
  const records = Buffer.alloc(bytes, `${bytes} bytes`);
  const offsets = {
    highWatermark: 1,
    logStartOffset: 0,
    readOffset: 0,
    divergingEnd: -1,
    purgedEnd: 0,
    expiredEnd: 0,
  };
  const part = { topicId: "t", partition: 1, leaderEpoch: 1, errorCode: 0, divergingEpoch: -1, round: 1 };
  return { parts: bytes === 0 ? [] : [{ ...part, ...offsets, records }] };
}

const recordsOf = (messages: PullData[]): string[] =>
  messages.map(({ parts }) => parts.map(({ records }) => Buffer.from(records).toString()).join());

describe("the direct path", () => {
  it.each([
    { isFollowerDirect: true, isLeaderDirect: true },
    { isFollowerDirect: true, isLeaderDirect: false },
    { isFollowerDirect: false, isLeaderDirect: true },
  ])(
    "keeps the order from the first message to the last: %o",
    async ({ isFollowerDirect, isLeaderDirect }) => {
      const { up, accepted } = await open({
        follower: isFollowerDirect ? followerCodecs : plain(followerCodecs),
        leader: isLeaderDirect ? leaderCodecs : plain(leaderCodecs),
      });
      const reports: PullPositions[] = [];
      const report = (): void => {
        reports.push(positions(reports.length, reports.length % 3));
        up.stream.send(reports.at(-1)!);
      };
      // Before, while and after the stream connects.
      while (reports.length < 20) report();
      const down = await accepted;
      const sent = [0, 1, 16_384, 0, 200_000, 5].map(data);
      for (const message of sent) {
        down.stream.send(message);
        report();
        await new Promise(setImmediate);
      }
      await vi.waitFor(() => expect(down.messages).toEqual(reports), soon);
      down.stream.send(data(100_000));
      down.stream.close();
      await vi.waitFor(() => expect([up.closed, down.closed]).toEqual([[null], [null]]), soon);
      expect(recordsOf(up.messages)).toEqual(recordsOf([...sent, data(100_000)]));
      // If this fails, grpc-js has moved its HTTP/2 streams, and replication has become slower.
      expect([up.throughCall === 0, down.throughCall === 0]).toEqual([isFollowerDirect, isLeaderDirect]);
    },
  );

  it("delivers the messages of a stream that is closed before it connects", async () => {
    const { up, accepted } = await open({});
    up.stream.send(positions(1));
    up.stream.send(positions(2));
    up.stream.close();
    const down = await accepted;
    await vi.waitFor(() => expect([up.closed, down.closed]).toEqual([[null], [null]]), soon);
    expect(down.messages).toEqual([positions(1), positions(2)]);
  });

  it.each([
    { ends: { leader: limited(leaderCodecs, "inBytesMax") }, code: status.RESOURCE_EXHAUSTED },
    { ends: { leader: limited(leaderCodecs, "outBytesMax") }, code: status.RESOURCE_EXHAUSTED },
    { ends: { follower: limited(followerCodecs, "inBytesMax") }, code: undefined },
    { ends: { follower: limited(followerCodecs, "outBytesMax") }, code: undefined },
  ])("ends a stream with a message over a limit: %#", async ({ ends, code }) => {
    const { up, accepted } = await open(ends);
    const down = await accepted;
    up.stream.send(positions(1, 20));
    down.stream.send(data(200));
    await vi.waitFor(() => expect([up.closed.length, down.closed.length]).toEqual([1, 1]), soon);
    expect(String(up.closed[0])).toContain("the limit is 100");
    expect((up.closed[0] as { code?: number }).code).toBe(code);
  });

  it("answers a compressed message with a status", async () => {
    const options = { "grpc.default_compression_algorithm": 2 };
    const { up } = await open({ follower: plain(followerCodecs), options });
    up.stream.send(positions(1));
    await vi.waitFor(() => expect(up.closed).toMatchObject([{ code: status.UNIMPLEMENTED }]), soon);
  });

  it("is not taken when a call has another shape", () => {
    for (const call of [{}, { call: null }, { call: { stream: {} } }])
      expect([unreadStreamOf(call, "client"), unreadStreamOf(call, "server")]).toEqual([null, null]);
  });
});
