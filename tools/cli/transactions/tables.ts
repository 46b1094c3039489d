// Transactions and their producers as tables for a terminal.
import type {
  HangingTransaction,
  PartitionProducers,
  TransactionDescription,
} from "../../../client/index.ts";
import { openMsOf } from "../../operations/transactions/open.ts";
import { partitionNames } from "../groups/group-arguments.ts";
import { spanText } from "../output/amounts.ts";
import { table } from "../output/print.ts";
import { visible } from "../output/visible.ts";

export function transactionTable(transactions: readonly TransactionDescription[], nowMs: number): string {
  const rows = transactions.map((one) => {
    const openMs = openMsOf(one, nowMs);
    const openFor = openMs === null ? null : spanText(openMs);
    return [one.transactionalId, one.state, one.producerId, openFor, shortNames(one.partitions)];
  });
  return table(["transactional id", "state", "producer", "open for", "partitions"], rows);
}

const shortNamesMax = 24;

/** The partitions, or their count if they do not fit in a column; null if there are none. */
function shortNames(partitions: TransactionDescription["partitions"]): string | null {
  if (partitions.length === 0) return null;
  const names = partitionNames(partitions);
  if (names.length <= shortNamesMax) return names;
  const topics = new Set(partitions.map(({ topic }) => topic)).size;
  return `${partitions.length} of ${topics} ${topics === 1 ? "topic" : "topics"}`;
}

export function transactionText(one: TransactionDescription, nowMs: number): string {
  const { transactionalId, state, producerId, producerEpoch, timeoutMs, coordinator, partitions } = one;
  const openMs = openMsOf(one, nowMs);
  const timeout = `timeout ${spanText(timeoutMs)}`;
  return [
    `transactional id ${visible(transactionalId)}  ${state}`,
    `producer ${producerId}  epoch ${producerEpoch}  coordinator ${coordinator.id} ` +
      `(${coordinator.host}:${coordinator.port})`,
    openMs === null ? timeout : `open for ${spanText(openMs)}, ${timeout}`,
    ...(partitions.length === 0 ? [] : [partitionNames(partitions)]),
  ].join("\n");
}

export function producerTable(described: readonly PartitionProducers[], nowMs: number): string {
  const rows = described.flatMap(({ topic, partition, producers: found }) =>
    found.map((one) => [
      topic,
      partition,
      one.producerId,
      one.producerEpoch,
      one.lastTimestamp < 0 ? null : spanText(nowMs - one.lastTimestamp),
      one.startOffset < 0 ? null : one.startOffset,
    ]),
  );
  return table(["topic", "partition", "producer", "epoch", "idle for", "open from"], rows);
}

export function hangingTable(found: readonly HangingTransaction[], nowMs: number): string {
  const rows = found.map((one) => [
    one.topic,
    one.partition,
    one.startOffset,
    one.producerId,
    one.producerEpoch,
    one.lastTimestamp < 0 ? null : spanText(nowMs - one.lastTimestamp),
  ]);
  return table(["topic", "partition", "open from", "producer", "epoch", "idle for"], rows);
}
