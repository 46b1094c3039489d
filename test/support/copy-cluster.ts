// test: copies topics and groups between two clusters through ordinary clients, with the result of a mirror:
// the same offsets, but other topic ids and producer ids.
import { expect } from "vitest";
import type { Cluster } from "../../testing/index.ts";

export interface CopyFaults {
  /** Topics and groups. */
  readonly omitted?: readonly string[];
  /** Topics that lack their last transaction or, if they have none, their last record. */
  readonly shortened?: readonly string[];
  /** Topics whose last transaction is aborted. */
  readonly aborted?: readonly string[];
}

/** The source must have no aborted records, and no gaps but those of single markers. */
export async function copyCluster(from: Cluster, to: Cluster, faults: CopyFaults = {}): Promise<void> {
  await using source = from.admin();
  await using target = to.admin();
  const isCopied = (name: string): boolean => !name.startsWith("__") && !faults.omitted?.includes(name);
  for (const { name, partitions } of (await source.listTopics()).filter((each) => isCopied(each.name))) {
    const [described] = await source.describeConfigs([{ type: "topic", name }]);
    const own = described!.configs.filter((each) => each.source === "topic");
    const configs = Object.fromEntries(own.map((each) => [each.name, each.value!]));
    await target.createTopics([{ name, partitions, configs }]);
    for (let partition = 0; partition < partitions; partition++)
      await copyPartition(from, to, { topic: name, partition }, faults);
  }
  for (const { groupId } of (await source.listGroups()).filter((each) => isCopied(each.groupId))) {
    const offsets = await source.listGroupOffsets(groupId, { requireStable: true });
    const copied = offsets
      .filter(({ topic }) => isCopied(topic))
      .map((each) => ({ ...each, leaderEpoch: -1 }));
    await target.alterGroupOffsets(groupId, copied);
  }
}

/** Waits for the markers, which are written after a commit is acknowledged. */
async function settledEnd(cluster: Cluster, place: { topic: string; partition: number }): Promise<number> {
  await using admin = cluster.admin();
  const end = async (isolation: "readCommitted" | "readUncommitted"): Promise<number> =>
    (await admin.listOffsets({ ...place, at: "latest", isolation }))[0]!.offset;
  const open = async (): Promise<number> => (await end("readUncommitted")) - (await end("readCommitted"));
  await expect.poll(open, { timeout: 20_000, interval: 5 }).toBe(0);
  return await end("readCommitted");
}

async function copyPartition(
  from: Cluster,
  to: Cluster,
  place: { topic: string; partition: number },
  { shortened, aborted }: CopyFaults,
): Promise<void> {
  const end = await settledEnd(from, place);
  await using consumer = from.consumer({ isolation: "readUncommitted" });
  await using producer = to.producer({ transactionalId: "copy" });
  await using plain = to.producer();
  await consumer.assign([place]);
  const records = await Array.fromAsync(consumer.readToEnd());
  const runs = [...Map.groupBy(records, ({ offset }, at) => offset - at).values()];
  for (const run of runs) {
    const hasMarker = run.at(-1)!.offset + 1 < end;
    const isLast = run === runs.at(-1);
    const batch = run.map(({ key, value, headers, timestamp }) => ({
      ...place,
      key,
      value,
      headers,
      timestamp,
    }));
    expect(await settledEnd(to, place), place.topic).toBe(run[0]!.offset);
    const isShortened = isLast && shortened?.includes(place.topic);
    if (!hasMarker) await plain.sendBatch(isShortened ? batch.slice(0, -1) : batch);
    if (!hasMarker || isShortened) break;
    const transaction = producer.beginTransaction();
    await Promise.all(batch.map((record) => transaction.send(record)));
    await (isLast && aborted?.includes(place.topic) ? transaction.abort() : transaction.commit());
  }
  await settledEnd(to, place);
}
