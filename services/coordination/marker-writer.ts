// shell: writes the markers that end transactions: in the partitions that this broker leads, or by a request
// to their leader. A marker counts as written once it is committed.
import type { Uuid } from "../../base/uuid.ts";
import type { GroupCoordinator } from "../../cluster/coordinator/group-coordinator.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { offsetsTopic } from "../../cluster/metadata/internal-topics.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import type {
  PeerCaller,
  TransactionEnd,
  TxnMarkersRequest,
  TxnMarkersResponse,
  TxnPartition,
} from "../../proto/peer/peer-api.ts";

/** Shorter than the timeout of the coordinator's request, so that it learns which partitions are slow. */
const commitTimeoutMs = 4_000;

interface MarkerWriterOptions {
  readonly nodeId: number;
  readonly groups: Pick<GroupCoordinator, "endTransaction">;
  image(): MetadataImage;
  partition(topicId: Uuid, partition: number): Partition | undefined;
  connect(nodeId: number): PeerCaller;
}

export class MarkerWriter {
  readonly #options: MarkerWriterOptions;

  constructor(options: MarkerWriterOptions) {
    this.#options = options;
  }

  /** Sends the request to a broker, which may be this one. */
  async send(
    nodeId: number,
    request: TxnMarkersRequest,
    options: { timeoutMs: number },
  ): Promise<TxnMarkersResponse> {
    if (nodeId === this.#options.nodeId) return await this.write(request);
    return await this.#options.connect(nodeId).writeTxnMarkers(request, options);
  }

  /** Writes the markers in the partitions that this broker leads. */
  async write({ markers }: TxnMarkersRequest): Promise<TxnMarkersResponse> {
    const results = markers.flatMap(({ partitions, ...end }) =>
      partitions.map(async (at) => {
        try {
          await this.#writeOne(at, end);
          return { ...at, errorCode: ErrorCode.NONE, errorMessage: "" };
        } catch (error) {
          if (!(error instanceof BrokerError)) throw error;
          return { ...at, errorCode: error.code, errorMessage: error.message };
        }
      }),
    );
    return { results: await Promise.all(results) };
  }

  async #writeOne({ topic, partition: index }: TxnPartition, end: TransactionEnd): Promise<void> {
    // The offsets in the transaction become visible with the marker.
    if (topic === offsetsTopic) return await this.#options.groups.endTransaction(index, end);
    const topicId = this.#options.image().topicIdsByName.get(topic);
    if (topicId === undefined)
      throw new BrokerError("UNKNOWN_TOPIC_OR_PARTITION", `there is no topic "${topic}" here`);
    const partition = this.#options.partition(topicId, index);
    if (partition === undefined)
      throw new BrokerError("NOT_LEADER_OR_FOLLOWER", `this broker does not lead ${topic}-${index}`);
    const written = partition.appendMarker(end);
    await partition.awaitCommitted({ ...written, timeoutMs: commitTimeoutMs });
  }
}
