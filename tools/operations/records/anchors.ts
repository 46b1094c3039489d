// shell: notices when a partition has lost records that a reader relies on, even if others have taken their
// offsets. Like a consumer, it asks each new leader where the reader's leader epoch ends (KIP-320).

import type { Cluster } from "../../../client/cluster/cluster.ts";
import { brokerError, ClientError, hasClientCode } from "../../../client/errors.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";

/** The reader relies on the log before `offset`, as it was in this leader epoch. */
export interface Anchor {
  readonly partition: number;
  readonly offset: number;
  readonly epoch: number;
  /** A record of this epoch was read, so a log without the epoch is another one, however long it is. */
  readonly hasRecord?: boolean | undefined;
}

export class Anchors {
  readonly #cluster: Cluster;
  readonly #topic: string;
  readonly #anchors = new Map<number, Anchor>();
  /** By partition: the epoch of the last leader whose log was found to be the same. */
  readonly #checked = new Map<number, number>();

  constructor(cluster: Cluster, topic: string) {
    this.#cluster = cluster;
    this.#topic = topic;
  }

  get(partition: number): Anchor | undefined {
    return this.#anchors.get(partition);
  }

  set(anchor: Anchor): void {
    if (anchor.epoch >= 0) this.#anchors.set(anchor.partition, anchor);
  }

  /**
   * Call it before a fetch that names these epochs. Resolves with the partitions that cannot be checked at
   * present, and must not be read. Rejects with ClientError LOG_TRUNCATED.
   */
  async check(
    leader: number,
    leaderships: readonly { partition: number; currentLeaderEpoch: number }[],
  ): Promise<Map<number, Error>> {
    const unchecked = new Map<number, Error>();
    const fail = (partition: number, code: number): unknown =>
      unchecked.set(partition, brokerError(`check the position in ${this.#topic}-${partition}`, code));
    const queries = leaderships.flatMap(({ partition, currentLeaderEpoch }) => {
      const leaderEpoch = this.#anchors.get(partition)?.epoch ?? currentLeaderEpoch;
      if (currentLeaderEpoch < 0 || currentLeaderEpoch === this.#checked.get(partition)) return [];
      if (currentLeaderEpoch > leaderEpoch) return [{ partition, currentLeaderEpoch, leaderEpoch }];
      // An older leader has been deposed.
      if (currentLeaderEpoch < leaderEpoch) fail(partition, ErrorCode.OFFSET_NOT_AVAILABLE);
      return [];
    });
    if (queries.length === 0) return unchecked;
    const body = { replicaId: -1, topics: [{ topic: this.#topic, partitions: queries }] };
    const response = await this.#cluster
      .toBroker(leader, "control", apis.OffsetForLeaderEpoch, body, { versions: { min: 2 } })
      .catch((error: unknown) => {
        if (!hasClientCode(error, "UNSUPPORTED_BY_BROKER")) throw error;
      });
    if (response === undefined) return unchecked;
    const rows = new Map(response.topics[0]?.partitions.map((row) => [row.partition, row]));
    for (const { partition, currentLeaderEpoch } of queries) {
      const row = rows.get(partition);
      const { offset, epoch, hasRecord } = this.#anchors.get(partition)!;
      if (row?.errorCode !== ErrorCode.NONE)
        fail(partition, row?.errorCode ?? ErrorCode.OFFSET_NOT_AVAILABLE);
      // An end of -1 means that the leader has no epoch that old.
      else if (row.endOffset >= 0 && (row.endOffset < offset || (hasRecord && row.leaderEpoch < epoch)))
        throw truncated(partition);
      else this.#checked.set(partition, currentLeaderEpoch);
    }
    return unchecked;
  }
}

export function truncated(partition: number): Error {
  const remedy = "Other records may have their offsets, so start again.";
  return new ClientError("LOG_TRUNCATED", `Partition ${partition} has lost its last records. ${remedy}`, {
    retriable: false,
  });
}
