// shell: tells the controller which log directory holds each of this broker's replicas, unless the metadata
// already records it (KIP-858).
//
// Invariants: a directory is reported as failed only once the metadata has the directory of every replica in
// it (`isReported`). So a replica whose directory the metadata does not know is never in a directory that was
// reported as failed.
import { Backoff } from "../../base/backoff.ts";
import { limits } from "../../base/limits.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Random } from "../../base/ports/random.ts";
import type { Uuid } from "../../base/uuid.ts";
import {
  directoryOf,
  type MetadataDelta,
  type MetadataImage,
  type PartitionImage,
} from "../../cluster/metadata/image.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis, type RequestOf } from "../../proto/kafka/apis.ts";
import { decodeMessage, encodeMessage } from "../../proto/kafka/codec.ts";
import type { ControllerPort } from "../broker/deps.ts";

interface DirectoryAssignmentsOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** This broker; `epoch` is that of its registration, -1 before it. */
  readonly broker: { readonly nodeId: number; readonly epoch: number };
  readonly controller: Pick<ControllerPort, "forward">;
  image(): MetadataImage;
  /** Null: this broker has no log of the replica. */
  directoryOf(topicId: Uuid, partition: number): Uuid | null;
}

interface Assignment {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly directoryId: Uuid;
}

const timeoutMs = 2_000;
const apiVersion = 0;

export class DirectoryAssignments {
  readonly #options: DirectoryAssignmentsOptions;
  readonly #backoff: Backoff;
  /** By topic id and partition. At most one for each replica of this broker. */
  readonly #unreported = new Map<string, Assignment>();
  /** Replicas whose logs were opened and not compared with the metadata yet. */
  readonly #opened = new Map<string, { topicId: Uuid; partition: number }>();
  #onReported: () => void = () => {};
  #isBusy = false;
  #isStopped = false;

  constructor(options: DirectoryAssignmentsOptions) {
    this.#options = options;
    this.#backoff = new Backoff({ baseMs: 10, maxMs: 500 }, options.random);
  }

  /** Calls `listener` each time the metadata has the directories of all replicas. */
  onReported(listener: () => void): void {
    this.#onReported = listener;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Whether the metadata has this directory for every replica in it. */
  isReported(directoryId: Uuid): boolean {
    this.#compareOpened();
    for (const one of this.#unreported.values()) if (one.directoryId === directoryId) return false;
    return true;
  }

  logOpened(topicId: Uuid, partition: number): void {
    this.#opened.set(`${topicId}/${partition}`, { topicId, partition });
    this.#schedule();
  }

  registered(): void {
    this.#schedule();
  }

  /** Must be called after the image was applied to the replicas. */
  metadataApplied(delta: MetadataDelta): void {
    const countBefore = this.#unreported.size;
    const { topics } = this.#options.image();
    for (const [key, { topicId, partition }] of [...this.#unreported])
      if (topics.get(topicId)?.partitions[partition] === undefined) this.#unreported.delete(key);
    for (const [topicId, changed] of delta.partitions)
      for (const index of changed) this.#compare(topics.get(topicId)?.partitions[index]);
    if (this.#unreported.size > 0) this.#schedule();
    else if (countBefore > 0) this.#onReported();
  }

  #compareOpened(): void {
    const { topics } = this.#options.image();
    for (const { topicId, partition } of this.#opened.values())
      this.#compare(topics.get(topicId)?.partitions[partition]);
    this.#opened.clear();
  }

  #compare(partition: PartitionImage | undefined): void {
    if (partition === undefined) return;
    const { nodeId } = this.#options.broker;
    const { topicId, partition: index } = partition;
    const key = `${topicId}/${index}`;
    const isReplica = partition.replicas.includes(nodeId);
    const directoryId = isReplica ? this.#options.directoryOf(topicId, index) : null;
    if (directoryId === null || directoryOf(partition, nodeId) === directoryId) this.#unreported.delete(key);
    else this.#unreported.set(key, { topicId, partition: index, directoryId });
  }

  #schedule(): void {
    if (this.#isBusy || this.#isStopped || this.#options.broker.epoch < 0) return;
    this.#isBusy = true;
    this.#options.clock.endOfTurn(() => void this.#report());
  }

  async #report(): Promise<void> {
    this.#compareOpened();
    const batch = [...this.#unreported.values()].slice(0, limits.alterPartitionItemsMax);
    const isSent = await this.#send(batch);
    if (isSent) this.#backoff.reset();
    // Accepted assignments are removed when their records arrive.
    this.#options.clock.after(this.#backoff.nextMs(), () => {
      this.#isBusy = false;
      if (this.#unreported.size + this.#opened.size > 0) this.#schedule();
    });
  }

  async #send(assignments: readonly Assignment[]): Promise<boolean> {
    const { AssignReplicasToDirs } = apis;
    const { broker, controller, log } = this.#options;
    if (assignments.length === 0) return true;
    try {
      const body = encodeMessage(AssignReplicasToDirs.request, apiVersion, this.#requestOf(assignments));
      const clientId = `broker-${broker.nodeId}`;
      const request = { apiKey: AssignReplicasToDirs.key, apiVersion, clientId, body, timeoutMs };
      const response = await controller.forward(request);
      const { errorCode, directories } = decodeMessage(AssignReplicasToDirs.response, apiVersion, response);
      if (errorCode !== ErrorCode.NONE) throw BrokerError.fromCode(errorCode);
      for (const { topics } of directories)
        for (const { topicId, partitions } of topics)
          for (const { partitionIndex, errorCode: code } of partitions)
            if (code !== ErrorCode.NONE) this.#unreported.delete(`${topicId}/${partitionIndex}`);
      return true;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const text = "could not report the directories of replicas to the controller; trying again";
      log.debug({ error: error.message }, text);
      return false;
    }
  }

  #requestOf(assignments: readonly Assignment[]): RequestOf<"AssignReplicasToDirs"> {
    const byDirectory = new Map<Uuid, Map<Uuid, { partitionIndex: number }[]>>();
    for (const { directoryId, topicId, partition: partitionIndex } of assignments) {
      const topics = byDirectory.get(directoryId) ?? new Map<Uuid, { partitionIndex: number }[]>();
      byDirectory.set(directoryId, topics);
      const partitions = topics.get(topicId) ?? [];
      topics.set(topicId, partitions);
      partitions.push({ partitionIndex });
    }
    const { nodeId: brokerId, epoch: brokerEpoch } = this.#options.broker;
    const directories = [...byDirectory].map(([id, topics]) => ({
      id,
      topics: [...topics].map(([topicId, partitions]) => ({ topicId, partitions })),
    }));
    return { brokerId, brokerEpoch, directories };
  }
}
