// test: callers share rounds, but never one that began before their call.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it } from "vitest";
import { SharedRounds } from "./shared-rounds.ts";

it("gives the calls during a round the next one, even if that round fails", async () => {
  const begun: PromiseWithResolvers<string>[] = [];
  const rounds = new SharedRounds(() => {
    begun.push(Promise.withResolvers());
    return begun.at(-1)!.promise;
  });
  const early = Promise.allSettled([rounds.join(), rounds.join()]);
  await nextTurn();
  const late = Promise.all([rounds.join(), rounds.join()]);
  await nextTurn();
  expect(begun).toHaveLength(1);
  begun[0]!.reject(new Error("no answer"));
  expect((await early).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  await nextTurn();
  begun[1]!.resolve("second");
  expect(await late).toEqual(["second", "second"]);
  expect(begun).toHaveLength(2);
});
