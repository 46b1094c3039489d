// test: the boundaries between a producer's transactions, and the commits that they undo.
import { expect, it } from "vitest";
import { realCodecs as codecs } from "../../../base/real/codecs.ts";
import { buildBatch } from "../../../proto/batch/build.ts";
import { buildEndTransactionMarker } from "../../../proto/batch/control.ts";
import { encodeRecordPart } from "../../../proto/kafka/codec.ts";
import { recordSchemas } from "../../../proto/kafka/record-schemas.ts";
import {
  type Boundary,
  boundaryBetween,
  CutWindow,
  cutTransactions,
  offsetsTopic,
} from "./transaction-cut.ts";

const ends = new Map([["t 0", 12]]);
const ongoing = { producerId: 1, producerEpoch: 5, state: "Ongoing", startedAtMs: 100 };

it("finds a boundary only where no marker can have been on its way", () => {
  const between = (after: object, before = ongoing) => boundaryBetween(before, { ...before, ...after }, ends);
  expect(between({})).toEqual({ ends });
  expect(between({ producerEpoch: 9 })).toEqual({ epoch: 5 });
  expect(between({ producerId: 2, producerEpoch: 0 })).toEqual({ epoch: Number.POSITIVE_INFINITY });
  expect(between({ startedAtMs: 101 })).toBeNull();
  expect(between({ state: "CompleteCommit" })).toBeNull();
  expect(between({}, { ...ongoing, state: "PrepareCommit" })).toBeNull();
});

/** From offset 10 on. A step is a producer's record, or its commit. */
function windowOf(
  topic: string,
  steps: [number, "commit" | { key: Uint8Array | null; value: Uint8Array | null }][],
  stable = 10,
) {
  const window = new CutWindow(
    { topic, partition: 0, topicId: "" },
    { stable, from: 10, end: 10 + steps.length },
    codecs,
  );
  for (const [at, [producerId, step]] of steps.entries()) {
    const header = { codecs, producerId, producerEpoch: 0, baseOffset: 10 + at };
    window.take(
      step === "commit"
        ? buildEndTransactionMarker({ ...header, timestamp: 0, isCommit: true, coordinatorEpoch: 0 })
        : buildBatch({ ...header, isTransactional: true, records: [{ ...step, timestamp: 0 }] }),
    );
  }
  return window;
}

const record = { key: null, value: null };
const commitOf = (offset: number): CutWindow => {
  const key = encodeRecordPart(recordSchemas.OffsetCommitKey, 1, { group: "g", topic: "t", partition: 0 });
  const value = encodeRecordPart(recordSchemas.OffsetCommitValue, 3, { offset, metadata: "m" });
  return windowOf(offsetsTopic, [
    [2, { key, value }],
    [2, "commit"],
  ]);
};
const boundaries = new Map<number, Boundary>([
  [1, { ends }],
  [2, { epoch: 0 }],
]);

it("undoes the commits beyond a boundary, and notices a group that has read from one", () => {
  const input = windowOf("t", [
    [1, record],
    [1, "commit"],
    [1, record],
    [1, "commit"],
  ]);
  expect(cutTransactions([input, commitOf(12)], boundaries)).toEqual({
    undone: new Map([["t 0", [13]]]),
    offsets: [{ group: "g", topic: "t", partition: 0, offset: 12, metadata: "m" }],
    groupsAhead: [],
  });
  expect(cutTransactions([input, commitOf(13)], boundaries).groupsAhead).toEqual(["g"]);
});

it("assumes that an undone transaction which was already open began at the last stable offset", () => {
  const input = windowOf(
    "t",
    [
      [3, record],
      [3, record],
      [1, "commit"],
    ],
    4,
  );
  expect(cutTransactions([input, commitOf(5)], boundaries).groupsAhead).toEqual(["g"]);
});

it("ignores a commit from before the groups were read, whose offsets may have been reset since", () => {
  const window = new CutWindow(
    { topic: offsetsTopic, partition: 0, topicId: "" },
    { stable: 0, from: 2, end: 2 },
    codecs,
  );
  const header = { codecs, producerId: 2, producerEpoch: 0, baseOffset: 1 };
  window.take(buildEndTransactionMarker({ ...header, timestamp: 0, isCommit: true, coordinatorEpoch: 0 }));
  expect([window.isDone, window.commits]).toEqual([true, []]);
});

it("keeps the records of a producer without a boundary, but not its offsets", () => {
  const cut = cutTransactions(
    [
      windowOf("t", [
        [1, record],
        [1, "commit"],
      ]),
      commitOf(12),
    ],
    new Map(),
  );
  expect(cut).toEqual({ undone: new Map(), offsets: [], groupsAhead: [] });
});
