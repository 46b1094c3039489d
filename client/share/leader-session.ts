// shell: a member's share session with one broker. It has one request in flight: claims for locks in doubt,
// a renewal, a fetch that carries acknowledgements, or acknowledgements alone. A session ends with its
// connection, so any failure of a whole request closes the connection and puts every lock in doubt.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import type { ShareFetchResponsePartitionData } from "../../proto/kafka/generated/messages.ts";
import { acquireMode, closingEpoch, openingEpoch } from "../../proto/share.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Connection } from "../connection/connection.ts";
import { denialText } from "../connection/denials.ts";
import { asError, brokerError, ClientError } from "../errors.ts";
import { readAcquired } from "./acquired-records.ts";
import type { FetchCandidate, FetchGrant } from "./fetch-grants.ts";
import {
  acknowledgementBatchesOf,
  type HeldRecord,
  type Lock,
  type LockObserver,
  type LockStart,
  overlap,
  PartitionLocks,
  type SharePartition,
} from "./partition-locks.ts";
import { isFatal, lockExpired, lockLost } from "./share-errors.ts";
import type { ShareSettings } from "./share-options.ts";

export interface SessionHost extends LockObserver {
  readonly env: ClientEnv;
  readonly cluster: Cluster;
  readonly settings: ShareSettings;
  readonly memberId: string;
  /** Released records have not failed. Ottla then does not count their delivery; Apache Kafka does. */
  readonly handsBack: boolean;
  /** How much longer than usual locks should last, because handlers have been blocking the event loop. */
  readonly busyMs: number;
  /** How many more records the last leader with any recommends taking at once; -1 for no limit. */
  fairShare: number;
  /** The longest stall of the event loop that has ended within this time. */
  blockedMs(withinMs: number): number;
  acquired(partition: PartitionLocks, records: HeldRecord[]): void;
  fail(error: Error): void;
}

type Sent = Map<PartitionLocks, readonly Lock[]>;

/** Version 1 can neither renew locks nor limit a fetch to a number of records. */
export const shareFetchVersion = 2;
const versions = { min: shareFetchVersion };
/** A leader whose response is this late no longer keeps capacity from the others. */
const overdueAfterMs = 1_000;
/** Renewals also keep a busy worker's connection from being closed as idle, which would end its locks. */
const renewalMsMax = 15_000;
/** A busy worker hears of a new leader only when it renews, and its records are reserved for five seconds. */
const reclaimableRenewalMs = 1_000;
/** After these, the broker has none of the partition's locks, but another may grant them again. */
const movedCodes: readonly number[] = [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH];
const goneCodes: readonly number[] = [
  ErrorCode.FENCED_STATE_EPOCH,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
];

export class LeaderSession implements FetchCandidate {
  readonly brokerId: number;
  partitions: PartitionLocks[] = [];
  hadRecords = false;
  lastFetchMs = 0;
  reserved = 0;
  /** By topic: how many records have failed at this broker since one succeeded, as of the last fetch. */
  readonly failing = new Map<string, number>();
  readonly #host: SessionHost;
  readonly #byKey = new Map<string, PartitionLocks>();
  readonly #backoff: Backoff;
  #connection: Connection | null = null;
  #epoch = openingEpoch;
  /** Each response with records states it. */
  #lockMs = 30_000;
  /** When the request in flight is overdue; null if there is none. */
  #dueMs: number | null = null;
  #isRenewalDue = false;
  /** Locks have details that the broker has not been told yet. */
  #hasNews = false;
  #hasExtensions = false;
  /** Over a slow link the next renewal is due at once, and must let other requests go first. */
  #hasJustRenewed = false;

  constructor(host: SessionHost, brokerId: number) {
    const { retryBackoffMs: baseMs, retryBackoffMaxMs: maxMs } = host.settings;
    this.#host = host;
    this.brokerId = brokerId;
    this.#backoff = new Backoff({ baseMs, maxMs }, host.env.random);
  }

  get #nowMs(): number {
    return this.#host.env.clock.monotonicMs();
  }

  get isOverdue(): boolean {
    return (
      this.#dueMs !== null && this.#nowMs > Math.max(this.#dueMs, this.#connection?.throttledUntilMs ?? 0)
    );
  }

  /** Nothing is in flight, and nothing waits to be acknowledged. */
  get isSettled(): boolean {
    const isPending = ({ hasUnsent, doubts }: PartitionLocks): boolean =>
      hasUnsent || doubts.keys().some(({ outcome }) => outcome !== null);
    return this.#dueMs === null && !this.#hasNews && !this.partitions.some(isPending);
  }

  get holdsRecords(): boolean {
    return this.partitions.some((one) => one.size > 0 && one.open().length > 0);
  }

  get #isRenewalUrgent(): boolean {
    return this.#isRenewalDue && (this.#hasNews || !this.#hasJustRenewed);
  }

  get canFetch(): boolean {
    if (this.#dueMs !== null || this.#isRenewalUrgent || this.#connection === null) return false;
    // A fetch would also fetch the partitions that it acknowledges.
    const nowMs = this.#nowMs;
    return (
      this.#withDoubts(nowMs).length === 0 && this.#withUnsent(nowMs).every((one) => one.isFetchable(nowMs))
    );
  }

  assign(assigned: readonly SharePartition[]): void {
    for (const partition of this.partitions) partition.isAssigned = false;
    for (const one of assigned) this.locksOf(one).isAssigned = true;
    for (const [key, { isAssigned, isInSession, size }] of this.#byKey)
      if (!isAssigned && !isInSession && size === 0) this.#byKey.delete(key);
    this.partitions = [...this.#byKey.values()];
  }

  locksOf(one: SharePartition): PartitionLocks {
    const key = keyOf(one.topicId, one.partition);
    if (!this.#byKey.has(key)) {
      this.#byKey.set(key, new PartitionLocks(one, this.#host));
      this.partitions.push(this.#byKey.get(key)!);
    }
    return this.#byKey.get(key)!;
  }

  /** Renews all locks with the next request, so that the broker learns their details. */
  renewSoon(): void {
    this.#hasNews = this.#hasExtensions && this.#connection !== null;
    this.#isRenewalDue ||= this.#hasNews;
  }

  /** Writes at once, even behind a request in flight, because the event loop may not turn for a while. */
  extendLocks(busyMs: number): void {
    const locks = this.partitions.flatMap((one) => (one.doubts.size === 0 ? one.all() : []));
    if (!this.#hasExtensions || !this.#connection?.isOpen || locks.length === 0) return;
    const { settings, memberId } = this.#host;
    const body = { groupId: settings.groupId, memberId, busyMs };
    // The next renewal finds out what has become of the locks.
    this.#connection.request(apis.ShareAcknowledge, body, { versions }).catch(() => {});
    for (const lock of locks) lock.start = { ...lock.start, latestMs: this.#nowMs + busyMs };
  }

  /** Notices a closed connection, expired locks, and locks that are due for renewal. */
  checkLocks(mayRenew: boolean): void {
    if (this.#dueMs === null && this.#connection?.isOpen === false)
      this.reset(new ClientError("CONNECTION_LOST", `the connection to broker ${this.brokerId} closed`));
    const nowMs = this.#nowMs;
    for (const partition of this.partitions) {
      if (partition.size === 0) continue;
      const isOver = ({ start }: Lock): boolean => nowMs >= start.latestMs + this.#lockMs;
      partition.giveUp(isOver);
      const expired = partition.open().filter(isOver);
      if (expired.length > 0) partition.end(expired, this.#expired());
    }
    this.#hasNews &&= mayRenew && this.holdsRecords;
    this.#isRenewalDue = mayRenew && this.#dueRenewals().size > 0;
  }

  /** Sends the most urgent request, unless one is in flight. */
  advance(grant: FetchGrant | undefined): void {
    if (this.#dueMs !== null) return;
    const nowMs = this.#nowMs;
    const renews =
      this.#isRenewalUrgent || (this.#isRenewalDue && !grant && this.#withUnsent(nowMs).length === 0);
    const renewals = renews ? this.#dueRenewals() : null;
    this.#isRenewalDue = false;
    const doubted = this.#withDoubts(nowMs);
    if (renewals !== null && doubted.length === 0) this.#hasNews = false;
    if (this.#connection === null) {
      if (doubted.length > 0 || this.partitions.some((one) => one.isFetchable(nowMs)))
        void this.#track(0, this.#connect());
    } else if (doubted.length > 0) void this.#track(0, this.#reclaim(doubted));
    else if (renewals?.size) void this.#track(0, this.#acknowledge(renewals, true));
    else if (grant !== undefined) void this.#track(grant.maxWaitMs, this.#fetch(grant));
    else if (this.#withUnsent(nowMs).length > 0)
      void this.#track(0, this.#acknowledge(this.#takeUnsent(this.#withUnsent(nowMs)), false));
    else if (
      this.#epoch !== openingEpoch &&
      this.partitions.every((one) => !one.isAssigned && one.size === 0)
    )
      void this.#track(0, this.#closeSession());
    else if (renewals !== null) this.#host.wake();
  }

  /** Ends the session with its connection. */
  reset(cause: Error): void {
    this.#connection?.close();
    this.#connection = null;
    this.#forgetSession();
    const retryAtMs = this.#nowMs + this.#backoff.nextMs();
    for (const partition of this.partitions) {
      partition.problem = cause;
      partition.retryAtMs = retryAtMs;
      if (partition.size > 0) partition.doubt(partition.all(), lockLost(cause));
    }
  }

  #forgetSession(): void {
    this.#epoch = openingEpoch;
    this.hadRecords = this.#hasNews = false;
    this.failing.clear();
    for (const partition of this.partitions) partition.isInSession = false;
  }

  async #track(waitMs: number, request: Promise<void>): Promise<void> {
    this.#dueMs = this.#nowMs + waitMs + overdueAfterMs;
    try {
      await request;
    } catch (error) {
      this.reset(asError(error));
      this.#host.cluster.requestRefresh();
      if (isFatal(error)) this.#host.fail(asError(error));
    }
    this.#dueMs = null;
    this.reserved = 0;
    this.#host.wake();
  }

  async #connect(): Promise<void> {
    const { cache, connections } = this.#host.cluster;
    const broker = cache.broker(this.brokerId);
    if (broker === null) throw new ClientError("CONNECT_FAILED", `broker ${this.brokerId} is not running`);
    this.#connection = await connections.connect(broker, "fetch");
  }

  async #closeSession(): Promise<void> {
    const body = { ...this.#nextRequest(new Map()), shareSessionEpoch: closingEpoch };
    this.#forgetSession();
    await this.#connection!.request(apis.ShareAcknowledge, body, { versions });
  }

  async #reclaim(partitions: readonly PartitionLocks[]): Promise<void> {
    const earliestMs = this.#nowMs;
    const claimed = new Map(
      partitions.map((one) => [one, [...one.doubts.keys()].sort((a, b) => a.firstOffset - b.firstOffset)]),
    );
    const topics = byTopic(partitions, (one) => ({
      partitionIndex: one.partition,
      claims: claimed
        .get(one)!
        .map(({ firstOffset, lastOffset, grant }) => ({ firstOffset, lastOffset, ...grant! })),
    }));
    for (const one of partitions) one.isInSession = true;
    const body = { ...this.#nextRequest(new Map()), topics, maxRecords: 0 };
    const response = await this.#connection!.request(apis.ShareFetch, body, { versions });
    const rows = this.#rowsOf(response);
    this.#hasExtensions = response.hasExtensions;
    for (const [partition, locks] of claimed) {
      const { errorCode = ErrorCode.NONE, errorMessage = null, reclaimed = [] } = rows.get(partition) ?? {};
      if (errorCode !== ErrorCode.NONE && this.#partitionFailed(partition, errorCode, errorMessage).retriable)
        continue;
      for (const lock of locks)
        if (reclaimed.some((range) => overlap(range, lock)))
          partition.reclaimed(lock, { earliestMs, latestMs: this.#nowMs });
      const asked = new Set(locks);
      partition.giveUp((lock) => asked.has(lock));
      if (errorCode === ErrorCode.NONE) partition.problem = null;
      this.#backoff.reset();
      if (locks.some((lock) => lock.isOpen && lock.details !== null)) this.renewSoon();
    }
  }

  async #fetch({ maxRecords, maxWaitMs }: FetchGrant): Promise<void> {
    const { fetchBytes, requestTimeoutMs } = this.#host.settings;
    const sentMs = this.#nowMs;
    this.lastFetchMs = sentMs;
    this.#hasJustRenewed = false;
    this.reserved = maxRecords;
    const wanted = this.partitions.filter((one) => one.isFetchable(sentMs));
    const forgotten = this.partitions.filter((one) => one.isInSession && !one.isFetchable(sentMs));
    const sent = this.#takeUnsent(wanted.filter((one) => one.hasUnsent || !one.isInSession));
    for (const one of this.partitions) one.isInSession = one.isFetchable(sentMs);
    const body = {
      ...this.#nextRequest(sent),
      maxWaitMs,
      minBytes: 1,
      maxBytes: fetchBytes,
      maxRecords,
      batchSize: maxRecords,
      shareAcquireMode: acquireMode.recordLimit,
      forgottenTopicsData: byTopic(forgotten, ({ partition }) => partition),
    };
    const options = { versions, timeoutMs: requestTimeoutMs + maxWaitMs };
    const response = await this.#connection!.request(apis.ShareFetch, body, options);
    const rows = this.#rowsOf(response);
    this.#hasExtensions = response.hasExtensions;
    const latestMs = this.#nowMs;
    // Records end a fetch's wait at once, so any time beyond the wait may have passed after they were locked.
    const start = { earliestMs: Math.min(latestMs, sentMs + maxWaitMs), latestMs };
    this.hadRecords = false;
    for (const partition of wanted) partition.problem = null;
    for (const [partition, locks] of sent) {
      const row = rows.get(partition);
      if (locks.length === 0) continue;
      this.#acknowledged(partition, locks, null, row?.acknowledgeErrorCode, row?.acknowledgeErrorMessage);
    }
    this.failing.clear();
    for (const [partition, row] of rows) {
      if (row.failingRecords > 0) this.failing.set(partition.topic, row.failingRecords);
      if (row.deletedRecords > 0) {
        const text =
          "jobs were deleted before they were finished; raise the topic's retention, or add workers";
        const facts = { topic: partition.topic, partition: partition.partition, records: row.deletedRecords };
        this.#host.env.log.warn({ group: this.#host.settings.groupId, ...facts }, text);
      }
      if (row.errorCode !== ErrorCode.NONE) this.#partitionFailed(partition, row.errorCode, row.errorMessage);
      else if (row.acquiredRecords.length > 0) {
        this.#host.fairShare = response.fairShare;
        this.#acquire(partition, row, start);
      }
    }
    if (this.partitions.every((one) => one.problem === null || !one.isAssigned)) this.#backoff.reset();
  }

  #acquire(partition: PartitionLocks, row: ShareFetchResponsePartitionData, start: LockStart): void {
    const { env, settings } = this.#host;
    const ranges = row.acquiredRecords.toSorted((one, other) => one.firstOffset - other.firstOffset);
    let read: ReturnType<typeof readAcquired> = { records: [], end: 0 };
    try {
      read = readAcquired(row.records, ranges, env.codecs, settings.checkCrcs);
    } catch (error) {
      const action = `read ${partition.topic}-${partition.partition} at offset ${ranges[0]!.firstOffset}`;
      this.#host.fail(new BrokerError("CORRUPT_MESSAGE", `${action}: ${asError(error).message}`));
    }
    this.hadRecords = true;
    const { stateEpoch, logEpoch, otherSuccessMs } = row;
    const grant = this.#hasExtensions ? { stateEpoch, logEpoch, otherSuccessMs } : null;
    const records = partition.acquire(ranges, read, { start, grant }, () => this.#expired());
    if (records.length > 0) this.#host.acquired(partition, records);
  }

  /** Renewals travel alone, so that a refused one cannot undo an accept. */
  async #acknowledge(sent: Sent, isRenewAck: boolean): Promise<void> {
    const earliestMs = this.#nowMs;
    this.#hasJustRenewed = isRenewAck;
    const busyMs = isRenewAck && this.#hasExtensions ? this.#host.busyMs : 0;
    const body = { ...this.#nextRequest(sent), isRenewAck, busyMs };
    const rows = this.#rowsOf(await this.#connection!.request(apis.ShareAcknowledge, body, { versions }));
    const renewal = isRenewAck ? { earliestMs, latestMs: this.#nowMs + busyMs } : null;
    for (const [partition, locks] of sent) {
      const row = rows.get(partition);
      this.#acknowledged(partition, locks, renewal, row?.errorCode, row?.errorMessage);
    }
  }

  #acknowledged(
    partition: PartitionLocks,
    sent: readonly Lock[],
    renewal: LockStart | null,
    code: number = ErrorCode.UNKNOWN_SERVER_ERROR,
    message: string | null = "the response omits the partition",
  ): void {
    const locks = sent.filter(({ owner }) => owner === partition);
    if (code === ErrorCode.NONE) {
      partition.problem = null;
      if (renewal !== null) for (const lock of locks) lock.start = renewal;
      else {
        partition.end(locks, null);
        // The others have moved to a new leader meanwhile.
        if (locks.length < sent.length) for (const lock of sent) lock.owner.end([lock], null);
      }
      return;
    }
    if (code === ErrorCode.INVALID_RECORD_STATE) {
      if (locks.some(({ grant }) => grant !== null)) partition.doubt(locks, this.#expired());
      else partition.loseOldest(locks, this.#expired());
    } else {
      const error = this.#partitionFailed(partition, code, message);
      const isOver = ({ start }: Lock): boolean => this.#nowMs >= start.latestMs + this.#lockMs;
      partition.end(error.retriable ? locks.filter(isOver) : locks, lockLost(error));
    }
    if (renewal !== null) this.#isRenewalDue = true;
    else for (const lock of locks) if (!lock.isEnded) partition.enqueue(lock);
  }

  #partitionFailed(partition: PartitionLocks, code: number, message: string | null): BrokerError {
    const denial = denialText(this.#connection?.who ?? "the client", "ShareFetch", code, partition.topic);
    const action = `read ${partition.topic}-${partition.partition} from broker ${this.brokerId}`;
    const error = brokerError(action, code, denial ?? message);
    partition.problem = error;
    partition.retryAtMs = this.#nowMs + this.#backoff.nextMs();
    if (goneCodes.includes(code)) partition.end(partition.all(), lockLost(error));
    if (movedCodes.includes(code)) partition.doubt(partition.all(), lockLost(error));
    if (goneCodes.includes(code) || movedCodes.includes(code)) this.#host.cluster.requestRefresh();
    if (isFatal(error)) this.#host.fail(error);
    return error;
  }

  #nextRequest(sent: Sent) {
    const { settings, memberId, handsBack } = this.#host;
    const shareSessionEpoch = this.#epoch;
    this.#epoch = (this.#epoch % 0x7fffffff) + 1;
    const topics = byTopic([...sent.keys()], (one) => ({
      partitionIndex: one.partition,
      acknowledgementBatches: acknowledgementBatchesOf(sent.get(one)!),
    }));
    return {
      groupId: settings.groupId,
      memberId,
      shareSessionEpoch,
      topics,
      handsBack,
      wantsExtensions: true,
    };
  }

  /** Throws the error of the whole response. */
  #rowsOf<Row extends { partitionIndex: number }>(response: {
    errorCode: number;
    errorMessage: string | null;
    acquisitionLockTimeoutMs: number;
    responses: readonly { topicId: string; partitions: readonly Row[] }[];
  }): Map<PartitionLocks, Row> {
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError(
        `share session with broker ${this.brokerId}`,
        response.errorCode,
        response.errorMessage,
      );
    if (response.acquisitionLockTimeoutMs > 0) this.#lockMs = response.acquisitionLockTimeoutMs;
    const rows = new Map<PartitionLocks, Row>();
    for (const { topicId, partitions } of response.responses) {
      for (const row of partitions) {
        const partition = this.#byKey.get(keyOf(topicId, row.partitionIndex));
        if (partition !== undefined) rows.set(partition, row);
      }
    }
    return rows;
  }

  #withUnsent(nowMs: number): PartitionLocks[] {
    return this.partitions.filter((one) => one.hasUnsent && nowMs >= one.retryAtMs);
  }

  #withDoubts(nowMs: number): PartitionLocks[] {
    return this.partitions.filter((one) => one.doubts.size > 0 && nowMs >= one.retryAtMs);
  }

  #takeUnsent(partitions: readonly PartitionLocks[]): Sent {
    return new Map(partitions.map((one) => [one, one.takeUnsent()]));
  }

  #dueRenewals(): Sent {
    const nowMs = this.#nowMs;
    const open = this.partitions.flatMap((one) =>
      nowMs >= one.retryAtMs && one.doubts.size === 0 ? one.open() : [],
    );
    const intervalMs = Math.min(this.#lockMs / 2, this.#hasExtensions ? reclaimableRenewalMs : renewalMsMax);
    const due = open.filter(({ start }) => nowMs >= start.earliestMs + intervalMs);
    const renewsAll = this.#hasNews || (this.#hasExtensions && due.length > 0);
    return Map.groupBy(renewsAll ? open : due, ({ owner }) => owner);
  }

  #expired(): Error {
    return lockExpired(this.#lockMs, this.#host.blockedMs(this.#lockMs));
  }
}

function keyOf(topicId: string, partition: number): string {
  return `${topicId} ${partition}`;
}

function byTopic<Row>(
  partitions: readonly PartitionLocks[],
  rowOf: (partition: PartitionLocks) => Row,
): { topicId: string; partitions: Row[] }[] {
  const topics = Map.groupBy(partitions, ({ topicId }) => topicId);
  return [...topics].map(([topicId, some]) => ({ topicId, partitions: some.map(rowOf) }));
}
