// test: what other teams hold of the memory budget delays neither the writes nor the reads of a team.
import fc from "fast-check";
import { expect, it } from "vitest";
import { MemoryBudget, MemoryShare } from "../../base/memory-budget.ts";
import { createVirtualWorld } from "../../base/virtual/world.ts";
import type { QuotaMeter } from "../../proto/broker-api.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { defaultMessage } from "../../proto/kafka/codec.ts";
import { encodeRequest } from "../../proto/kafka/frames.ts";
import { anonymousPrincipal } from "../../proto/security/acl.ts";
import { FakeBroker, FrameClient } from "../../test/broker/fake-broker.ts";
import { KafkaListeners } from "./listeners.ts";
import type { Session } from "./session.ts";
import { turnBytes } from "./turns.ts";

const fetch = encodeRequest({ correlationId: 1, clientId: "", api: apis.Fetch, version: 11, body: {} });

function produce(bytes: number, clientId = "", acks = -1): Uint8Array {
  const topicData = [{ name: "t", partitionData: [{ index: 0, records: new Uint8Array(bytes) }] }];
  const body = { acks, topicData };
  return encodeRequest({ correlationId: 1, clientId, api: apis.Produce, version: 9, body });
}

/** Its first frame is the name of the user. */
function namedSession(): Session {
  const session = {
    principal: anonymousPrincipal,
    loginFrameBytesMax: null,
    mayReceive: () => true,
    intercept(frame: Uint8Array) {
      if (session.principal !== anonymousPrincipal) return null;
      session.principal = `User:${Buffer.from(frame)}`;
      return Promise.resolve({ response: [], closes: false });
    },
    close() {},
  };
  return session;
}

const overQuota: QuotaMeter = {
  throttleTimeMs: 600_000,
  fetchBytesMax: 0,
  produced() {},
  worked() {},
  admitFetch: () => false,
};

/**
 * Requests get 500 kB of the budget, and responses 750 kB. The client id "greedy" exceeds its quota, and
 * writes with acks=1 are never appended.
 */
async function fixture() {
  const world = createVirtualWorld({ seed: 1 });
  const { network } = world.addNode("client").start();
  const broker = new FakeBroker();
  broker.memory = new MemoryBudget(4_000_000);
  broker.quotas = {
    meter: (_connection, _principal, clientId) => (clientId === "greedy" ? overQuota : null),
    delayedByController() {},
    admit: () => true,
  };
  broker.immediate = (name, request) =>
    name !== "produce" || (request as { acks: number }).acks === 1
      ? undefined
      : defaultMessage(apis.Produce.response);
  await world.run(
    KafkaListeners.open({
      env: world.addNode("broker").start(),
      broker: broker.api,
      listeners: [{ name: "CLIENTS", host: "0.0.0.0", port: 9092 }],
      security: { of: () => ({ tls: undefined, admit: () => true, abandon() {}, open: namedSession }) },
      requestBytesMax: 100_000_000,
      connectionsMax: 1_000,
      connectionsPerAddressMax: 1_000,
      connectionIdleMs: -1,
    }),
  );
  /** Each piece arrives by itself. */
  const send = async (user: string, ...pieces: Uint8Array[]): Promise<FrameClient> => {
    const connected = network.connect({ host: "broker", port: 9092, timeoutMs: 1000 });
    const client = await world.run(connected.then((socket) => new FrameClient(socket)));
    for (const piece of [Buffer.from([0, 0, 0, user.length, ...Buffer.from(user)]), ...pieces]) {
      client.send(piece);
      await world.runFor(10);
    }
    return client;
  };
  const isWrittenAtOnce = async (user: string, bytes: number): Promise<boolean> => {
    const frame = produce(bytes);
    const client = await send(user, frame.subarray(0, 10), frame.subarray(10));
    await world.runFor(100);
    return client.frames.length === 1;
  };
  return { world, broker, send, isWrittenAtOnce };
}

type Fixture = Awaited<ReturnType<typeof fixture>>;

/** What one connection of a noisy team does. */
const noises = {
  throttled: ({ send }: Fixture, user: string) =>
    send(user, Buffer.concat([produce(10, "greedy"), produce(60_000, "greedy")])),
  "frozen while writing": ({ send }: Fixture, user: string) => {
    const frame = produce(200_000);
    return send(user, frame.subarray(0, 10), frame.subarray(10, -10));
  },
  "waiting for their appends": ({ send }: Fixture, user: string) => send(user, produce(60_000, "", 1)),
  "not reading": async ({ send, broker }: Fixture, user: string) => {
    await send(user, fetch);
    broker.calls.at(-1)!.context.responseBuffers!.count(200_000);
  },
};

it.each(Object.keys(noises) as (keyof typeof noises)[])(
  "three teams that are %s delay no other",
  async (noise) => {
    const made = await fixture();
    const { world, broker, send, isWrittenAtOnce } = made;
    for (const user of ["red", "pink", "rose"]) for (let n = 0; n < 25; n++) await noises[noise](made, user);
    // Later, they count as slow clients, and have borrowed all that they can.
    for (const afterMs of [0, 3_000]) {
      await world.runFor(afterMs);
      for (const bytes of [100_000, 1_000_000]) expect(await isWrittenAtOnce("blue", bytes)).toBe(true);
      await send("blue", fetch);
      expect(broker.calls.at(-1)!.context.responseBuffers!.share.available).toBeGreaterThan(0);
    }
  },
);

it("a quota delays no other client of its user, and no other user however many are throttled", async () => {
  const made = await fixture();
  for (let n = 0; n < 100; n++) await noises.throttled(made, n < 20 ? "red" : `team-${n % 5}`);
  for (const user of ["red", "blue"]) expect(await made.isWrittenAtOnce(user, 1_000_000)).toBe(true);
});

it("large responses use up a turn once another principal is connected", async () => {
  const { broker, send } = await fixture();
  const endsTurn: boolean[] = [];
  let bytes = turnBytes;
  broker.immediate = (_name, _request, { responseBuffers, turns }) => {
    responseBuffers!.count(bytes);
    queueMicrotask(() => endsTurn.push(turns!.isOver));
  };
  await send("red", fetch);
  await send("blue", fetch);
  bytes = turnBytes / 2;
  await send("blue", fetch);
  expect(endsTurn).toEqual([false, true, false]);
});

it("principals take at most two and a half shares, and nobody waits while memory is free for them", () => {
  const step = fc.record({ user: fc.nat(7), bytes: fc.integer({ min: 1, max: 50 }), frees: fc.nat(4) });
  const property = fc.property(fc.array(step, { maxLength: 600, size: "max" }), (steps) => {
    const share = new MemoryShare(1_000);
    const users = Array.from({ length: 8 }, () => ({ view: share.forPrincipal(), held: [0], waiting: 0 }));
    // Users that arrive one after another take the most.
    for (const { user, bytes, frees } of steps.toSorted((one, other) => one.user - other.user)) {
      const own = users[user]!;
      const take = (): void => {
        own.held.push(bytes);
        own.view.add(bytes);
      };
      if (frees === 0) users[bytes % 8]!.view.add(-(users[bytes % 8]!.held.pop() ?? 0));
      else if (own.view.available > 0) take();
      else {
        own.waiting++;
        own.view.wait(() => {
          own.waiting--;
          take();
        });
      }
      expect(share.used).toBeLessThanOrEqual(2_500 + 4 * 50);
      expect(users.filter(({ view, waiting }) => waiting > 0 && view.available > 0)).toEqual([]);
    }
    while (share.used > 0) for (const { view, held } of users) view.add(-(held.pop() ?? 0));
    expect([share.waiting, ...users.map(({ view }) => view.free)]).toEqual([0, ...users.map(() => 1_000)]);
  });
  fc.assert(property, { numRuns: 30 });
});
