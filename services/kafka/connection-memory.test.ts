// test: connections on the simulated network share a small memory budget.
import { expect, it } from "vitest";
import { MemoryBudget } from "../../base/memory-budget.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { defaultMessage } from "../../proto/kafka/codec.ts";
import { encodeRequest } from "../../proto/kafka/frames.ts";
import { anonymousPrincipal } from "../../proto/security/acl.ts";
import { FakeBroker, FrameClient } from "../../test/broker/fake-broker.ts";
import { runUntil } from "../../test/support/until.ts";
import { KafkaListeners } from "./listeners.ts";

const head = { correlationId: 1, clientId: "test" };
const heartbeat = encodeRequest({ ...head, api: apis.Heartbeat, version: 3, body: {} });
const fetch = encodeRequest({ ...head, api: apis.Fetch, version: 11, body: {} });

function produce(bytes: number): Uint8Array {
  const topicData = [{ name: "t", partitionData: [{ index: 0, records: new Uint8Array(bytes) }] }];
  return encodeRequest({ ...head, api: apis.Produce, version: 9, body: { acks: -1, topicData } });
}

/** Requests get 1 MB of the default budget, and responses 1.5 MB. */
async function fixture(budgetBytes = 8_000_000) {
  const world = createVirtualWorld({ seed: 1 });
  const { network } = world.addNode("client").start();
  const broker = new FakeBroker();
  broker.memory = new MemoryBudget(budgetBytes);
  const listeners = await world.run(
    KafkaListeners.open({
      env: world.addNode("broker").start(),
      broker: broker.api,
      listeners: [{ name: "PLAINTEXT", host: "0.0.0.0", port: 9092 }],
      requestBytesMax: 100_000_000,
      connectionsMax: 100,
      connectionsPerAddressMax: 100,
      connectionIdleMs: -1,
    }),
  );
  /** Large requests arrive in pieces, as over TCP. */
  const send = async (bytes: Uint8Array): Promise<FrameClient> => {
    const client = await world.run(
      network
        .connect({ host: "broker", port: 9092, timeoutMs: 1000 })
        .then((socket) => new FrameClient(socket)),
    );
    client.send(bytes.subarray(0, 10));
    await world.runFor(10);
    client.send(bytes.subarray(10));
    await world.runFor(10);
    return client;
  };
  return { world, broker, listeners, send, ...broker.memory.of, ...broker.memory.join(anonymousPrincipal) };
}

it("large requests wait their turn while small ones pass, and all complete", async () => {
  const { world, broker, send, requests } = await fixture();
  const clients = [];
  for (let n = 0; n < 10; n++) clients.push(await send(produce(n === 5 ? 3_000_000 : 400_000)));
  await send(heartbeat);
  await send(produce(100));
  await world.runFor(60_000);
  expect(broker.calls.map(({ name }) => name).slice(2)).toEqual(["produce", "heartbeat", "produce"]);
  expect(requests.waiting).toBe(7);
  broker.immediate = () => defaultMessage(apis.Produce.response);
  for (const { name, answer } of broker.calls)
    if (name === "produce") answer.resolve(defaultMessage(apis.Produce.response));
  await world.runFor(1_000);
  expect(clients.map(({ frames }) => frames.length)).toEqual(new Array(10).fill(1));
  expect(requests.used).toBe(0);
});

it("clients that only announce large requests do not hold the budget", async () => {
  const { world, broker, send, listeners } = await fixture();
  for (let n = 0; n < 2; n++) await send(produce(5_000_000).subarray(0, 100));
  await send(produce(100_000));
  expect(broker.calls).toEqual([]);
  await runUntil(world, () => broker.calls.length === 1, 3_000);
  expect(listeners.connectionCount).toBe(3);
});

it("a sender that stalls is closed when others wait for memory, and a slow one is not", async () => {
  const { world, broker, send, requests, compaction } = await fixture();
  // Nothing can be borrowed.
  compaction.add(broker.memory.bytes);
  const frame = produce(1_000_000);
  const slow = await send(frame.subarray(0, 900_000));
  const stalled = await send(frame.subarray(0, 900_000));
  await send(produce(70_000));
  for (let at = 900_000; at < frame.length; at += 3_000) {
    slow.send(frame.subarray(at, at + 3_000));
    await world.runFor(1_000);
  }
  expect([slow.isClosed, stalled.isClosed, broker.calls.length]).toEqual([false, true, 2]);
  expect(requests.waiting).toBe(0);
});

it.each([
  { budget: 8_000_000, open: 0 },
  { budget: 256_000_000, open: 1 },
])("a consumer that stops reading is closed only when memory is short: %o", async ({ budget, open }) => {
  const { world, broker, send, listeners, responses } = await fixture(budget);
  (await send(fetch)).socket.pause();
  const partitions = [0, 1].map(() => ({ records: new Uint8Array(4_000_000) }));
  broker.calls[0]!.answer.resolve({ responses: [{ topic: "t", partitions }] });
  await world.runFor(58_000);
  expect(responses.used).toBeGreaterThan(8_000_000);
  await world.runFor(5_000);
  expect([listeners.connectionCount, Math.sign(responses.used)]).toEqual([open, open]);
});

it("a client that was slow waits in a share of its own, until it has been fast for a minute", async () => {
  const { world, broker, send, slowSenders, slowReaders, responses } = await fixture();
  broker.immediate = (name) => (name === "produce" ? defaultMessage(apis.Produce.response) : undefined);
  const frame = produce(400_000);
  const slow = await send(frame.subarray(0, 100_000));
  await world.runFor(2_500);
  slow.send(frame.subarray(100_000));
  await world.runFor(10);

  slowSenders.add(broker.memory.bytes);
  slow.send(frame.subarray(0, 10));
  const fast = await send(frame);
  slow.send(frame.subarray(10));
  await world.runFor(100);
  expect([slow.frames.length, fast.frames.length, slowSenders.waiting]).toEqual([1, 1, 1]);
  slowSenders.add(-broker.memory.bytes);
  await world.runFor(100);
  expect(slow.frames).toHaveLength(2);

  for (const [afterMs, share] of [
    [0, slowReaders],
    [61_000, responses],
  ] as const) {
    await world.runFor(afterMs);
    slow.send(fetch);
    await world.runFor(100);
    const { context, answer } = broker.calls.at(-1)!;
    expect(context.responseBuffers!.share).toBe(share);
    answer.resolve(defaultMessage(apis.Fetch.response));
  }
});

it("a new connection's slow request makes way for fast ones", async () => {
  const { world, broker, send, requests } = await fixture();
  for (let n = 0; n < 2; n++) await send(produce(600_000).subarray(0, 550_000));
  await send(produce(400_000));
  expect(requests.waiting).toBe(1);
  await runUntil(world, () => broker.calls.length === 1, 3_000);
});

it("slow senders borrow most of an idle budget, and slow readers cannot hold them up", async () => {
  const { world, broker, send, slowSenders, slowReaders } = await fixture();
  broker.immediate = () => defaultMessage(apis.Produce.response);
  const frame = produce(400_000);
  const clients: FrameClient[] = [];
  const sendSlowly = async (): Promise<number> => {
    for (const client of clients) client.send(frame.subarray(0, 10_000));
    await world.runFor(2_500);
    const admitted = clients.length - slowSenders.waiting;
    for (const client of clients) client.send(frame.subarray(10_000));
    await world.runFor(1_000);
    return admitted;
  };
  for (let n = 0; n < 20; n++) {
    clients.push(await send(frame.subarray(0, 10_000)));
    await world.runFor(2_500);
    clients[n]!.send(frame.subarray(10_000));
  }
  await world.runFor(1_000);
  expect(await sendSlowly()).toBe(15);
  slowReaders.add(broker.memory.bytes);
  expect(await sendSlowly()).toBe(1);
  expect(clients.map(({ frames }) => frames.length)).toEqual(new Array(20).fill(3));
});

it("a consumer that takes seconds to read a response becomes a slow client", async () => {
  const { world, broker, send, slowReaders } = await fixture();
  const client = await send(fetch);
  client.socket.pause();
  const partitions = [0, 1].map(() => ({ records: new Uint8Array(4_000_000) }));
  broker.calls[0]!.answer.resolve({ responses: [{ topic: "t", partitions }] });
  await world.runFor(2_500);
  client.socket.resume();
  client.send(fetch);
  await world.runFor(500);
  expect(broker.calls[1]!.context.responseBuffers!.share).toBe(slowReaders);
});

it("neither appended records nor a connection that is paused anyway hold the budget", async () => {
  const { world, broker, send, requests } = await fixture();
  const frame = produce(400_000);
  const client = await send(frame);
  broker.calls[0]!.context.request!.holdsMemory = false;
  await world.runFor(1_100);
  expect(requests.used).toBe(0);

  const small = produce(1);
  client.send(Buffer.concat([...new Array(64).fill(small), frame.subarray(0, 100)]));
  await world.runFor(100);
  expect(requests.used).toBeLessThan(10_000);
});
