// test: the metadata images: the same on every node at the same offset, made of committed records only, and
// changed only in the ways that the design allows.
import { isReassigning, type MetadataImage, type PartitionImage } from "../../../cluster/metadata/image.ts";
import { machineIn } from "../plan.ts";
import type { SimNode } from "../sim-node.ts";
import { riskyTopic } from "../tiered/plan.ts";
import type { ClusterView } from "./cluster-view.ts";

export class MetadataCheck {
  readonly #view: ClusterView;
  readonly #lastImages = new Map<number, MetadataImage>();
  readonly #textByEnd = new Map<number, string>();
  leaderMoves = 0;
  isrShrinks = 0;
  isrGrows = 0;
  fences = 0;
  reassignmentsCompleted = 0;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  checkNode(node: SimNode): void {
    const image = node.running?.image;
    if (image === undefined || this.#lastImages.get(node.id) === image) return;
    this.#lastImages.set(node.id, image);
    if (image.end === 0) return;
    const { checks, metadata } = this.#view;
    checks.hold(
      "metadata: only committed records are applied",
      image.end <= metadata.end,
      () => `${node.name} applied records up to ${image.end}, but only ${metadata.end} is committed`,
    );
    const text = textOf(image);
    const before = this.#textByEnd.get(image.end);
    checks.hold(
      "metadata: all nodes have the same image at the same offset",
      before === undefined || before === text,
      () => `at ${image.end} ${node.name} has\n${text}\nand another node has\n${before}`,
    );
    this.#textByEnd.set(image.end, text);
    if (image.end <= this.#view.latest.end) return;
    this.#checkChanges(this.#view.latest, image);
    this.#view.latest = image;
  }

  #checkChanges(before: MetadataImage, after: MetadataImage): void {
    for (const [topicId, topic] of after.topics) {
      const old = before.topics.get(topicId);
      for (const partition of topic.partitions) {
        const where = `${topic.name}-${partition.partition} at ${after.end}`;
        this.#checkPartition(partition, after, where);
        this.#checkMachines(partition, where);
        const was = old?.partitions[partition.partition];
        if (was !== undefined && was !== partition) this.#checkChange(was, partition, after, where);
      }
    }
    this.#checkRegistrations(before, after);
  }

  #checkPartition(partition: PartitionImage, image: MetadataImage, where: string): void {
    const { topicId, leader, isr, replicas, elr } = partition;
    const { checks } = this.#view;
    checks.hold(
      "metadata: a leader is in sync and not fenced",
      leader < 0 || (isr.includes(leader) && image.brokers.get(leader)?.fenced === false),
      () => `${where}: leader ${leader}, in sync ${isr}, ${JSON.stringify(image.brokers.get(leader))}`,
    );
    checks.hold(
      "metadata: ISR and ELR contain only replicas",
      isr.every((id) => replicas.includes(id)) &&
        elr.every((id) => replicas.includes(id) && !isr.includes(id)),
      () => `${where}: replicas ${replicas}, in sync ${isr}, eligible ${elr}`,
    );
    // With min.insync.replicas=1, one lost disk can be that of the only replica in sync.
    const isRisky = image.topics.get(topicId)!.name === riskyTopic;
    if (isRisky && replicas.some((id) => this.#view.everLostRecords.has(id))) return;
    checks.hold(
      "metadata: ISR and ELR are never both empty",
      isr.length + elr.length > 0,
      () => `${where}: no replica is known to have all records`,
    );
  }

  /** Uses the machines of the plan, so that it also notices if the controller is wrong about them. */
  #checkMachines({ replicas, adding, removing, isr, elr }: PartitionImage, where: string): void {
    const { checks, plan } = this.#view;
    const areApart = (ids: readonly number[]): boolean =>
      new Set(ids.map((id) => machineIn(plan, id))).size === ids.length;
    const without = (others: readonly number[]): number[] => replicas.filter((id) => !others.includes(id));
    checks.hold(
      "metadata: the replicas of a partition are on different machines",
      [without(adding), without(removing), [...isr, ...elr]].every(areApart),
      () => `${where}: ${JSON.stringify({ replicas, adding, removing, isr, elr })}`,
    );
  }

  #checkChange(was: PartitionImage, now: PartitionImage, after: MetadataImage, where: string): void {
    const { checks } = this.#view;
    const isChanged = was.leader !== now.leader || String(was.isr) !== String(now.isr);
    checks.hold(
      "metadata: every change raises the partition epoch",
      isChanged ? now.partitionEpoch > was.partitionEpoch : now.partitionEpoch >= was.partitionEpoch,
      () => `${where}: from ${JSON.stringify(was)} to ${JSON.stringify(now)}`,
    );
    checks.hold(
      "metadata: every new leader raises the leader epoch",
      was.leader === now.leader ? now.leaderEpoch >= was.leaderEpoch : now.leaderEpoch > was.leaderEpoch,
      () => `${where}: from ${JSON.stringify(was)} to ${JSON.stringify(now)}`,
    );
    const isWithout = was.replicas.some((id) => !now.replicas.includes(id));
    checks.hold(
      "metadata: removing a replica raises the leader epoch",
      !isWithout || now.leaderEpoch > was.leaderEpoch,
      () => `${where}: from ${JSON.stringify(was)} to ${JSON.stringify(now)}`,
    );
    if (isReassigning(was) && !isReassigning(now) && was.adding.every((id) => now.replicas.includes(id)))
      this.reassignmentsCompleted++;
    if (was.leader !== now.leader) this.leaderMoves++;
    if (was.isr.some((id) => !now.isr.includes(id))) this.isrShrinks++;
    if (!now.isr.some((id) => !was.isr.includes(id))) return;
    this.isrGrows++;
    if (was.leaderEpoch === now.leaderEpoch) this.#checkJoined(was, now, after, where);
  }

  /** Within a leader epoch only the leader can add replicas, and only to the ISR that it knew. */
  #checkJoined(was: PartitionImage, now: PartitionImage, after: MetadataImage, where: string): void {
    const { isrRequests, checks, wereController } = this.#view;
    if (wereController.has(now.leader)) return;
    const requests = isrRequests.get(`${now.topicId}/${now.partition}`) ?? [];
    // Other replicas may have left between the request and this image.
    const joined = now.isr.filter((id) => !was.isr.includes(id));
    const matching = requests.filter(
      ({ leaderEpoch, partitionEpoch, isr }) =>
        leaderEpoch === now.leaderEpoch &&
        partitionEpoch >= was.partitionEpoch &&
        partitionEpoch < now.partitionEpoch &&
        joined.every((id) => isr.some(({ nodeId }) => nodeId === id)),
    );
    checks.hold(
      "metadata: an ISR grows only by a request of its leader for this partition epoch",
      matching.length > 0,
      () =>
        `${where}: from ${JSON.stringify(was)} to ${JSON.stringify(now)}; ` +
        `requests: ${JSON.stringify(requests)}`,
    );
    const hasBrokerEpoch = ({ nodeId, brokerEpoch }: { nodeId: number; brokerEpoch: number }): boolean =>
      !joined.includes(nodeId) || after.brokers.get(nodeId)?.epoch === brokerEpoch;
    checks.hold(
      "metadata: a replica joins an ISR only with the broker epoch that the leader named",
      matching.some(({ isr }) => isr.every(hasBrokerEpoch)),
      () => `${where}: ${joined} joined; requests: ${JSON.stringify(matching)}`,
    );
  }

  #checkRegistrations(before: MetadataImage, after: MetadataImage): void {
    for (const [id, broker] of after.brokers) {
      const was = before.brokers.get(id);
      if (was === undefined) continue;
      if (broker.fenced && !was.fenced) this.fences++;
      if (was.epoch === broker.epoch) continue;
      for (const [topicId, topic] of before.topics) {
        for (const old of topic.partitions) {
          const now = after.topics.get(topicId)?.partitions[old.partition];
          if (old.leader !== id || now === undefined) continue;
          this.#view.checks.hold(
            "metadata: a registration raises the leader epoch of all partitions that the broker led",
            now.leaderEpoch > old.leaderEpoch,
            () => `${topic.name}-${old.partition} is still in epoch ${now.leaderEpoch}, which n${id} led`,
          );
        }
      }
    }
  }
}

/** Equal images produce equal text, regardless of the order of their maps. */
function textOf(image: MetadataImage): string {
  return JSON.stringify(image, (_key, value: unknown) => {
    if (!(value instanceof Map)) return value;
    return [...value].sort(([a], [b]) => (String(a) < String(b) ? -1 : 1));
  });
}
