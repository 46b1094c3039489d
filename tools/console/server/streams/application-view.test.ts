// test: whatever members publish, the view is bounded and shows no guess as a fact.
import fc from "fast-check";
import { expect, it } from "vitest";
import type { GroupDescription, PartitionLag } from "../../../../client/index.ts";
import { type PublishedNode, readPublishedTopology } from "../../../../streams/plan/published-topology.ts";
import { memberMark } from "../../../../streams/runtime/commit/task-note.ts";
import { applicationView, libraryOfOffsets } from "./application-view.ts";
import { graphOf } from "./graph.ts";
import { Progress } from "./progress.ts";

const member = { memberId: "m", instanceId: null, clientId: "c", host: "h" };
const bounds = { logStartOffset: 0, logEndOffset: 9, lastStableOffset: 9 };
const partition: PartitionLag = { topic: "in", partition: 0, committed: 5, lag: 4, member, ...bounds };
const offset = (metadata: string) => ({ topic: "in", partition: 0, offset: 5, leaderEpoch: 0, metadata });

function viewOf(info: object, metadata = "", orders: unknown = {}) {
  const group = {
    state: "Stable",
    assignor: "ottla-streams",
    members: [member],
  } as unknown as GroupDescription;
  const sent = (value: unknown) => new Map([["m", Buffer.from(JSON.stringify(value))]]);
  const facts = {
    lags: { groupId: "g", group, lag: 4, partitions: [partition] },
    offsets: [offset(metadata)],
    infos: sent({ instance: "i", topology: "t", parts: [["in"]], ...info }),
    orders: sent(orders),
  };
  return applicationView(facts, new Progress().observe("g", [partition], 0));
}

it("accepts any member data", () => {
  const any = fc.jsonValue();
  const steps = fc.oneof(any, fc.record({ subTopologies: fc.array(fc.array(any)), globals: any }));
  const info = fc.record({ parts: any, picture: any, endpoint: any, tasks: any });
  const orders = fc.record({ steps, copies: any, moves: any, topology: any });
  fc.assert(
    fc.property(info, any, orders, (given, d, sent) => {
      expect(viewOf(given, JSON.stringify({ d }), sent).instances).toHaveLength(1);
    }),
  );
});

it.for<[string, PublishedNode[]]>([
  [
    "a cycle",
    [
      ["map", "a", [1], []],
      ["map", "b", [0], []],
    ],
  ],
  ["a loop", [["map", "a", [0], []]]],
  ["a long name", [["map", "a".repeat(301), [], []]]],
  ["too many steps", Array.from({ length: 1_000 }, () => ["map", "a", [], []])],
])("falls back to the text for %s", ([, steps]) => {
  const view = viewOf({ picture: "text" }, "", { steps: { subTopologies: [steps], globals: [] } });
  expect(view).toMatchObject({ graph: null, outline: "text" });
});

it("places each step to the right of its inputs, and none on another", () => {
  fc.assert(
    fc.property(fc.array(fc.array(fc.nat(), { maxLength: 3 }), { maxLength: 40 }), (all) => {
      const steps = all.map((inputs, at) => ["map", "", at === 0 ? [] : inputs.map((one) => one % at), []]);
      const graph = graphOf(readPublishedTopology({ subTopologies: [steps], globals: [] })!);
      const { nodes } = graph.subTopologies[0]!;
      for (const node of nodes) {
        for (const input of node.inputs) expect(nodes[input]!.x + graph.nodeWidth).toBeLessThan(node.x);
        const near = nodes.filter(({ x, y }) => x === node.x && Math.abs(y - node.y) < graph.nodeHeight);
        expect(near).toHaveLength(1);
      }
    }),
  );
});

it("believes only the note of a task's present owner", () => {
  const noteBy = (id: string): string =>
    JSON.stringify({ d: ["0_0", memberMark(id), 1, [["a", "late", 3]]] });
  expect(viewOf({}, noteBy("m")).tasks).toMatchObject([{ state: "running", dropped: 3 }]);
  expect(viewOf({}, noteBy("x")).tasks).toMatchObject([{ state: "restoring", dropped: null }]);
  expect(viewOf({}, "{}")).toMatchObject({ tasks: [{ state: "assigned", dropped: null }], drops: [] });
});

it("knows a rate only from two close readings, and a lag only with a leader", () => {
  const progress = new Progress();
  const read = (atMs: number, change: Partial<PartitionLag>) => {
    const all = [{ ...partition, ...change }];
    return progress.observe("g", all, atMs)(all);
  };
  expect(read(0, {})).toEqual({ rate: null, lag: 4 });
  expect(read(2_000, { committed: 25 }).rate).toBe(10);
  expect(read(4_000, { committed: 0 }).rate).toBeNull();
  expect(read(60_000, { committed: 99, lag: -1, logEndOffset: -1 })).toEqual({ rate: null, lag: null });
});

it("recognizes the offsets of Kafka Streams", () => {
  const bytes = Buffer.alloc(13, 0);
  bytes.writeInt8(2);
  bytes.writeBigInt64BE(1_800_000_000_000n, 1);
  expect(libraryOfOffsets([offset(bytes.toString("base64"))])).toBe("java");
  expect(libraryOfOffsets([offset(""), offset("A note")])).toBeNull();
});
