// adapter: writes one small record to each of some partitions, as soon as each has a leader. Refused requests
// are tried again after a moment, so the topic may be new.
import { setTimeout as sleep } from "node:timers/promises";
import { realCodecs } from "../../base/real/codecs.ts";
import { Admin } from "../../client/index.ts";
import { until } from "../interruption.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { makeBatch, makeProduceFrame, produceVersions, readProduceAnswer } from "./frames.ts";
import { BrokerWire, leadersOf } from "./wire.ts";

const readyMs = 60_000;
const retryMs = 10;
const valueBytes = 100;

/** Writes to partitions `from` to `to` (exclusive), with acks=1. Rejects when it takes too long. */
export async function writeEach(
  connection: BenchConnection,
  topic: string,
  { from, to }: { from: number; to: number },
): Promise<void> {
  const batch = makeBatch({ records: 1, valueBytes }, realCodecs, Date.now());
  const frameOf = (partition: number): Uint8Array =>
    makeProduceFrame({ topic, partition, acks: 1, version: produceVersions.min, batch });
  const written = new Set<number>();
  await until(`partitions ${from} to ${to} of ${topic} are written`, readyMs, async () => {
    const leaders = await leadersOf(connection, topic);
    const wires = await openAll(connection, leaders);
    try {
      const missing = Array.from({ length: to - from }, (_, at) => from + at).filter((n) => !written.has(n));
      const write = async (partition: number): Promise<void> => {
        const wire = wires.get(leaders[partition] ?? "");
        if (wire === undefined) return;
        const { errorCode } = readProduceAnswer(await wire.exchange(frameOf(partition)));
        if (errorCode === 0) written.add(partition);
      };
      await Promise.all(missing.map(write));
    } finally {
      for (const wire of wires.values()) wire.close();
    }
    if (written.size < to - from) await sleep(retryMs);
    return written.size === to - from;
  });
}

async function openAll(
  connection: BenchConnection,
  leaders: readonly string[],
): Promise<Map<string, BrokerWire>> {
  const addresses = [...new Set(leaders)];
  const wires = await Promise.all(addresses.map((address) => BrokerWire.open(connection, address)));
  return new Map(addresses.map((address, at) => [address, wires[at]!]));
}

/** Writes to every partition once; resolves with the end offset of each, as the start for all readers. */
export async function writtenOnce(connection: BenchConnection, topic: string): Promise<number[]> {
  await using admin = new Admin(connection);
  // A new topic reaches the brokers in sequence.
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
