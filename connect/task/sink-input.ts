// shell: the consumer of a sink task. It polls all the time and pauses its partitions when the backlog is
// full, so that a rebalance never waits for a sink that is paused or retrying.
import { knowsRepeats } from "../../base/repeated-rows.ts";
import { sleep } from "../../base/with-timeout.ts";
import { asError, type TopicPartition, topicPartitionKey } from "../../client/core.ts";
import { AdminClient, ConsumerClient, WakeSignal } from "../../client/shells.ts";
import { adminOptions, sinkGroupOf, sinkSessionTimeoutMs } from "../config/client-settings.ts";
import type { CaughtUp } from "../connector.ts";
import { isTransient } from "../errors.ts";
import type { ReadBytes } from "./record-path.ts";
import { type Stalls, stallDelayMs } from "./stalls.ts";
import type { TaskDeps } from "./task.ts";

/** The backlog ends with the fetched batch that exceeds one of these. */
const backlogMax = { records: 5_000, bytes: 16 * 1024 * 1024 };
const topicCheckMs = 1_500;
/** After a shorter break, the sink does not ask what compaction may have removed. */
const absenceMinMs = 3_600_000;

/** Committed with an offset that held records keep back: how far the task has read, or `held:full`. */
export const heldNote = ({ isFull, finished }: OwnedPartition): string =>
  `held:${isFull ? "full" : finished}`;

/** Committed if the sink has no note of its own. */
export const defaultNote = ({ readMs }: OwnedPartition): string =>
  JSON.stringify({ ...knowsRepeats, readMs });

/** Returns null for any other note. */
export function readMsOf(note: string): number | null {
  const time = /^\{"repeats":1,"readMs":(\d+)\}$/.exec(note)?.[1];
  return time === undefined ? null : Number(time);
}

/** One assignment of a partition. If it is revoked and assigned again, it gets a new object. */
export interface OwnedPartition extends TopicPartition {
  isOwned: boolean;
  /** True from the call of the sink's `startOf` on. Only then does a revocation call its `release`. */
  isAnnounced: boolean;
  /** False until the task has determined where to resume. */
  isStarted: boolean;
  /** True while the sink takes no more of its records. */
  isFull: boolean;
  /** The offset after the records that were passed to `write`, and after those that it has finished. */
  delivered: number;
  finished: number;
  /** The offset of a bad record that failed the task. No commit may pass it. */
  failedAt: number;
  committed: number;
  note: string;
  /** When the group last delivered records of the partition, or 0 if a sink's note hides that. */
  readMs: number;
}

export interface InputBatch {
  readonly owner: OwnedPartition;
  readonly records: readonly ReadBytes[];
  readonly nextOffset: number;
}

export interface SinkInputDeps {
  readonly task: TaskDeps;
  readonly stalls: Stalls;
  /** Lost partitions already have `isOwned` false. */
  readonly onRevoked: (partitions: readonly OwnedPartition[]) => Promise<void>;
  readonly onError: (error: Error) => void;
}

export class SinkInput {
  readonly consumer: ConsumerClient;
  readonly #admin: AdminClient;
  readonly #deps: SinkInputDeps;
  readonly #partitions = new Map<string, OwnedPartition>();
  readonly #wake = new WakeSignal();
  readonly #closing = new AbortController();
  readonly #maxPollRecords: number;
  readonly #backlog: (InputBatch & { readonly bytes: number })[] = [];
  #size = { records: 0, bytes: 0 };
  #isPaused = false;
  #subscribed: readonly string[] = [];
  /**
   * For `caughtUp`: the end offsets that the group has yet to reach, and when they were recorded. `#reached`
   * describes the last goal that it did reach.
   */
  #goal: { readonly atMs: number; readonly ends: readonly (TopicPartition & { offset: number })[] } | null =
    null;
  #reached = { atMs: Number.NEGATIVE_INFINITY, pausedTopics: [] as string[] };

  constructor(deps: SinkInputDeps) {
    const { env, connection, settings, connector, task, groupId } = deps.task;
    const { maxPollRecords = Number.POSITIVE_INFINITY, ...options } = settings.clients.consumer;
    this.#deps = deps;
    this.#maxPollRecords = maxPollRecords;
    this.#admin = new AdminClient(env, adminOptions(settings.clients, "consumer", connection));
    const consumerOptions: ConstructorParameters<typeof ConsumerClient>[1] = {
      ...connection,
      groupId: sinkGroupOf(settings.clients, connector),
      // Static membership lets a task replace its dead predecessor at once.
      groupInstanceId: `${groupId}-${connector}-${task}`,
      groupProtocol: "classic",
      assignors: ["cooperativeSticky"],
      sessionTimeoutMs: sinkSessionTimeoutMs,
      offsetReset: "earliest",
      autoCommit: false,
      maxPollIntervalMs: 2_147_483_647,
      rebalanceTimeoutMs: 60_000,
      onAssigned: (partitions) => this.#assigned(partitions),
      onRevoked: (partitions) => this.#revoked(partitions, false),
      onLost: (partitions) => this.#revoked(partitions, true),
      onEvent: (event) => {
        if (event.kind === "metadataUpdated") deps.stalls.set("cluster", null);
        if (event.kind !== "metadataFailed") return;
        deps.stalls.set("cluster", `cannot reach Kafka: ${event.error.message}`, stallDelayMs);
      },
      ...options,
    };
    const reset = options.offsetReset === undefined ? { mayReset: this.#mayReset.bind(this) } : {};
    this.consumer = new ConsumerClient(env, consumerOptions, { reset });
  }

  /** Flags the reset of an offset that is not in the log, unless it skips and repeats nothing. */
  async #mayReset(
    at: TopicPartition & { offset: number },
    log: { start: number; end: number },
  ): Promise<boolean> {
    const owner = this.find(at);
    if (owner === null || !owner.isStarted) return false;
    // An offset that the sink stores itself lags behind the group's if records were filtered out.
    const from = Math.max(at.offset, owner.committed);
    const name = `${at.topic}-${at.partition}`;
    const { flags, settings } = this.#deps.task;
    let kind = "offset-reset";
    let problem =
      `The sink was at offset ${at.offset} of ${name}, which ends at ${log.end}, so it starts again at ` +
      `${log.start}. Unless the topic was recreated, that repeats records.`;
    if (at.offset <= log.end) {
      const isNew = owner.committed < 0 && owner.delivered <= 0;
      if (isNew || from >= log.start || (await this.#compactionLagMs(at.topic)) !== null) return true;
      kind = "deleted-unread";
      problem =
        `Offsets ${from} to ${log.start - 1} of ${name} were deleted unread. The destination lacks their ` +
        "records, unless they held only transaction markers.";
    }
    // A stop would discard the backlog, whose records may be gone from the log too.
    if (settings.stopsOnFlag && this.#backlog.some((batch) => batch.owner === owner)) return false;
    flags.raise({ id: `${kind}:${at.topic}`, problem: `${problem} The worker logs any other partitions.` });
    return true;
  }

  /** Call it before delivering a batch. A compaction lag promises every record to those who read in time. */
  async checkAbsence({ owner, records: [first] }: InputBatch): Promise<void> {
    if (first === undefined) return;
    const { env, flags } = this.#deps.task;
    const nowMs = env.clock.wallMs();
    const sinceMs =
      first.offset > owner.delivered && owner.readMs > 0
        ? owner.readMs
        : Math.max(owner.readMs, first.timestamp);
    const lagMs =
      owner.delivered >= 0 && nowMs - sinceMs > absenceMinMs && (await this.#compactionLagMs(owner.topic));
    if (lagMs && nowMs - sinceMs > lagMs) {
      const problem =
        `The sink left records of ${owner.topic} unread for longer than its min.compaction.lag.ms. The ` +
        "destination may lack changes and deletes that compaction has removed. To correct a copy, empty " +
        "it and reset the sink's offsets.";
      flags.raise({ id: `deleted-unread:${owner.topic}`, problem });
    }
    owner.readMs = nowMs;
  }

  /** Resolves with null unless the topic is known to be only compacted. */
  async #compactionLagMs(name: string): Promise<number | null> {
    const [found] = await this.#admin.describeConfigs([{ type: "topic", name }]).catch((error: unknown) => {
      if (isTransient(error)) throw error;
      return [];
    });
    const settings = new Map(found?.configs.map((setting) => [setting.name, setting.value]));
    return settings.get("cleanup.policy") === "compact"
      ? Number(settings.get("min.compaction.lag.ms"))
      : null;
  }

  get partitions(): OwnedPartition[] {
    return [...this.#partitions.values()].filter(({ isOwned }) => isOwned);
  }

  find(partition: TopicPartition): OwnedPartition | null {
    return this.#partitions.get(topicPartitionKey(partition)) ?? null;
  }

  /** The number of records behind the log end, or null while that is unknown. */
  get lag(): number | null {
    const lags = this.consumer.lag().map(({ lag }) => lag);
    return lags.includes(null) ? null : lags.reduce<number>((sum, lag) => sum + lag!, this.#size.records);
  }

  async start(): Promise<void> {
    const { topics } = this.#deps.task.settings;
    if (!("test" in topics)) await this.#subscribe(topics);
    this.#watchTopics().catch(this.#fail);
  }

  readonly #fail = (error: unknown): void => {
    if (!this.#closing.signal.aborted) this.#deps.onError(asError(error));
  };

  async #subscribe(topics: readonly string[]): Promise<void> {
    const before = this.#subscribed;
    const added = topics.filter((topic) => !before.includes(topic));
    if (topics.length === 0 || (added.length === 0 && topics.length === before.length)) return;
    this.#subscribed = topics;
    await this.consumer.subscribe(topics);
    for (const topic of added) this.#deps.task.onTopic(topic);
    if (before.length === 0) this.#poll().catch(this.#fail);
  }

  /** Follows `topics.regex`, which has Java's syntax and so is matched here, and reports missing topics. */
  async #watchTopics(): Promise<void> {
    const { task, stalls } = this.#deps;
    const { topics } = task.settings;
    const { signal } = this.#closing;
    const isRead = (name: string): boolean =>
      !this.consumer.isTopicMissing(name) && this.partitions.some(({ topic }) => topic === name);
    while (!signal.aborted) {
      let reason: string | null = null;
      if ("test" in topics || !topics.every(isRead)) {
        const listing = this.#admin.listTopics({ internal: !("test" in topics) });
        const known = await stalls.during("waiting for Kafka to list its topics", listing).catch(asError);
        if (known instanceof Error) {
          reason = `could not list the topics: ${known.message}`;
        } else if ("test" in topics) {
          const matching = known.map(({ name }) => name).filter((name) => topics.test(name));
          if (matching.length === 0) reason = "no topic matches topics.regex";
          await this.#subscribe(matching);
        } else {
          const missing = topics.filter((topic) => !known.some(({ name }) => name === topic));
          if (missing.length > 0) reason = `waiting for a topic that does not exist: ${missing.join(", ")}`;
        }
      }
      stalls.set("topics", reason, topicCheckMs + 500);
      await sleep(task.env.clock, topicCheckMs, signal);
    }
  }

  #assigned(partitions: readonly TopicPartition[]): void {
    for (const { topic, partition } of partitions) {
      const earlier = this.find({ topic, partition });
      // Its revocation timed out while a write was in progress.
      if (earlier !== null) earlier.isOwned = false;
      this.#partitions.set(topicPartitionKey({ topic, partition }), {
        topic,
        partition,
        isOwned: true,
        isAnnounced: false,
        isStarted: false,
        isFull: false,
        delivered: -1,
        finished: -1,
        failedAt: Number.POSITIVE_INFINITY,
        committed: -1,
        note: "",
        readMs: this.#deps.task.env.clock.wallMs(),
      });
    }
    this.consumer.pause(partitions);
    this.#deps.task.metrics.partitions = this.#partitions.size;
    this.wake();
  }

  async #revoked(partitions: readonly TopicPartition[], isLost: boolean): Promise<void> {
    const revoked = partitions.flatMap((partition) => this.find(partition) ?? []);
    if (isLost) for (const owner of revoked) owner.isOwned = false;
    await this.#deps.onRevoked(revoked);
    for (const owner of revoked) {
      if (this.find(owner) === owner) this.#partitions.delete(topicPartitionKey(owner));
    }
    this.#deps.task.metrics.partitions = this.#partitions.size;
  }

  async logEnd({ topic, partition }: TopicPartition): Promise<number> {
    const ends = await this.#admin.listOffsets({ topic, at: "latest" });
    return ends.find((end) => end.partition === partition)?.offset ?? 0;
  }

  async caughtUp(): Promise<CaughtUp> {
    const { clock } = this.#deps.task.env;
    const topics = this.#subscribed.filter((topic) => !this.consumer.isTopicMissing(topic));
    const list = async (at: "earliest" | "latest") =>
      (await Promise.all(topics.map((topic) => this.#admin.listOffsets({ topic, at })))).flat();
    this.#goal ??= { atMs: clock.monotonicMs(), ends: await list("latest") };
    const starts = new Map((await list("earliest")).map((it) => [topicPartitionKey(it), it.offset]));
    const ends = this.#goal.ends.filter(
      (end) => end.offset > (starts.get(topicPartitionKey(end)) ?? end.offset),
    );
    const unread = (await this.consumer.committed(ends)).flatMap((found, at) => {
      const read = /^held:(\d+)$/.exec(found?.metadata ?? "")?.[1] ?? found?.offset ?? -1;
      return Number(read) < ends[at]!.offset ? [{ topic: ends[at]!.topic, note: found?.metadata }] : [];
    });
    if (unread.every(({ note }) => note === "held:full")) {
      this.#reached = { atMs: this.#goal.atMs, pausedTopics: unread.map(({ topic }) => topic) };
      this.#goal = null;
    }
    return { ageMs: clock.monotonicMs() - this.#reached.atMs, pausedTopics: this.#reached.pausedTopics };
  }

  setFull(owner: OwnedPartition, isFull: boolean): void {
    if (isFull === owner.isFull) return;
    owner.isFull = isFull;
    if (isFull) this.consumer.pause(this.consumer.assignment().filter((it) => this.find(it) === owner));
    else if (!this.#isPaused) this.#resume();
  }

  /** Lets the records of a newly assigned partition through. */
  begin(owner: OwnedPartition): void {
    owner.isStarted = true;
    if (!this.#isPaused) this.#resume();
  }

  #resume(): void {
    this.#isPaused = false;
    const isOpen = (owner: OwnedPartition | null): boolean => owner?.isStarted === true && !owner.isFull;
    this.consumer.resume(this.consumer.assignment().filter((partition) => isOpen(this.find(partition))));
  }

  get #isFull(): boolean {
    return this.#size.records >= backlogMax.records || this.#size.bytes >= backlogMax.bytes;
  }

  async #poll(): Promise<void> {
    for await (const batch of this.consumer.batches()) {
      const owner = this.find(batch);
      if (owner === null) continue;
      const { records, nextOffset } = batch;
      let bytes = 0;
      for (const { value } of records) bytes += value?.length ?? 0;
      this.#backlog.push({ owner, records, nextOffset, bytes });
      this.#size = { records: this.#size.records + records.length, bytes: this.#size.bytes + bytes };
      if (this.#isFull) {
        this.#isPaused = true;
        this.consumer.pause(this.consumer.assignment());
      }
      this.wake();
    }
  }

  wake(): void {
    this.#wake.wake();
  }

  /** Resolves when there are records or new partitions, after `wake`, or after the timeout. */
  async wait(timeoutMs: number): Promise<void> {
    const { clock } = this.#deps.task.env;
    if (this.#backlog.length === 0) await this.#wake.waitAtMost(clock, timeoutMs);
    // A position also moves without records: past transaction markers, or to the end of the log.
    const moved = this.consumer.lag().flatMap(({ position: nextOffset, ...partition }) => {
      const owner = this.find(partition);
      const isAhead = owner?.isStarted === true && nextOffset > Math.max(owner.delivered, 0);
      return isAhead ? [{ owner, records: [], nextOffset, bytes: 0 }] : [];
    });
    // The batches before those positions, and the others of the same fetch, arrive in this turn of the event
    // loop.
    await new Promise<void>((resolve) => clock.endOfTurn(resolve));
    const waiting = new Set(this.#backlog.map(({ owner }) => owner));
    this.#backlog.push(...moved.filter(({ owner }) => !waiting.has(owner)));
  }

  /** Removes up to `max.poll.records` from the backlog. */
  take(): InputBatch[] {
    const taken: InputBatch[] = [];
    for (let room = this.#maxPollRecords; room > 0 && this.#backlog.length > 0; ) {
      const batch = this.#backlog.shift()!;
      const records = batch.records.slice(0, room);
      const rest = batch.records.slice(room);
      if (rest.length > 0) this.#backlog.unshift({ ...batch, records: rest });
      else this.#size.bytes -= batch.bytes;
      this.#size.records -= records.length;
      if (!batch.owner.isOwned) continue;
      taken.push({ owner: batch.owner, records, nextOffset: rest[0]?.offset ?? batch.nextOffset });
      room -= records.length;
    }
    if (this.#isPaused && !this.#isFull) this.#resume();
    return taken;
  }

  /** Puts batches that were just taken back at the front of the backlog. */
  putBack(batches: readonly InputBatch[]): void {
    this.#backlog.unshift(...batches.map((batch) => ({ ...batch, bytes: 0 })));
    for (const { records } of batches) this.#size.records += records.length;
  }

  /** Revokes the remaining partitions and leaves the group. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.consumer.close({ leaveGroup: true }), this.#admin.close()]);
  }
}
