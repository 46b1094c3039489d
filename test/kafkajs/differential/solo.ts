// test: runs a solo program with one library. After each step it waits until the consumer is idle, and then
// records everything that the step caused.
import { isDeepStrictEqual } from "node:util";
import type {
  Admin,
  Consumer,
  ConsumerCommitOffsetsEvent,
  EachBatchPayload,
  Kafka,
  Message,
  Producer,
  TopicPartitionOffset,
  Transaction,
} from "kafkajs";
import { until } from "../../support/until.ts";
import { comparable, type Observation, type Outcome } from "./outcome.ts";
import type { Failure, MessageSpec, RunSpec, Send, SoloProgram, SoloStep } from "./program.ts";
import {
  type Delivery,
  isKafkajs,
  type Library,
  original,
  partitionerOf,
  runConfigOf,
  Stage,
} from "./stage.ts";

/** A message is recognized by its timestamp, which even a tombstone has. */
const timestampOf = (id: string): string => String(Math.floor(performance.timeOrigin) + Number(id.slice(1)));

const writes = ["send", "sendInTransaction", "commit", "abort"];

export interface SoloOptions {
  readonly bootstrap: string;
  /** The outcome of another run. This one waits for the same observations, and ends if it makes others. */
  readonly expected?: Outcome;
  readonly patienceMs: number;
}

export async function runSolo(
  program: SoloProgram,
  library: Library,
  options: SoloOptions,
): Promise<Outcome> {
  await using stage = new Stage(options.bootstrap);
  for (const [name, { partitions }] of Object.entries(program.topics))
    await stage.createTopic(name, partitions);
  const run = new SoloRun(program, library, stage);
  await run.connect();
  const outcome: Outcome = [];
  for (const [index, step] of program.steps.entries()) {
    const expected = options.expected?.[index];
    outcome.push(await run.observe(step, expected, options.patienceMs));
    if (expected !== undefined && !isDeepStrictEqual(outcome[index], expected)) break;
  }
  return outcome;
}

class SoloRun {
  readonly #program: SoloProgram;
  readonly #library: Library;
  readonly #stage: Stage;
  readonly #kafka: Kafka;
  readonly #producer: Producer;
  readonly #transactional: Producer;
  readonly #admin: Admin;
  /** Always kafkajs, which returns the stored offsets as they are. */
  readonly #observer: Admin;
  readonly #isSingle: boolean;
  readonly #messages = new Map<string, { spec: MessageSpec; deliveries: number }>();
  #consumer!: Consumer;
  #transaction: Transaction | undefined;
  #resumes: (() => void)[] = [];
  #logs: Observation = {};
  #isRunning = false;
  /** One partition's commit may carry the offset of another, so only the stored offsets are predictable. */
  #commitsRace = false;
  /** Events since the last entry in a log. */
  #idle = { fetches: 0, heartbeats: 0 };
  #openHandlers = 0;
  /** A paused partition may have messages that the replacement has fetched already. */
  #holdsMessages = false;
  /** By log: offsets that the program has committed itself. kafkajs commits them once more. */
  readonly #committedByHand = new Map<string, string>();
  /** The latest batch. After a seek from its handler, the replacement commits only that seek. */
  #batch = { log: "", hasSought: false };
  /** The replacement does not crash once `stop` has been called, so handlers do not fail then. */
  #isStopping = false;

  constructor(program: SoloProgram, library: Library, stage: Stage) {
    this.#program = program;
    this.#library = library;
    this.#stage = stage;
    this.#isSingle = Object.values(program.topics).reduce((sum, { partitions }) => sum + partitions, 0) === 1;
    this.#kafka = stage.kafka(library);
    const createPartitioner = partitionerOf(library, program.partitioner);
    const transactionalId = `${stage.prefix}transactions`;
    this.#producer = stage.own(this.#kafka.producer({ createPartitioner, idempotent: program.idempotent }));
    this.#transactional = stage.own(this.#kafka.producer({ createPartitioner, transactionalId }));
    this.#admin = stage.own(this.#kafka.admin());
    this.#observer = stage.own(stage.kafka(original).admin());
  }

  async connect(): Promise<void> {
    this.#producer.on("producer.connect", ({ type, payload }) => this.#note("calls", type, payload));
    const clients = [this.#producer, this.#transactional, this.#admin, this.#observer];
    await Promise.all(clients.map((client) => client.connect()));
    await this.#newConsumer();
  }

  async observe(step: SoloStep, expected: Observation | undefined, patienceMs: number): Promise<Observation> {
    const log = writes.includes(step.do) || step.do === "begin" ? "calls" : "consumer";
    let hasReturned = false;
    void this.#perform(step)
      .then(
        (result) => this.#note(log, `${step.do} returned`, result),
        (error) => {
          // Two runs whose sends are all refused would agree, and show nothing.
          this.#note(step.do === "send" && step.acks !== 1 ? "broken rules" : log, `${step.do} threw`, error);
        },
      )
      .then(() => (hasReturned = true));
    let seen: Observation = {};
    const isComplete = async (): Promise<boolean> => {
      if (!hasReturned || !this.#isIdle()) return false;
      seen = { committed: await this.#committed(), paused: [this.#plain(this.#consumer.paused())] };
      if (!this.#isIdle()) return false;
      if (expected === undefined || isDeepStrictEqual({ ...this.#logs, ...seen }, expected)) return true;
      return Object.entries(this.#logs).some(
        ([name, entries]) => !isDeepStrictEqual(entries, expected[name]?.slice(0, entries.length)),
      );
    };
    await until("the step is complete", isComplete, { timeoutMs: patienceMs }).catch((error) => {
      if (expected === undefined) throw error;
      if (!hasReturned || !this.#isIdle()) this.#note("problems", "the step did not end");
    });
    const observation = { ...this.#logs, ...seen };
    this.#logs = {};
    return observation;
  }

  /** Three fetches leave time for an offset reset. A consumer that is wholly paused need not fetch. */
  #isIdle(): boolean {
    if (!this.#isRunning) return true;
    if (this.#openHandlers > 0) return false;
    if (this.#idle.fetches >= 3) return true;
    const paused = this.#consumer.paused().flatMap(({ partitions }) => partitions).length;
    const all = Object.values(this.#program.topics).reduce((sum, { partitions }) => sum + partitions, 0);
    return paused === all && this.#idle.heartbeats >= 3;
  }

  async #committed(): Promise<unknown[]> {
    const { groupId, prefix } = this.#stage;
    const topics = Object.keys(this.#program.topics).map((name) => prefix + name);
    return (await this.#observer.fetchOffsets({ groupId, topics }))
      .flatMap(({ topic, partitions }) => partitions.map((entry) => ({ topic, ...entry })))
      .sort(byPartition)
      .map((entry) => this.#plain(entry));
  }

  #plain(value: unknown): unknown {
    return comparable(value, this.#library, this.#stage.prefix);
  }

  #note(log: string, what: string, details?: unknown): void {
    this.#idle = { fetches: 0, heartbeats: 0 };
    (this.#logs[log] ??= []).push(details === undefined ? what : [what, this.#plain(details)]);
  }

  /** With one partition, the order of messages and the consumer's events is predictable too. */
  #logOf({ topic, partition }: { topic: string; partition: number }): string {
    return this.#isSingle ? "consumer" : `${this.#plain(topic)}/${partition}`;
  }

  async #newConsumer(): Promise<void> {
    const { topics, retries, readUncommitted, restartOnFailure: answer } = this.#program;
    const restartOnFailure = async (error: Error): Promise<boolean> => {
      this.#note("consumer", "restartOnFailure", error);
      if (answer === "rejects") throw new Error("no answer");
      return answer === "yes";
    };
    const consumer = this.#kafka.consumer({
      groupId: this.#stage.groupId,
      readUncommitted,
      sessionTimeout: 120_000,
      heartbeatInterval: 60,
      maxWaitTimeInMs: 40,
      retry: { retries, initialRetryTime: 5, maxRetryTime: 20, ...(answer && { restartOnFailure }) },
    });
    this.#consumer = this.#stage.own(consumer);
    const { events } = consumer;
    const lifecycle = ["CONNECT", "GROUP_JOIN", "REBALANCING", "STOP", "DISCONNECT", "CRASH"] as const;
    for (const name of lifecycle)
      consumer.on(events[name], ({ type, payload }) => this.#note("consumer", type, payload));
    for (const name of [events.START_BATCH_PROCESS, events.END_BATCH_PROCESS])
      consumer.on(name, ({ type, payload }) => this.#note(this.#logOf(payload), type, payload));
    consumer.on(events.COMMIT_OFFSETS, (event) => this.#commitsRace || this.#noteCommit(event));
    consumer.on(events.START_BATCH_PROCESS, ({ payload }) => {
      this.#batch = { log: this.#logOf(payload), hasSought: false };
    });
    consumer.on(events.CRASH, ({ payload }) => (this.#isRunning = payload.restart));
    consumer.on(events.FETCH_START, () => this.#idle.fetches++);
    consumer.on(events.HEARTBEAT, () => this.#idle.heartbeats++);
    await consumer.connect();
    for (const [name, { fromBeginning }] of Object.entries(topics))
      await consumer.subscribe({ topics: [this.#stage.prefix + name], fromBeginning });
  }

  #noteCommit({ type, payload: { topics, groupGenerationId, ...rest } }: ConsumerCommitOffsetsEvent): void {
    for (const { topic, partitions } of topics) {
      for (const entry of partitions) {
        const log = this.#logOf({ topic, partition: Number(entry.partition) });
        const offset = String(entry.offset);
        // Only automatic commits have a string as the partition, and only `commitOffsets` has metadata.
        if (typeof entry.partition === "string") {
          if (log !== this.#batch.log || this.#batch.hasSought) continue;
          if (this.#committedByHand.get(log) === offset) continue;
        }
        if ("metadata" in entry) this.#committedByHand.set(log, offset);
        else this.#committedByHand.delete(log);
        this.#note(log, type, { ...rest, groupGenerationId: typeof groupGenerationId, topic, entry });
      }
    }
  }

  async #perform(step: SoloStep): Promise<unknown> {
    const consumer = this.#consumer;
    const { prefix, groupId } = this.#stage;
    const inFull = <T extends { topic: string }>(place: T): T => ({ ...place, topic: prefix + place.topic });
    if (writes.includes(step.do)) await this.#releaseHeldMessages();
    if (step.do === "seek" || writes.includes(step.do)) this.#holdsMessages = consumer.paused().length > 0;
    switch (step.do) {
      case "send":
        return this.#send(this.#producer, step);
      case "begin":
        this.#transaction = await this.#transactional.transaction();
        return this.#transaction.isActive();
      case "sendInTransaction":
        return this.#send(this.#transaction!, step);
      case "commit":
      case "abort":
        if (step.sendOffsets !== undefined) {
          const { topic, ...place } = inFull(step.sendOffsets);
          await this.#transaction!.sendOffsets({
            consumerGroupId: groupId,
            topics: [{ topic, partitions: [place] }],
          });
        }
        await this.#transaction![step.do]();
        await until("the transaction's markers are written", async () => {
          const [found] = await this.#stage.admin.describeTransactions([`${prefix}transactions`]);
          return !/^(Prepare|Ongoing)/.test(found!.state);
        });
        return this.#transaction!.isActive();
      case "run":
        return this.#run(step);
      case "pause":
      case "resume":
        return consumer[step.do]([inFull(step)]);
      case "resumeFromHandler":
        return this.#resumes.splice(0).map((resume) => resume());
      case "seek":
        return consumer.seek({ ...inFull(step), offset: await this.#seekTarget(inFull(step)) });
      case "commitOffsets":
        return consumer.commitOffsets([inFull(step)]);
      case "inspect":
        return {
          group: this.#isRunning ? await consumer.describeGroup() : null,
          ends: (await this.#admin.fetchTopicOffsets(`${prefix}a`)).sort(byPartition),
          offsets: (await this.#admin.fetchOffsets({ groupId, topics: [`${prefix}a`] })).flatMap(
            ({ partitions }) => partitions.sort(byPartition),
          ),
        };
      default:
        await (step.do === "stop" ? consumer.stop() : consumer.disconnect());
        this.#isRunning = false;
        return step.do === "replace" ? this.#newConsumer() : undefined;
    }
  }

  /** On resume, the replacement delivers what it had fetched and what was written since as two batches. */
  async #releaseHeldMessages(): Promise<void> {
    while (this.#holdsMessages && this.#consumer.paused().length > 0) {
      this.#holdsMessages = false;
      this.#note("calls", "resumes all partitions");
      this.#consumer.resume(this.#consumer.paused().map(({ topic }) => ({ topic })));
      await until("the consumer is idle", () => this.#isIdle());
    }
  }

  async #send(sender: Producer | Transaction, { messages, codec, acks }: Send): Promise<unknown> {
    const topicMessages = [...Map.groupBy(messages, ({ topic }) => topic)].map(([name, specs]) => ({
      topic: this.#stage.prefix + name,
      messages: specs.map((spec): Message => {
        const { id, topic: _topic, key, isTombstone, isBinary, trap: _trap, ...rest } = spec;
        const encode = (text: string) => (isBinary ? Buffer.from(text) : text);
        this.#messages.set(timestampOf(id), { spec, deliveries: 0 });
        return {
          ...rest,
          ...(key !== undefined && { key: key === null ? null : encode(key) }),
          value: isTombstone ? null : encode(id),
          timestamp: timestampOf(id),
        };
      }),
    }));
    const options = {
      ...(acks && { acks }),
      ...(codec && { compression: this.#library.CompressionTypes[codec] }),
    };
    const results = await (topicMessages.length === 1
      ? sender.send({ ...options, ...topicMessages[0]! })
      : sender.sendBatch({ ...options, topicMessages }));
    // The broker chooses their order.
    return results.sort(byPartition);
  }

  #offsetsAt(topic: string, at: "earliest" | "latest") {
    const isolation = this.#program.readUncommitted ? "readUncommitted" : "readCommitted";
    return this.#stage.admin.listOffsets({ topic, at, isolation });
  }

  /**
   * kafkajs takes -1 and -2 for whichever end `fromBeginning` names, and commits one of them when an offset
   * is out of range. The replacement goes to the right offset and commits that, so kafkajs is given it.
   */
  async #seekTarget({ topic, partition, offset }: TopicPartitionOffset): Promise<string> {
    if (!isKafkajs(this.#library) || !["-2", "-1", "1000"].includes(offset)) return offset;
    const { fromBeginning } = this.#program.topics[this.#plain(topic) as string]!;
    const isEarliest = offset === "-2" || (offset === "1000" && fromBeginning);
    const found = await this.#offsetsAt(topic, isEarliest ? "earliest" : "latest");
    return String(found.find((one) => one.partition === partition)!.offset);
  }

  /**
   * The replacement commits where it starts to read from the end. kafkajs does not, and skips messages if it
   * restarts before its first commit. This does it for kafkajs.
   */
  async #commitStarts(): Promise<void> {
    const { admin, groupId, prefix } = this.#stage;
    const stored = await admin.listGroupOffsets(groupId);
    for (const [name, { fromBeginning }] of Object.entries(this.#program.topics)) {
      if (fromBeginning) continue;
      const topic = prefix + name;
      const starts = (await this.#offsetsAt(topic, "latest"))
        .filter(({ partition }) => !stored.some((one) => one.topic === topic && one.partition === partition))
        .map(({ partition, offset }) => ({ topic, partition, offset }));
      if (starts.length > 0) await admin.alterGroupOffsets(groupId, starts);
    }
  }

  async #run({ do: _do, ...spec }: RunSpec & { do: "run" }): Promise<void> {
    if (isKafkajs(this.#library) && spec.autoCommit !== false) await this.#commitStarts();
    const leavesOffsets = this.#program.steps.some(
      (step) => step.do === "begin" || step.do === "commitOffsets",
    );
    this.#commitsRace = !this.#isSingle && (leavesOffsets || "partitionsConsumedConcurrently" in spec);
    this.#isRunning = true;
    const watchBatch = (moment: "start" | "end", payload: EachBatchPayload): void => {
      const { batch } = payload;
      const uncommitted = payload
        .uncommittedOffsets()
        .topics.filter(({ topic }) => topic === batch.topic)
        .flatMap(({ partitions }) => partitions.filter(({ partition }) => +partition === batch.partition))
        .filter(({ offset }) => offset !== this.#committedByHand.get(this.#logOf(batch)));
      this.#note(this.#logOf(batch), `eachBatch ${moment}`, {
        offsets: [batch.firstOffset(), batch.lastOffset(), batch.highWatermark],
        lags: [batch.offsetLag(), batch.offsetLagLow()],
        flags: { isEmpty: batch.isEmpty(), isRunning: payload.isRunning(), isStale: payload.isStale() },
        ...(!this.#commitsRace && !payload.isStale() && { uncommitted }),
      });
    };
    const handle = (delivery: Delivery): Promise<void> => {
      this.#openHandlers++;
      return this.#handle(delivery).finally(() => this.#openHandlers--);
    };
    return this.#consumer.run(runConfigOf(spec, handle, watchBatch));
  }

  async #handle({ topic, partition, message, pause, heartbeat }: Delivery): Promise<void> {
    this.#note(this.#logOf({ topic, partition }), "message", message);
    const known = this.#messages.get(message.timestamp);
    const trap = known?.spec.trap;
    if (trap === undefined || this.#isStopping || known!.deliveries++ >= ("times" in trap ? trap.times : 1))
      return;
    const place = (by: number) => ({ topic, partition, offset: String(Math.max(0, +message.offset + by)) });
    if (trap.do === "throw") throw this.#errorOf(trap.error);
    if (trap.do === "seek") {
      this.#batch.hasSought = true;
      this.#consumer.seek(place(trap.by));
    }
    if (trap.do === "pause") {
      this.#holdsMessages = true;
      this.#resumes.push(pause());
    }
    if (trap.do === "commit") await this.#consumer.commitOffsets([place(1)]);
    if (trap.do === "heartbeat") await heartbeat();
    if (trap.do === "stop") {
      this.#isStopping = true;
      // `stop` waits for the handler, so the handler cannot wait for it.
      void this.#consumer.stop().then(() => (this.#isRunning = this.#isStopping = false));
    }
  }

  #errorOf(failure: Failure): Error {
    if (failure === "TypeError") return new TypeError("a bug");
    if (failure === "KafkaJSNonRetriableError") return new this.#library.KafkaJSNonRetriableError("give up");
    return Object.assign(new Error("it failed"), failure === "Error" ? {} : { retriable: false });
  }
}

type Sortable = { topic?: string; topicName?: string; partition: number };

function byPartition(a: Sortable, b: Sortable): number {
  const topicOf = (entry: Sortable): string => entry.topic ?? entry.topicName ?? "";
  return topicOf(a).localeCompare(topicOf(b)) || a.partition - b.partition;
}
