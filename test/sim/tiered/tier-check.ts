// test: both tiers of every tiered partition, checked after each event: what objects contain, what total and
// local retention remove, and who commits a pointer.
import { findPartition, type MetadataImage } from "../../../cluster/metadata/image.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { batch } from "../../../proto/batch/header.ts";
import type { BrokerApi } from "../../../proto/broker-api.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { ClusterView } from "../checks/cluster-view.ts";
import { Violation } from "../invariants.ts";
import { retentionTopic } from "../retention-load.ts";
import type { SimNode } from "../sim-node.ts";
import { BucketCheck, type PointerMove, pointerOf, type RemoteLog } from "./bucket-check.ts";
import type { KeptBatch } from "./history.ts";
import { riskyTopic } from "./plan.ts";
import type { RemoteStore } from "./remote-store.ts";

export class TierCheck {
  readonly bucket: BucketCheck;
  /** How often a replica's local start rose above the log start. */
  localRemovals = 0;
  /** How often a replica dropped its whole log to continue at a higher offset. */
  restarts = 0;
  readonly #view: ClusterView;
  readonly #store: RemoteStore;
  readonly #onViolation: (violation: unknown) => void;
  readonly #local = new WeakMap<Partition, { start: number; end: number; image: MetadataImage }>();
  readonly #watched = new WeakSet<BrokerApi>();
  /** The highest log start that was committed or that a leader had, by topic id and partition. */
  readonly #starts = new Map<string, number>();
  #image: MetadataImage;

  constructor(
    view: ClusterView,
    hooks: { refresh(node: SimNode): void; onViolation(violation: unknown): void },
  ) {
    const { checks, cluster } = view;
    this.#view = view;
    this.#image = view.latest;
    this.#store = cluster.remote!;
    this.#onViolation = hooks.onViolation;
    const nowMs = (): number => cluster.world.scheduler.nowMs;
    this.bucket = new BucketCheck({ ...hooks, store: this.#store, checks, nowMs });
  }

  /** Records below this offset may be gone. */
  startOf(topicId: string, partition: number): number {
    return this.#starts.get(`${topicId}/${partition}`) ?? 0;
  }

  #raiseStart(topicId: string, partition: number, start: number): void {
    if (start > this.startOf(topicId, partition)) this.#starts.set(`${topicId}/${partition}`, start);
  }

  checkNode(node: SimNode): void {
    const before = this.#image;
    this.#image = this.#view.latest;
    for (const move of this.bucket.advance(this.#image)) this.#checkMove(move, before);
    const { broker, brokerServer, image } = node.running ?? {};
    if (broker && !this.#watched.has(broker)) this.#watch(node, broker);
    for (const partition of brokerServer?.replicas?.partitions() ?? [])
      if (partition.role !== "offline") this.#checkLocal(node, partition, image!);
  }

  // ---- Pointers ----

  #checkMove({ log, startBefore, added }: PointerMove, before: MetadataImage): void {
    const { checks, latest } = this.#view;
    const { topicId, partition, name } = log;
    const leaders = [before, latest].map((image) => findPartition(image, topicId, partition)?.leader);
    for (const { by, batches } of added) {
      checks.hold(
        "tiered: only the current leader commits a pointer",
        leaders.includes(by?.id),
        () =>
          `${name}: an object of ${by?.name} was committed at ${latest.end}, under the leaders ${leaders}`,
      );
      if (!name.startsWith(riskyTopic)) for (const one of batches) this.#checkUploaded(log, one);
    }
    this.#raiseStart(topicId, partition, log.start);
    if (log.start > startBefore && name.startsWith(retentionTopic)) this.#checkRetention(log, startBefore);
  }

  #checkUploaded({ topicId, partition, name }: RemoteLog, { base, bytes }: KeptBatch): void {
    const expected = this.#view.committedOf(topicId, partition).at(base)?.bytes;
    this.#view.checks.hold(
      "tiered: both tiers have the same bytes",
      expected !== undefined && Buffer.compare(expected, bytes!) === 0,
      () => `${name}: the uploaded batch at ${base} is ${expected ? "another one" : "not committed"}`,
    );
  }

  #checkRetention({ topicId, partition, name, start }: RemoteLog, startBefore: number): void {
    const { checks, cluster, plan } = this.#view;
    const { limit, value } = plan.retention!;
    const committed = this.#view.committedOf(topicId, partition);
    let bytesLeft = 0;
    let newestMs = -1;
    for (const { end, bytes } of committed.batches)
      if (end > start) bytesLeft += bytes!.length;
      else if (end > startBefore) newestMs = Math.max(newestMs, batch.maxTimestamp(bytes!, 0));
    // As without tiering, the size of a log includes what is not committed yet.
    const tails = cluster.nodes.map((node) =>
      [...this.#view.logOf(node, name).batches(committed.end)].reduce(
        (sum, one) => sum + one.endPosition - one.position,
        0,
      ),
    );
    bytesLeft += Math.max(...tails);
    const wallMs = Math.max(...cluster.nodes.map(({ machine }) => machine.wallMs));
    checks.hold(
      "retention: only committed records are deleted",
      start <= committed.end,
      () => `${name} starts at ${start}, but only ${committed.end} is committed`,
    );
    checks.hold(
      "tiered: records within the limits of total retention stay",
      limit === "retention.bytes" ? bytesLeft >= value : newestMs < wallMs - value,
      () =>
        `${name} with ${limit}=${value} moved from ${startBefore} to ${start}: ${bytesLeft} bytes stay, ` +
        `and the newest deleted record was ${wallMs - newestMs} ms old`,
    );
  }

  // ---- Local logs ----

  #checkLocal(node: SimNode, partition: Partition, image: MetadataImage): void {
    const { startOffset: start, end } = partition.log;
    const before = this.#local.get(partition);
    if (before?.start === start && before.end === end && before.image === image) return;
    this.#local.set(partition, { start, end, image });
    if (before === undefined) this.#watchReads(node, partition);
    if (start === (before?.start ?? 0)) return;
    const { topicId, topicName, partition: index } = partition.id;
    const { checks, latest, cluster } = this.#view;
    const pointer = pointerOf(latest, topicId, index);
    // Without a pointer the local start is the log start, which the ledger and the other checks cover.
    if (pointer === null || pointerOf(image, topicId, index) === null) {
      if (pointer === null) this.#raiseStart(topicId, index, start);
      if (start <= this.startOf(topicId, index)) return;
    }
    if (pointer === null || start <= pointer.start) return;
    const text = (): string =>
      `${topicName}-${index} on ${node.name} (${partition.role}) starts locally at ${start}; ` +
      `the committed objects are from ${pointer.start} to ${pointer.end}`;
    checks.hold(
      "tiered: every retained record is local or in a committed object",
      start <= pointer.end,
      text,
    );
    if (before === undefined) return;
    if (start > before.end || start === end) return void this.restarts++;
    this.localRemovals++;
    // A follower adopts the start of its leader.
    if (!partition.isLeader) return;
    checks.hold("tiered: the last uploaded record stays local", start < pointer.end, text);
    const { isr } = findPartition(image, topicId, index)!;
    const blind = isr.filter((id) => !this.#store.reached.has(cluster.node(id)));
    checks.hold(
      "tiered: local segments stay until every in-sync replica has found the bucket",
      blind.length === 0,
      () => `${text()}; the brokers ${blind} have never reached the bucket`,
    );
  }

  /** Such a read fails only if it has to use the disk, which is rare with these small logs. */
  #watchReads(node: SimNode, partition: Partition): void {
    const { log, id } = partition;
    const { replicas } = node.running!.brokerServer!;
    const read = log.read.bind(log);
    log.read = (range) => {
      const invariant = "tiered: the log of a removed replica is not read";
      this.#view.checks.add(invariant);
      if (replicas.partition(id.topicId, id.partition) !== partition)
        this.#onViolation(
          new Violation("wrong", invariant, new Error(`${id.topicName} on ${node.name}`).stack!),
        );
      return read(range);
    };
  }

  /** Clients may hide a wrong OFFSET_OUT_OF_RANGE by asking again, so this reads the responses. */
  #watch(node: SimNode, broker: BrokerApi): void {
    this.#watched.add(broker);
    const { fetch } = broker;
    broker.fetch = async (request, context) => {
      const response = await fetch(request, context);
      try {
        this.#checkFetch(node, request, response);
      } catch (error) {
        this.#onViolation(error);
      }
      return response;
    };
  }

  #checkFetch(node: SimNode, request: RequestOf<"Fetch">, { responses }: ResponseOf<"Fetch">): void {
    for (const { topicId, partitions } of responses)
      for (const { partitionIndex: index, errorCode } of partitions) {
        const pointer = node.running && pointerOf(node.running.image, topicId, index);
        const asked = request.topics.find((one) => one.topicId === topicId)?.partitions;
        const offset = asked?.find(({ partition }) => partition === index)?.fetchOffset ?? -1;
        if (!pointer || offset < this.startOf(topicId, index) || offset >= pointer.end) continue;
        this.#view.checks.hold(
          "tiered: a retained offset is never out of range",
          errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE || offset < pointer.start,
          () => `${node.name} refused ${topicId}/${index} at ${offset}, with ${JSON.stringify(pointer)}`,
        );
      }
  }

  /** After unclean elections, every replica must agree with the bucket. */
  final(): void {
    const { checks, latest, cluster } = this.#view;
    this.bucket.checkKept();
    const topicId = latest.topicIdsByName.get(riskyTopic) ?? "";
    const remote = this.bucket.logOf(latest, topicId, 0);
    if (remote === undefined) return;
    for (const id of findPartition(latest, topicId, 0)!.replicas) {
      const log = this.#view.logOf(cluster.node(id), remote.name);
      const uploaded = remote.batches.filter(({ base }) => base >= log.start);
      const other = uploaded.find(({ base, bytes }) => {
        const found = log.find(base);
        return found === null || Buffer.compare(log.bytesOf(found), bytes!) !== 0;
      });
      checks.hold(
        "tiered: the bucket wins an unclean election",
        other === undefined,
        () => `${remote.name} on n${id} lacks the uploaded batch at ${other!.base}`,
      );
    }
  }
}
