// test: a broker's registration and heartbeats, with fake controllers and virtual time.
import { describe, expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import { ErrorCode, type ErrorName } from "../../proto/errors.ts";
import type {
  PeerCaller,
  PeerStream,
  RegisterBrokerResponse,
  SessionAnswer,
  SessionBeat,
} from "../../proto/peer/peer-api.ts";
import { bareRegistration as registration } from "../../test/support/controller/registration.ts";
import { runUntil } from "../../test/support/until.ts";
import { localStreamPair } from "../peer/local-stream.ts";
import { type BrokerIdentity, BrokerLifecycle, type LifecycleOptions } from "./broker-lifecycle.ts";

function fixture(options: Partial<LifecycleOptions> = {}) {
  const { world, env } = virtualEnv({ seed: 1 });
  const seen: { registrations: number; beats: SessionBeat[]; refusals: string[]; changes: number } = {
    registrations: 0,
    beats: [],
    refusals: [],
    changes: 0,
  };
  const now = { leader: 2, metadataEnd: 0 };
  const controller = {
    register: async (): Promise<RegisterBrokerResponse> => ({
      errorCode: ErrorCode.NONE,
      errorMessage: "",
      outdatedDirectoryIds: [],
      brokerEpoch: 10 + seen.registrations,
    }),
    answer: (_beat: SessionBeat): SessionAnswer | null => ({
      errorCode: ErrorCode.NONE,
      fenced: false,
      shouldShutdown: false,
      slowBroker: null,
    }),
    closed: 0,
    streams: [] as PeerStream<SessionAnswer, SessionBeat>[],
  };
  const session = (stream: PeerStream<SessionAnswer, SessionBeat>): void => {
    controller.streams.push(stream);
    stream.start({
      onMessage: (beat) => {
        seen.beats.push(beat);
        const answer = controller.answer(beat);
        if (answer !== null) stream.send(answer);
      },
      onClose: () => void controller.closed++,
    });
  };
  const register = (): Promise<RegisterBrokerResponse> => {
    seen.registrations += 1;
    return controller.register();
  };
  const connect = (): PeerCaller => {
    const openSession = (): PeerStream<SessionBeat, SessionAnswer> => {
      const [ours, theirs] = localStreamPair<SessionBeat, SessionAnswer>(env.clock);
      session(theirs);
      return ours;
    };
    return { registerBroker: register, openSession } as unknown as PeerCaller;
  };
  const broker: BrokerIdentity = { nodeId: 1, incarnationId: "i", epoch: -1 };
  let lastEvent = "";
  const lifecycle = new BrokerLifecycle({
    clock: env.clock,
    random: env.random,
    log: env.log,
    broker,
    heartbeatIntervalMs: 100,
    sessionTimeoutMs: 1000,
    leaderId: () => now.leader,
    connect,
    local: { registerBroker: register, session },
    metadataEnd: () => now.metadataEnd,
    offlineDirectoryIds: () => [],
    trouble: () => ({
      stalledDirectoryIds: [],
      strainedDirectoryIds: [],
      unreachableBrokerIds: [],
      speed: null,
      slowBroker: null,
    }),
    onVerdict: () => {},
    leaderlessLogs: () => [],
    onRegistered: () => {},
    onChange: () => {
      seen.changes += 1;
    },
    onRefused: (error: ErrorName, message: string) => void seen.refusals.push(`${error} ${message}`),
    ...options,
    onEvent: (event) => {
      lastEvent = event.kind;
      options.onEvent?.(event);
    },
  });
  const hasSession = (): boolean => lastEvent === "session-opened";
  const until = (condition: () => boolean, withinMs = 10_000) => runUntil(world, condition, withinMs);
  return { world, lifecycle, broker, seen, now, controller, until, hasSession };
}

const answer = (name: ErrorName): SessionAnswer => ({
  errorCode: ErrorCode[name],
  fenced: true,
  shouldShutdown: false,
  slowBroker: null,
});

describe("a broker's registration and session", () => {
  for (const leader of [1, 2]) {
    it(`is registered, then beats and is unfenced, at controller ${leader} (this node is 1)`, async () => {
      const { lifecycle, hasSession, broker, seen, now, until, world } = fixture();
      now.leader = leader;
      lifecycle.start(registration);
      await until(() => hasSession());
      expect([broker.epoch, lifecycle.isFenced]).toEqual([11, false]);
      seen.beats.length = 0;
      await world.runFor(1000);
      expect(seen.beats.length).toBeGreaterThanOrEqual(8);
      expect(seen.beats.length).toBeLessThanOrEqual(11);
      expect(seen.registrations).toBe(1);
    });
  }

  it("waits until a controller is known", async () => {
    const { lifecycle, hasSession, seen, now, until, world } = fixture();
    now.leader = -1;
    lifecycle.start(registration);
    await world.runFor(1000);
    expect(seen.registrations).toBe(0);
    now.leader = 2;
    lifecycle.controllerChanged();
    await until(() => hasSession());
  });

  it("sends a heartbeat at once when it applies metadata while fenced", async () => {
    const { lifecycle, hasSession, seen, now, controller, until } = fixture({
      heartbeatIntervalMs: 5000,
      sessionTimeoutMs: 20_000,
    });
    controller.answer = ({ metadataEnd }) => ({
      errorCode: 0,
      fenced: metadataEnd < 7,
      shouldShutdown: false,
      slowBroker: null,
    });
    lifecycle.start(registration);
    await until(() => hasSession());
    expect(lifecycle.isFenced).toBe(true);
    now.metadataEnd = 7;
    lifecycle.metadataApplied();
    await until(() => !lifecycle.isFenced, 100);
    expect(seen.changes).toBeGreaterThan(1);
  });

  it("retries after temporary errors, and stops after final ones", async () => {
    const { lifecycle, seen, controller, until } = fixture();
    let name: ErrorName = "DUPLICATE_BROKER_REGISTRATION";
    controller.register = async () => ({
      ...answer(name),
      errorMessage: "why",
      brokerEpoch: -1,
      outdatedDirectoryIds: [],
    });
    lifecycle.start(registration);
    await until(() => seen.registrations >= 5);
    expect(seen.refusals).toEqual([]);
    name = "INCONSISTENT_CLUSTER_ID";
    await until(() => seen.refusals.length > 0);
    expect(seen.refusals).toEqual(["INCONSISTENT_CLUSTER_ID why"]);
  });

  it("registers again when the controller does not know it", async () => {
    const { lifecycle, hasSession, broker, seen, controller, until } = fixture();
    lifecycle.start(registration);
    await until(() => hasSession());
    const good = controller.answer;
    controller.answer = () => answer("STALE_BROKER_EPOCH");
    await until(() => seen.registrations === 2);
    controller.answer = good;
    await until(() => hasSession());
    expect(broker.epoch).toBe(12);
  });

  it("keeps its registration and connects at once when the controller changes", async () => {
    const { lifecycle, hasSession, seen, now, controller, until, world } = fixture();
    lifecycle.start(registration);
    await until(() => hasSession());
    const good = controller.answer;
    controller.answer = () => answer("NOT_CONTROLLER");
    await world.runFor(300);
    expect(hasSession()).toBe(false);
    controller.answer = good;
    now.leader = 3;
    lifecycle.controllerChanged();
    await until(() => hasSession(), 50);
    expect(seen.registrations).toBe(1);
  });

  it("reconnects in time when the stream closes or is silent", async () => {
    const { lifecycle, hasSession, controller, until } = fixture();
    lifecycle.start(registration);
    await until(() => hasSession());
    controller.streams[0]!.close();
    await until(() => controller.streams.length === 2, 100);
    await until(() => hasSession(), 50);
    const good = controller.answer;
    controller.answer = () => null;
    await until(() => controller.streams.length === 3, 1000);
    controller.answer = good;
    await until(() => hasSession());
  });

  it("closes a stream that it has given up only once the next one works", async () => {
    const { lifecycle, hasSession, controller, now, until, world } = fixture();
    lifecycle.start(registration);
    await until(() => hasSession());
    now.leader = -1;
    lifecycle.controllerChanged();
    await world.runFor(500);
    expect(controller.closed).toBe(0);
    now.leader = 2;
    await until(() => hasSession() && controller.closed === 1);
  });

  it("records when its session begins and why it ends", async () => {
    const events: object[] = [];
    const { lifecycle, hasSession, controller, now, until } = fixture({
      onEvent: (event) => void events.push(event),
    });
    lifecycle.start(registration);
    await until(() => events.length === 1);
    controller.streams.at(-1)!.close();
    await until(() => events.length === 3);
    const answered = controller.answer;
    controller.answer = () => null;
    await until(() => events.length === 4);
    controller.answer = () => answer("STALE_BROKER_EPOCH");
    // A session that was never accepted is not recorded as lost.
    await until(() => !hasSession());
    controller.answer = answered;
    await until(() => events.length === 5);
    controller.answer = () => answer("NOT_CONTROLLER");
    await until(() => events.length === 6);
    controller.answer = answered;
    await until(() => events.length === 7);
    now.leader = 3;
    lifecycle.controllerChanged();
    await until(() => events.length === 9);
    const opened = { kind: "session-opened", controller: 2 };
    const lost = (reason: string) => ({ kind: "session-lost", controller: 2, reason });
    expect(events).toEqual([
      ...[opened, lost("closed"), opened, lost("silent"), opened, lost("refused"), opened, lost("moved")],
      { kind: "session-opened", controller: 3 },
    ]);
    lifecycle.stop();
  });

  it("shuts down once the controller allows it, or after the timeout", async () => {
    const first = fixture();
    first.lifecycle.start(registration);
    await first.until(() => first.hasSession());
    first.controller.answer = ({ wantShutdown }) => ({
      errorCode: 0,
      fenced: false,
      shouldShutdown: wantShutdown,
      slowBroker: null,
    });
    expect(await first.world.run(first.lifecycle.shutDown({ timeoutMs: 1000 }))).toBe(true);
    first.lifecycle.stop();
    const { length } = first.seen.beats;
    await first.world.runFor(1000);
    expect(first.seen.beats).toHaveLength(length);

    const second = fixture();
    second.lifecycle.start(registration);
    await second.until(() => second.hasSession());
    expect(await second.world.run(second.lifecycle.shutDown({ timeoutMs: 1000 }))).toBe(false);
  });
});
