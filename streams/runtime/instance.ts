// shell: one instance of a running application: a member of its group, with the tasks that the group gives
// it. A single loop works on records, changes tasks and commits, one after the other, so that nothing changes
// under a commit.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { AdminClient } from "../../client/admin/admin.ts";
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import { asError, ClientError, hasClientCode, isRetriable } from "../../client/errors.ts";
import type { ConnectionOptions } from "../../client/options/connection-options.ts";
import { type TopicPartition, topicPartitionKey } from "../../client/topic-partition.ts";
import { WakeSignal } from "../../client/wake-signal.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { StreamsError } from "../errors.ts";
import { internalName, outsideTopics, type Plan } from "../plan/plan.ts";
import type { Entry } from "../state/entry.ts";
import type { StateDisks } from "../state/state-disk.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import { Task, type TaskFailure } from "../task/task.ts";
import type { ReaderDeps } from "./changelog-reader.ts";
import { createInternalTopics, findTopicLimits, planForCluster } from "./cluster-topics.ts";
import { CommitRound, type CommittedPositions } from "./commit-round.ts";
import { DeadLetters } from "./dead-letters.ts";
import type { StreamsEvent } from "./events.ts";
import { GlobalTables } from "./global-tables.ts";
import { createMember, type GroupChange } from "./group-member.ts";
import type { MemberOrders } from "./member-data.ts";
import { OutputBuffer } from "./output-buffer.ts";
import { TaskIntake } from "./record-intake.ts";
import { commitIntervalOf, type StreamsSettings } from "./run-options.ts";
import { StandbyReplicas } from "./standby-replicas.ts";
import { StateFolder } from "./state-folder.ts";
import { openTasks, TaskSlot } from "./task-slot.ts";
import type { StoreReplica } from "./task-state.ts";
import { TopicCleaner } from "./topic-cleaner.ts";
import { PlainWrites, TransactionalWrites, type Writes } from "./writes.ts";

/** Records of one task that are worked on in an entry, and how long the loop may keep others waiting. */
const recordsAtATime = 1_000;
const turnMs = 10;
/** More results that wait for a commit to end hold up the tasks. */
const outputsMax = 100_000;
/** More changed entries are committed early. */
const changedEntriesMax = 100_000;
/** When no records are left, the next commit follows the last one after so long. */
const idleCommitMs = 20;
const idleWaitMaxMs = 1_000;
/** The same records can succeed when they are processed again. */
const passingCodes = ["COMMIT_FENCED", "COMMIT_UNCERTAIN", "DELIVERY_TIMED_OUT", "SEQUENCE_BROKEN"] as const;
const backoffTimes = { baseMs: 20, maxMs: 5_000 };

export class StreamsInstance {
  readonly #env: ClientEnv;
  readonly #app: StreamsDefinition;
  readonly #settings: StreamsSettings;
  readonly #disks: StateDisks;
  readonly #admin: AdminClient;
  readonly #reader: ReaderDeps;
  readonly #wake = new WakeSignal();
  readonly #backoff: Backoff;
  readonly #slots = new Map<string, TaskSlot>();
  /** Those of them whose entries are not being read yet. */
  readonly #unopened: TaskSlot[] = [];
  readonly #committed: CommittedPositions = new Map();
  /** What the group has changed, in order. */
  readonly #changes: GroupChange[] = [];
  #orders: MemberOrders | null = null;
  #committing: Promise<void> = Promise.resolve();
  #isCommitting = false;
  #lastCommitMs = 0;
  /** Records since the last commit. */
  #uncommitted = 0;
  /** Work since the last commit has to be done again. */
  #failure: Error | null = null;
  /** The group has taken tasks away since the last restart, without waiting for their commit. */
  #hasLostTasks = false;
  #isStopping = false;
  #isClosed = false;
  #opening = new AbortController();
  /** Partitions without more records, as of this turn of the loop. */
  #read: ReadonlySet<string> | null = null;
  // Set by `#prepare`.
  #plan!: Plan;
  #folder!: StateFolder;
  #consumer!: ConsumerClient;
  #intake!: TaskIntake;
  #writes!: Writes;
  #outputs!: OutputBuffer;
  #globals!: GlobalTables;
  #copies!: StandbyReplicas;
  #deadLetters!: DeadLetters;
  #cleaner!: TopicCleaner;

  constructor(env: ClientEnv, disks: StateDisks, app: StreamsDefinition, settings: StreamsSettings) {
    this.#env = env;
    this.#disks = disks;
    this.#app = app;
    this.#settings = settings;
    this.#backoff = new Backoff(backoffTimes, env.random);
    this.#admin = new AdminClient(env, this.#connection);
    this.#reader = {
      env,
      connection: this.#connection,
      isolation: this.#isExact ? "readCommitted" : "readUncommitted",
      admin: this.#admin,
    };
  }

  get #isExact(): boolean {
    return this.#settings.guarantee === "exactlyOnce";
  }

  get #connection(): Omit<ConnectionOptions, "onEvent"> {
    const { bootstrap, clientId, requestTimeoutMs, connectTimeoutMs } = this.#settings;
    const { retryBackoffMs, retryBackoffMaxMs, metadataMaxAgeMs } = this.#settings;
    const times = { requestTimeoutMs, connectTimeoutMs, retryBackoffMs, retryBackoffMaxMs, metadataMaxAgeMs };
    return { bootstrap, clientId: clientId === "ottla" ? this.#app.id : clientId, ...times };
  }

  get tasks(): readonly TaskSlot[] {
    return [...this.#slots.values()];
  }

  get plan(): Plan {
    return this.#plan;
  }

  /** Committed entries of a store and partition. */
  entriesOf(spec: StoreSpec, partition: number): AsyncIterable<Entry> {
    return this.#folder.entriesOf(this.#plan, spec, partition).all();
  }

  get globals(): GlobalTables {
    return this.#globals;
  }

  get orders(): MemberOrders | null {
    return this.#orders;
  }

  get consumer(): ConsumerClient {
    return this.#consumer;
  }

  // ---- Its life ----

  /** Resolves once `stop` was called and everything is committed. Rejects with what ends the application. */
  async run(onStarted: () => void): Promise<void> {
    try {
      await this.#prepare();
      onStarted();
      if (!this.#isStopping) await this.#work();
    } finally {
      await this.#close();
    }
  }

  stop(): void {
    this.#isStopping = true;
    this.#wake.wake();
  }

  async #prepare(): Promise<void> {
    const { stateFolder, onError } = this.#settings;
    const [plan, folder] = await Promise.allSettled([
      planForCluster(this.#admin, this.#app),
      StateFolder.open(this.#env, this.#disks, stateFolder, this.#app.id),
    ]);
    if (folder.status === "fulfilled") this.#folder = folder.value;
    if (plan.status === "rejected") throw plan.reason;
    if (folder.status === "rejected") throw folder.reason;
    this.#plan = plan.value;
    const { written } = outsideTopics(this.#app);
    const internals = this.#plan.internalTopics.map(({ name }) => name);
    const [limitsOf] = await Promise.all([
      findTopicLimits(this.#admin, written),
      createInternalTopics(this.#admin, this.#plan, this.#settings.replicationFactor),
    ]);
    this.#outputs = new OutputBuffer({
      nameOf: ({ name, isInternal }) => (isInternal ? internalName(this.#app.id, name) : name),
      limitsOf,
    });
    this.#deadLetters = new DeadLetters(this.#admin, this.#outputs, onError);
    this.#cleaner = new TopicCleaner(this.#env.clock, this.#admin, new Set(internals));
    this.#consumer = createMember({
      env: this.#env,
      connection: this.#connection,
      isolation: this.#reader.isolation,
      app: this.#app,
      plan: this.#plan,
      folder: this.#folder,
      settings: this.#settings,
      onOrders: (orders) => {
        this.#orders = orders;
      },
      onChange: (change) => {
        if (this.#isClosed) return change.kind === "revoked" ? change.done() : undefined;
        this.#hasLostTasks ||= change.kind === "lost";
        this.#changes.push(change);
        this.#wake.wake();
      },
    });
    this.#intake = new TaskIntake(this.#consumer);
    this.#writes = this.#createWrites();
    this.#copies = new StandbyReplicas(
      this.#reader,
      (task) => this.#entriesOf(task),
      (error) => this.#fail(error),
    );
    this.#globals = new GlobalTables(this.#reader, this.#app.graph.globalTables, {
      onInvalid: (topic, offset, error) =>
        this.#onFailed({
          step: `read ${topic}`,
          reason: "cannot be decoded",
          topic,
          partition: -1,
          offset,
          error,
        }),
      onFailure: (error) => this.#fail(error),
    });
    await Promise.all([this.#writes.begin(), this.#globals.start()]);
    const topics = this.#plan.subTopologies.flatMap((subTopology) => [...subTopology.topics.keys()]);
    await this.#consumer.subscribe([...new Set(topics)]);
    this.#intake.read(() => this.#wake.wake()).catch((error: unknown) => this.#fail(asError(error)));
  }

  #createWrites(): Writes {
    const options = { ...this.#connection, lingerMs: 5, maxRequestBytes: 1_048_576 };
    if (!this.#isExact) return new PlainWrites(this.#env, options, this.#consumer);
    const transactionalId = `${this.#app.id}-${this.#folder.instance}`;
    const transactionTimeoutMs = this.#settings.sessionTimeoutMs;
    return new TransactionalWrites(
      this.#env,
      { ...options, transactionalId, transactionTimeoutMs },
      {
        groupMetadata: () => this.#groupMetadata(),
        withTopicIds: (offsets) => this.#consumer.withTopicIds(offsets),
      },
    );
  }

  /** A member that has lost its tasks and joined again must not commit their work in its new generation. */
  #groupMetadata(): ReturnType<ConsumerClient["groupMetadata"]> {
    if (!this.#hasLostTasks) return this.#consumer.groupMetadata();
    throw new ClientError("COMMIT_FENCED", "the group has given tasks to other instances");
  }

  /** Never rejects. */
  async #close(): Promise<void> {
    this.#isClosed = true;
    this.#opening.abort();
    this.#intake?.close();
    for (const change of this.#changes) if (change.kind === "revoked") change.done();
    await this.#copies?.stop();
    await this.#consumer?.close({ leaveGroup: !this.#settings.keepsTasks });
    await Promise.all([this.#writes?.close(), this.#globals?.close(), this.#cleaner?.close()]);
    await this.#admin.close();
    await this.#folder?.close();
  }

  // ---- Records ----

  async #work(): Promise<void> {
    while (!this.#isStopping) {
      try {
        await this.#applyChanges();
        if (this.#failure !== null) throw this.#failure;
        const count = this.#processRecords();
        await this.#handOver();
        if (this.#isCommitDue(count)) await this.#beginCommit();
        if (count > 0) await this.#endOfTurn();
        else await this.#wake.waitAtMost(this.#env.clock, this.#idleMs());
      } catch (error) {
        if (!this.#canGoOn(error)) {
          await this.#commitRest(error);
          throw error;
        }
        await this.#restart(asError(error)).catch(async (next: unknown) => {
          // The cluster is still not there. The next turn tries again, or gives up.
          await this.#wake.waitAtMost(this.#env.clock, this.#backoff.nextMs());
          this.#fail(asError(next));
        });
      }
    }
    await this.#commitRest(null);
  }

  #endOfTurn(): Promise<void> {
    return new Promise((resolve) => {
      this.#env.clock.endOfTurn(resolve);
    });
  }

  #processRecords(): number {
    const untilMs = this.#env.clock.monotonicMs() + turnMs;
    this.#read = null;
    if (this.#outputs.size > outputsMax && !this.#writes.canWrite) return 0;
    let count = 0;
    for (const slot of this.#slots.values()) {
      const { task } = slot;
      if (task === null) continue;
      task.tick();
      count += task.process(recordsAtATime);
      if (this.#env.clock.monotonicMs() < untilMs) continue;
      // The others come first the next time.
      this.#slots.delete(slot.name);
      this.#slots.set(slot.name, slot);
      break;
    }
    this.#uncommitted += count;
    this.#intake.worked(count);
    return count;
  }

  async #handOver(): Promise<void> {
    await this.#deadLetters.prepare();
    if (!this.#writes.canWrite) return;
    for (const { topic, records } of this.#outputs.take()) await this.#writes.write(topic, records);
  }

  #idleMs(): number {
    const nowMs = this.#env.clock.wallMs();
    const due = [...this.#slots.values()].map(({ task }) => task?.nextDueMs ?? Number.POSITIVE_INFINITY);
    const commitMs = this.#uncommitted > 0 ? idleCommitMs : idleWaitMaxMs;
    return Math.max(1, Math.min(commitMs, ...due.map((dueMs) => dueMs - nowMs)));
  }

  /** Whether nothing more of the partition can be read now. */
  #isRead(topic: string, partition: number): boolean {
    this.#read ??= new Set(
      this.#consumer.lag().flatMap((each) => (each.lag === 0 ? [topicPartitionKey(each)] : [])),
    );
    return this.#read.has(topicPartitionKey({ topic, partition }));
  }

  // ---- Commits ----

  #isCommitDue(count: number): boolean {
    if (this.#isCommitting) return false;
    const sinceMs = this.#env.clock.monotonicMs() - this.#lastCommitMs;
    if (sinceMs >= commitIntervalOf(this.#settings)) return true;
    if (count === 0 && this.#uncommitted > 0) return sinceMs >= idleCommitMs;
    let entries = 0;
    for (const { task } of this.#slots.values()) entries += task?.changedEntries ?? 0;
    return entries >= changedEntriesMax;
  }

  /** Resolves when the commit is under way: `#committing` resolves when it has ended. Throws `#failure`. */
  async #beginCommit(): Promise<void> {
    await this.#committing;
    // Its records are not in the results: a later commit must not count them as processed.
    if (this.#failure !== null) throw this.#failure;
    await this.#finishLaterWork();
    const open = [...this.#slots.values()].filter(({ task }) => task !== null);
    for (const { task } of open) task!.flush();
    this.#uncommitted = 0;
    this.#lastCommitMs = this.#env.clock.monotonicMs();
    await this.#handOver();
    // What the consumer counts as read has reached its queue then.
    await this.#endOfTurn();
    const round = new CommitRound(open, this.#consumer, this.#committed);
    await round.write(this.#writes);
    this.#isCommitting = true;
    this.#committing = this.#commit(round).catch((error: unknown) => this.#fail(asError(error)));
  }

  async #commit(round: CommitRound): Promise<void> {
    try {
      await round.commit(this.#writes);
      await round.save(this.#folder.disk);
      round.trim(Math.ceil(this.#settings.cacheRows / Math.max(1, this.#slots.size)));
      this.#backoff.reset();
      this.#cleaner.committed(round);
    } finally {
      this.#isCommitting = false;
      this.#wake.wake();
    }
  }

  /** Of `mapAsync` and others: their records have to be done before they are committed. */
  async #finishLaterWork(): Promise<void> {
    const working = (): Task[] =>
      [...this.#slots.values()].flatMap(({ task }) => (task?.hasLaterWork === true ? [task] : []));
    for (let tasks = working(); tasks.length > 0; tasks = working()) {
      const nowMs = this.#env.clock.wallMs();
      const dueMs = Math.min(...tasks.map(({ nextDueMs }) => nextDueMs));
      await this.#wake.waitAtMost(this.#env.clock, Math.max(1, Math.min(idleWaitMaxMs, dueMs - nowMs)));
      for (const task of tasks) task.finishLater();
    }
  }

  /** The last commit, before the application ends. Never rejects. */
  async #commitRest(error: unknown): Promise<void> {
    const isOfOperator = error === null || (error instanceof StreamsError && error.code === "STEP_FAILED");
    if (!isOfOperator || this.#failure !== null) return;
    try {
      await this.#beginCommit();
      await this.#committing;
    } catch (reason) {
      this.#env.log.warn({ reason: asError(reason).message }, "the last records are processed again");
    }
  }

  // ---- Tasks ----

  async #applyChanges(): Promise<void> {
    for (let change = this.#changes.shift(); change !== undefined; change = this.#changes.shift()) {
      if (change.kind === "assigned") this.#addTasks(change.partitions);
      else if (change.kind === "revoked") {
        try {
          await this.#beginCommit();
          await this.#committing;
        } finally {
          this.#closeTasks(change.partitions);
          change.done();
        }
      } else {
        this.#closeTasks(change.partitions);
        // The open transaction has some of their results.
        if (!this.#isExact) continue;
        this.#fail(new ClientError("COMMIT_FENCED", "the group has given tasks to other instances"));
      }
    }
    // Entries that were kept as copies so far may belong to a task now.
    await this.#keepCopies();
    const slots = this.#unopened.splice(0);
    if (slots.length > 0) this.#openTasks(slots);
  }

  #slotsOf(partitions: readonly TopicPartition[]): TaskSlot[] {
    const wanted = new Set(partitions.map(topicPartitionKey));
    return this.#plan.subTopologies.flatMap((subTopology) =>
      Array.from({ length: subTopology.partitions }, (_, partition) => partition).flatMap((partition) => {
        const name = `${subTopology.number}_${partition}`;
        const isWanted = [...subTopology.topics.keys()].some((topic) =>
          wanted.has(topicPartitionKey({ topic, partition })),
        );
        if (!isWanted || this.#slots.has(name)) return [];
        const stores = subTopology.stores.map((spec) => this.#folder.entriesOf(this.#plan, spec, partition));
        return [new TaskSlot(subTopology, partition, stores)];
      }),
    );
  }

  #addTasks(partitions: readonly TopicPartition[]): void {
    for (const slot of this.#slotsOf(partitions)) {
      this.#slots.set(slot.name, slot);
      this.#unopened.push(slot);
    }
  }

  #openTasks(slots: readonly TaskSlot[]): void {
    const { signal } = this.#opening;
    const ports = {
      reader: this.#reader,
      consumer: this.#consumer,
      createTask: (slot: TaskSlot, times: ReadonlyMap<string, number>) => this.#createTask(slot, times),
      onStarted: (slot: TaskSlot) => this.#taskStarted(slot),
      onEvent: (event: StreamsEvent) => this.#tell(event),
    };
    openTasks(ports, slots, signal).catch((error: unknown) => {
      if (!signal.aborted) this.#fail(asError(error));
    });
  }

  #createTask(slot: TaskSlot, times: ReadonlyMap<string, number>): Task {
    const { onError, idleWaitMs: waitMs, closeIdleAfterMs, aheadMaxMs } = this.#settings;
    const { clock, random } = this.#env;
    return new Task(
      {
        id: { subTopology: slot.subTopology.number, partition: slot.partition },
        operators: slot.subTopology.operators,
        holdsResults: true,
        onError,
        idleWaitMs: waitMs,
        closeIdleAfterMs,
        aheadMaxMs,
        times,
      },
      {
        wallMs: () => clock.wallMs(),
        random: () => random.float(),
        tableStore: (spec, undo) => slot.state.tableStore(spec, undo),
        entryStore: (spec, undo) => slot.state.entryStore(spec, undo),
        globalStore: (spec) => this.#globals.storeOf(spec),
        writer: (to) => this.#outputs.writer(to),
        markWrites: () => this.#outputs.mark(),
        dropWrites: () => this.#outputs.drop(),
        deadLetter: (failed) => this.#deadLetters.add(failed),
        onFailed: (failure) => this.#onFailed(failure),
        isRead: (topic, partition) => this.#isRead(topic, partition),
        wake: () => this.#wake.wake(),
      },
    );
  }

  #taskStarted(slot: TaskSlot): void {
    for (const queue of slot.task!.queues) this.#intake.add(queue);
    this.#tell({ kind: "taskStarted", task: slot.name });
    this.#wake.wake();
  }

  #closeTasks(partitions: readonly TopicPartition[]): void {
    const given = new Set(partitions.map(topicPartitionKey));
    for (const slot of this.#slots.values()) {
      if (slot.partitions.some((each) => given.has(topicPartitionKey(each)))) this.#closeTask(slot);
    }
  }

  #closeTask(slot: TaskSlot): void {
    slot.isClosed = true;
    this.#slots.delete(slot.name);
    for (const partition of slot.partitions) {
      this.#intake.remove(partition);
      this.#committed.delete(topicPartitionKey(partition));
    }
    if (slot.task !== null) this.#tell({ kind: "taskEnded", task: slot.name });
  }

  // ---- Copies of entries ----

  /** Of tasks that this instance does not work on. */
  async #keepCopies(): Promise<void> {
    if (this.#orders === null) return;
    const { copies, moves } = this.#orders;
    const names = [...new Set([...copies, ...moves])].filter((name) => !this.#slots.has(name));
    await this.#copies.keep(names.sort());
    if (!moves.some((name) => !this.#slots.has(name) && this.#copies.has(name))) return;
    // A task that this instance is to get has its entries here.
    this.#orders = { ...this.#orders, copies: [...copies, ...moves], moves: [] };
    this.#consumer.rejoin("the entries of a task are here");
  }

  #entriesOf(task: string): readonly StoreReplica[] {
    const [number, partition] = task.split("_").map(Number);
    const stores = this.#plan.subTopologies[number!]?.stores ?? [];
    return stores.flatMap((spec) =>
      spec.changelog === "own" ? [this.#folder.entriesOf(this.#plan, spec, partition!)] : [],
    );
  }

  // ---- Failures ----

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#wake.wake();
  }

  #canGoOn(error: unknown): boolean {
    if (error instanceof StreamsError) return false;
    if (hasClientCode(error, "PRODUCER_FENCED")) return this.#writes instanceof TransactionalWrites;
    if (hasClientCode(error, ...passingCodes)) return true;
    return isRetriable(error);
  }

  /** Everything since the last commit is done again: all tasks begin anew with the entries of the disk. */
  async #restart(error: Error): Promise<void> {
    const delayMs = this.#backoff.nextMs();
    this.#env.log.warn(
      { application: this.#app.id, reason: error.message },
      "the last records are processed again",
    );
    this.#tell({ kind: "restarted", error });
    await this.#committing;
    this.#opening.abort();
    this.#opening = new AbortController();
    this.#outputs.clear();
    for (const slot of [...this.#slots.values()]) this.#closeTask(slot);
    const assigned = this.#consumer.assignment();
    this.#consumer.pause(assigned);
    if (hasClientCode(error, "PRODUCER_FENCED"))
      await (this.#writes as TransactionalWrites).replaceProducer();
    else await this.#writes.abort();
    this.#failure = null;
    this.#hasLostTasks = this.#changes.some(({ kind }) => kind === "lost");
    this.#uncommitted = 0;
    await this.#wake.waitAtMost(this.#env.clock, delayMs);
    await this.#consumer.seekToCommitted();
    const waiting = this.#changes.flatMap((change) => (change.kind === "assigned" ? change.partitions : []));
    const others = new Set(waiting.map(topicPartitionKey));
    this.#addTasks(assigned.filter((each) => !others.has(topicPartitionKey(each))));
  }

  #onFailed(failure: TaskFailure): void {
    const { step, reason, topic, partition, offset, error } = failure;
    this.#env.log.warn(
      { step, topic, partition, offset, reason: error.message },
      `a record has failed: ${reason}`,
    );
    this.#tell({ kind: "recordFailed", ...failure });
  }

  #tell(event: StreamsEvent): void {
    try {
      this.#settings.onEvent?.(event);
    } catch (error) {
      this.#env.log.error({ reason: asError(error).message }, "onEvent threw");
    }
  }
}
