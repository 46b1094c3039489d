// shell: confirms that this broker still leads partitions, before it reports their end offsets. A leader that
// was cut off or paused does not know of its successor, which may have acknowledged writes since.
//
// As with Raft's ReadIndex, no clock is trusted: the proof is a round trip that began after the request.
//
//   1. Every replica that could be elected reports that it knows no later leader epoch. The first successor
//      that acknowledges a write is one of them, and knows its own epoch.
//   2. If one of them does not answer, the controller commits a record, and this broker applies the metadata
//      up to that record. It then knows every earlier election.
//
// So readers notice neither an outage of the controllers nor a dead follower. Unclean elections are not
// covered: they give up acknowledged writes anyway.
import { InvariantError } from "../../base/assert.ts";
import type { Clock } from "../../base/ports/clock.ts";
import { SharedRounds } from "../../base/shared-rounds.ts";
import { waitForChange, withTimeout } from "../../base/with-timeout.ts";
import { findPartition, type MetadataImage } from "../../cluster/metadata/image.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { LeaderEpochsRequest, LeaderEpochsResponse, PeerCaller } from "../../proto/peer/peer-api.ts";
import type { ControllerPort, LedPartition, MetadataPort } from "../broker/deps.ts";

/** How long the replicas have to respond before the controller is asked too. */
const replicasFirstMs = 100;
/** Short, since the client's later requests on the same connection wait too. */
const timeoutMs = 1_000;

interface LeadershipCheckOptions {
  readonly clock: Clock;
  readonly metadata: MetadataPort & {
    /** The latest image that any replica of this broker acts on. */
    readonly applying: MetadataImage;
  };
  readonly controller: Pick<ControllerPort, "allocateProducerIds">;
  connect(nodeId: number): Pick<PeerCaller, "leaderEpochs">;
}

/** One leadership that a request wants confirmed. */
interface Claim {
  readonly partition: LedPartition;
  readonly leaderEpoch: number;
  /** The replicas that have not confirmed it yet. */
  readonly missing: Set<number>;
  /** A replica knows a later leader epoch. */
  isRefuted: boolean;
}

/** The leader epochs that another broker knows. Partitions that it cannot vouch for are missing. */
type KnownEpochs = ReadonlyMap<LedPartition, number>;

interface PeerRounds {
  /** The partitions of the next round. */
  readonly wanted: Set<LedPartition>;
  readonly rounds: SharedRounds<KnownEpochs>;
}

export class LeadershipCheck {
  readonly #options: LeadershipCheckOptions;
  readonly #peers = new Map<number, PeerRounds>();
  readonly #controllerRounds = new SharedRounds(() => this.#controllerRound().catch(expected(false)));

  constructor(options: LeadershipCheckOptions) {
    this.#options = options;
  }

  /** Resolves with those of the partitions whose leadership is confirmed. */
  async confirm(partitions: readonly LedPartition[]): Promise<ReadonlySet<LedPartition>> {
    const { clock } = this.#options;
    const claims = partitions.flatMap((partition): Claim[] => {
      const { leaderEpoch, possibleSuccessors } = partition;
      if (possibleSuccessors === null) return [];
      return [{ partition, leaderEpoch, missing: new Set(possibleSuccessors), isRefuted: false }];
    });
    const isDecided = (): boolean =>
      claims.every(({ missing, isRefuted }) => isRefuted || missing.size === 0);
    let isCaughtUp = false;
    if (!isDecided()) {
      const replicas = this.#queryReplicas(claims);
      await withTimeout(clock, replicasFirstMs, replicas);
      if (!isDecided()) {
        const controller = this.#controllerRounds.join().then((result) => {
          isCaughtUp = result;
        });
        const either = Promise.race([
          replicas.then(() => (isDecided() ? undefined : controller)),
          controller.then(() => (isCaughtUp ? undefined : replicas)),
        ]);
        await withTimeout(clock, timeoutMs - replicasFirstMs, either);
      }
    }
    const confirmed = claims.filter(({ missing }) => isCaughtUp || missing.size === 0);
    return new Set(confirmed.map(({ partition }) => partition));
  }

  /** Resolves with true once the image has everything that the controller had committed before this call. */
  catchUpWithController(): Promise<boolean> {
    return this.#controllerRounds.join();
  }

  /** For another leader. After a restart, this broker may have led in epochs that it has not read yet. */
  serve({ partitions }: LeaderEpochsRequest): LeaderEpochsResponse {
    const { isComplete, applying } = this.#options.metadata;
    const leaderEpochs = partitions.map(({ topicId, partition }) =>
      isComplete ? (findPartition(applying, topicId, partition)?.leaderEpoch ?? -1) : -1,
    );
    return { leaderEpochs };
  }

  /** Records the responses in `claims`. */
  async #queryReplicas(claims: readonly Claim[]): Promise<void> {
    const nodeIds = new Set(claims.flatMap(({ missing }) => [...missing]));
    const queries = [...nodeIds].map(async (nodeId) => {
      const own = claims.filter(({ missing }) => missing.has(nodeId));
      const { wanted, rounds } = this.#roundsOf(nodeId);
      for (const { partition } of own) wanted.add(partition);
      const known = await rounds.join();
      for (const claim of own) {
        const epoch = known.get(claim.partition);
        if (epoch === undefined) continue;
        if (epoch > claim.leaderEpoch) claim.isRefuted = true;
        else claim.missing.delete(nodeId);
      }
    });
    await Promise.all(queries);
  }

  #roundsOf(nodeId: number): PeerRounds {
    let peer = this.#peers.get(nodeId);
    if (peer === undefined) {
      const wanted = new Set<LedPartition>();
      const rounds = new SharedRounds<KnownEpochs>(() => {
        const partitions = [...wanted];
        wanted.clear();
        return this.#queryPeer(nodeId, partitions).catch(expected(new Map()));
      });
      peer = { wanted, rounds };
      this.#peers.set(nodeId, peer);
    }
    return peer;
  }

  /** Rejects if the broker is unreachable, or of a release that lacks this call. */
  async #queryPeer(nodeId: number, partitions: readonly LedPartition[]): Promise<KnownEpochs> {
    const request = {
      partitions: partitions.map(({ id: { topicId, partition } }) => ({ topicId, partition })),
    };
    const { leaderEpochs } = await this.#options.connect(nodeId).leaderEpochs(request, { timeoutMs });
    const epochs = partitions.map((partition, index) => [partition, leaderEpochs[index] ?? -1] as const);
    return new Map(epochs.filter(([, epoch]) => epoch >= 0));
  }

  /**
   * Only a controller that still leads can commit a record. A block of producer ids is the one record that
   * controllers of every release write on request, and that changes nothing else. The block stays unused.
   */
  async #controllerRound(): Promise<boolean> {
    const { clock, controller, metadata } = this.#options;
    const { errorCode, firstProducerId } = await controller.allocateProducerIds({ timeoutMs });
    if (errorCode !== ErrorCode.NONE) return false;
    const isApplied = (): boolean => metadata.image.nextProducerId > firstProducerId;
    return isApplied() || (await waitForChange(clock, timeoutMs, [metadata], isApplied));
  }
}

/** A call that fails confirms nothing. */
function expected<T>(result: T): (error: unknown) => T {
  return (error) => {
    if (error instanceof InvariantError) throw error;
    return result;
  };
}
