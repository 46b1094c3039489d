// test: how connections share the turns of the event loop.
import { expect, it } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import { ConnectionTurns, Turns, turnMs } from "./turns.ts";

function fixture() {
  let nowMs = 0;
  const jobs: (() => void)[] = [];
  let done = "";
  const clock = { monotonicMs: () => nowMs, endOfTurn: (run: () => void) => void jobs.push(run) } as Clock;
  const turns = new Turns(clock);
  return {
    connection: (name: string, principal = "User:red") =>
      new ConnectionTurns(turns, { principal }, () => void (done += name)),
    work(name: string, ms = turnMs): void {
      done += name;
      nowMs += ms;
    },
    /** What was done at the end of each turn, until nothing is left. */
    run(everyTurn: () => void = () => {}): string[] {
      const log: string[] = [];
      while (jobs.length > 0) {
        done = "";
        everyTurn();
        for (const job of jobs.splice(0)) job();
        log.push(done);
      }
      return log;
    },
  };
}

it("is over once requests have used the turn, and begins again in the next", () => {
  const { connection, work, run } = fixture();
  const one = connection("A");
  expect(one.isOver).toBe(false);
  work("a", turnMs - 1);
  expect(one.isOver).toBe(false);
  work("a", 1);
  expect(connection("B").isOver).toBe(true);
  run();
  expect(one.isOver).toBe(false);
});

it("alternates between connections, and leaves a turn free after each long one", async () => {
  const { connection, work, run } = fixture();
  const one = connection("A");
  const results = one.mapLater(["a", "b"], (name) => {
    work(name);
    return name;
  });
  void one.mapLater(["c"], work);
  void connection("X").mapLater(["x", "y"], work);
  expect(connection("N").isOver).toBe(true);
  expect(run()).toEqual(["a", "", "x", "", "b", "", "yX", "", "cA", ""]);
  expect(await results).toEqual(["a", "b"]);
});

it("alternates between principals, however many connections each has", () => {
  const { connection, work, run } = fixture();
  for (const name of "abcd") void connection("").mapLater([name], work);
  for (const name of "xy") void connection("", "User:blue").mapLater([name], work);
  expect(run().join("")).toBe("axbycd");
});

it("makes progress although other work fills every turn", () => {
  const { connection, work, run } = fixture();
  void connection("A").mapLater(["a", "b"], work);
  expect(run(() => work("")).join("")).toBe("abA");
});

it("rejects with the error of a job, and runs the next", async () => {
  const { connection, work, run } = fixture();
  const one = connection("A");
  const failed = one.mapLater([1], () => {
    throw new Error("failed");
  });
  void one.mapLater(["b"], work);
  expect(run().join("")).toBe("bA");
  await expect(failed).rejects.toThrow("failed");
});
