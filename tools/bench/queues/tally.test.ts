// test: a pass only has a rate if every job was handled and confirmed exactly once.
import { expect, it, vi } from "vitest";
import { Tally } from "./tally.ts";

it("leaves a slow start and a slow end out of the rate", async () => {
  using now = vi.spyOn(performance, "now");
  const tally = new Tally(100, 20);
  for (let id = 100; id < 120; id++) {
    now.mockReturnValue(id === 100 ? 0 : id === 119 ? 9_000 : id * 10);
    tally.handle(id);
    tally.confirm(id);
  }
  expect(await tally.rate).toBe(100);
});

it.each([
  [[5, 5], [], "job 5 is repeated or unknown"],
  [[4], [], "job 4 is repeated or unknown"],
  [[5], [5, 6], "job 6 was confirmed twice, or without being handled"],
  [[5, 6], [5, 5], "job 5 was confirmed twice"],
])("fails if %j are handled and %j confirmed", async (handled, confirmed, message) => {
  const tally = new Tally(5, 2);
  for (const id of handled) tally.handle(id);
  for (const id of confirmed) tally.confirm(id);
  await expect(tally.rate).rejects.toThrow(message);
});
