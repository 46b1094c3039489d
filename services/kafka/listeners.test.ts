// test: the Kafka listeners on the simulated network: order of responses, invalid requests, back-pressure,
// limits on connections, and closing.
import { afterEach, describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import type { Env } from "../../base/ports/env.ts";
import { createVirtualWorld, type VirtualWorld } from "../../base/virtual/world.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import {
  type ApiDefinition,
  type ApiName,
  apis,
  type RequestOf,
  type ResponseOf,
} from "../../proto/kafka/apis.ts";
import { defaultMessage } from "../../proto/kafka/codec.ts";
import { decodeResponse, encodeRequest } from "../../proto/kafka/frames.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import { FakeBroker, FrameClient } from "../../test/broker/fake-broker.ts";
import { runUntil } from "../../test/support/until.ts";
import { type KafkaListenerOptions, KafkaListeners } from "./listeners.ts";

function request<Name extends ApiName>(
  name: Name,
  correlationId: number,
  options: { version?: number; body?: Input<RequestOf<Name>> } = {},
): Uint8Array {
  const api = apis[name] as unknown as ApiDefinition<RequestOf<Name>, ResponseOf<Name>>;
  const body = options.body ?? ({} as Input<RequestOf<Name>>);
  const version = options.version ?? newest[name] ?? 0;
  return encodeRequest({ api, version, correlationId, clientId: "test", body });
}

const newest: Partial<Record<ApiName, number>> = { Produce: 9, Fetch: 12, Metadata: 9, ApiVersions: 3 };

function produce(correlationId: number, acks: number, version = 9): Uint8Array {
  const partitionData = [{ index: 0, records: new Uint8Array(100) }];
  const body = { acks, timeoutMs: 1000, topicData: [{ name: "t", partitionData }] };
  return request("Produce", correlationId, { body, version });
}

function produced(errorCode: number): ResponseOf<"Produce"> {
  const response = defaultMessage(apis.Produce.response);
  const one = { index: 0, errorCode, baseOffset: 0, logAppendTimeMs: -1, logStartOffset: 0 };
  const leader = { leaderId: -1, leaderEpoch: -1 };
  const partition = { ...one, recordErrors: [], errorMessage: null, currentLeader: leader };
  return { ...response, responses: [{ name: "t", partitionResponses: [partition] }] };
}

interface Fixture {
  world: VirtualWorld;
  env: Env;
  broker: FakeBroker;
  listeners: KafkaListeners;
  connect(): Promise<FrameClient>;
  logs(): string;
}

const worlds: VirtualWorld[] = [];
afterEach(() => void worlds.splice(0));

async function fixture(options: Partial<KafkaListenerOptions> = {}): Promise<Fixture> {
  const world = createVirtualWorld({ seed: 1 });
  worlds.push(world);
  const env = world.addNode("broker").start();
  const client = world.addNode("client").start();
  const broker = new FakeBroker();
  const opening = KafkaListeners.open({
    env,
    broker: broker.api,
    listeners: [{ name: "PLAINTEXT", host: "0.0.0.0", port: 9092 }],
    requestBytesMax: 1_000_000,
    connectionsMax: 100,
    connectionsPerAddressMax: 100,
    connectionIdleMs: -1,
    ...options,
  });
  const listeners = await world.run(opening);
  const connect = async (): Promise<FrameClient> => {
    const opened = client.network
      .connect({ host: "broker", port: 9092, timeoutMs: 1000 })
      .then((socket) => new FrameClient(socket));
    return world.run(opened);
  };
  return { world, env, broker, listeners, connect, logs: () => JSON.stringify(world.logs.lines) };
}

describe("a client over its quota", () => {
  it("gets its response at once, and no request starts until the throttle time is over", async () => {
    const { world, broker, connect } = await fixture({ connectionIdleMs: 1_000 });
    const meter = {
      throttleTimeMs: 5_000,
      fetchBytesMax: 0,
      produced() {},
      worked() {},
      admitFetch: () => true,
    };
    broker.quotas = { meter: () => meter, admit: () => true };
    broker.immediate = () => produced(0);
    const client = await connect();
    client.send(produce(1, -1), produce(2, -1));
    await world.runFor(4_900);
    expect([client.correlationIds, client.isClosed]).toEqual([[1], false]);
    expect(decodeResponse(apis.Produce, 9, client.frames[0]!).body.throttleTimeMs).toBe(5_000);
    await world.runFor(200);
    expect(client.correlationIds).toEqual([1, 2]);
  });
});

describe("the order of responses", () => {
  it("is that of the requests, while several Produce are handled at once", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    client.send(produce(1, -1), produce(2, -1), produce(3, 1));
    await runUntil(world, () => broker.calls.length === 3);
    broker.calls[2]!.answer.resolve(produced(0));
    broker.calls[1]!.answer.resolve(produced(0));
    await world.runFor(10);
    expect(client.frames).toHaveLength(0);
    broker.calls[0]!.answer.resolve(produced(0));
    await runUntil(world, () => client.frames.length === 3);
    expect(client.correlationIds).toEqual([1, 2, 3]);
  });

  it("is kept when a later Produce is answered without a promise", async () => {
    const { world, broker, connect } = await fixture();
    broker.immediate = (_, body) => ((body as RequestOf<"Produce">).acks === -1 ? undefined : produced(0));
    const client = await connect();
    client.send(produce(1, 1), produce(2, -1), produce(3, 1), produce(4, 0), produce(5, 1));
    await world.runFor(100);
    expect(client.correlationIds).toEqual([1]);
    broker.calls[0]!.answer.resolve(produced(0));
    await world.runFor(100);
    expect(client.correlationIds).toEqual([1, 2, 3, 5]);
  });

  it("starts other requests only after earlier ones were answered", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    client.send(request("Fetch", 1), request("Metadata", 2), produce(3, 1));
    await world.runFor(10);
    expect(broker.calls.map(({ name }) => name)).toEqual(["fetch"]);
    broker.calls[0]!.answer.resolve(defaultMessage(apis.Fetch.response));
    await runUntil(world, () => broker.calls.length === 2);
    expect(broker.calls[1]!.name).toBe("metadata");
    broker.calls[1]!.answer.resolve(defaultMessage(apis.Metadata.response));
    await runUntil(world, () => broker.calls.length === 3 && client.frames.length === 2);
    expect(client.correlationIds).toEqual([1, 2]);
  });

  it("handles several OffsetCommit at once, but not beside a Produce", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    const commit = (correlationId: number) => request("OffsetCommit", correlationId, { version: 8 });
    client.send(commit(1), commit(2), produce(3, -1), commit(4));
    await runUntil(world, () => broker.calls.length === 2);
    await world.runFor(10);
    expect(broker.calls.map(({ name }) => name)).toEqual(["offsetCommit", "offsetCommit"]);
    broker.calls[1]!.answer.resolve(defaultMessage(apis.OffsetCommit.response));
    await world.runFor(10);
    expect(client.frames).toHaveLength(0);
    broker.calls[0]!.answer.resolve(defaultMessage(apis.OffsetCommit.response));
    await runUntil(world, () => broker.calls.length === 3);
    broker.calls[2]!.answer.resolve(produced(0));
    await runUntil(world, () => broker.calls.length === 4);
    broker.calls[3]!.answer.resolve(defaultMessage(apis.OffsetCommit.response));
    await runUntil(world, () => client.frames.length === 4);
    expect(client.correlationIds).toEqual([1, 2, 3, 4]);
  });

  it("reads requests cut into single bytes", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    for (const byte of request("Fetch", 7)) client.send(Uint8Array.of(byte));
    await runUntil(world, () => broker.calls.length === 1);
    expect(broker.calls[0]!.context).toMatchObject({
      clientId: "test",
      listenerName: "PLAINTEXT",
      apiVersion: 12,
    });
  });

  it("sends no response to acks=0, and closes when such a Produce fails", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    client.send(produce(1, 0), produce(2, 1));
    await runUntil(world, () => broker.calls.length === 2);
    broker.calls[0]!.answer.resolve(produced(0));
    broker.calls[1]!.answer.resolve(produced(0));
    await runUntil(world, () => client.frames.length === 1);
    expect(client.correlationIds).toEqual([2]);
    client.send(produce(3, 0));
    await runUntil(world, () => broker.calls.length === 3);
    broker.calls[2]!.answer.resolve(produced(ErrorCode.NOT_LEADER_OR_FOLLOWER));
    await runUntil(world, () => client.isClosed);
    expect(client.frames).toHaveLength(1);
  });
});

describe("an invalid request", () => {
  const absurd = Buffer.from([0x7f, 0xff, 0xff, 0xff, 1, 2, 3]);
  const negative = Buffer.from([0xff, 0xff, 0xff, 0xff]);
  const frame = (...bytes: number[]): Buffer => Buffer.from([0, 0, 0, bytes.length, ...bytes]);
  const cases: [string, Uint8Array, string][] = [
    ["an absurd length", absurd, "2147483647 bytes"],
    ["a negative length", negative, "-1 bytes"],
    ["an empty frame", frame(), "malformed"],
    ["a frame too short for a header", frame(0, 3, 0), "malformed"],
    ["an unknown API", frame(0x03, 0xe7, 0, 0, 0, 0, 0, 1, 0xff, 0xff), "key 999 is not served"],
    ["an API that is not offered", frame(0, 38, 0, 1, 0, 0, 0, 1, 0xff, 0xff), "Token is not served"],
    ["an unsupported version", request("Produce", 1, { version: 2 }), "versions 3 to 12, not in 2"],
    ["a body that is cut short", frame(0, 3, 0, 4, 0, 0, 0, 1, 0xff, 0xff, 0, 0, 0, 9), "Metadata"],
  ];
  for (const [what, bytes, text] of cases) {
    it(`closes the connection, and no other, on ${what}`, async () => {
      const { world, broker, connect, logs } = await fixture();
      const bad = await connect();
      const good = await connect();
      bad.send(bytes);
      await runUntil(world, () => bad.isClosed);
      expect(logs()).toContain(text);
      expect(logs()).toContain("client:");
      expect(broker.calls).toHaveLength(0);
      good.send(request("Metadata", 5));
      await runUntil(world, () => broker.calls.length === 1);
      expect(good.isClosed).toBe(false);
    });
  }

  it("is not one with bytes after its body, which are ignored", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    // This is how librdkafka requests all topics in version 4.
    client.send(frame(0, 3, 0, 4, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 0, 0, 0));
    await runUntil(world, () => broker.calls.length === 1);
    broker.calls[0]!.answer.resolve(defaultMessage(apis.Metadata.response));
    await runUntil(world, () => client.frames.length === 1);
    expect(client.correlationIds).toEqual([1]);
    expect(client.isClosed).toBe(false);
  });

  it("is answered after earlier requests, by closing", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    client.send(request("Metadata", 1), frame(0x03, 0xe7, 0, 0, 0, 0, 0, 1, 0xff, 0xff));
    await runUntil(world, () => broker.calls.length === 1);
    broker.calls[0]!.answer.resolve(defaultMessage(apis.Metadata.response));
    await runUntil(world, () => client.isClosed);
    expect(client.correlationIds).toEqual([1]);
  });

  it("for an unknown version of ApiVersions gets version 0 and its own row", async () => {
    const { world, connect } = await fixture();
    const client = await connect();
    const bytes = Buffer.from(request("ApiVersions", 9, { version: 3 }));
    bytes.writeInt16BE(77, 6);
    client.send(bytes);
    await runUntil(world, () => client.frames.length === 1);
    const { body, correlationId } = decodeResponse(apis.ApiVersions, 3, client.frames[0]!);
    expect(correlationId).toBe(9);
    expect(body.errorCode).toBe(ErrorCode.UNSUPPORTED_VERSION);
    expect(body.apiKeys).toEqual([{ apiKey: 18, minVersion: 0, maxVersion: 4 }]);
  });

  it("that throws a BrokerError gets the error response of its API", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    client.send(produce(1, -1));
    await runUntil(world, () => broker.calls.length === 1);
    broker.calls[0]!.answer.reject(new BrokerError("BROKER_NOT_AVAILABLE", "not yet"));
    await runUntil(world, () => client.frames.length === 1);
    const { body } = decodeResponse(apis.Produce, 9, client.frames[0]!);
    expect(body.responses[0]!.partitionResponses[0]).toMatchObject({
      errorCode: ErrorCode.BROKER_NOT_AVAILABLE,
      errorMessage: "not yet",
      baseOffset: -1,
    });
  });

  it("closes the connection on a NETWORK_EXCEPTION, and logs why", async () => {
    const { world, broker, connect, logs } = await fixture();
    const client = await connect();
    client.send(request("DescribeCluster", 1));
    await runUntil(world, () => broker.calls.length === 1);
    broker.calls[0]!.answer.reject(new BrokerError("NETWORK_EXCEPTION", "it has just started"));
    await runUntil(world, () => client.isClosed);
    expect(client.frames).toEqual([]);
    expect(logs()).toContain("it has just started");
  });

  it("gives clients of old versions only error codes that they know", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    client.send(produce(1, 1, 3));
    await runUntil(world, () => broker.calls.length === 1);
    broker.calls[0]!.answer.resolve(produced(ErrorCode.KAFKA_STORAGE_ERROR));
    await runUntil(world, () => client.frames.length === 1);
    const { body } = decodeResponse(apis.Produce, 3, client.frames[0]!);
    expect(body.responses[0]!.partitionResponses[0]!.errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER);
  });

  it("does not show the text of an unexpected error, which is logged", async () => {
    const { world, broker, connect, logs } = await fixture();
    const client = await connect();
    client.send(request("InitProducerId", 1));
    await runUntil(world, () => broker.calls.length === 1);
    broker.calls[0]!.answer.reject(new Error("secret path"));
    await runUntil(world, () => client.frames.length === 1);
    const { body } = decodeResponse(apis.InitProducerId, 0, client.frames[0]!);
    expect(body.errorCode).toBe(ErrorCode.UNKNOWN_SERVER_ERROR);
    expect(logs()).toContain("secret path");
  });
});

describe("back-pressure", () => {
  it("stops starting and reading when too many requests wait", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    const count = limits.requestsInFlightPerConnectionMax * 3;
    for (let id = 0; id < count; id++) client.send(produce(id, -1));
    await world.runFor(100);
    expect(broker.calls).toHaveLength(limits.requestsInFlightPerConnectionMax);
    for (let id = 0; id < count; id++) {
      await runUntil(world, () => broker.calls.length > id);
      broker.calls[id]!.answer.resolve(produced(0));
    }
    await runUntil(world, () => client.frames.length === count);
    expect(client.correlationIds).toEqual(Array.from({ length: count }, (_, id) => id));
  });

  it("starts no Produce while the record intake is closed, and then all in order", async () => {
    const { world, broker, connect } = await fixture();
    const first = await connect();
    const second = await connect();
    broker.intake.isClosed = true;
    first.send(produce(1, -1), produce(2, -1));
    second.send(request("Fetch", 3));
    await runUntil(world, () => broker.calls.length === 1);
    await world.runFor(100);
    expect(broker.calls.map(({ name }) => name)).toEqual(["fetch"]);
    // The intake closes again after one request.
    broker.immediate = (name) => {
      if (name !== "produce") return undefined;
      broker.intake.isClosed = true;
      return produced(0);
    };
    broker.intake.open();
    await runUntil(world, () => first.frames.length === 1);
    await world.runFor(100);
    expect(first.correlationIds).toEqual([1]);
    broker.intake.open();
    await runUntil(world, () => first.frames.length === 2);
    expect(first.correlationIds).toEqual([1, 2]);
  });

  it("appends what waits with acks=0 when its client closes, and then frees the connection", async () => {
    const { world, broker, connect } = await fixture({ connectionsMax: 1 });
    const client = await connect();
    broker.intake.isClosed = true;
    client.send(produce(1, 0), request("Metadata", 2), produce(3, -1), produce(4, 0));
    client.socket.end();
    await runUntil(world, () => client.isClosed);
    await world.runFor(100);
    broker.intake.open();
    await world.runFor(100);
    expect(broker.calls.map(({ name }) => name)).toEqual(["produce", "produce"]);
    const next = await connect();
    next.send(request("Metadata", 5));
    await runUntil(world, () => broker.calls.length === 3);
  });

  it.each([
    [-1, 100],
    [0, 31_000],
  ])("frees a connection that was closed with acks=%i waiting, within %i ms", async (acks, waitMs) => {
    const { world, broker, connect } = await fixture({ connectionsMax: 1 });
    const client = await connect();
    broker.intake.isClosed = true;
    client.send(produce(1, acks));
    client.socket.end();
    await world.runFor(waitMs);
    const next = await connect();
    next.send(request("Metadata", 2));
    await runUntil(world, () => broker.calls.length === 1);
    expect(world.logs.tail(10).includes("dropping records with acks=0")).toBe(acks === 0);
  });

  it("serves each waiting connection once before the first gets another turn", async () => {
    const { world, broker, connect } = await fixture();
    const greedy = await connect();
    const modest = await connect();
    broker.intake.isClosed = true;
    greedy.send(produce(1, -1), produce(2, -1), produce(3, -1));
    await world.runFor(10);
    modest.send(produce(4, -1));
    await world.runFor(10);
    broker.immediate = () => {
      broker.intake.isClosed = true;
      return produced(0);
    };
    broker.intake.open();
    await runUntil(world, () => greedy.frames.length === 1);
    broker.intake.open();
    await runUntil(world, () => modest.frames.length === 1);
    expect([greedy.correlationIds, modest.correlationIds]).toEqual([[1], [4]]);
  });

  it("starts nothing for a client that does not read its responses", async () => {
    const { world, broker, connect } = await fixture();
    let served = 0;
    const large = { ...defaultMessage(apis.Fetch.response), responses: [largeTopic(256 * 1024)] };
    broker.immediate = () => {
      served += 1;
      return large;
    };
    const client = await connect();
    client.socket.pause();
    const count = 60;
    for (let id = 0; id < count; id++) client.send(request("Fetch", id));
    await world.runFor(5_000);
    expect(served).toBeLessThan(count);
    const servedWhileBlocked = served;
    await world.runFor(5_000);
    expect(served).toBe(servedWhileBlocked);
    client.socket.resume();
    await runUntil(world, () => client.frames.length === count);
    expect(client.correlationIds).toEqual(Array.from({ length: count }, (_, id) => id));
  });

  function largeTopic(bytes: number): ResponseOf<"Fetch">["responses"][number] {
    const records = new Uint8Array(bytes);
    const none = { leaderId: -1, leaderEpoch: -1 };
    const partition = {
      partitionIndex: 0,
      errorCode: 0,
      highWatermark: 1,
      lastStableOffset: 1,
      logStartOffset: 0,
      divergingEpoch: { epoch: -1, endOffset: -1 },
      currentLeader: none,
      snapshotId: { epoch: -1, endOffset: -1 },
      abortedTransactions: null,
      preferredReadReplica: -1,
      records,
    };
    return { topic: "t", topicId: "AAAAAAAAAAAAAAAAAAAAAA", partitions: [partition] };
  }
});

describe("connections", () => {
  it("are refused over the limit, all together and from one address", async () => {
    const { world, connect, listeners } = await fixture({ connectionsMax: 2 });
    const first = await connect();
    await connect();
    const third = await connect();
    await runUntil(world, () => third.isClosed);
    expect(listeners.connectionCount).toBe(2);
    first.socket.destroy();
    await runUntil(world, () => listeners.connectionCount === 1);
    const fourth = await connect();
    await world.runFor(100);
    expect(fourth.isClosed).toBe(false);

    const strict = await fixture({ connectionsPerAddressMax: 1 });
    await strict.connect();
    const second = await strict.connect();
    await runUntil(strict.world, () => second.isClosed);
    expect(second.isClosed).toBe(true);
  });

  it("are closed when idle, but not while a request waits", async () => {
    const { world, broker, connect } = await fixture({ connectionIdleMs: 1000 });
    const idle = await connect();
    const busy = await connect();
    busy.send(request("Fetch", 1));
    await runUntil(world, () => idle.isClosed);
    await world.runFor(5_000);
    expect(busy.isClosed).toBe(false);
    broker.calls[0]!.answer.resolve(defaultMessage(apis.Fetch.response));
    await runUntil(world, () => busy.isClosed);
    expect(busy.correlationIds).toEqual([1]);
  });

  it("are not idle while a request arrives in pieces", async () => {
    const { world, broker, connect } = await fixture({ connectionIdleMs: 1000 });
    broker.immediate = () => produced(0);
    const client = await connect();
    const frame = produce(1, 1);
    for (let at = 0; at < frame.length; at += 20) {
      await world.runFor(600);
      client.send(frame.subarray(at, at + 20));
    }
    await world.runFor(600);
    expect([client.correlationIds, client.isClosed]).toEqual([[1], false]);
  });

  it("cancel their requests when the client disconnects", async () => {
    const { world, broker, connect } = await fixture();
    const client = await connect();
    client.send(request("Fetch", 1));
    await runUntil(world, () => broker.calls.length === 1);
    let cancelled = 0;
    const { signal } = broker.calls[0]!.context;
    signal.onCancel(() => cancelled++);
    client.socket.destroy();
    await runUntil(world, () => cancelled === 1);
    expect(signal.cancelled).toBe(true);
  });

  it("are drained at a stop: started requests are answered, then they close", async () => {
    const { world, broker, connect, listeners } = await fixture();
    const client = await connect();
    const stuck = await connect();
    client.send(produce(1, -1));
    stuck.send(request("Fetch", 1));
    await runUntil(world, () => broker.calls.length === 2);
    const closing = listeners.close({ drainMs: 500 });
    await world.runFor(50);
    broker.calls[0]!.answer.resolve(produced(0));
    await runUntil(world, () => client.isClosed);
    expect(client.correlationIds).toEqual([1]);
    await world.run(closing, { withinMs: 1000 });
    expect(listeners.connectionCount).toBe(0);
    await expect(connect()).rejects.toThrow();
  });
});

it("refused connections are logged together", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const opening = KafkaListeners.open({
    env: world.addNode("broker").start(),
    broker: new FakeBroker().api,
    listeners: [{ name: "PLAINTEXT", host: "0.0.0.0", port: 9092 }],
    requestBytesMax: 1_000_000,
    connectionIdleMs: -1,
    connectionsMax: 0,
    connectionsPerAddressMax: 100,
  });
  await world.run(opening);
  const { network } = world.addNode("client").start();
  const logged = (): unknown[] =>
    world.logs.lines
      .filter(({ message }) => message.includes("refused client connections"))
      .map(({ fields }) => [fields.refused, fields["max.connections"]]);
  for (let n = 0; n < 20; n++) {
    const connecting = network.connect({ host: "broker", port: 9092, timeoutMs: 1_000 });
    await world.run(connecting.then((socket) => void new FrameClient(socket)));
  }
  await world.runFor(1_000);
  expect(logged()).toEqual([[1, 0]]);
  await world.runFor(60_000);
  expect(logged()).toEqual([
    [1, 0],
    [19, 0],
  ]);
});
