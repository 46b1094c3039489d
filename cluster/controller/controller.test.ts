// test: controllers on a journal in memory: registrations, heartbeats, failed brokers, and what happens when
// another controller becomes active.
import { describe, expect, it } from "vitest";
import type { Metrics } from "../../base/ports/metrics.ts";
import { blockingHashes } from "../../base/real/hashes.ts";
import { zeroUuid } from "../../base/uuid.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { errorName } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import type { PeerStreamEvents, SessionAnswer, SessionBeat } from "../../proto/peer/peer-api.ts";
import { DecisionHarness, testSettings, uuid } from "../../test/support/controller/decision-harness.ts";
import { ManualClock } from "../../test/support/controller/manual-clock.ts";
import { MemoryJournal } from "../../test/support/controller/memory-journal.ts";
import { silentLog } from "../../test/support/silent-log.ts";
import { areEqual } from "../metadata/image.ts";
import { Controller } from "./controller.ts";
import type { ControllerEvent } from "./controller-events.ts";
import type { BootstrapUser } from "./users.ts";

const ignored = { add() {}, set() {}, observe() {} };
/** All controllers since `setUp` share these counters. */
const counters = new Map<string, number>();
const metrics: Metrics = {
  counter: (name) => ({
    remove() {},
    add: (amount) => void counters.set(name, (counters.get(name) ?? 0) + amount),
  }),
  gauge: () => ignored,
  observed: () => {},
  histogram: () => ignored,
  expose: async () => "",
};

const settle = async (): Promise<void> => {
  for (let count = 0; count < 30; count++) await Promise.resolve();
};

/** The broker's end of a heartbeat stream. */
class Session {
  readonly answers: SessionAnswer[] = [];
  readonly id: number;
  readonly controller: Controller;
  isClosed = false;
  #events: PeerStreamEvents<SessionBeat> | null = null;

  constructor(controller: Controller, id: number) {
    this.id = id;
    this.controller = controller;
    controller.session({
      start: (events) => {
        this.#events = events;
      },
      send: (result) => {
        if (!this.isClosed) this.answers.push(result);
      },
      close: () => this.close(),
    });
  }

  heartbeat(brokerEpoch: number, change: Partial<SessionBeat> = {}): void {
    if (this.isClosed) return;
    this.#events!.onMessage({
      nodeId: this.id,
      brokerEpoch,
      metadataEnd: this.controller.image.end,
      wantShutdown: false,
      offlineDirectoryIds: [],
      stalledDirectoryIds: [],
      strainedDirectoryIds: [],
      unreachableBrokerIds: [],
      speed: null,
      slowBroker: null,
      leaderlessLogs: [],
      ...change,
    });
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#events!.onClose(null);
  }
}

interface NewTopic {
  name: string;
  numPartitions?: number;
  replicationFactor?: number;
  assignments?: { partitionIndex: number; brokerIds: number[] }[];
  configs?: { name: string; value: string }[];
}

/** Forwards a CreateTopics request; returns the error of the request, or else of the topic. */
async function createTopic(controller: Controller, topic: NewTopic): Promise<string> {
  const { request, response, key } = apis.CreateTopics;
  const body = encodeMessage(request, 7, { topics: [topic] });
  const result = await controller.forward({
    apiKey: key,
    apiVersion: 7,
    clientId: "",
    principal: null,
    requestId: "",
    body,
  });
  if (result.errorCode !== 0) return errorName(result.errorCode);
  return errorName(decodeMessage(response, 7, result.body).topics[0]!.errorCode);
}

function setUp(nodes = 1, bootstrapUsers: readonly (BootstrapUser | null)[] = []) {
  counters.clear();
  const clock = new ManualClock();
  const events: ControllerEvent[] = [];
  /** The nodes whose peer ports refuse connections. */
  const refusing = new Set<number>();
  const host = {
    bootId: "",
    halt: (reason: string): never => {
      throw new Error(`halted: ${reason}`);
    },
    during: <T>(_work: string, _about: string, run: () => T): T => run(),
  };
  const controllers = Array.from({ length: nodes }, (_, index) => {
    return new Controller({
      env: { clock, random: new SeededRandom(index), hashes: blockingHashes, log: silentLog, metrics, host },
      settings: testSettings,
      sessionTimeoutMs: 1_000,
      heartbeatIntervalMs: 100,
      disconnectGraceMs: 200,
      isCutOff: (id) => refusing.has(id),
      isGone: (id) => refusing.has(id),
      refusesConnections: async ({ nodeId }) => refusing.has(nodeId),
      mayBeUnreachable: () => false,
      quorum: () => [],
      bootstrapUser: bootstrapUsers[index] ?? null,
      onEvent: (event) => void events.push(event),
    });
  });
  const journal = new MemoryJournal(controllers.map((controller) => controller.journalEvents));
  controllers.forEach((controller, index) => {
    controller.attach(journal.journal(index));
  });
  const harness = new DecisionHarness();
  /** Registers a broker, which is then unfenced. */
  const start = async (controller: Controller, id: number) => {
    const result = await controller.registerBroker(harness.registration(id));
    expect(errorName(result.errorCode)).toBe("NONE");
    const session = new Session(controller, id);
    session.heartbeat(result.brokerEpoch);
    await settle();
    return { session, epoch: result.brokerEpoch };
  };
  const eventKinds = (): string[] => events.map(({ kind }) => kind);
  return {
    clock,
    events,
    eventKinds,
    controllers,
    journal,
    first: controllers[0]!,
    harness,
    start,
    refusing,
  };
}

describe("the bootstrap user", () => {
  const bytes = new Uint8Array(32);
  const credential = { salt: bytes, iterations: 4096, storedKey: bytes, serverKey: bytes };
  const user: BootstrapUser = { name: "admin", credentials: new Map([["SCRAM-SHA-256", credential]]) };

  it("is in the first image of a new cluster", async () => {
    const { journal, first } = setUp(1, [user]);
    const userCounts: number[] = [];
    first.subscribe(({ scramUsers }) => userCounts.push(scramUsers.size));
    journal.elect(0);
    await settle();
    expect(userCounts).toEqual([1]);
  });

  it("is created in an older cluster once metadata.version is raised", async () => {
    const { journal, controllers, clock } = setUp(2, [null, user]);
    const setLevel = async (index: number, maxVersionLevel: number): Promise<void> => {
      const { request, key: apiKey } = apis.UpdateFeatures;
      const featureUpdates = [{ feature: "metadata.version", maxVersionLevel, upgradeType: 2 }];
      const body = encodeMessage(request, 1, { featureUpdates });
      await controllers[index]!.forward({
        apiKey,
        apiVersion: 1,
        clientId: "",
        principal: null,
        requestId: "",
        body,
      });
    };
    const usersAfterTicks = async (): Promise<string[]> => {
      clock.advance(200);
      await settle();
      return [...controllers[1]!.image.scramUsers.keys()];
    };
    journal.elect(0);
    await setLevel(0, 3);
    journal.elect(1);
    expect(await usersAfterTicks()).toEqual([]);
    await setLevel(1, 4);
    expect(await usersAfterTicks()).toEqual(["admin"]);
  });
});

describe("the active controller", () => {
  it("unfences a broker that returns during a large fencing only once it has applied that", async () => {
    const { journal, first, start, clock, refusing } = setUp();
    journal.elect(0);
    const { session, epoch } = await start(first, 1);
    await createTopic(first, { name: "t", numPartitions: 2_000, replicationFactor: 1 });
    const turns: (() => void)[] = [];
    clock.endOfTurn = (run) => void turns.push(run);
    const isFencedAfterTurns = async (): Promise<boolean> => {
      while (turns.length > 0) turns.shift()!();
      await settle();
      return first.image.brokers.get(1)!.fenced;
    };
    refusing.add(1);
    session.close();
    await settle();
    expect(turns).toHaveLength(1);
    const metadataEnd = first.image.end;
    const next = new Session(first, 1);
    for (let count = 0; count < 2; count++) {
      next.heartbeat(epoch, { metadataEnd });
      expect(await isFencedAfterTurns()).toBe(true);
    }
    next.heartbeat(epoch);
    expect(await isFencedAfterTurns()).toBe(false);
  });

  it("registers and unfences a broker, and answers again when the broker is unfenced", async () => {
    const { journal, first, start } = setUp();
    journal.elect(0);
    const { session } = await start(first, 1);
    expect(first.image.brokers.get(1)!.fenced).toBe(false);
    expect(session.answers).toEqual([
      { errorCode: 0, fenced: true, shouldShutdown: false, slowBroker: null },
      { errorCode: 0, fenced: false, shouldShutdown: false, slowBroker: null },
    ]);
    expect(first.image.configs.get("broker:")!.get("min.insync.replicas")).toBe("2");
  });

  it("fences a broker without heartbeats, and sooner if its connection closed", async () => {
    const { journal, first, start, clock, events, eventKinds } = setUp();
    journal.elect(0);
    const one = await start(first, 1);
    const two = await start(first, 2);
    await createTopic(first, { name: "t", numPartitions: 1, replicationFactor: 2 });
    const msUntilFenced = async (): Promise<number> => {
      const startMs = clock.now;
      while (![...first.image.brokers.values()].some(({ fenced }) => fenced)) {
        clock.advance(10);
        await settle();
      }
      return clock.now - startMs;
    };
    const { leader } = first.image.topics.values().next().value!.partitions[0]!;
    const [failed, other] = leader === 1 ? [one, two] : [two, one];
    const heartbeats = every50Ms(clock, () => other.session.heartbeat(other.epoch));
    failed.session.close();
    const afterCloseMs = await msUntilFenced();
    expect(afterCloseMs).toBeGreaterThanOrEqual(200);
    expect(afterCloseMs).toBeLessThanOrEqual(350);
    expect(eventKinds().slice(eventKinds().indexOf("session-connection-lost"))).toEqual([
      "session-connection-lost",
      "heartbeat-missed",
      "session-expired",
      "fenced",
      "leader-moved",
      "in-sync-changed",
    ]);
    const moved = events.find(({ kind }) => kind === "leader-moved")!;
    expect(moved.detail).toEqual({ topic: "t", partition: 0, from: leader, to: 3 - leader, epoch: 1 });
    // A heartbeat of the same registration unfences it.
    const again = new Session(first, failed.session.id);
    again.heartbeat(failed.epoch);
    await settle();
    expect(first.image.brokers.get(again.id)!.fenced).toBe(false);
    const withoutCloseMs = await msUntilFenced();
    expect(withoutCloseMs).toBeGreaterThanOrEqual(1_000);
    expect(withoutCloseMs).toBeLessThanOrEqual(1_150);
    heartbeats.stop();
  });

  it("fences a broker at once if it refuses connections, but not again if it lives", async () => {
    const { journal, first, start, refusing } = setUp();
    journal.elect(0);
    const { session, epoch } = await start(first, 1);
    refusing.add(1);
    session.close();
    await settle();
    expect(first.image.brokers.get(1)!.fenced).toBe(true);
    const again = new Session(first, 1);
    again.heartbeat(epoch);
    await settle();
    again.close();
    await settle();
    expect(first.image.brokers.get(1)!.fenced).toBe(false);
  });

  it("fences a broker that is known to be gone as soon as it becomes active", async () => {
    const { journal, first, controllers, start, refusing } = setUp(2);
    journal.elect(0);
    await start(first, 1);
    await start(first, 2);
    refusing.add(1);
    journal.elect(1);
    await settle();
    expect([...controllers[1]!.image.brokers.values()].map(({ fenced }) => fenced)).toEqual([true, false]);
  });

  it("fences no broker because it stood still itself", async () => {
    const { journal, first, start, clock } = setUp();
    journal.elect(0);
    const { session, epoch } = await start(first, 1);
    clock.advance(3_600_000);
    await settle();
    session.heartbeat(epoch);
    clock.advance(50);
    await settle();
    expect(first.image.brokers.get(1)!.fenced).toBe(false);
  });

  it("decides forwarded requests, in the version of the client", async () => {
    const { journal, first, start } = setUp();
    journal.elect(0);
    await start(first, 1);
    const { request, response, key } = apis.CreateTopics;
    const topics = [
      { name: "t", numPartitions: 2, replicationFactor: 1 },
      { name: "?", numPartitions: 1 },
    ];
    for (const apiVersion of [2, 7]) {
      const body = encodeMessage(request, apiVersion, { topics });
      const result = await first.forward({
        apiKey: key,
        apiVersion,
        clientId: "",
        principal: null,
        requestId: "",
        body,
      });
      expect(result.errorCode).toBe(0);
      const decoded = decodeMessage(response, apiVersion, result.body);
      expect(decoded.topics.map(({ errorCode }) => errorName(errorCode))).toEqual([
        apiVersion === 2 ? "NONE" : "TOPIC_ALREADY_EXISTS",
        "INVALID_TOPIC_EXCEPTION",
      ]);
    }
    const deletion = apis.DeleteTopics;
    const body = encodeMessage(deletion.request, 6, { topics: [{ name: "t", topicId: zeroUuid }] });
    const result = await first.forward({
      apiKey: deletion.key,
      apiVersion: 6,
      clientId: "",
      principal: null,
      requestId: "",
      body,
    });
    expect(decodeMessage(deletion.response, 6, result.body).responses[0]!.errorCode).toBe(0);
    expect(first.image.topics.size).toBe(0);
    const forwardMalformed = async (apiKey: number, apiVersion: number): Promise<string> => {
      const call = {
        apiKey,
        apiVersion,
        clientId: "",
        principal: null,
        requestId: "",
        body: Uint8Array.of(255, 255, 255),
      };
      return errorName((await first.forward(call)).errorCode);
    };
    expect(await forwardMalformed(key, 7)).toBe("INVALID_REQUEST");
    expect(await forwardMalformed(0, 7)).toBe("UNSUPPORTED_VERSION");
    expect(await forwardMalformed(key, 99)).toBe("UNSUPPORTED_VERSION");
  });

  it("is the only controller that answers, until it loses leadership", async () => {
    const { journal, controllers, start, harness, eventKinds } = setUp(2);
    const first = controllers[0]!;
    const second = controllers[1]!;
    journal.elect(0);
    const { session, epoch } = await start(first, 1);
    const refused = new Session(second, 1);
    expect(errorName(refused.answers[0]!.errorCode)).toBe("NOT_CONTROLLER");
    expect(refused.isClosed).toBe(true);
    journal.hold();
    const lost = createTopic(first, { name: "lost", numPartitions: 1, replicationFactor: 1 });
    const registration = first.registerBroker(harness.registration(2));
    journal.elect(1);
    journal.release();
    expect(await lost).toBe("NOT_CONTROLLER");
    expect(errorName((await registration).errorCode)).toBe("NOT_CONTROLLER");
    expect(errorName(session.answers.at(-1)!.errorCode)).toBe("NOT_CONTROLLER");
    expect(session.isClosed).toBe(true);
    const producerIds = await first.allocateProducerIds({ nodeId: 1, brokerEpoch: epoch });
    expect(errorName(producerIds.errorCode)).toBe("NOT_CONTROLLER");
    const altered = await first.alterPartition({ nodeId: 1, brokerEpoch: epoch, items: [] });
    expect(errorName(altered.errorCode)).toBe("NOT_CONTROLLER");
    expect(eventKinds().filter((kind) => kind.startsWith("controller"))).toEqual([
      "controller-active",
      "controller-resigned",
      "controller-active",
    ]);
    await createTopic(second, { name: "kept", numPartitions: 1, replicationFactor: 1 });
    expect([...first.image.topicIdsByName.keys()]).toEqual(["kept"]);
    expect(areEqual(first.image, second.image)).toBe(true);
  });

  it("gives all brokers a full session when it becomes active", async () => {
    const { journal, controllers, start, clock } = setUp(2);
    journal.elect(0);
    await start(controllers[0]!, 1);
    clock.advance(900);
    journal.elect(1);
    await settle();
    for (let count = 0; count < 18; count++) clock.advance(50);
    await settle();
    expect(controllers[1]!.image.brokers.get(1)!.fenced).toBe(false);
    for (let count = 0; count < 5; count++) clock.advance(50);
    await settle();
    expect(controllers[1]!.image.brokers.get(1)!.fenced).toBe(true);
  });

  it("allows a controlled shutdown", async () => {
    const { journal, first, start } = setUp();
    journal.elect(0);
    const one = await start(first, 1);
    const two = await start(first, 2);
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
    await createTopic(first, { name: "t", numPartitions: -1, replicationFactor: -1, assignments });
    one.session.heartbeat(one.epoch, { wantShutdown: true });
    await settle();
    expect(one.session.answers.at(-1)!.shouldShutdown).toBe(false);
    const [partition] = first.image.topics.values().next().value!.partitions;
    expect(partition).toMatchObject({ leader: 2, isr: [2] });
    two.session.heartbeat(two.epoch);
    one.session.heartbeat(one.epoch, { wantShutdown: true });
    expect(one.session.answers.at(-1)!.shouldShutdown).toBe(true);
  });

  it("reports and counts an unclean election", async () => {
    const { journal, first, start, clock, events, harness } = setUp();
    journal.elect(0);
    const one = await start(first, 1);
    await start(first, 2);
    const configs = [{ name: "unclean.leader.election.enable", value: "true" }];
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
    await createTopic(first, { name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs });
    const [partition] = first.image.topics.values().next().value!.partitions;
    const item = { topicId: partition!.topicId, partition: 0, leaderEpoch: 0, partitionEpoch: 0 };
    const isr = [{ nodeId: 1, brokerEpoch: one.epoch }];
    await first.alterPartition({ nodeId: 1, brokerEpoch: one.epoch, items: [{ ...item, isr }] });
    // Broker 2 stays in the ELR until it registers with a log that lost records.
    for (let count = 0; count < 30; count++) {
      one.session.heartbeat(one.epoch);
      clock.advance(50);
      await settle();
    }
    const unclean = { directoryIds: [uuid(102)], uncleanDirectoryIds: [uuid(102)] };
    const registered = await first.registerBroker(harness.registration(2, unclean));
    new Session(first, 2).heartbeat(registered.brokerEpoch);
    await settle();
    one.session.close();
    for (let count = 0; count < 10; count++) {
      clock.advance(50);
      await settle();
    }
    const election = events.find(({ kind }) => kind === "unclean-election");
    expect(election?.detail).toEqual({ topic: "t", partition: 0, leader: 2 });
    expect(counters.get("kafka_controller_controllerstats_uncleanleaderelections_total")).toBe(1);
  });
});

function every50Ms(clock: ManualClock, run: () => void): { stop(): void } {
  let isStopped = false;
  const repeat = (): void => {
    if (isStopped) return;
    run();
    clock.after(50, repeat);
  };
  clock.after(50, repeat);
  return {
    stop() {
      isStopped = true;
    },
  };
}
