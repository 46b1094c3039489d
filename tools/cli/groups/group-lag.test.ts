// test: the tables that describe groups.
import { expect, it } from "vitest";
import type { GroupDescription, GroupLag, GroupMember } from "../../../client/index.ts";
import { lagSummary, lagTable, memberTable, stateLine } from "./group-lag.ts";

const member: GroupMember = {
  memberId: "m-1",
  instanceId: null,
  clientId: "app",
  host: "/10.0.0.1",
  rack: null,
  epoch: 3,
  type: "consumer",
  subscribedTopics: ["t"],
  subscribedPattern: null,
  targetAssignment: null,
  assignment: [
    { topic: "t", partition: 0 },
    { topic: "t", partition: 1 },
    { topic: "u", partition: 0 },
  ],
};
const group: GroupDescription = {
  groupId: "g",
  type: "consumer",
  state: "Stable",
  protocolType: "consumer",
  assignor: "uniform",
  epoch: 3,
  assignmentEpoch: 3,
  coordinator: { id: 2, host: "h", port: 9 },
  members: [member, { ...member, memberId: "m-2", instanceId: "i-2", assignment: null }],
};
const log = { topic: "t", logStartOffset: 0, logEndOffset: 9, lastStableOffset: 9 };
const partitions: GroupLag["partitions"] = [
  { ...log, partition: 0, committed: 5, lag: 4, member },
  { ...log, partition: 1, committed: -1, lag: -1, member: null },
];

it("groups are described in tables", () => {
  expect(stateLine(group)).toBe(
    "group g  consumer  Stable  coordinator 2 (h:9)  assignor uniform  epoch 3  2 members",
  );
  const classic = { ...group, type: "classic", assignor: "", epoch: -1, members: [member] } as const;
  expect(stateLine(classic)).toBe("group g  classic  Stable  coordinator 2 (h:9)  1 member");
  expect(memberTable(group).split("\n")).toEqual([
    "member  client  host       instance  partitions  reads",
    "m-1     app     /10.0.0.1  -                  3  t:0,1 u:0",
    "m-2     app     /10.0.0.1  i-2                -  -",
  ]);
  expect(lagTable(partitions).split("\n")).toEqual([
    "topic  partition  committed  log start  log end  lag  read by",
    "t              0          5          0        9    4  app",
    "t              1          -          0        9    -  -",
  ]);
  const [first, second] = partitions;
  expect(lagTable([{ ...first!, lastStableOffset: 7 }, second!]).split("\n")).toEqual([
    "topic  partition  committed  log start  log end  open from  lag  read by",
    "t              0          5          0        9          7    4  app",
    "t              1          -          0        9          -    -  -",
  ]);
  expect(lagSummary([{ groupId: "g", group, lag: 4, partitions }]).split("\n")).toEqual([
    "group  state   members  partitions  lag  largest lag",
    "g      Stable        2           2    4            4",
  ]);
});

it("lag without a commit is marked", () => {
  const stuck = [partitions[0]!, { ...log, partition: 1, committed: -1, lag: 9, member }];
  expect(lagTable(stuck)).toContain("9 (no commit)");
  expect(lagSummary([{ groupId: "g", group, lag: 13, partitions: stuck }])).toContain(
    "13 (9 with no commit)",
  );
});

it("a queue shows its delayed jobs last, and reports deleted ones", () => {
  const delivery = { waiting: 1, held: 0, failed: 2, delayed: 3, deleted: 60, problem: null };
  const queue = [{}, { deleted: 1 }, { deleted: 0 }, { delayed: null, deleted: null }].map(
    (own, partition) => ({
      ...partitions[0]!,
      partition,
      delivery: { ...delivery, ...own },
    }),
  );
  const remedy = "finished; raise retention.ms or add workers";
  expect(lagTable(queue).split("\n")).toEqual([
    "topic  partition  start  log end  lag  waiting  held  failed  delayed",
    "t              0      5        9    4        1     0       2        3",
    "t              1      5        9    4        1     0       2        3",
    "t              2      5        9    4        1     0       2        3",
    "t              3      5        9    4        1     0       2        -",
    `60 jobs of t-0 were deleted before they were ${remedy}`,
    `1 job of t-1 was deleted before it was ${remedy}`,
  ]);
  expect(lagSummary([{ groupId: "g", group, lag: 16, partitions: queue, delivery }]).split("\n")).toEqual([
    "group  state   members  partitions  lag  largest lag  waiting  held  failed  delayed",
    "g      Stable        2           4   16            4        1     0       2        3",
    `group g: 61 jobs of t-0 (and 1 more) were deleted before they were ${remedy}`,
  ]);
});
