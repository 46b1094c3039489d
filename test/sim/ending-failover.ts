// test: the fault "endingFailover": while a transaction is ending, its coordinator or the leader of a
// partition that it has written to fails. Ending takes a few milliseconds, so other faults hardly ever hit
// each of its steps.
import { realCodecs } from "../../base/real/codecs.ts";
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { packRecord } from "../../cluster/coordinator/shard/coordinator-topic.ts";
import { decodeTransactionRecord } from "../../cluster/coordinator/transactions/transaction.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { transactionsTopic } from "../../cluster/metadata/internal-topics.ts";
import type { Partition } from "../../cluster/replication/partition.ts";
import { batch } from "../../proto/batch/header.ts";
import { readRecords } from "../../proto/batch/read.ts";
import type { CallRequests, CallResponses } from "../../proto/peer/peer-api.ts";
import type { PeerTap } from "../../services/peer/link-peers.ts";
import type { DiskLog } from "./disk-log.ts";
import type { SimCluster } from "./sim-cluster.ts";
import type { SimNode } from "./sim-node.ts";

/**
 * decided: the outcome is in the coordinator's log. asked, answered: a broker sends the markers, or the
 * answer to them. marked: a marker is in the log of a partition. complete: the coordinator has noted that all
 * are written. What is in a log may not be committed yet.
 */
const steps = ["decided", "asked", "marked", "answered", "complete"] as const;
type Step = (typeof steps)[number];

export interface EndingFailoverOptions {
  readonly cluster: SimCluster;
  readonly random: SeededRandom;
  readonly latest: () => MetadataImage;
  readonly logOf: (node: SimNode, folder: string) => DiskLog;
  readonly after: (delayMs: number, run: () => void) => void;
  /** Makes the node fail in one of several ways. */
  readonly fail: (node: SimNode) => void;
}

export class EndingFailover {
  readonly #options: EndingFailoverOptions;
  /** The step that is awaited. */
  #step: Step | null = null;
  /** Log ends of the partitions that were looked at. */
  #ends = new WeakMap<Partition, number>();
  /** Requests for markers that await their response on a stream, by caller, peer and id. */
  readonly #markerCalls = new Set<string>();

  constructor(options: EndingFailoverOptions) {
    this.#options = options;
  }

  /** Waits until a transaction next reaches a step. Returns false if it is already waiting. */
  begin(): boolean {
    if (this.#step !== null) return false;
    this.#step = this.#options.random.pick(steps);
    this.#ends = new WeakMap();
    return true;
  }

  /** Gets every message between nodes when it is sent. */
  readonly tap: PeerTap = ({ from, to, service, value }) => {
    if (service === "calls") this.#tapCalls(from, to, value as CallRequests | CallResponses);
    if (this.#step === null || service !== "writeTxnMarkers") return;
    if ("markers" in (value as object)) this.#reached("asked", [from, to]);
    else this.#reached("answered", [from, to]);
  };

  #tapCalls(from: string, to: string, message: CallRequests | CallResponses): void {
    if ("responses" in message) {
      for (const { id } of message.responses)
        if (this.#markerCalls.delete(`${to} ${from} ${id}`)) this.#reached("answered", [from, to]);
      return;
    }
    for (const { id, method } of message.requests) {
      // Each stream numbers its calls from the start.
      this.#markerCalls.delete(`${from} ${to} ${id}`);
      if (method !== "writeTxnMarkers") continue;
      this.#markerCalls.add(`${from} ${to} ${id}`);
      this.#reached("asked", [from, to]);
    }
  }

  /** Call this after each event of the node. */
  afterEvent(node: SimNode): void {
    if (this.#step === null || this.#step === "asked" || this.#step === "answered") return;
    for (const partition of node.running?.brokerServer?.replicas?.partitions() ?? []) {
      if (!partition.isLeader) continue;
      const before = this.#ends.get(partition);
      const end = partition.logEndOffset;
      if (before === end) continue;
      this.#ends.set(partition, end);
      if (before !== undefined && before < end) this.#inspect(node, partition, before);
    }
  }

  #inspect(node: SimNode, { id: { topicName, partition } }: Partition, from: number): void {
    const log = this.#options.logOf(node, `${topicName}-${partition}`);
    for (const one of log.batches(from)) {
      const bytes = log.bytesOf(one);
      if (topicName === transactionsTopic) this.#inspectStates(node, bytes);
      else if (batch.isControl(bytes, 0)) this.#reached("marked", [node.name]);
    }
  }

  #inspectStates(coordinator: SimNode, bytes: Uint8Array): void {
    for (const { key, value } of readRecords(bytes, 0, realCodecs)) {
      const transaction = decodeTransactionRecord(packRecord({ key: key!, value }))?.transaction;
      const state = transaction?.state ?? "";
      if (state.startsWith("Complete")) this.#reached("complete", [coordinator.name]);
      if (!state.startsWith("Prepare")) continue;
      const { topics, topicIdsByName } = this.#options.latest();
      const leaders = [...transaction!.partitions].flatMap(([topic, partitions]) => {
        const images = topics.get(topicIdsByName.get(topic) ?? "")?.partitions ?? [];
        return partitions.map((partition) => `n${images[partition]?.leader}`);
      });
      this.#reached("decided", [coordinator.name, ...leaders]);
    }
  }

  /** One of the brokers that take part fails at once or soon. */
  #reached(step: Step, names: readonly string[]): void {
    if (this.#step !== step) return;
    this.#step = null;
    const { cluster, random, after, fail } = this.#options;
    const name = random.pick(names);
    after(random.pick([0, 0.1, 1, 10]), () => {
      const node = cluster.nodes.find((one) => one.name === name);
      if (node?.isUp) fail(node);
    });
  }
}
