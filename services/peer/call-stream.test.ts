// test: calls that share a stream: when they use it, their deadlines and limits, and peers that fail, fall
// silent or change their release.
import fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { InvariantError } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import { virtualEnv } from "../../base/virtual/world.ts";
import { peerCodecs } from "../../proto/peer/codec.ts";
import type {
  CallRequests,
  CallResponse,
  CallResponses,
  LeaderEpochsRequest,
  LeaderEpochsResponse,
  PeerCaller,
  PeerStream,
} from "../../proto/peer/peer-api.ts";
import { StreamPair } from "../../test/support/replication/stream-pair.ts";
import { silentLog as log } from "../../test/support/silent-log.ts";
import { reopenMs, type StreamedApi, serveCalls, withCallStreams } from "./call-stream.ts";

const timeoutMs = 1_000;

interface ServedCall extends PromiseWithResolvers<LeaderEpochsResponse> {
  /** Identifies the call; it is sent as a partition, and returned as a leader epoch. */
  readonly key: number;
}

function requestOf(key: number, bytes = 1): LeaderEpochsRequest {
  return { partitions: [{ topicId: "x".repeat(bytes), partition: key }] };
}

/** Timers are late by up to this time. */
const timerLateMs = 1;

/** Like a real stream, it overwrites the bytes of a message as soon as the message has been handled. */
function reusingBuffers<Out, In>(
  stream: PeerStream<Out, In>,
  callsOf: (message: In) => readonly { body: Uint8Array }[],
): PeerStream<Out, In> {
  return {
    send: (message) => stream.send(message),
    close: () => stream.close(),
    start: (events) =>
      stream.start({
        ...events,
        onMessage: (message) => {
          events.onMessage(message);
          for (const { body } of callsOf(message)) body.fill(0xff);
        },
      }),
  };
}

function setup() {
  const { world, env } = virtualEnv({ seed: 1 });
  const { clock } = env;
  const peer = { isOlder: false, isSilent: false };
  const streams: StreamPair<CallRequests, CallResponses>[] = [];
  const served: ServedCall[] = [];
  const unary: number[] = [];
  const halt = vi.fn<(reason: string) => never>();
  const api = {
    leaderEpochs: ({ partitions }: LeaderEpochsRequest) => {
      served.push({ key: partitions[0]!.partition, ...Promise.withResolvers() });
      return served.at(-1)!.promise;
    },
  } as StreamedApi;
  const inner: Partial<PeerCaller> = {
    leaderEpochs: async ({ partitions }) => {
      unary.push(partitions[0]!.partition);
      return { leaderEpochs: [partitions[0]!.partition] };
    },
    openCalls: () => {
      const pair = new StreamPair<CallRequests, CallResponses>(
        world.scheduler,
        () => 1,
        () => peer.isSilent,
      );
      streams.push(pair);
      if (peer.isOlder) pair.cut();
      else {
        const callee = reusingBuffers(pair.right, ({ requests }) => requests);
        serveCalls(callee, api, { clock, log, host: { bootId: "", halt, during: halt } });
      }
      return reusingBuffers(pair.left, ({ responses }) => responses);
    },
    close: () => {
      for (const pair of streams) pair.cut();
    },
  };
  const peers = withCallStreams({ connect: () => inner as PeerCaller }, clock);
  const caller = peers.connect({ nodeId: 2, host: "n2", port: 1 });
  /** By key: the response, or the message of the error. */
  const outcomes = new Map<number, number | string>();
  const call = (key: number, { limitMs = timeoutMs, bytes = 1 } = {}): void =>
    void caller.leaderEpochs(requestOf(key, bytes), { timeoutMs: limitMs }).then(
      ({ leaderEpochs }) => outcomes.set(key, leaderEpochs[0]!),
      (error: Error) => outcomes.set(key, error.message),
    );
  const step = async (...keys: number[]): Promise<void> => {
    for (const key of keys) call(key);
    await world.runFor(5);
  };
  return { world, peer, streams, served, unary, halt, caller, outcomes, call, step };
}

async function withOpenStream(): Promise<ReturnType<typeof setup>> {
  const fixture = setup();
  await fixture.step(0);
  fixture.unary.length = 0;
  fixture.outcomes.clear();
  return fixture;
}

function respond({ key, resolve }: ServedCall): void {
  resolve({ leaderEpochs: [key] });
}

describe("calls on a stream", () => {
  it("are unary until the peer has greeted, and then finish in any order", async () => {
    const { step, unary, served, outcomes, streams } = setup();
    await step(1, 2);
    await step(3, 4);
    expect([unary, served.map(({ key }) => key), streams.length]).toEqual([[1, 2], [3, 4], 1]);
    respond(served[1]!);
    await step();
    expect([...outcomes.values()]).toEqual([1, 2, 4]);
  });

  it("share a message with all but the first of their turn, up to a size", async () => {
    const { step, call, streams } = await withOpenStream();
    const send = vi.spyOn(streams[0]!.left, "send");
    await step(1, 2, 3);
    for (let key = 4; key < 44; key++) call(key, { bytes: 8_000 });
    await step();
    expect(send.mock.calls.map(([{ requests }]) => requests.length)).toEqual([1, 2, 1, 33, 6]);
  });

  it("follow a rollback and an upgrade of the peer", async () => {
    const { step, world, peer, streams, unary, served, outcomes } = await withOpenStream();
    await step(1);
    peer.isOlder = true;
    streams[0]!.cut();
    await step();
    expect(outcomes.get(1)).toBe("leaderEpochs to node 2: the stream was closed");
    await world.runFor(reopenMs);
    for (const key of [2, 3, 4]) await step(key);
    expect(streams).toHaveLength(2);
    peer.isOlder = false;
    await world.runFor(reopenMs);
    for (const key of [5, 6]) await step(key);
    expect(unary).toEqual([2, 3, 4, 5]);
    expect(served.map(({ key }) => key)).toEqual([1, 6]);
  });

  it("avoid a stream on which one timed out, while the others there may still finish", async () => {
    const { step, world, call, streams, unary, served, outcomes } = await withOpenStream();
    call(1);
    call(2, { limitMs: 10 * timeoutMs });
    await world.runFor(timeoutMs + timerLateMs);
    await step(3);
    expect([unary, streams[0]!.isOpen]).toEqual([[3], true]);
    for (const one of served) respond(one);
    await step();
    expect([outcomes.get(1), outcomes.get(2)]).toEqual([expect.stringContaining("within 1000 ms"), 2]);
    expect(streams[0]!.isOpen).toBe(false);
  });

  it("replace a stream on which the peer never greets", async () => {
    const { step, world, peer, streams } = setup();
    peer.isSilent = true;
    await step(1);
    await world.runFor(reopenMs);
    await step(2);
    expect(streams.map(({ isOpen }) => isOpen)).toEqual([false, true]);
  });

  it("are unary if they are large, or if the stream is full", async () => {
    const { step, call, unary, served } = await withOpenStream();
    call(0, { bytes: limits.peerStreamCallBytesMax });
    await step(...Array.from({ length: limits.peerStreamCallsMax + 1 }, (_, index) => index + 1));
    expect([unary, served.length]).toEqual([[0, limits.peerStreamCallsMax + 1], limits.peerStreamCallsMax]);
  });

  it("fail alone when a handler throws, and stop the process on a broken invariant", async () => {
    const { step, served, outcomes, halt } = await withOpenStream();
    await step(1, 2, 3);
    served[0]!.reject(new Error("broken disk"));
    respond(served[1]!);
    await step();
    expect([outcomes.get(1), outcomes.get(2)]).toEqual(["leaderEpochs to node 2: Error: broken disk", 2]);
    expect(halt).not.toHaveBeenCalled();
    served[2]!.reject(new InvariantError("impossible"));
    await step();
    expect(halt).toHaveBeenCalledOnce();
  });

  it("open no stream once the caller is closed", async () => {
    const { step, world, caller, streams } = await withOpenStream();
    caller.close();
    await world.runFor(reopenMs);
    await step(1);
    expect(streams).toHaveLength(1);
  });

  it("are refused if the method is unknown, the request malformed, or the limit exceeded", async () => {
    const { step, caller } = setup();
    const stream = caller.openCalls();
    const responses: CallResponse[] = [];
    stream.start({ onMessage: (message) => void responses.push(...message.responses), onClose: () => {} });
    const valid = { method: "leaderEpochs", body: peerCodecs.LeaderEpochsRequest.encode(requestOf(1)) };
    const requests = [
      { ...valid, method: "forward" },
      { ...valid, body: valid.body.subarray(0, 3) },
      ...Array.from({ length: limits.peerStreamCallsMax + 1 }, () => valid),
    ];
    stream.send({ requests: requests.map((request, id) => ({ ...request, id })) });
    await step();
    expect(responses.map(({ id }) => id)).toEqual([0, 1, requests.length - 1]);
    expect(responses.map(({ error }) => error).join()).toMatch(/no method "forward".*Protocol.*in flight/);
  });

  it("are sent at most once, get only their own response, and settle in time", async () => {
    const action = fc.constantFrom("call", "call", "respond", "cut", "silence", "release");
    const waitMs = fc.constantFrom(0, 1, 3, timeoutMs - 1, reopenMs);
    await fc.assert(
      fc.asyncProperty(fc.array(fc.tuple(action, fc.nat(), waitMs), { size: "medium" }), async (steps) => {
        const { world, call, peer, streams, served, unary, outcomes } = await withOpenStream();
        let calls = 0;
        for (const [what, pick, ms] of steps) {
          if (what === "call") call(++calls);
          else if (what === "respond" && served.length > 0) respond(served[pick % served.length]!);
          else if (what === "cut") streams[pick % streams.length]!.cut();
          else if (what === "silence") peer.isSilent = pick % 4 === 0;
          else if (what === "release") peer.isOlder = pick % 4 === 0;
          await world.runFor(ms);
        }
        await world.runFor(timeoutMs + timerLateMs);
        const sent = [...unary, ...served.map(({ key }) => key)];
        expect([new Set(sent).size, outcomes.size]).toEqual([sent.length, calls]);
        expect([...outcomes].filter(([key, got]) => typeof got === "number" && got !== key)).toEqual([]);
        expect(streams.filter(({ isOpen }) => isOpen).length).toBeLessThanOrEqual(1);
      }),
      { numRuns: 50 },
    );
  });
});
