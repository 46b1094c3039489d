// shell: this broker's registration and session with the active controller: it registers, sends heartbeats on
// a stream, learns from the responses whether it is fenced, and asks for its controlled shutdown. It follows
// the controller when that moves, and reconnects at once: a session ends soon after its connection closed.
//
//   unregistered --register--> registered --open session--> heartbeats
//        ^                                                      |
//        +---- STALE_BROKER_EPOCH, BROKER_ID_NOT_REGISTERED ----+
import { Backoff } from "../../base/backoff.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Log } from "../../base/ports/log.ts";
import type { Random } from "../../base/ports/random.ts";
import type { Uuid } from "../../base/uuid.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import type { Trouble } from "../../cluster/controller/handovers.ts";
import { Pace } from "../../cluster/machine/pace.ts";
import { ErrorCode, type ErrorName, errorName } from "../../proto/errors.ts";
import type {
  LogEnd,
  PeerApi,
  PeerCaller,
  PeerStream,
  RegisterBrokerRequest,
  SessionAnswer,
  SessionBeat,
} from "../../proto/peer/peer-api.ts";
import { localStreamPair } from "../peer/local-stream.ts";
import type { SessionEvent, SessionLoss } from "../timeline/timeline-kinds.ts";

/** One process of a broker. */
export interface BrokerIdentity {
  readonly nodeId: number;
  readonly incarnationId: Uuid;
  /** The broker epoch of the current registration; -1 before the first. Set by BrokerLifecycle. */
  epoch: number;
}

export interface LifecycleOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly broker: BrokerIdentity;
  readonly heartbeatIntervalMs: number;
  readonly sessionTimeoutMs: number;
  /** Node id of the active controller; -1: not known. */
  readonly leaderId: () => number;
  /** The connection to a controller. The owner of the connection closes it. */
  readonly connect: (nodeId: number) => PeerCaller;
  /** The controller of this node; null: it has none. */
  readonly local: Pick<PeerApi, "registerBroker" | "session"> | null;
  /** What keeps this broker, or those that it follows, from committing writes, or slows them down. */
  readonly trouble: () => Trouble & Pick<SessionBeat, "speed" | "slowBroker">;
  /** Called for each accepted heartbeat, with the broker that is set aside. */
  readonly onVerdict: (slowBroker: SessionAnswer["slowBroker"]) => void;
  /** End of the metadata that this broker has applied. */
  readonly metadataEnd: () => number;
  /** Directories that failed while the broker runs. */
  readonly offlineDirectoryIds: () => Uuid[];
  readonly leaderlessLogs: () => LogEnd[];
  /** The broker was registered, fenced or unfenced, or its session began or ended. */
  readonly onChange: () => void;
  readonly onEvent?: (event: SessionEvent) => void;
  /** The registration is committed, with its unclean directories. */
  readonly onRegistered: (outdatedDirectoryIds: readonly Uuid[]) => void;
  /** The controller will never accept this broker: another cluster, or another use of its id. */
  readonly onRefused: (error: ErrorName, message: string) => void;
}

interface Session {
  readonly leader: number;
  readonly stream: PeerStream<SessionBeat, SessionAnswer>;
  /** Heartbeat intervals since the last response. */
  silentIntervals: number;
  isAccepted: boolean;
}

const registerTimeoutMs = 2000;
const retryMinMs = 10;
const retryMaxMs = 250;
/** Another attempt would be refused too. */
const finalErrors: ReadonlySet<ErrorName> = new Set([
  "INCONSISTENT_CLUSTER_ID",
  "INVALID_REGISTRATION",
  "UNSUPPORTED_VERSION",
]);

export class BrokerLifecycle {
  readonly #options: LifecycleOptions;
  readonly #backoff: Backoff;
  readonly #pace: Pace;
  #registration: RegisterBrokerRequest | null = null;
  #isFenced = true;
  #isRegistered = false;
  /** When a controller last accepted a heartbeat. */
  #lastAcceptedMs = Number.NEGATIVE_INFINITY;
  /** The controller that handles a registration; -1: none. */
  #registeringWith = -1;
  #session: Session | null = null;
  /**
   * The stream of the last session that this broker gave up. It stays open until the next one works, because
   * the controller takes a closed stream for a crash.
   */
  #abandoned: Session["stream"] | null = null;
  #heartbeatTimer: Timer | null = null;
  #retryTimer: Timer | null = null;
  #isHeartbeatPlanned = false;
  #wantsShutdown = false;
  #mayShutDown: (() => void) | null = null;
  #isStopped = false;

  constructor(options: LifecycleOptions) {
    this.#options = options;
    this.#pace = new Pace(options.heartbeatIntervalMs);
    this.#backoff = new Backoff({ baseMs: retryMinMs, maxMs: retryMaxMs }, options.random);
  }

  /** As last reported by the controller. */
  get isFenced(): boolean {
    return this.#isFenced;
  }

  /** No heartbeat was accepted for the length of a session, so other brokers may lead in this one's place. */
  get hasLostController(): boolean {
    const { clock, sessionTimeoutMs } = this.#options;
    return clock.monotonicMs() - this.#lastAcceptedMs > sessionTimeoutMs;
  }

  #isSilent({ silentIntervals }: Session): boolean {
    const { heartbeatIntervalMs, sessionTimeoutMs } = this.#options;
    return (silentIntervals - 1) * heartbeatIntervalMs >= sessionTimeoutMs / 2;
  }

  start(registration: RegisterBrokerRequest): void {
    this.#registration = registration;
    this.#scheduleHeartbeat();
    this.#advance();
  }

  /** Another node became the active controller, or none is known. */
  controllerChanged(): void {
    this.#backoff.reset();
    this.#retryTimer?.cancel();
    this.#retryTimer = null;
    this.#advance();
  }

  /**
   * The controller unfences a broker, or lets it stop, once it has applied enough metadata. So such a broker
   * reports each step at once.
   */
  metadataApplied(): void {
    if (this.#isFenced || this.#wantsShutdown) this.sendHeartbeatSoon();
  }

  /** Sends a heartbeat at the end of this turn, without waiting for the interval. */
  sendHeartbeatSoon(): void {
    if (this.#isHeartbeatPlanned || this.#session === null) return;
    this.#isHeartbeatPlanned = true;
    this.#options.clock.endOfTurn(() => {
      this.#isHeartbeatPlanned = false;
      this.#sendHeartbeat();
    });
  }

  /**
   * Asks the controller to move the leaderships of this broker to others. Resolves with true when the broker
   * may stop, with false when the controller did not say so in time.
   */
  async shutDown(options: { timeoutMs: number }): Promise<boolean> {
    if (!this.#isRegistered) return true;
    this.#wantsShutdown = true;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    this.#mayShutDown = () => resolve(true);
    this.sendHeartbeatSoon();
    return withTimeout(this.#options.clock, options.timeoutMs, promise, () => false);
  }

  stop(): void {
    this.#isStopped = true;
    this.#heartbeatTimer?.cancel();
    this.#retryTimer?.cancel();
    this.#dropSession("moved");
    this.#abandon(null);
    this.#mayShutDown?.();
  }

  /** Takes the next step of the diagram above, if one is due. */
  #advance(): void {
    if (this.#isStopped || this.#registration === null) return;
    const leader = this.#options.leaderId();
    if (this.#session !== null && this.#session.leader !== leader) this.#dropSession("moved");
    if (leader < 0) return;
    if (!this.#isRegistered) {
      if (this.#registeringWith !== leader) void this.#register(leader, this.#registration);
    } else if (this.#session === null && this.#retryTimer === null) {
      this.#openSession(leader);
    }
  }

  #retryLater(): void {
    if (this.#isStopped || this.#retryTimer !== null) return;
    this.#retryTimer = this.#options.clock.after(this.#backoff.nextMs(), () => {
      this.#retryTimer = null;
      this.#advance();
    });
  }

  // ---- Registration ----

  async #register(leader: number, registration: RegisterBrokerRequest): Promise<void> {
    const { broker, local, connect, log } = this.#options;
    this.#registeringWith = leader;
    let errorCode: number = ErrorCode.NOT_CONTROLLER;
    let message = "this node is not a controller";
    let brokerEpoch = -1;
    let outdatedDirectoryIds: Uuid[] = [];
    try {
      const response =
        leader === broker.nodeId
          ? await local?.registerBroker(registration)
          : await connect(leader).registerBroker(registration, { timeoutMs: registerTimeoutMs });
      if (response !== undefined)
        ({ errorCode, errorMessage: message, brokerEpoch, outdatedDirectoryIds } = response);
    } catch (error) {
      message = String(error);
    }
    // The registration may have gone to a newer controller in the meantime.
    if (this.#isStopped || this.#isRegistered || this.#registeringWith !== leader) return;
    if (errorCode !== ErrorCode.NONE) {
      this.#registrationFailed(leader, errorCode, message);
      return;
    }
    this.#isRegistered = true;
    broker.epoch = brokerEpoch;
    this.#isFenced = true;
    this.#registeringWith = -1;
    this.#backoff.reset();
    log.info({ brokerEpoch, controller: leader }, "registered with the controller");
    this.#options.onRegistered(outdatedDirectoryIds);
    this.#options.onChange();
    this.#advance();
  }

  #registrationFailed(leader: number, errorCode: number, message: string): void {
    const { clock, log, onRefused } = this.#options;
    const error = errorName(errorCode);
    const fields = { controller: leader, error, message };
    if (finalErrors.has(error)) {
      log.error(fields, "the controller refuses this broker");
      onRefused(error, message);
      return;
    }
    log.debug(fields, "could not register with the controller; trying again");
    clock.after(this.#backoff.nextMs(), () => {
      if (this.#registeringWith === leader) this.#registeringWith = -1;
      this.#advance();
    });
  }

  // ---- The session ----

  #openSession(leader: number): void {
    const { log } = this.#options;
    const stream = this.#openStream(leader);
    if (stream === null) {
      this.#retryLater();
      return;
    }
    const session: Session = { leader, stream, silentIntervals: 0, isAccepted: false };
    this.#session = session;
    stream.start({
      onMessage: (response) => {
        if (this.#session === session) this.#onResponse(session, response);
      },
      onClose: (error) => {
        if (this.#session !== session) return;
        log.debug({ controller: leader, error: String(error) }, "lost the session with the controller");
        this.#sessionLost(session, "closed");
      },
    });
    this.#sendHeartbeat();
  }

  #openStream(leader: number): PeerStream<SessionBeat, SessionAnswer> | null {
    const { clock, connect, local, broker } = this.#options;
    if (leader !== broker.nodeId) return connect(leader).openSession();
    if (local === null) return null;
    const [ours, theirs] = localStreamPair<SessionBeat, SessionAnswer>(clock);
    local.session(theirs);
    return ours;
  }

  #onResponse(session: Session, response: SessionAnswer): void {
    const { clock, log, broker } = this.#options;
    session.silentIntervals = 0;
    if (response.errorCode !== ErrorCode.NONE) {
      this.#refused(session, errorName(response.errorCode));
      return;
    }
    this.#backoff.reset();
    this.#lastAcceptedMs = clock.monotonicMs();
    this.#abandon(null);
    const isFencingChanged = response.fenced !== this.#isFenced;
    const isChange = !session.isAccepted || isFencingChanged;
    if (isFencingChanged) {
      const text = response.fenced ? "this broker is fenced" : "this broker is unfenced";
      log.info({ brokerEpoch: broker.epoch, fenced: response.fenced }, text);
    }
    if (!session.isAccepted) this.#options.onEvent?.({ kind: "session-opened", controller: session.leader });
    session.isAccepted = true;
    this.#isFenced = response.fenced;
    this.#options.onVerdict(response.slowBroker);
    if (isChange) this.#options.onChange();
    if (isFencingChanged && this.#options.leaderlessLogs().length > 0) this.sendHeartbeatSoon();
    if (response.shouldShutdown && this.#wantsShutdown) this.#mayShutDown?.();
  }

  #refused(session: Session, error: ErrorName): void {
    const fields = { controller: session.leader, error };
    this.#options.log.info(fields, "the controller refuses the heartbeats of this broker");
    if (error === "STALE_BROKER_EPOCH" || error === "BROKER_ID_NOT_REGISTERED") {
      this.#isRegistered = false;
      this.#isFenced = true;
    }
    session.stream.close();
    this.#sessionLost(session, "refused");
  }

  #dropSession(reason: "silent" | "moved"): void {
    const session = this.#session;
    if (session === null) return;
    this.#session = null;
    this.#abandon(session.stream);
    if (this.#isStopped) return;
    this.#reportLoss(session, reason);
    this.#options.onChange();
  }

  #abandon(stream: Session["stream"] | null): void {
    this.#abandoned?.close();
    this.#abandoned = stream;
  }

  #sessionLost(session: Session, reason: "closed" | "refused"): void {
    this.#session = null;
    this.#reportLoss(session, reason);
    this.#options.onChange();
    this.#retryLater();
  }

  #reportLoss({ isAccepted, leader }: Session, reason: SessionLoss): void {
    if (isAccepted) this.#options.onEvent?.({ kind: "session-lost", controller: leader, reason });
  }

  #scheduleHeartbeat(): void {
    const { clock, heartbeatIntervalMs } = this.#options;
    this.#heartbeatTimer = clock.after(heartbeatIntervalMs, () => {
      if (this.#isStopped) return;
      this.#scheduleHeartbeat();
      if (this.#pace.tick(clock.monotonicMs()) && this.#session !== null) this.#session.silentIntervals++;
      // A network that drops everything does not close the connection.
      if (this.#session !== null && this.#isSilent(this.#session)) this.#dropSession("silent");
      this.#advance();
      this.#sendHeartbeat();
    });
  }

  #sendHeartbeat(): void {
    if (this.#session === null || this.#isStopped) return;
    const { broker, metadataEnd, offlineDirectoryIds } = this.#options;
    this.#session.stream.send({
      nodeId: broker.nodeId,
      brokerEpoch: broker.epoch,
      metadataEnd: metadataEnd(),
      wantShutdown: this.#wantsShutdown,
      offlineDirectoryIds: offlineDirectoryIds(),
      ...this.#options.trouble(),
      // A fenced broker cannot be elected.
      leaderlessLogs: this.#isFenced ? [] : this.#options.leaderlessLogs(),
    });
  }
}
