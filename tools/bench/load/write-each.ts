// Writes one small record to each of some partitions, as soon as each has a leader. Refused requests
// are retried, so the topic may be new.
import { realCodecs } from "../../../base/real/codecs.ts";
import { Admin } from "../../../client/index.ts";
import {
  makeBatch,
  makeProduceFrame,
  produceVersions,
  readProduceResponse,
} from "../../operations/canary/produce-frame.ts";
import { BrokerWire } from "../../operations/canary/wire.ts";
import { until } from "../interruption.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { leadersOf } from "./leaders.ts";

const readyMs = 60_000;

/** Writes to partitions `from` to `to` (exclusive), with acks=1. Rejects when it takes too long. */
export async function writeEach(
  connection: BenchConnection,
  topic: string,
  { from, to }: { from: number; to: number },
): Promise<void> {
  const batch = makeBatch({ records: 1, valueBytes: 100 }, realCodecs, Date.now());
  const unwritten = new Set(Array.from({ length: to - from }, (_, at) => from + at));
  const write = async (wire: BrokerWire, partition: number): Promise<void> => {
    const frame = makeProduceFrame({ topic, partition, acks: 1, version: produceVersions.min, batch });
    if (readProduceResponse(await wire.exchange(frame)).errorCode === 0) unwritten.delete(partition);
  };
  await until(`partitions ${from} to ${to} of ${topic} are written`, readyMs, async () => {
    const leaders = await leadersOf(connection, topic);
    const byLeader = Map.groupBy(unwritten, (partition) => leaders[partition]);
    const writing = [...byLeader].map(async ([address, partitions]) => {
      if (address === undefined) return;
      using wire = await BrokerWire.open(connection, address);
      await Promise.all(partitions.map((partition) => write(wire, partition)));
    });
    await Promise.all(writing);
    return unwritten.size === 0;
  });
}

/** Writes to every partition once; resolves with the end offset of each, as the start for all readers. */
export async function writtenOnce(connection: BenchConnection, topic: string): Promise<number[]> {
  await using admin = new Admin(connection);
  // Waits until all brokers know the new topic.
  await admin.listOffsets({ topic, at: "latest" });
  const partitions = (await leadersOf(connection, topic)).length;
  await writeEach(connection, topic, { from: 0, to: partitions });
  let ends: number[] = [];
  await until(`the records in ${topic} are readable`, readyMs, async () => {
    ends = (await admin.listOffsets({ topic, at: "latest" })).map(({ offset }) => offset);
    return ends.every((offset) => offset > 0);
  });
  return ends;
}
