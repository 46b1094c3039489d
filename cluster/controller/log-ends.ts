// core: how far the logs of partitions without a leader reach, as their brokers report with each heartbeat.
// An unclean election picks the longest, because the other replicas will truncate what it lacks. Nothing
// changes such a log, so a report holds until the partition has a leader or the broker registers again.
import type { LogEnd, SessionBeat } from "../../proto/peer/peer-api.ts";
import type { MetadataImage, PartitionImage } from "../metadata/image.ts";

export class LogEnds {
  readonly #reports = new Map<number, { brokerEpoch: number; ends: Map<string, LogEnd> }>();

  note({ nodeId, brokerEpoch, leaderlessLogs }: SessionBeat): void {
    if (leaderlessLogs.length === 0) return void this.#reports.delete(nodeId);
    const ends = new Map(leaderlessLogs.map((one) => [`${one.topicId} ${one.partition}`, one]));
    this.#reports.set(nodeId, { brokerEpoch, ends });
  }

  /** The replicas with the longest log first, and those without a report last, in assignment order. */
  ranked(image: MetadataImage, partition: PartitionImage): number[] {
    const rankOf = (id: number): readonly number[] => {
      const report = this.#reports.get(id);
      const found = report?.ends.get(`${partition.topicId} ${partition.partition}`);
      const isCurrent = report?.brokerEpoch === image.brokers.get(id)?.epoch;
      if (!isCurrent || found?.leaderEpoch !== partition.leaderEpoch) return [-2, 0, 0];
      return [found.lastEpoch, found.end, found.isSalvaged ? 0 : 1];
    };
    return partition.replicas.toSorted((one, other) => {
      const mine = rankOf(one);
      return (
        rankOf(other)
          .map((value, index) => value - mine[index]!)
          .find((difference) => difference !== 0) ?? 0
      );
    });
  }
}
