// test: the table keeps nothing of removed entries.
import { expect, it } from "vitest";
import { isCollected } from "../../../test/support/is-collected.ts";
import { BucketTable } from "./bucket-table.ts";

it("an emptied bucket is freed, and can be filled again", async () => {
  const owned = new Set<object>();
  const table = BucketTable.empty<number>()
    .with([["a", 1]], owned)
    .with([["a", null]], owned);
  const bucket = new WeakRef([...owned][0]!);
  owned.clear();
  await expect.poll(() => isCollected(bucket)).toBe(true);
  expect([[...table.with([["a", 2]], owned).values()], [...table.values()]]).toEqual([[2], []]);
});
