// test: kcat's assignments are read wherever librdkafka's log interrupts them.
import { expect, it } from "vitest";
import { kcatLines, untangleLines } from "../process/mixed-group/kcat.ts";

const log =
  "%7|1798362455.588|RECV|rdkafka#consumer-1| [thrd:GroupCoordinator]: GroupCoordinator/1: " +
  "Received HeartbeatResponse (v3, 6 bytes, CorrId 6, rtt 0.81ms)\n";

it.each([
  "% Group g rebalanced (memberid rdkafka-L7Zy): assigned: t [0], t [1], t [2]\n",
  "% Group g rebalanced: incremental assignment of 3 partition(s) (memberid m, COOPERATIVE rebalance " +
    "protocol): t [0], t [1], t [2]\n",
])("reads an assignment that is interrupted at any two places: %s", (line) => {
  for (let first = 0; first < line.length; first++) {
    for (let second = first; second < line.length; second++) {
      const output = [line.slice(0, first), line.slice(first, second), line.slice(second)].join(log);
      expect(output.split("\n").slice(0, -1).map(untangleLines()).map(kcatLines())).toEqual([
        { kind: "noise" },
        { kind: "noise" },
        { kind: "assigned", partitions: [0, 1, 2], generation: null },
      ]);
    }
  }
});
