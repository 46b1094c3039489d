// test: large proposals take several turns, stay in order, and end with the leadership.
import { expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import { MemoryJournal } from "../../test/support/controller/memory-journal.ts";
import { ProposalQueue } from "./proposal-queue.ts";
import { MachineRuntime } from "./runtime.ts";
import { asSteps } from "./steps.ts";

/** The state is the number of records. */
function fixture() {
  const { world, env } = virtualEnv({ seed: 1 });
  const runtime = new MachineRuntime<number, number, number>({
    machine: {
      name: "count",
      initial: 0,
      replay: (state, { length }) => ({ state: state + length, change: length }),
      encode: (record) => Uint8Array.of(record),
      decode: ([record]) => record!,
      snapshots: null,
    },
    clock: env.clock,
    log: env.log,
    halt: (reason) => env.host.halt(reason),
    refusal: "NOT_CONTROLLER",
    pendingMax: 3,
  });
  const journal = new MemoryJournal([runtime]);
  runtime.attach(journal.journal(0));
  journal.elect(0);
  const queue = new ProposalQueue(runtime, env.clock);
  /** Resolves with the state on which it was decided, or with the error's name. */
  const add = (count: number): Promise<number | string> =>
    queue
      .propose((state) => asSteps({ records: new Array<number>(count).fill(1), reply: state }))
      .catch(({ errorName }) => errorName);
  return { world, runtime, journal, add };
}

it("appends a small proposal at once, and a large one later but before the next", async () => {
  const { world, runtime, add } = fixture();
  const replies = Promise.all([add(2), add(5_000), add(1), add(1)]);
  expect(runtime.speculative).toBe(2);
  expect(await world.run(replies)).toEqual([0, 2, 5_002, "THROTTLING_QUOTA_EXCEEDED"]);
});

it("drops the proposals of an earlier leadership", async () => {
  const { world, runtime, journal, add } = fixture();
  const replies = Promise.all([add(5_000), add(1)]);
  journal.elect(0);
  expect(await world.run(replies)).toEqual(["NOT_CONTROLLER", "NOT_CONTROLLER"]);
  expect(runtime.speculative).toBe(0);
});
