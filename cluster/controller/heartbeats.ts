// core: broker heartbeats and sessions: how long each session lasts, and which records a heartbeat or its
// absence causes. Fencing, unfencing, controlled shutdown and failed log directories are decided here;
// elections.ts decides what they mean for partitions.
//
// Sources: KIP-631, KIP-858 (failed directories); Kafka, BrokerHeartbeatManager
import { ErrorCode } from "../../proto/errors.ts";
import type { SessionAnswer, SessionBeat, SlowBroker } from "../../proto/peer/peer-api.ts";
import type { Steps } from "../machine/steps.ts";
import { allPartitions, type BrokerImage, isActive, type MetadataImage } from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";
import { activeBrokerRecords, inactiveBrokerRecords, withBrokers } from "./elections.ts";
import type { ControllerSettings } from "./settings.ts";
import { setAsideIds } from "./slow-brokers.ts";

/** The registered broker that sent this heartbeat, or an error code. */
export function senderOf(image: MetadataImage, beat: SessionBeat): BrokerImage | number {
  const broker = image.brokers.get(beat.nodeId);
  if (broker === undefined) return ErrorCode.BROKER_ID_NOT_REGISTERED;
  return broker.epoch === beat.brokerEpoch ? broker : ErrorCode.STALE_BROKER_EPOCH;
}

/**
 * The records that a heartbeat causes; none for most heartbeats. `sessionStart`: the end of the metadata when
 * the broker's session began.
 */
export function* heartbeatRecords(
  image: MetadataImage,
  beat: SessionBeat,
  settings: ControllerSettings,
  sessionStart = 0,
): Steps<NewRecord[]> {
  const broker = senderOf(image, beat);
  if (typeof broker === "number") return [];
  const { id, epoch } = broker;
  const records: NewRecord[] = [];
  const directoryIds = broker.directoryIds.filter((one) => !beat.offlineDirectoryIds.includes(one));
  const hasLostDirectory = directoryIds.length < broker.directoryIds.length;
  const startsShutdown = beat.wantShutdown && !broker.fenced && !broker.inControlledShutdown;
  if (hasLostDirectory || startsShutdown) {
    const inControlledShutdown = broker.inControlledShutdown || startsShutdown;
    const after = withBrokers(image, { ...broker, directoryIds, inControlledShutdown });
    records.push({
      type: "BrokerRegistrationChange",
      brokerId: id,
      brokerEpoch: epoch,
      inControlledShutdown: startsShutdown ? 1 : 0,
      logDirs: hasLostDirectory ? directoryIds : null,
    });
    records.push(...(yield* inactiveBrokerRecords(after, new Set([id]), settings.topics)));
  }
  // A broker that has not applied its own registration does not yet know what it leads and follows. One that
  // was cut off still believes that it leads partitions which have moved to others.
  const isCaughtUp = beat.metadataEnd > epoch && beat.metadataEnd >= sessionStart;
  const canUnfence = !beat.wantShutdown && directoryIds.length > 0 && isCaughtUp;
  if (broker.fenced && canUnfence && !hasLostDirectory) {
    records.push({ type: "UnfenceBroker", id, epoch });
    const after = withBrokers(image, { ...broker, fenced: false });
    records.push(...(yield* activeBrokerRecords(after, id, settings.topics)));
  }
  return records;
}

/** Fences brokers whose sessions have expired. All at once, so that none of them is elected. */
export function* fenceRecords(
  image: MetadataImage,
  brokers: readonly BrokerImage[],
  settings: ControllerSettings,
): Steps<NewRecord[]> {
  const fences = brokers.map(({ id, epoch }): NewRecord => ({ type: "FenceBroker", id, epoch }));
  const after = withBrokers(image, ...brokers.map((broker) => ({ ...broker, fenced: true })));
  const ids = new Set(brokers.map(({ id }) => id));
  return [...fences, ...(yield* inactiveBrokerRecords(after, ids, settings.topics))];
}

/** `image` must be the committed one, since the broker acts on the response. */
export function heartbeatResponse(
  image: MetadataImage,
  beat: SessionBeat,
  sessions: BrokerSessions,
  slowBroker: SlowBroker | null = null,
): SessionAnswer {
  const broker = senderOf(image, beat);
  if (typeof broker === "number")
    return { errorCode: broker, fenced: true, shouldShutdown: false, slowBroker };
  const shouldShutdown =
    beat.wantShutdown && canShutDown(image, broker, sessions) && !awaitsStandIn(image, broker, slowBroker);
  return { errorCode: ErrorCode.NONE, fenced: broker.fenced, shouldShutdown, slowBroker };
}

/**
 * A broker can stop once it leads nothing and all other active brokers have applied that. A client that asks
 * any of them then finds the new leaders.
 */
function canShutDown(image: MetadataImage, broker: BrokerImage, sessions: BrokerSessions): boolean {
  if (broker.fenced) return true;
  if (!broker.inControlledShutdown) return false;
  const end = sessions.shutdownEnd(broker, image.end);
  for (const partition of allPartitions(image)) if (partition.leader === broker.id) return false;
  for (const other of image.brokers.values())
    if (other.id !== broker.id && isActive(other) && sessions.metadataEnd(other) < end) return false;
  return true;
}

/**
 * True while a broker that is set aside has yet to take the stopping one's place in an ISR. Afterwards that
 * change might need the slow node's vote, and take many times as long.
 */
function awaitsStandIn(image: MetadataImage, stopping: BrokerImage, slow: SlowBroker | null): boolean {
  const slowIds = setAsideIds(image, slow);
  if (slowIds.length === 0 || slowIds.includes(stopping.id)) return false;
  const canJoin = (id: number): boolean => slowIds.includes(id) && isActive(image.brokers.get(id)!);
  for (const { leader, replicas, isr, elr } of allPartitions(image)) {
    const isShort = leader >= 0 && replicas.includes(stopping.id) && (isr.length < 2 || elr.length > 0);
    if (isShort && replicas.some((id) => canJoin(id) && !isr.includes(id))) return true;
  }
  return false;
}

interface Session {
  readonly epoch: number;
  ticksLeft: number;
  ticksSinceHeartbeat: number;
  /** The connection closed, and no heartbeat has arrived since. */
  isDisconnected: boolean;
  /** False if this controller created the session without receiving a heartbeat. */
  readonly hasHeartbeat: boolean;
  /** The metadata end offset at the session's first heartbeat, or when the broker fell behind. */
  start: number;
  /** End of the metadata that the broker has applied; -1 while it is unknown. */
  metadataEnd: number;
  /** The broker's controlled shutdown was recorded before this offset; null if it is not shutting down. */
  shutdownEnd: number | null;
}

/**
 * The sessions of all brokers, measured in ticks of the active controller. Ticks pass only while the
 * controller runs, so a stalled controller does not fence brokers when it resumes. Sessions are not stored in
 * the metadata: a new active controller grants each unfenced broker a full session.
 */
export class BrokerSessions {
  readonly #ticks: number;
  readonly #graceTicks: number;
  readonly #missedTicks: number;
  /** By broker id. An entry with another broker epoch does not count. */
  #sessions = new Map<number, Session>();
  /** By broker id, the epoch of the last registration that refused a connection. Survives `reset`. */
  readonly #refusedEpochs = new Map<number, number>();

  /** A heartbeat counts as missed after `missedTicks` without one. */
  constructor(options: { ticks: number; graceTicks: number; missedTicks: number }) {
    this.#ticks = Math.max(1, options.ticks);
    this.#missedTicks = Math.max(1, options.missedTicks);
    this.#graceTicks = Math.min(this.#ticks, Math.max(1, options.graceTicks));
  }

  /** For a new active controller. Brokers that it knows to be cut off get only the grace period. */
  reset(image: MetadataImage, isCutOff: (id: number) => boolean): void {
    this.#sessions = new Map();
    for (const broker of image.brokers.values()) {
      if (broker.fenced) continue;
      this.#renew(broker, { metadataEnd: -1, hasHeartbeat: false, start: image.end });
      if (isCutOff(broker.id)) this.disconnect(broker.id, broker.epoch);
    }
  }

  /** Returns the metadata end offset at the start of the session. `end` is the controller's current one. */
  heartbeat(broker: BrokerImage, metadataEnd: number, end = 0): number {
    return this.#renew(broker, { metadataEnd, hasHeartbeat: true, start: end });
  }

  #renew(
    broker: BrokerImage,
    { metadataEnd, hasHeartbeat, start }: Pick<Session, "metadataEnd" | "hasHeartbeat" | "start">,
  ): number {
    const known = this.#sessionOf(broker.id, broker.epoch);
    const began = known?.start ?? start;
    this.#sessions.set(broker.id, {
      epoch: broker.epoch,
      ticksLeft: this.#ticks,
      ticksSinceHeartbeat: 0,
      isDisconnected: false,
      hasHeartbeat,
      start: began,
      metadataEnd: Math.max(metadataEnd, known?.metadataEnd ?? -1),
      shutdownEnd: known?.shutdownEnd ?? null,
    });
    return began;
  }

  /** The metadata end offset at the start of the session; infinite without a session. */
  startOf(broker: BrokerImage): number {
    return this.#sessionOf(broker.id, broker.epoch)?.start ?? Number.POSITIVE_INFINITY;
  }

  /** The broker is fenced although it is alive. It stays so until it has applied the metadata up to `end`. */
  fellBehind(broker: BrokerImage, end: number): void {
    const session = this.#sessionOf(broker.id, broker.epoch);
    if (session !== undefined) session.start = end;
  }

  /** The broker's connection closed: only the grace period is left, unless `keepsTimeout`. */
  disconnect(id: number, epoch: number, { keepsTimeout = false }: { keepsTimeout?: boolean } = {}): void {
    const session = this.#sessionOf(id, epoch);
    if (session === undefined) return;
    if (!keepsTimeout) session.ticksLeft = Math.min(session.ticksLeft, this.#graceTicks);
    session.isDisconnected = true;
  }

  /**
   * The broker's peer port refused a connection, which ends a session that is in its grace period. Only the
   * first refusal of a registration counts: if the broker comes back with the same epoch, it was alive behind
   * a firewall or a wrong address.
   */
  refused(id: number, epoch: number): void {
    const session = this.#sessionOf(id, epoch);
    if (session === undefined || this.#refusedEpochs.get(id) === epoch) return;
    this.#refusedEpochs.set(id, epoch);
    if (session.isDisconnected) this.#sessions.delete(id);
  }

  /** Returns the ids of brokers whose heartbeat became overdue in this tick. */
  tick(): number[] {
    const missed: number[] = [];
    for (const [id, session] of this.#sessions) {
      session.ticksLeft--;
      session.ticksSinceHeartbeat++;
      if (session.ticksSinceHeartbeat === this.#missedTicks) missed.push(id);
      if (session.ticksLeft <= 0) this.#sessions.delete(id);
    }
    return missed;
  }

  isAlive(id: number, epoch: number): boolean {
    return this.#sessionOf(id, epoch) !== undefined;
  }

  /**
   * True if the session is alive and this controller has received a heartbeat in it. Otherwise the process
   * may be gone, and its successor may register.
   */
  hasHeartbeat(id: number, epoch: number): boolean {
    return this.#sessionOf(id, epoch)?.hasHeartbeat === true;
  }

  /** Brokers to fence: their sessions have expired. */
  expired(image: MetadataImage): BrokerImage[] {
    return [...image.brokers.values()].filter(
      (broker) => !broker.fenced && !this.isAlive(broker.id, broker.epoch),
    );
  }

  /** End of the metadata that the broker has applied; -1 while it is unknown. */
  metadataEnd(broker: BrokerImage): number {
    return this.#sessionOf(broker.id, broker.epoch)?.metadataEnd ?? -1;
  }

  /**
   * Returns the `end` that was passed to the first call in this session. The broker's shutdown record
   * precedes it.
   */
  shutdownEnd(broker: BrokerImage, end: number): number {
    const session = this.#sessionOf(broker.id, broker.epoch);
    if (session === undefined) return end;
    session.shutdownEnd ??= end;
    return session.shutdownEnd;
  }

  #sessionOf(id: number, epoch: number): Session | undefined {
    const session = this.#sessions.get(id);
    return session?.epoch === epoch ? session : undefined;
  }
}
