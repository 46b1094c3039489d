// test: markers reach the leaders of their partitions, whatever brokers answer: errors, nothing, or late.
import { beforeEach, describe, expect, it } from "vitest";
import { BrokerError, ErrorCode, type ErrorName } from "../../../proto/errors.ts";
import type { TxnMarkersRequest, TxnMarkersResponse } from "../../../proto/peer/peer-api.ts";
import { settle, TurnClock } from "../../../test/support/coordinator/group-fixture.ts";
import { emptyImage, type MetadataImage, type PartitionImage } from "../../metadata/image.ts";
import { type EndingTransaction, MarkerSender } from "./marker-sender.ts";

interface SentRequest {
  readonly nodeId: number;
  /** "transactional producer id: topic-partition". */
  readonly markers: readonly string[];
}

let clock: TurnClock;
let sender: MarkerSender;
/** The leader of each partition. -1: it has none. */
let leaders: Record<string, number[]>;
let requests: SentRequest[];
let written: string[];
/** By partition: the error of its markers. "slow": they are not committed within 4 s. */
let failures: Map<string, ErrorName | "slow">;

beforeEach(() => {
  clock = new TurnClock();
  leaders = { a: [1, 2, 1] };
  requests = [];
  written = [];
  failures = new Map();
  const ignore = (): void => {};
  const log = { debug: ignore, info: ignore, warn: ignore, error: ignore, child: () => log };
  sender = new MarkerSender({ clock, log, image, writeMarkers });
});

function image(): MetadataImage {
  const entries = Object.entries(leaders).map(([name, partitions]) => ({
    name,
    topicId: `id-${name}`,
    partitions: partitions.map((leader) => ({ leader }) as PartitionImage),
  }));
  return {
    ...emptyImage,
    topics: new Map(entries.map((topic) => [topic.topicId, topic])),
    topicIdsByName: new Map(entries.map(({ name, topicId }) => [name, topicId])),
  };
}

async function writeMarkers(nodeId: number, { markers }: TxnMarkersRequest): Promise<TxnMarkersResponse> {
  const all = markers.flatMap(({ producerId, partitions }) =>
    partitions.map((at) => ({ producerId, ...at })),
  );
  requests.push({ nodeId, markers: all.map((one) => `${one.producerId}: ${one.topic}-${one.partition}`) });
  if (failures.get("a-1") === "REQUEST_TIMED_OUT") throw new BrokerError("REQUEST_TIMED_OUT", "no answer");
  if (all.some(({ topic, partition }) => failures.get(`${topic}-${partition}`) === "slow"))
    await new Promise<void>((resolve) => clock.after(4_000, resolve));
  const results = all.map(({ topic, partition }) => {
    const name = failures.get(`${topic}-${partition}`) ?? "NONE";
    const errorCode = ErrorCode[name === "slow" ? "REQUEST_TIMED_OUT" : name];
    return { topic, partition, errorCode, errorMessage: "" };
  });
  return { results };
}

function send(producerId: number, partitions: Record<string, number[]>): EndingTransaction {
  const marker = { producerId, producerEpoch: 1, coordinatorEpoch: 1, isCommit: true, raisesEpoch: true };
  const id = `id-${producerId}`;
  return sender.send(id, marker, new Map(Object.entries(partitions)), () => written.push(id));
}

async function pass(ms: number): Promise<void> {
  await settle();
  for (let passed = 0; passed < ms; passed += 50) {
    clock.advance(50);
    await settle();
  }
}

describe("markers", () => {
  it("go to the leader of each partition, those of one turn together", async () => {
    send(1, { a: [0, 1, 2] });
    send(2, { a: [2] });
    await settle();
    expect(requests).toEqual([
      { nodeId: 1, markers: ["1: a-0", "1: a-2", "2: a-2"] },
      { nodeId: 2, markers: ["1: a-1"] },
    ]);
    expect([written.toSorted(), sender.count]).toEqual([["id-1", "id-2"], 0]);
  });

  it("are not needed for a transaction without partitions, or whose topics are deleted", async () => {
    send(1, {});
    send(2, { gone: [0], a: [7] });
    expect(written).toEqual([]);
    await settle();
    expect([written.toSorted(), requests, sender.count]).toEqual([["id-1", "id-2"], [], 0]);
  });

  it("are sent again after an error, to the partitions that have none yet", async () => {
    failures.set("a-0", "NOT_ENOUGH_REPLICAS");
    send(1, { a: [0, 2] });
    await pass(200);
    expect(requests.slice(1).every(({ markers }) => markers.join() === "1: a-0")).toBe(true);
    expect([requests.length > 1, written, sender.count]).toEqual([true, [], 1]);
    failures.clear();
    await pass(500);
    expect([written, sender.count]).toEqual([["id-1"], 0]);
  });

  it("are sent again ever more slowly, at least once a second", async () => {
    failures.set("a-0", "NOT_LEADER_OR_FOLLOWER");
    send(1, { a: [0] });
    await pass(10_000);
    expect(requests.length).toBeGreaterThan(9);
    expect(requests.length).toBeLessThan(17);
  });

  it("are sent again to a broker that did not answer", async () => {
    failures.set("a-1", "REQUEST_TIMED_OUT");
    send(1, { a: [1] });
    await settle();
    expect([requests.length, written]).toEqual([1, []]);
    failures.clear();
    await pass(100);
    expect(written).toEqual(["id-1"]);
  });

  it("go to the new leader as soon as it is known", async () => {
    failures.set("a-0", "NOT_LEADER_OR_FOLLOWER");
    send(1, { a: [0] });
    await pass(3_000);
    failures.clear();
    requests = [];
    leaders = { a: [3] };
    sender.imageChanged();
    await settle();
    expect([requests, written]).toEqual([[{ nodeId: 3, markers: ["1: a-0"] }], ["id-1"]]);
  });

  it("go to the new leader although the old one has not answered, and count once", async () => {
    failures.set("a-0", "slow");
    send(1, { a: [0] });
    await settle();
    leaders = { a: [3] };
    failures.clear();
    sender.imageChanged();
    await settle();
    expect([requests.map(({ nodeId }) => nodeId), written, sender.count]).toEqual([[1, 3], ["id-1"], 0]);
    await pass(5_000);
    expect([written, sender.count]).toEqual([["id-1"], 0]);
  });

  it("wait for a partition without a leader, and others do not", async () => {
    leaders = { a: [-1, 2] };
    send(1, { a: [0] });
    send(2, { a: [1] });
    await settle();
    expect([written, sender.count]).toEqual([["id-2"], 1]);
    leaders = { a: [2, 2] };
    sender.imageChanged();
    await settle();
    expect(written).toEqual(["id-2", "id-1"]);
  });

  it("that come after the producer's next epoch count as written", async () => {
    failures.set("a-0", "INVALID_PRODUCER_EPOCH");
    send(1, { a: [0] });
    await settle();
    expect(written).toEqual(["id-1"]);
  });

  it("that are refused because of a newer coordinator are sent until this one stops", async () => {
    failures.set("a-0", "TRANSACTION_COORDINATOR_FENCED");
    const transaction = send(1, { a: [0] });
    await pass(2_000);
    expect([written, sender.count]).toEqual([[], 1]);
    transaction.isDropped = true;
    await pass(2_000);
    const { length } = requests;
    await pass(5_000);
    expect([written, sender.count, requests.length]).toEqual([[], 0, length]);
  });

  it("of a coordinator that has stopped meanwhile are not reported", async () => {
    const transaction = send(1, { a: [0] });
    transaction.isDropped = true;
    await settle();
    expect([written, requests, sender.count]).toEqual([[], [], 0]);
  });

  it("for a slow partition delay the others once, and not again", async () => {
    failures.set("a-0", "slow");
    send(1, { a: [0] });
    send(2, { a: [2] });
    await pass(3_900);
    expect(written).toEqual([]);
    await pass(200);
    expect(written).toEqual(["id-2"]);
    for (let producerId = 3; producerId < 6; producerId++) {
      send(producerId, { a: [0] });
      send(producerId + 10, { a: [2] });
      await settle();
      expect(written.at(-1)).toBe(`id-${producerId + 10}`);
    }
    failures.clear();
    await pass(7_000);
    expect([written.length, sender.count]).toEqual([8, 0]);
    requests = [];
    send(20, { a: [0, 2] });
    await settle();
    expect(requests).toEqual([{ nodeId: 1, markers: ["20: a-0", "20: a-2"] }]);
  });

  it("wait in memory while too many requests to a broker are unanswered, and then go together", async () => {
    failures.set("a-0", "slow");
    for (let producerId = 1; producerId <= 30; producerId++) {
      send(producerId, { a: [0] });
      await settle();
    }
    expect(requests).toHaveLength(8);
    failures.clear();
    await pass(5_200);
    expect([written.length, sender.count]).toEqual([30, 0]);
    expect(requests.length).toBeLessThan(20);
  });
});
