// test: a share consumer against scripted responses that a healthy broker would not give on demand.
import { describe, expect, it } from "vitest";
import { buildBatch } from "../../proto/batch/build.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { FakeCluster, type FakeOptions, type FakeRequest } from "../../test/support/fakes/fake-cluster.ts";
import { runUntil } from "../../test/support/until.ts";
import type { ClientEvent } from "../events.ts";
import { ShareConsumerClient } from "./share-consumer.ts";

/** Each fetch acquires the next range in `script.ranges`, or else the next offset, of a batch of five. */
function scripted(versions: FakeOptions["versions"] = {}) {
  const script = { next: 0, ranges: [] as number[][], acknowledgeCodes: [] as number[] };
  const answer = (row: object): object => ({
    acquisitionLockTimeoutMs: 30_000,
    responses: [{ topicId, partitions: [{ partitionIndex: 0, ...row }] }],
  });
  const cluster = new FakeCluster({
    brokers: 2,
    versions,
    more: {
      DescribeConfigs: () => ({ results: [{ configs: [] }] }),
      ShareGroupHeartbeat: () => ({
        memberEpoch: 1,
        heartbeatIntervalMs: 1_000,
        assignment: { topicPartitions: [{ topicId, partitions: [0] }] },
      }),
      ShareFetch: () => {
        const [firstOffset, lastOffset] = script.ranges.shift() ?? [script.next, script.next++];
        return answer({ records: batch, acquiredRecords: [{ firstOffset, lastOffset, deliveryCount: 1 }] });
      },
      ShareAcknowledge: () => answer({ errorCode: script.acknowledgeCodes.shift() ?? 0 }),
    },
  });
  const { topicId } = cluster.addTopic("jobs");
  const records = [..."abcde"].map((value) => ({ key: null, value: Buffer.from(value), timestamp: 1 }));
  const batch = buildBatch({ records, codecs: cluster.client.codecs });
  const events: ClientEvent[] = [];
  const options = { bootstrap: cluster.bootstrap, groupId: "workers", metadataMaxAgeMs: 1_000 };
  const consumer = new ShareConsumerClient(cluster.client, {
    ...options,
    onEvent: (one) => events.push(one),
  });
  void consumer.subscribe(["jobs"]);
  const loop = consumer.records();
  const { world } = cluster;
  const next = async () => (await world.run(loop.next())).value;
  const sent = (name: string): FakeRequest[] => cluster.requests.filter(({ api }) => api === name);
  return { cluster, world, consumer, script, batch, events, next, sent };
}

describe("a share session", () => {
  it.each(["SHARE_SESSION_NOT_FOUND", "INVALID_SHARE_SESSION_EPOCH"] as const)(
    "fails sent and waiting acknowledgements after %s, and opens a new session",
    async (name) => {
      const { cluster, world, next, sent, events } = scripted();
      const first = await next();
      const second = await next();
      const third = await next();
      const body = { errorCode: ErrorCode[name] };
      cluster.fault = ({ api }) => (api === "ShareAcknowledge" ? { kind: "answer", body, ms: 50 } : null);
      const inFlight = first.accept();
      await runUntil(world, () => sent("ShareAcknowledge").length === 1);
      expect(await world.run(Promise.all([inFlight, second.accept()]))).toEqual([false, false]);
      expect(third.signal.reason.message).toContain(name);
      expect(events.filter((one) => "error" in one)).toMatchObject([
        { kind: "acknowledgementFailed", type: "accept", offsets: [0, 1] },
        { kind: "locksLost", offsets: [2] },
      ]);
      await next();
      expect(sent("ShareFetch").at(-1)!.body).toMatchObject({
        shareSessionEpoch: 0,
        topics: [{ partitions: [{ acknowledgementBatches: [] }] }],
      });
    },
  );

  it.each([
    ["INVALID_RECORD_STATE", "only the oldest lock", [false, true]],
    ["COORDINATOR_NOT_AVAILABLE", "nothing", [true, true]],
    ["UNKNOWN_TOPIC_ID", "all locks", [false, false]],
  ] as const)("after %s, gives up %s", async (name, _, expected) => {
    const { world, next, script } = scripted();
    const records = [await next(), await next()];
    script.acknowledgeCodes.push(ErrorCode[name]);
    expect(await world.run(Promise.all(records.map((one) => one.accept())))).toEqual(expected);
  });

  it("does not apply the outcome of an earlier delivery to a later one", async () => {
    const { world, next, script } = scripted();
    script.ranges.push([0, 0], [0, 0]);
    const stale = await next();
    const fresh = await next();
    expect(await world.run(Promise.all([stale.reject(), fresh.accept()]))).toEqual([false, true]);
  });

  it("releases acquired offsets that lie beyond the batches of the response", async () => {
    const { world, next, script, sent } = scripted();
    script.ranges.push([4, 9]);
    expect(String((await next()).value)).toBe("e");
    await runUntil(world, () => sent("ShareAcknowledge").length === 1);
    expect(sent("ShareAcknowledge")[0]!.body.topics[0].partitions[0].acknowledgementBatches).toMatchObject([
      { firstOffset: 5, lastOffset: 9, acknowledgeTypes: [2] },
    ]);
  });

  it("stops at a damaged batch", async () => {
    const { next, batch } = scripted();
    batch[batch.length - 2]! ^= 1;
    await expect(next()).rejects.toThrow("read jobs-0 at offset 0: the checksum does not match");
  });

  it("is closed at the old leader when its partition moves, and at the new one by close()", async () => {
    const { cluster, world, consumer, next, sent } = scripted();
    const { signal } = await next();
    const log = cluster.log("jobs");
    const former = log.leader;
    log.moveTo(3 - former);
    await runUntil(world, () => signal.aborted);
    void (await next()).accept();
    await world.run(consumer.close());
    const closings = sent("ShareAcknowledge").filter(({ body }) => body.shareSessionEpoch === -1);
    expect(closings.map(({ broker }) => broker)).toEqual([former, 3 - former]);
    expect(consumer.counts()).toMatchObject({ lost: 1, accepted: 1 });
    expect(sent("ShareGroupHeartbeat").at(-1)!.body.memberEpoch).toBe(-1);
  });

  it("keeps its locks while a fenced member rejoins", async () => {
    const { cluster, world, next, events } = scripted();
    const record = await next();
    const fenced = { kind: "answer", body: { errorCode: ErrorCode.FENCED_MEMBER_EPOCH } } as const;
    cluster.fault = ({ body }) => (body.memberEpoch > 0 ? fenced : null);
    await runUntil(world, () => events.filter(({ kind }) => kind === "shareGroupJoined").length === 2);
    expect(await world.run(record.accept())).toBe(true);
  });

  it.each([
    [{ ShareGroupHeartbeat: -1 }, "has no share groups"],
    [{ ShareFetch: 1 }, "cannot renew locks"],
  ])("explains a broker that offers %o", async (versions, text) => {
    await expect(scripted(versions).next()).rejects.toThrow(`${text}; ShareConsumer needs`);
  });
});
