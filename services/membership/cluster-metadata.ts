// shell: the committed metadata on this node: follows the metadata log, as a controller or as a reader, holds
// the latest image, and applies each new one to the replicas before anything else sees it.
//
//   Raft log --> controller or reader --> image --(in steps)--> replicas --> published
//
// A request may create thousands of partitions, the loss of a broker moves as many leaders, and a broker that
// registers opens all its logs. Applying such changes in steps lets this thread respond to heartbeats in
// between.
import type { Clock } from "../../base/ports/clock.ts";
import type { Env, Host } from "../../base/ports/env.ts";
import type { Uuid } from "../../base/uuid.ts";
import { Controller } from "../../cluster/controller/controller.ts";
import type { BootstrapUser } from "../../cluster/controller/users.ts";
import type { JournalEntry, JournalEvents } from "../../cluster/machine/state-machine.ts";
import {
  emptyImage,
  type MetadataDelta,
  type MetadataImage,
  type TopicImage,
} from "../../cluster/metadata/image.ts";
import {
  knownVersions,
  metadataVersionOf,
  metadataVersionProblem,
} from "../../cluster/metadata/metadata-version.ts";
import { MetadataPublisher } from "../../cluster/metadata/publisher.ts";
import type { RaftNode } from "../../cluster/raft/driver/raft-node.ts";
import { generationOf } from "../../proto/peer/generations.ts";
import type { Peers } from "../../proto/peer/peer-api.ts";
import type { MetadataPort } from "../broker/deps.ts";
import { controllerSettings } from "../config/dynamic-settings.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { refusesConnections } from "../peer/probe.ts";
import type { NodeTimeline } from "../timeline/timeline.ts";
import { quorumVersions } from "./controller-requests.ts";

/** One run of a broker process. */
export interface BrokerIncarnation {
  readonly nodeId: number;
  readonly incarnationId: Uuid;
}

/** What changes with the metadata. `delta` is the difference from the previous image. */
export interface MetadataFollower {
  /**
   * Returns `delta`, or a larger one if more has to be applied. The previous image has been applied by then.
   */
  deltaToApply(image: MetadataImage, delta: MetadataDelta): MetadataDelta;
  /** Called with each part of the result. */
  apply(image: MetadataImage, part: MetadataDelta): void;
  /** All parts were applied, and the image is published. */
  applied(image: MetadataImage, delta: MetadataDelta): void;
}

/** The one holder of the metadata image on a node. */
export class MetadataHolder implements MetadataPort {
  readonly #process: BrokerIncarnation;
  readonly #listeners = new Set<() => void>();
  #image = emptyImage;
  #applying = emptyImage;
  #isComplete = false;
  /** The controller has fenced this broker, and the image is from before that. */
  #isBehind = false;

  constructor(process: BrokerIncarnation) {
    this.#process = process;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  /** The image that the replicas are being changed to: they are created with its settings. */
  get applying(): MetadataImage {
    return this.#applying;
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  get isCurrent(): boolean {
    return this.#isComplete && !this.#isBehind;
  }

  /**
   * This broker's state as reported by the controller. After a network partition, it arrives before the
   * metadata does.
   */
  noteFenced(isFenced: boolean): void {
    const isBehind = isFenced && hasOwnRegistration(this.#process, this.#image);
    if (isBehind === this.#isBehind) return;
    this.#isBehind = isBehind;
    this.#notify();
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  beginApply(image: MetadataImage): void {
    this.#applying = image;
  }

  publish(image: MetadataImage): void {
    this.#image = image;
    const isUnfenced = hasOwnRegistration(this.#process, image);
    this.#isComplete ||= isUnfenced;
    this.#isBehind &&= isUnfenced;
    this.#notify();
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

/**
 * Whether an image has everything that was committed before this process started. The registration of the
 * process comes after all of that. While the broker is fenced it leads nothing and clients do not see it.
 */
export function hasOwnRegistration(
  { nodeId, incarnationId }: BrokerIncarnation,
  image: MetadataImage,
): boolean {
  const own = image.brokers.get(nodeId);
  return own?.incarnationId === incarnationId && !own.fenced;
}

/** The events of the metadata log. Raft is created with it, and the state machine connects later. */
export class MetadataLogEvents implements JournalEvents {
  readonly #host: Host;
  #target: JournalEvents | null = null;

  constructor(host: Host) {
    this.#host = host;
  }

  /** Must be called before Raft starts. */
  connect(target: JournalEvents): void {
    this.#target = target;
  }

  onCommitted(entries: readonly JournalEntry[]): void {
    this.#during(`${entries.length} records`, (target) => target.onCommitted(entries));
  }

  onSnapshot(snapshot: Parameters<JournalEvents["onSnapshot"]>[0]): void {
    this.#during(`a snapshot of ${snapshot.bytes.length} bytes`, (target) => target.onSnapshot(snapshot));
  }

  onLeading(epoch: number): void {
    this.#during("leading", (target) => target.onLeading(epoch));
  }

  onNotLeading(): void {
    this.#target!.onNotLeading();
  }

  #during(about: string, run: (target: JournalEvents) => void): void {
    this.#host.during("metadata", about, () => run(this.#target!));
  }
}

interface ClusterMetadataOptions {
  readonly config: NodeConfig;
  readonly env: Env;
  readonly clusterId: Uuid;
  readonly process: BrokerIncarnation;
  readonly raft: RaftNode;
  readonly peers: Peers;
  readonly events: MetadataLogEvents;
  readonly timeline: NodeTimeline;
  readonly bootstrapUser: BootstrapUser | null;
}

export class ClusterMetadata {
  readonly holder: MetadataHolder;
  /** Null on a node that is not a controller. */
  readonly controller: Controller | null;
  readonly #options: ClusterMetadataOptions;
  readonly #steps: ImageSteps;
  readonly #source: Controller | MetadataPublisher;
  #follower: MetadataFollower | null = null;
  #level = 0;

  constructor(options: ClusterMetadataOptions) {
    const { config, env, events, raft } = options;
    this.#options = options;
    this.holder = new MetadataHolder(options.process);
    this.#steps = new ImageSteps({
      clock: env.clock,
      deltaToApply: (image, delta) => this.#follower?.deltaToApply(image, delta) ?? delta,
      apply: (image, part) => {
        this.holder.beginApply(image);
        this.#follower?.apply(image, part);
      },
      applied: (image, delta) => {
        this.holder.publish(image);
        this.#follower?.applied(image, delta);
      },
    });
    const snapshots = {
      everyBytes: config.snapshotEveryBytes,
      store: ({ end, epoch, bytes }: Snapshot) => void raft.takeSnapshot(end, epoch, bytes),
    };
    if (config.isController) {
      this.controller = newController(options, snapshots);
      this.controller.attach(raft.journal);
      events.connect(this.controller.journalEvents);
      this.#source = this.controller;
    } else {
      const halt = (reason: string): never => env.host.halt(reason);
      const publisher = new MetadataPublisher({ log: env.log, halt, snapshots });
      this.controller = null;
      events.connect(publisher);
      this.#source = publisher;
    }
    this.#source.subscribe((image, delta) => this.#committed(image, delta));
  }

  get image(): MetadataImage {
    return this.holder.image;
  }

  /** Must be called before Raft starts. */
  setFollower(follower: MetadataFollower): void {
    this.#follower = follower;
  }

  close(): void {
    this.controller?.close();
  }

  /**
   * A node that does not know the cluster's metadata.version cannot read the records. When the version is
   * lowered, the node keeps a snapshot instead of older records: the previous release can read the snapshot,
   * but not those records.
   */
  #committed(image: MetadataImage, delta: MetadataDelta): void {
    const { env, raft } = this.#options;
    const level = metadataVersionOf(image);
    const problem = metadataVersionProblem(level, knownVersions) ?? this.#generationProblem(image);
    if (problem !== null) return void env.host.halt(problem);
    this.#steps.add(image, delta);
    if (level < this.#level) {
      const { end, epoch, bytes } = this.#source.snapshot();
      void raft.takeSnapshot(end, epoch, bytes, 0);
    }
    this.#level = level;
  }

  /** A recovered cluster may lack changes that this broker has acted on. Only a start sorts that out. */
  #generationProblem(image: MetadataImage): string | null {
    const { nodeId, incarnationId } = this.#options.process;
    const own = this.holder.applying.brokers.get(nodeId);
    if (own?.incarnationId !== incarnationId || generationOf(own.epoch) === generationOf(image.end))
      return null;
    return "the controller quorum was rebuilt while this broker was running; start it again";
  }
}

interface Snapshot {
  readonly end: number;
  readonly epoch: number;
  readonly bytes: Uint8Array;
}

function newController(
  { config, env, clusterId, raft, peers, timeline, bootstrapUser }: ClusterMetadataOptions,
  snapshots: { readonly everyBytes: number; store(snapshot: Snapshot): void },
): Controller {
  return new Controller({
    env,
    settings: controllerSettings(config, clusterId),
    sessionTimeoutMs: config.sessionTimeoutMs,
    heartbeatIntervalMs: config.heartbeatIntervalMs,
    disconnectGraceMs: config.disconnectGraceMs,
    isCutOff: (id) => raft.isDisconnected(id),
    isGone: (id) => raft.isGone(id),
    mayBeUnreachable: () => raft.mayBeUnreachable(),
    refusesConnections: (address) => refusesConnections(peers, env.clock, address),
    quorum: () => quorumVersions(raft.status()),
    bootstrapUser,
    snapshots,
    onEvent: ({ kind, detail }) => timeline.add(kind, { ...detail }),
  });
}

const partitionsPerPart = 50;
/** A step ends after this many parts, or this much time. */
const partsPerStep = 5;
const stepMs = 20;
/**
 * When more images than this are queued, the next ones are applied in one step, which slows their source
 * down.
 */
const waitingImagesMax = 100;

interface ImageStepsOptions extends MetadataFollower {
  readonly clock: Clock;
}

interface WaitingImage {
  readonly image: MetadataImage;
  readonly delta: MetadataDelta;
  /** Those that are left to apply; null before the first step. */
  parts: MetadataDelta[] | null;
}

/** Applies images in order, in steps of some partitions with a turn for other work after each. */
export class ImageSteps {
  readonly #options: ImageStepsOptions;
  readonly #waiting: WaitingImage[] = [];

  constructor(options: ImageStepsOptions) {
    this.#options = options;
  }

  /** Applies the image at once when it is a small change and no other image waits. */
  add(image: MetadataImage, delta: MetadataDelta): void {
    const isFirst = this.#waiting.push({ image, delta, parts: null }) === 1;
    if (isFirst) this.#step();
    while (this.#waiting.length > waitingImagesMax) this.#applyNext();
  }

  #step(): void {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + stepMs;
    for (let left = partsPerStep; left > 0; left--) {
      this.#applyNext();
      if (this.#waiting.length === 0 || clock.monotonicMs() >= endMs) break;
    }
    if (this.#waiting.length > 0) clock.endOfTurn(() => this.#step());
  }

  #applyNext(): void {
    const [next] = this.#waiting;
    if (next === undefined) return;
    const { image, delta } = next;
    next.parts ??= partsOf(this.#options.deltaToApply(image, delta));
    this.#options.apply(image, next.parts.shift()!);
    if (next.parts.length > 0) return;
    this.#waiting.shift();
    this.#options.applied(image, delta);
  }
}

/**
 * At least one part. Brokers and settings are in the first. Removed partitions come before changed ones,
 * because a new topic may have the name of a removed one.
 */
function partsOf(delta: MetadataDelta): MetadataDelta[] {
  const newPart = () => ({
    removedTopics: new Map<Uuid, TopicImage>(),
    partitions: new Map<Uuid, Set<number>>(),
  });
  const parts = [newPart()];
  let room = partitionsPerPart;
  /** Each slice fits into what is then the last part. */
  function* slicesOf<T>(items: readonly T[]): Generator<T[]> {
    for (let at = 0; at < items.length; ) {
      if (room === 0) parts.push(newPart());
      room ||= partitionsPerPart;
      const slice = items.slice(at, at + room);
      at += slice.length;
      room -= slice.length;
      yield slice;
    }
  }
  for (const [topicId, topic] of delta.removedTopics)
    for (const partitions of slicesOf(topic.partitions))
      parts.at(-1)!.removedTopics.set(topicId, { ...topic, partitions });
  for (const [topicId, indexes] of delta.partitions)
    for (const slice of slicesOf([...indexes])) parts.at(-1)!.partitions.set(topicId, new Set(slice));
  const nothing = { brokers: new Set<number>(), configs: new Set<string>() };
  return parts.map((part, index) => ({ ...(index === 0 ? delta : nothing), ...part }));
}
