// test: a response whose records are in a lent buffer becomes a single buffer; other responses stay as they
// are.

import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { MemoryBudget, MemoryHold } from "../../base/memory-budget.ts";
import { LentBuffers, ResponseBufferPool } from "./lent-buffers.ts";

const head = Buffer.from("what stands before");
const tail = Buffer.from("and after");

/** A response with `recordsBytes` bytes of records in a lent buffer, from position `at` on. */
function responseOf(recordsBytes: number, at = 0): { lent: LentBuffers; records: Uint8Array } {
  const budget = new MemoryBudget();
  const lent = new LentBuffers(new ResponseBufferPool(budget), new MemoryHold(budget.of.responses));
  const records = lent.lend().subarray(at, at + recordsBytes);
  return { lent, records: records.fill(7) };
}

describe("the buffers of a response", () => {
  it.each([1, 100_000, limits.responseBufferBytes])(
    "take in the bytes around %i bytes of records",
    (recordsBytes) => {
      for (const after of [[], [tail]]) {
        const { lent, records } = responseOf(recordsBytes);
        const whole = Buffer.concat([head, records, ...after]);
        const joined = lent.joined([head, records, ...after]);
        expect(joined).toHaveLength(1);
        expect(whole.equals(joined[0]!)).toBe(true);
      }
    },
  );

  it("may be the handler's own, which it gets back once", () => {
    const { lent } = responseOf(0);
    const own = Buffer.alloc(100 + 2 * limits.responseMarginBytes, 7);
    const records = own.subarray(limits.responseMarginBytes, -limits.responseMarginBytes);
    let freed = 0;
    lent.hold(own, () => freed++);
    expect(lent.joined([head, records, tail])).toEqual([Buffer.concat([head, records, tail])]);
    expect(freed).toBe(0);
    lent.giveAllBack();
    lent.giveAllBack();
    expect(freed).toBe(1);
  });

  it("do not change responses that are not in them, too long, or in several parts", () => {
    const { lent, records } = responseOf(10);
    const long = Buffer.alloc(5_000);
    for (const chunks of [
      [head],
      [long, records],
      [head, records, tail, records, tail],
      [head, Buffer.alloc(10), tail],
      [head, responseOf(10, 1).records, tail],
    ])
      expect(lent.joined(chunks)).toBe(chunks);
    const full = responseOf(limits.responseBufferBytes);
    const chunks = [head, full.records, long];
    expect(full.lent.joined(chunks)).toBe(chunks);
  });
});
