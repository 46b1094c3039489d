// test: what heartbeats cause, and how long sessions last.
import { describe, expect, it } from "vitest";
import { errorName } from "../../proto/errors.ts";
import type { SessionBeat } from "../../proto/peer/peer-api.ts";
import { DecisionHarness } from "../../test/support/controller/decision-harness.ts";
import { finish } from "../machine/steps.ts";
import type { BrokerImage } from "../metadata/image.ts";
import { BrokerSessions, heartbeatRecords, heartbeatResponse } from "./heartbeats.ts";

describe("heartbeats", () => {
  const beatOf = (
    { image }: DecisionHarness,
    id: number,
    change: Partial<SessionBeat> = {},
  ): SessionBeat => ({
    nodeId: id,
    brokerEpoch: image.brokers.get(id)?.epoch ?? 0,
    metadataEnd: image.end,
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

  it("unfence a broker once it has applied its own registration", () => {
    const harness = DecisionHarness.withBrokers();
    harness.register(1);
    const { epoch } = harness.image.brokers.get(1)!;
    harness.heartbeat(1, { metadataEnd: epoch });
    expect(harness.image.brokers.get(1)!.fenced).toBe(true);
    harness.heartbeat(1, { metadataEnd: epoch + 1 });
    expect(harness.image.brokers.get(1)!.fenced).toBe(false);
    const { end } = harness.image;
    harness.heartbeat(1);
    expect(harness.image.end).toBe(end);
  });

  it("unfence a broker that was cut off once it has applied what changed meanwhile", () => {
    const harness = DecisionHarness.withBrokers(1, 2);
    const { epoch } = harness.image.brokers.get(1)!;
    const fenced = harness.image.brokers.get(1)!;
    const image = {
      ...harness.image,
      brokers: new Map(harness.image.brokers).set(1, { ...fenced, fenced: true }),
    };
    const sessions = new BrokerSessions({ ticks: 5, graceTicks: 1, missedTicks: 2 });
    const isUnfenced = (metadataEnd: number, end: number): boolean => {
      const start = sessions.heartbeat(fenced, metadataEnd, end);
      const beat = beatOf(harness, 1, { metadataEnd });
      return finish(heartbeatRecords(image, beat, harness.settings, start)).length > 0;
    };
    expect(isUnfenced(epoch + 1, epoch + 20)).toBe(false);
    // What comes later need not be there.
    expect(isUnfenced(epoch + 19, epoch + 30)).toBe(false);
    expect(isUnfenced(epoch + 20, epoch + 40)).toBe(true);
  });

  it("of an older registration change nothing and get an error", () => {
    const harness = DecisionHarness.withBrokers(1);
    const sessions = new BrokerSessions({ ticks: 5, graceTicks: 1, missedTicks: 2 });
    const stale = beatOf(harness, 1, { brokerEpoch: 0 });
    expect(finish(heartbeatRecords(harness.image, stale, harness.settings))).toEqual([]);
    const response = heartbeatResponse(harness.image, stale, sessions);
    expect(errorName(response.errorCode)).toBe("STALE_BROKER_EPOCH");
    const unknown = heartbeatResponse(harness.image, beatOf(harness, 7), sessions);
    expect(errorName(unknown.errorCode)).toBe("BROKER_ID_NOT_REGISTERED");
  });

  it("allow a shutdown once the broker leads nothing and all others know that", () => {
    const harness = DecisionHarness.withBrokers(1, 2, 3);
    harness.createTopic("t", [[1, 2, 3]]);
    const sessions = new BrokerSessions({ ticks: 5, graceTicks: 1, missedTicks: 2 });
    const heartbeat = (id: number, metadataEnd: number): number =>
      sessions.heartbeat(harness.image.brokers.get(id)!, metadataEnd);
    const { end } = harness.image;
    for (const id of [1, 2, 3]) heartbeat(id, end);
    const canShutDown = (): boolean => {
      const beat = beatOf(harness, 1, { wantShutdown: true });
      return heartbeatResponse(harness.image, beat, sessions).shouldShutdown;
    };
    expect(canShutDown()).toBe(false);
    harness.heartbeat(1, { wantShutdown: true });
    expect(harness.partition("t").leader).toBe(2);
    expect(canShutDown()).toBe(false);
    heartbeat(2, harness.image.end);
    expect(canShutDown()).toBe(false);
    heartbeat(3, harness.image.end);
    expect(canShutDown()).toBe(true);
    harness.fence(1);
    expect(canShutDown()).toBe(true);
  });
});

describe("broker sessions", () => {
  /** Brokers 1 and 2 are unfenced, broker 3 is fenced. */
  const setUp = (isCutOff = (_: number): boolean => false) => {
    const harness = DecisionHarness.withBrokers(1, 2);
    harness.register(3);
    const sessions = new BrokerSessions({ ticks: 10, graceTicks: 3, missedTicks: 2 });
    sessions.reset(harness.image, isCutOff);
    /** Returns the brokers whose sessions have expired. */
    const tick = (count: number): number[] => {
      for (let index = 0; index < count; index++) sessions.tick();
      return sessions.expired(harness.image).map(({ id }) => id);
    };
    const broker = (id: number): BrokerImage => harness.image.brokers.get(id)!;
    return { sessions, tick, broker };
  };

  it("are complete for all unfenced brokers when a controller becomes active", () => {
    const { tick } = setUp();
    expect(tick(9)).toEqual([]);
    expect(tick(1)).toEqual([1, 2]);
  });

  it("are then short for brokers that are cut off, until a heartbeat arrives", () => {
    const { sessions, tick, broker } = setUp((id) => id !== 3);
    sessions.heartbeat(broker(2), -1);
    expect(tick(2)).toEqual([]);
    expect(tick(1)).toEqual([1]);
    expect(tick(6)).toEqual([1]);
    expect(tick(1)).toEqual([1, 2]);
  });

  it("last as long as heartbeats arrive", () => {
    const { tick, sessions, broker } = setUp();
    expect(tick(9)).toEqual([]);
    sessions.heartbeat(broker(1), 0);
    expect(tick(9)).toEqual([2]);
    expect(tick(1)).toEqual([1, 2]);
  });

  it("have only the grace period left after the connection closed, unless a heartbeat follows", () => {
    const { tick, sessions, broker } = setUp();
    sessions.disconnect(1, broker(1).epoch);
    sessions.disconnect(2, broker(2).epoch);
    expect(tick(2)).toEqual([]);
    sessions.heartbeat(broker(2), 0);
    expect(tick(1)).toEqual([1]);
    expect(tick(6)).toEqual([1]);
    // The end of an older registration's connection has no effect.
    sessions.heartbeat(broker(2), 0);
    sessions.disconnect(2, broker(2).epoch - 1);
    expect(tick(9)).toEqual([1]);
  });

  it("end at once if the broker refuses a connection in the grace period, once per registration", () => {
    const { tick, sessions, broker } = setUp();
    const { epoch } = broker(1);
    sessions.disconnect(1, epoch);
    sessions.refused(1, epoch - 1);
    expect(tick(0)).toEqual([]);
    sessions.refused(1, epoch);
    expect(tick(0)).toEqual([1]);
    sessions.heartbeat(broker(1), 0);
    sessions.disconnect(1, epoch);
    sessions.refused(1, epoch);
    expect(tick(2)).toEqual([]);
    expect(tick(1)).toEqual([1]);
    const restarted = { ...broker(1), epoch: epoch + 100 };
    sessions.heartbeat(restarted, 0);
    sessions.disconnect(1, restarted.epoch);
    sessions.refused(1, restarted.epoch);
    expect(sessions.isAlive(1, restarted.epoch)).toBe(false);
  });

  it("outlast a refusal if the broker has sent a heartbeat since its connection closed", () => {
    const { tick, sessions, broker } = setUp();
    sessions.disconnect(1, broker(1).epoch);
    sessions.heartbeat(broker(1), 0);
    sessions.refused(1, broker(1).epoch);
    expect(tick(9)).toEqual([]);
  });

  it("report a missed heartbeat once, until the next heartbeat", () => {
    const { sessions, broker } = setUp();
    expect(sessions.tick()).toEqual([]);
    sessions.heartbeat(broker(2), 0);
    expect(sessions.tick()).toEqual([1]);
    expect(sessions.tick()).toEqual([2]);
    expect(sessions.tick()).toEqual([]);
    sessions.heartbeat(broker(1), 0);
    expect([sessions.tick(), sessions.tick(), sessions.tick()]).toEqual([[], [1], []]);
  });

  it("know whether a heartbeat has arrived", () => {
    const { sessions, broker, tick } = setUp();
    const { epoch } = broker(1);
    expect([sessions.isAlive(1, epoch), sessions.hasHeartbeat(1, epoch)]).toEqual([true, false]);
    sessions.heartbeat(broker(1), 0);
    expect(sessions.hasHeartbeat(1, epoch)).toBe(true);
    tick(10);
    expect(sessions.hasHeartbeat(1, epoch)).toBe(false);
  });

  it("are not alive for a fenced broker or another registration", () => {
    const { sessions, broker } = setUp();
    expect(sessions.isAlive(3, broker(3).epoch)).toBe(false);
    expect(sessions.isAlive(1, broker(1).epoch)).toBe(true);
    expect(sessions.isAlive(1, broker(1).epoch + 1)).toBe(false);
  });
});
