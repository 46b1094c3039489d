// A consumer from `run` until it stops or crashes: one native consumer, and the partitions that it is given.
import type { ConsumerRunConfig, TopicPartitions } from "kafkajs";
import { sleep, untilAborted, withTimeout } from "../../../base/with-timeout.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { ConsumerClient } from "../../consumer/consumer.ts";
import type { PartitionFeed } from "../../consumer/partition-feed.ts";
import type { ClientEvent } from "../../events.ts";
import type { OffsetCommit } from "../../group/offset-commit.ts";
import { type TopicPartition, topicPartitionKey } from "../../topic-partition.ts";
import { protocolError, translateError } from "../error-translation.ts";
import { RetrySchedule } from "../retry.ts";
import { rawAssignors } from "./assigners.ts";
import { Commits, flattenOffsets } from "./commits.ts";
import type { ConsumerParts } from "./consumer-parts.ts";
import { FetchReports } from "./fetch-reports.ts";
import { GroupReports, inOrderOfTopics, type Joined } from "./group-reports.ts";
import { HandlerCalls } from "./handler-calls.ts";
import { nativeOptions } from "./native-options.ts";
import { OwnedPartition } from "./owned-partition.ts";
import type { Pauses, PauseTarget } from "./pauses.ts";
import { Scheduler } from "./scheduler.ts";

/** How long stopping and joining wait for commits. */
const commitWaitMs = 5_000;
const progressCheckMs = 1_000;

export class Runner {
  /** Resolves at the first join, or when the run stops. */
  readonly joined: Promise<void>;
  readonly #parts: ConsumerParts;
  readonly #controls: RunControls;
  readonly #topics: readonly string[];
  readonly #client: ConsumerClient;
  readonly #feed: PartitionFeed;
  readonly #commits: Commits;
  readonly #calls: HandlerCalls;
  readonly #scheduler: Scheduler;
  readonly #reports: GroupReports;
  readonly #fetches: FetchReports;
  readonly #owned = new Map<string, OwnedPartition>();
  readonly #stopped = new AbortController();
  readonly #firstJoin = Promise.withResolvers<void>();
  readonly #outage = Promise.withResolvers<never>();
  /** The last assignment, including topics that this member does not read. */
  #assignment: readonly TopicPartition[] = [];
  #lastJoin: Joined | null = null;
  #isJoining = true;
  #isProbing = false;
  #isClosing = false;
  #onReturned: () => void = () => {};

  /** The link must be connected. */
  constructor(parts: ConsumerParts, config: ConsumerRunConfig, controls: RunControls) {
    const { link, events, options, subscriptions } = parts;
    const { clock } = link.env;
    const logger = parts.kafka.logger.namespace("Runner");
    const native = nativeOptions(options);
    const owned = this.#owned;
    this.joined = this.#firstJoin.promise;
    this.#parts = parts;
    this.#controls = controls;
    this.#topics = [...subscriptions.keys()];
    this.#reports = new GroupReports(parts);
    this.#fetches = new FetchReports(parts);
    const settings = {
      ...link.clientOptions((event) => this.#onEvent(event)),
      ...native,
      offsetResetByTopic: Object.fromEntries(
        this.#topics.map((topic) => [topic, subscriptions.get(topic) ? "earliest" : "latest"] as const),
      ),
      assignors: rawAssignors(parts, this.#topics, (partitions) => {
        this.#assignment = partitions;
      }),
      onActivity: this.#reports.activity,
      onAssigned: (partitions: readonly TopicPartition[]) => this.#commitStarts(partitions),
      onRevoked: () => this.#giveUp(),
    };
    // A program that never commits would read an added partition from its beginning after each rebalance.
    const addedSince = config.autoCommit === undefined || config.autoCommit ? "subscription" : "never";
    const client = new ConsumerClient(link.env, settings, {
      start: { writesMarks: false, addedSince },
      reset: { resetsAtOnce: true },
    });
    const feed = client.feed();
    const commits = new Commits({ client, committer: feed.committer, events, owned, config });
    const onReturned = (): void => this.#onReturned();
    const calls = new HandlerCalls({
      config,
      commits,
      events,
      logger,
      clock,
      run: this,
      owned,
      isMember: () => client.isSessionConfirmed,
      onReturned,
    });
    feed.beforeOwnRebalance = () => this.#drain();
    this.#client = client;
    this.#feed = feed;
    this.#commits = commits;
    this.#calls = calls;
    this.#scheduler = new Scheduler({
      feed,
      owned,
      calls,
      commits,
      clock,
      logger,
      fetches: this.#fetches,
      hasJoined: () => this.#lastJoin !== null,
      isAssigned: () => !this.#isJoining,
      retry: options.retry,
      concurrency: Math.max(1, Number(config.partitionsConsumedConcurrently) || 1),
      batchBytes: Math.min(native.partitionBytes, native.fetchBytes),
      stopped: this.#stopped.signal,
      rejoin: (reason) => client.rejoin(reason),
    });
  }

  get isRunning(): boolean {
    return !this.#stopped.signal.aborted;
  }

  /** Resolves when `stop` is called. Rejects if the consumer crashes; it must then be stopped. */
  async run(): Promise<void> {
    const { kafka, options } = this.#parts;
    const forget = kafka.onTransactionCommit((groupId, topics) => {
      if (groupId !== options.groupId) return;
      const rows = flattenOffsets(topics);
      this.#commits.noteCommitted(rows.map((row) => ({ ...row, offset: Number(row.offset) })));
    });
    this.#feed.subscribe(this.#topics);
    const isCaughtUp = (sinceMs: number): boolean =>
      !this.#isJoining &&
      [...this.#owned.values()].every((one) => one.isPaused || this.#client.caughtUpMs(one) >= sinceMs);
    void this.#fetches.watch(isCaughtUp, this.#stopped.signal);
    void this.#reportProgress();
    await Promise.race([this.#scheduler.run(), this.#outage.promise]).finally(forget);
  }

  /** While a handler is stuck, this stays silent, and the native consumer eventually leaves the group. */
  async #reportProgress(): Promise<void> {
    while (this.isRunning) {
      if (this.#calls.haveAllProgressed()) this.#feed.polled();
      await sleep(this.#parts.link.env.clock, progressCheckMs, this.#stopped.signal);
    }
  }

  /** Waits for the handlers, commits and leaves the group. Never rejects. */
  async stop(): Promise<void> {
    const { link, logger, options } = this.#parts;
    const { clock } = link.env;
    this.#stopped.abort();
    this.#firstJoin.resolve();
    this.#feed.wake();
    const warning = clock.after(nativeOptions(options).sessionTimeoutMs, () => {
      logger.warn("Still waiting for a handler; a handler must not await stop or disconnect");
    });
    while (this.#calls.isRunning) await new Promise<void>((resolve) => (this.#onReturned = resolve));
    warning.cancel();
    await withTimeout(clock, commitWaitMs, this.#finish(false), () => {
      logger.warn("Stopping without a last commit; the group will read some messages again");
    });
    this.#isClosing = true;
    await this.#client.close();
    this.#drop();
  }

  seek({ topic, partition, offset }: OffsetCommit): void {
    const key = topicPartitionKey({ topic, partition });
    const owned = this.#owned.get(key);
    if (owned !== undefined) owned.seekTo = offset;
    else if (this.#isJoining) this.#controls.seeks.set(key, offset);
    this.#feed.wake();
  }

  pause(targets: readonly PauseTarget[]): void {
    this.#controls.pause(targets);
  }

  resume(targets: readonly PauseTarget[]): void {
    this.#controls.resume(targets);
  }

  applyPauses(): void {
    for (const owned of this.#owned.values()) owned.isPaused = this.#controls.pauses.has(owned);
    this.#feed.wake();
  }

  paused(): TopicPartitions[] {
    const { pauses } = this.#controls;
    return inOrderOfTopics(
      this.#assignment.filter((one) => this.#topics.includes(one.topic) && pauses.has(one)),
    );
  }

  async commitOffsets(entries: readonly OffsetCommit[]): Promise<void> {
    const { logger, options } = this.#parts;
    try {
      if (this.#lastJoin === null) await this.joined;
      // The partition's new owner may have committed a later offset.
      if (entries.some((entry) => this.#scheduler.isStillHandled(topicPartitionKey(entry))))
        throw protocolError(ErrorCode.UNKNOWN_MEMBER_ID);
      await this.#commits.commitGiven(entries);
    } catch (error) {
      // The native consumer has retried already, so this throws.
      if (this.isRunning) new RetrySchedule({ ...options.retry, retries: 0 }).delayAfter(error as Error);
      logger.warn(`Commit failed while stopping: ${(error as Error).message}`);
    }
  }

  #onEvent(event: ClientEvent): void {
    switch (event.kind) {
      case "groupRejoining":
        this.#isJoining = true;
        if (this.isRunning) this.#reports.rejoining(event.memberId);
        return;
      case "groupJoined":
        this.#lastJoin = event;
        this.#reports.synced(event, this.#assignment, this.#topics);
        if (!this.#assignment.some(({ topic }) => this.#topics.includes(topic))) this.#take([]);
        return;
      case "partitionsAssigned":
        this.#take(event.partitions);
        return;
      case "partitionsRevoked":
      case "partitionsLost":
        this.#drop();
        return;
      case "connectFailed":
      case "metadataFailed":
        if (!this.#isProbing) this.#probe().catch(this.#outage.reject);
    }
  }

  #take(partitions: readonly TopicPartition[]): void {
    const { seeks } = this.#controls;
    for (const partition of partitions) {
      const owned = new OwnedPartition(this.#feed, partition);
      owned.seekTo = seeks.get(owned.key) ?? null;
      this.#owned.set(owned.key, owned);
    }
    seeks.clear();
    this.#isJoining = false;
    this.applyPauses();
    this.#scheduler.assignmentChanged();
    if (this.isRunning) this.#reports.joined(this.#lastJoin!, partitions);
    this.#firstJoin.resolve();
  }

  #drop(): void {
    for (const owned of this.#owned.values()) {
      owned.state = "gone";
      if (owned.seekTo !== null) this.#controls.seeks.set(owned.key, owned.seekTo);
    }
    this.#owned.clear();
    this.#isJoining = true;
    this.#scheduler.assignmentChanged();
  }

  /**
   * Stores where partitions start that are read from the end. Otherwise each restart or rebalance before the
   * first commit would move on to the new end, and skip the messages in between.
   */
  async #commitStarts(partitions: readonly TopicPartition[]): Promise<void> {
    const { link, subscriptions, logger } = this.#parts;
    const { committer } = this.#feed;
    if (!this.#calls.autoCommit) return;
    const starts = partitions
      .filter((one) => !subscriptions.get(one.topic) && committer.positions.acknowledged(one) < 0)
      .map((one) => ({ ...one, offset: this.#client.position(one) }))
      .filter(({ offset }) => offset >= 0);
    if (starts.length === 0) return;
    const committed = committer.commitOffsets(starts).catch(({ message }: Error) => {
      if (this.isRunning) logger.warn(`The start offsets were not committed: ${message}`);
    });
    await withTimeout(link.env.clock, commitWaitMs, committed);
  }

  /** The running handlers may depend on other partitions, which therefore continue until they end. */
  async #drain(): Promise<void> {
    const { link, options } = this.#parts;
    await untilAborted(this.#stopped.signal, this.#scheduler.drainAfterRunningJobs());
    await withTimeout(link.env.clock, nativeOptions(options).rebalanceTimeoutMs, this.#scheduler.drained());
  }

  async #giveUp(): Promise<void> {
    if (this.#isClosing) return;
    for (const owned of this.#owned.values()) owned.state = "revoking";
    await this.#finish(true);
  }

  /** Waits for the jobs of the partitions, and commits what they have left. Never rejects. */
  async #finish(commitsAll: boolean): Promise<void> {
    const [first] = this.#owned.values();
    await this.#scheduler.drained();
    await this.#commits.flush();
    // The group has not waited any longer, and any partitions that the member has are new ones.
    if (first === undefined || first.state === "gone" || !this.#calls.autoCommit) return;
    try {
      await this.#scheduler.finishSeeks();
      if (commitsAll || this.#commits.isOwed) await this.#commits.commitResolved();
    } catch (error) {
      const { message } = error as Error;
      this.#parts.logger.warn(`The last commit failed; the group will read some messages again: ${message}`);
    }
  }

  /**
   * The native consumer outlasts the failure of any broker, and would also wait for the whole cluster. If no
   * broker answers within `retry`, this rejects, so that the consumer crashes as kafkajs does.
   */
  async #probe(): Promise<void> {
    const { link, options } = this.#parts;
    const { signal } = this.#stopped;
    const schedule = new RetrySchedule(options.retry);
    this.#isProbing = true;
    while (this.isRunning) {
      try {
        await untilAborted(signal, link.cluster.toAny(apis.Metadata, { topics: [] }));
        break;
      } catch (error) {
        if (this.isRunning) await sleep(link.env.clock, schedule.delayAfter(translateError(error)), signal);
      }
    }
    this.#isProbing = false;
  }
}

/** What a program can set from the moment that it calls `run`, before there is a runner. */
export interface RunControls {
  readonly pauses: Pauses;
  /** Offsets by key, for partitions that the next join may bring. */
  readonly seeks: Map<string, number>;
  pause(targets: readonly PauseTarget[]): void;
  resume(targets: readonly PauseTarget[]): void;
}
