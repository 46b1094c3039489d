// test: one life of an embedded broker: jobs keep their order over pauses, nothing runs after the end, and an
// uncaught error ends it.

import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { realClock } from "../../base/real/clock.ts";
import { BrokerLife, GatedClock, LifeOverError, settled } from "./broker-life.ts";

function newLife(): { life: BrokerLife; halts: string[] } {
  const halts: string[] = [];
  const clock = realClock();
  const life = new BrokerLife({ name: "broker-1", clock, onHalt: (reason) => void halts.push(reason) });
  return { life, halts };
}

const killed = { kind: "killed", reason: "it was killed" } as const;

async function turnsUntil(condition: () => boolean): Promise<void> {
  for (let turns = 0; !condition(); turns++) {
    if (turns > 1_000) throw new Error("it did not come about within 1000 turns");
    await nextTurn();
  }
}

describe("the life of a broker", () => {
  it("runs events at once, and those of a pause after it, in order", async () => {
    const { life } = newLife();
    const ran: number[] = [];
    life.deliver(() => ran.push(1));
    expect(ran).toEqual([1]);
    life.pause();
    for (const n of [2, 3]) life.deliver(() => ran.push(n));
    await nextTurn();
    expect(ran).toEqual([1]);
    life.resume();
    life.deliver(() => ran.push(4));
    expect(ran).toEqual([1]);
    await turnsUntil(() => life.runsAtOnce);
    expect(ran).toEqual([1, 2, 3, 4]);
    life.deliver(() => ran.push(5));
    expect(ran).toEqual([1, 2, 3, 4, 5]);
  });

  it("holds events while it is stalled or paused, whichever ends last", async () => {
    for (const order of [
      [0, 1],
      [1, 0],
    ]) {
      const { life } = newLife();
      const ends = [() => life.resume(), () => life.slow(null)];
      let hasRun = false;
      life.slow({ stalledMs: 60_000, runningMs: 1 });
      life.pause();
      life.deliver(() => (hasRun = true));
      for (const at of order) {
        await nextTurn();
        expect(hasRun).toBe(false);
        ends[at]!();
      }
      await turnsUntil(() => hasRun);
    }
  });

  it("lets promises settle between the events of a pause", async () => {
    const { life } = newLife();
    const ran: string[] = [];
    life.pause();
    life.deliver(() => void Promise.resolve().then(() => ran.push("promise of the first")));
    life.deliver(() => ran.push("second"));
    life.resume();
    await turnsUntil(() => ran.length === 2);
    expect(ran).toEqual(["promise of the first", "second"]);
  });

  it("can be paused again before all waiting events have run", async () => {
    const { life } = newLife();
    const ran: number[] = [];
    life.pause();
    life.deliver(() => {
      ran.push(1);
      life.pause();
    });
    life.deliver(() => ran.push(2));
    life.resume();
    for (let turns = 0; turns < 5; turns++) await nextTurn();
    expect(ran).toEqual([1]);
    life.resume();
    await turnsUntil(() => ran.length === 2);
  });

  it("runs nothing after its end, and releases its resources", async () => {
    const { life } = newLife();
    const released: string[] = [];
    life.onEnd(() => void released.push("file"));
    life.onEnd(async () => {
      await nextTurn();
      released.push("store");
    });
    life.onEnd(() => void released.push("taken back"))();
    life.pause();
    life.deliver(() => released.push("never"));
    await life.end(killed);
    expect(released).toEqual(["file", "store"]);
    expect(await life.over).toEqual(killed);
    life.resume();
    life.deliver(() => released.push("never"));
    life.onEnd(() => void released.push("late"));
    await nextTurn();
    expect(released).toEqual(["file", "store", "late"]);
    expect(() => life.check()).toThrow(LifeOverError);
  });

  it("never settles a promise after its end", async () => {
    const { life } = newLife();
    const { promise, resolve } = Promise.withResolvers<number>();
    let response = 0;
    void settled(life, promise).then((value) => (response = value));
    await life.end(killed);
    resolve(7);
    await nextTurn();
    expect(response).toBe(0);
  });

  it("ends at an uncaught error, and when the broker stops itself", async () => {
    const one = newLife();
    one.life.deliver(() => {
      throw new Error("a bug");
    });
    expect(one.halts).toHaveLength(1);
    expect((await one.life.over).reason).toContain("a bug");
    const other = newLife();
    other.life.deliver(() => other.life.halt("no disk"));
    expect(other.halts).toEqual(["no disk"]);
    expect(await other.life.over).toEqual({ kind: "halted", reason: "no disk" });
  });

  it("cancels its timers at its end, and runs late ones after a pause", async () => {
    const { life } = newLife();
    const clock = new GatedClock(realClock({ keepsAlive: true }), life);
    const ran: string[] = [];
    life.pause();
    clock.after(1, () => ran.push("overdue"));
    clock.after(1, () => ran.push("cancelled")).cancel();
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(ran).toEqual([]);
    life.resume();
    await turnsUntil(() => ran.length > 0);
    clock.after(1, () => ran.push("after the end"));
    clock.endOfTurn(() => ran.push("after the end"));
    await life.end(killed);
    await new Promise((resolve) => setTimeout(resolve, 10));
    expect(ran).toEqual(["overdue"]);
    expect(() => clock.after(1, () => {})).toThrow(LifeOverError);
  });
});
