// test: which changes each form of offset covers.
import { describe, expect, it } from "vitest";
import type { SourceOffset } from "../../connector.ts";
import { readOffset, StreamProgress, snapshotOffset } from "./offsets.ts";
import { encodeStatus } from "./pgoutput.ts";

const walEnd = 1_000n;
const resumed = (offset: SourceOffset): StreamProgress =>
  new StreamProgress(readOffset(offset).position!, walEnd);

/** Returns for each change whether it is emitted. A negative LSN stands for a truncate. */
function transaction(progress: StreamProgress, commitLsn: bigint, xid: number, changes: readonly bigint[]) {
  progress.begin({ tag: "begin", commitLsn, xid, commitMicros: 0n });
  const emitted = changes.map((lsn) => progress.change(lsn < 0n ? -lsn : lsn, lsn < 0n));
  progress.commit(commitLsn + 8n);
  return emitted;
}

describe("offsets of postgres-changes", () => {
  it("confirms exactly the stored position", () => {
    const status = encodeStatus(0x1_ffff_ffffn, 0, false);
    expect([1, 9, 17].map((at) => status.readBigUInt64BE(at))).toEqual(Array(3).fill(0x1_ffff_ffffn));
  });

  it("skips changes only in the transaction that the offset names", () => {
    const progress = resumed({ lsn: 100, skip: 1, commit_lsn: 300 });
    expect(transaction(progress, 200n, 1, [10n])).toEqual([true]);
    expect(transaction(progress, 300n, 2, [20n, 30n])).toEqual([false, true]);
  });

  it("stores no keepalive while a partly emitted transaction is still to come", () => {
    const progress = resumed({ lsn: 100, skip: 1, commit_lsn: 300 });
    expect([progress.keepalive(200n), progress.keepalive(walEnd)]).toEqual([false, true]);
    expect(progress.offset).toEqual({ lsn: 1_000, skip: 0 });
  });

  it("applies a skip without commit_lsn to the next transaction, and does not count truncates", () => {
    const progress = resumed({ lsn: 100, skip: 2 });
    expect(transaction(progress, 200n, 1, [10n, -20n, 30n, 40n])).toEqual([false, false, false, true]);
    expect(transaction(progress, 300n, 2, [50n])).toEqual([true]);
  });

  it("resumes Debezium's transaction among changes that share an LSN", () => {
    const progress = resumed({ lsn: 150, lsn_commit: 100, txId: 2 ** 32 + 7, lsn_events_processed: 2 });
    expect(transaction(progress, 200n, 7, [140n, 150n, 150n, 150n, 160n])).toEqual([
      false,
      false,
      false,
      true,
      true,
    ]);
    expect(transaction(progress, 300n, 8, [90n])).toEqual([true]);
  });

  it("keeps the stream's position during a snapshot, beyond 2^53 too", () => {
    const position = { lsn: 2n ** 60n + 8n, partial: { count: 3, commitLsn: 2n ** 61n } };
    const snapshot = { table: 16_384, key: '[["id","1"]]' };
    expect(readOffset(snapshotOffset(position, snapshot))).toMatchObject({ position, snapshot });
  });

  it("refuses a malformed offset", () => {
    expect(() => readOffset({ lsn: "0/16B3748" })).toThrow(
      /lsn=0\/16B3748; it must be a non-negative integer/,
    );
  });
});
