// test: waits with a time limit, over virtual time.
import { getEventListeners } from "node:events";
import { describe, expect, it } from "vitest";
import { virtualEnv } from "./virtual/world.ts";
import { sleep, untilAborted, waitForChange, withTimeout } from "./with-timeout.ts";

/** What a promise has come to so far. */
function outcomeOf(promise: Promise<unknown>): { text: string } {
  const outcome = { text: "waits" };
  promise.then(
    (value) => (outcome.text = `resolved: ${value}`),
    (error: Error) => (outcome.text = `rejected: ${error.message}`),
  );
  return outcome;
}

describe("withTimeout", () => {
  it("settles as the work does when that is in time", async () => {
    const { world, env } = virtualEnv({ seed: 1 });
    const done = outcomeOf(withTimeout(env.clock, 100, Promise.resolve(3)));
    const failed = outcomeOf(withTimeout(env.clock, 100, Promise.reject(new Error("no"))));
    await world.runFor(10);
    expect([done.text, failed.text]).toEqual(["resolved: 3", "rejected: no"]);
  });

  it("ends after its time with what the caller chooses, and ignores a later failure", async () => {
    const { world, env } = virtualEnv({ seed: 1 });
    const work = Promise.withResolvers<number>();
    const plain = outcomeOf(withTimeout(env.clock, 100, work.promise));
    const chosen = outcomeOf(withTimeout(env.clock, 100, work.promise, () => "late"));
    const refused = outcomeOf(
      withTimeout(env.clock, 100, work.promise, () => {
        throw new Error("too late");
      }),
    );
    await world.runFor(90);
    expect(plain.text).toBe("waits");
    await world.runFor(20);
    work.reject(new Error("ignored"));
    await world.runFor(10);
    const texts = [plain.text, chosen.text, refused.text];
    expect(texts).toEqual(["resolved: undefined", "resolved: late", "rejected: too late"]);
  });
});

describe("sleep", () => {
  it("resolves after its time", async () => {
    const { world, env } = virtualEnv({ seed: 1 });
    const slept = outcomeOf(sleep(env.clock, 50));
    await world.runFor(40);
    expect(slept.text).toBe("waits");
    await world.runFor(20);
    expect(slept.text).toBe("resolved: undefined");
  });

  it("resolves early when its signal aborts, and leaves no listener behind", async () => {
    const { world, env } = virtualEnv({ seed: 1 });
    const stop = new AbortController();
    const short = outcomeOf(sleep(env.clock, 10, stop.signal));
    const long = outcomeOf(sleep(env.clock, 1_000, stop.signal));
    await world.runFor(20);
    expect([short.text, long.text]).toEqual(["resolved: undefined", "waits"]);
    expect(getEventListeners(stop.signal, "abort")).toHaveLength(1);
    stop.abort();
    const late = outcomeOf(sleep(env.clock, 1_000, stop.signal));
    await world.runFor(1);
    expect([long.text, late.text]).toEqual(["resolved: undefined", "resolved: undefined"]);
    expect(getEventListeners(stop.signal, "abort")).toHaveLength(0);
  });
});

describe("untilAborted", () => {
  it("settles as the work does, and leaves no listener behind", async () => {
    const { signal } = new AbortController();
    expect(await untilAborted(signal, Promise.resolve(3))).toBe(3);
    await expect(untilAborted(signal, Promise.reject(new Error("no")))).rejects.toThrow("no");
    expect(getEventListeners(signal, "abort")).toHaveLength(0);
  });

  it("gives up when the signal aborts or has aborted, and ignores a later failure", async () => {
    const stop = new AbortController();
    const work = Promise.withResolvers<number>();
    const waiting = untilAborted(stop.signal, work.promise, () => null);
    stop.abort(new Error("stopped"));
    expect(await waiting).toBeNull();
    const late = untilAborted(stop.signal, work.promise, () => stop.signal.throwIfAborted());
    work.reject(new Error("ignored"));
    await expect(late).rejects.toThrow("stopped");
  });
});

describe("waitForChange", () => {
  function source(): { listeners: Set<() => void>; watch(listener: () => void): () => void } {
    const listeners = new Set<() => void>();
    return {
      listeners,
      watch: (listener) => {
        listeners.add(listener);
        return () => void listeners.delete(listener);
      },
    };
  }

  it("resolves once the condition holds after a change, and stops watching", async () => {
    const { world, env } = virtualEnv({ seed: 1 });
    const log = source();
    let offset = 0;
    const waited = outcomeOf(waitForChange(env.clock, 1_000, [log], () => offset >= 2));
    for (let step = 1; step <= 2; step++) {
      offset = step;
      for (const listener of log.listeners) listener();
      await world.runFor(1);
      expect(waited.text).toBe(step === 2 ? "resolved: true" : "waits");
    }
    expect(log.listeners.size).toBe(0);
  });

  it("resolves with false after its time, and rejects with what the condition throws", async () => {
    const { world, env } = virtualEnv({ seed: 1 });
    const log = source();
    const late = outcomeOf(waitForChange(env.clock, 50, [source()]));
    const failed = outcomeOf(
      waitForChange(env.clock, 50, [log], () => {
        throw new Error("not the leader");
      }),
    );
    for (const listener of log.listeners) listener();
    await world.runFor(60);
    expect([late.text, failed.text]).toEqual(["resolved: false", "rejected: not the leader"]);
  });
});
