// shell: polls the cluster for the progress of other tasks, while a task of this instance waits for them or
// may be keeping them waiting. See watermarks.ts.
import type { ClientEnv } from "../../base/ports/env.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError, topicPartitionKey } from "../../client/core.ts";
import { type AdminClient, WakeSignal } from "../../client/shells.ts";
import type { Plan, PlannedSubTopology } from "../plan/plan.ts";
import { inputTopicsOf } from "../plan/plan.ts";
import { type IdleSettings, type LinkProgress, silenceMsOf } from "../task/input-choice.ts";
import type { InputQueue } from "../task/input-queue.ts";
import type { Task } from "../task/task.ts";
import { Flow } from "../topology/flow.ts";
import { type TableWait, TableWaits } from "./table-waits.ts";
import { unlessDeleted } from "./topics/topic-owners.ts";
import { type PartitionEnd, Positions, Watermarks } from "./watermarks.ts";

const pollIntervalMs = 250;
/** While records wait for a table, polls begin at this interval and slow down. */
const tablePollMs = 20;
/** If nothing waits here, polls only find out whether other tasks wait for pending results. */
const holdingPollMs = 1_000;
/** If the ends of all topics cannot be listed within this time, each topic is tried alone. */
const listTogetherMs = 1_000;
const warningIntervalMs = 30_000;
/**
 * Producers' clocks differ, so a table's later timestamp does not prove that its earlier updates have passed.
 * A lookup that is younger than this waits for the offsets instead.
 */
const liveMs = 10_000;

interface WatermarkPollerDeps {
  readonly env: ClientEnv;
  readonly admin: AdminClient;
  readonly plan: Plan;
  readonly settings: IdleSettings;
  /** The running tasks of a sub-topology. */
  tasksOf(subTopology: number): readonly Task[];
  /** The offset after the records that the queue has received; -1 if it is not known. */
  positionOf(queue: InputQueue): number;
  wake(): void;
}

interface Arrival {
  readonly atMs: number;
  readonly highest: number;
}

/** A sub-topology whose stream time is capped. */
interface Capped {
  readonly number: number;
  readonly watermarks: Watermarks;
  /** Its highest timestamp at recent polls, oldest first. */
  readonly arrivals: Arrival[];
}

export class WatermarkPoller {
  readonly flow: Flow;
  readonly #deps: WatermarkPollerDeps;
  readonly #capped: readonly Capped[];
  readonly #tableWaits: TableWaits;
  /** By partition: the end of its records with a time, and since when that has not moved. */
  readonly #ends = new Map<string, { readonly offset: number; readonly sinceMs: number }>();
  readonly #wanted = new WakeSignal();
  readonly #stopped = new WakeSignal();
  /** The queues whose waits the last poll has advanced. Any other that waits needs a poll now. */
  #polled: readonly InputQueue[] = [];
  #isStopped = false;
  #holdingPollAtMs = 0;
  /** When the ends were last requested. The response may be handled much later, after a pause. */
  #listedAtMs = 0;
  /** The backlogs that were being waited for at the last check, each with its committed offset. */
  #backlogs = new Set<string>();
  /** The times that were being waited for then. */
  #goals = new Map<Watermarks, number>();
  #checkAtMs = 0;

  constructor(deps: WatermarkPollerDeps) {
    const { plan, settings } = deps;
    const { subTopologies } = plan;
    this.#deps = deps;
    this.flow = new Flow(
      subTopologies.flatMap(({ operators }) => operators),
      {
        canLag: () => true,
        isPartitioned: (each) =>
          subTopologies.find(({ operators }) => operators.includes(each))!.partitions > 1,
        followsClock: settings.closeIdleAfterMs !== null,
      },
    );
    this.#tableWaits = new TableWaits(plan, this.flow, deps.positionOf);
    this.#capped = subTopologies.flatMap(({ number, sources }) => {
      const capped = sources.filter((source) => this.flow.capped.has(source));
      if (capped.length === 0) return [];
      return [{ number, watermarks: new Watermarks(plan, this.flow, capped, "stream time"), arrivals: [] }];
    });
  }

  /** See `InputDeps.progressOfLink`. */
  progressOfLink(stream: InputQueue, link: InputQueue): LinkProgress {
    const progress = this.#tableWaits.progressOfLink(stream, link);
    if (progress === null || (progress === "pending" && !this.#polled.includes(stream))) this.#wanted.wake();
    return progress ?? "pending";
  }

  /** Runs until `stop`. A failed poll only delays the watermarks, so it never rejects. */
  async run(): Promise<void> {
    const { clock, log } = this.#deps.env;
    if (this.#capped.length === 0 && this.flow.awaited.size === 0) return;
    let quietUntilMs = clock.monotonicMs() + warningIntervalMs;
    while (!this.#isStopped) {
      let delayMs = pollIntervalMs;
      try {
        delayMs = await this.#poll();
        quietUntilMs = clock.monotonicMs() + warningIntervalMs;
      } catch (error) {
        if (!this.#isStopped && clock.monotonicMs() >= quietUntilMs) {
          quietUntilMs = clock.monotonicMs() + warningIntervalMs;
          const text = "the progress of upstream tasks cannot be read; windows and lookups wait until it can";
          log.warn({ application: this.#deps.plan.applicationId, reason: asError(error).message }, text);
        }
      }
      if (!this.#isStopped) await this.#stopped.waitAtMost(clock, tablePollMs);
      if (!this.#isStopped && delayMs > tablePollMs)
        await this.#wanted.waitAtMost(clock, delayMs - tablePollMs);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopped.wake();
    this.#wanted.wake();
  }

  /** Returns the delay before the next poll. */
  async #poll(): Promise<number> {
    const { env, admin, plan, settings, tasksOf, wake } = this.#deps;
    const nowMs = env.clock.monotonicMs();
    const heldBack = this.#capped.flatMap((capped) => {
      const highest = Math.max(...tasksOf(capped.number).map(({ heldBackTime }) => heldBackTime));
      return highest < 0 ? [] : [{ ...capped, highest, arrived: this.#arrivedEarlier(capped, highest) }];
    });
    const tasks = (): Task[] => plan.subTopologies.flatMap(({ number }) => tasksOf(number));
    this.#polled = this.#tableWaits.waitingIn(tasks());
    const isWaiting = heldBack.length > 0 || this.#polled.length > 0;
    const isHolding = tasks().some(({ holds }) => holds.isHoldingOthers);
    if (!isWaiting && !(isHolding && nowMs >= this.#holdingPollAtMs)) return pollIntervalMs;
    this.#holdingPollAtMs = nowMs + holdingPollMs;
    const positions = new Positions(await admin.listGroupOffsets(plan.applicationId));
    if (this.#isStopped) return 0;
    if (isHolding) this.#releaseResults(positions);
    // Only the ends must be read after a record has arrived, so those that came meanwhile are included.
    this.#polled = this.#tableWaits.waitingIn(tasks());
    const waiting = this.#tableWaits.begin(this.#polled, nowMs);
    const goals = [
      ...heldBack.map(({ watermarks, highest }) => ({ watermarks, time: highest })),
      ...waiting.map(({ queue, watermarks }) => ({ watermarks, time: queue.head!.timestamp + 1 })),
    ];
    const topics = new Set(goals.flatMap(({ watermarks }) => watermarks.topics));
    const [{ ends, failure }, hasGrown] = await Promise.all([
      this.#listEnds(topics, positions),
      this.#hasGrown(topics),
    ]);
    if (this.#isStopped) return 0;
    if (hasGrown) return pollIntervalMs;
    for (const { number, watermarks, arrived } of heldBack) {
      watermarks.advance(positions, ends, (end) =>
        this.#isIdle(end, positions, silenceMsOf(settings)) ? arrived : -1,
      );
      for (const task of tasksOf(number))
        for (const queue of task.queues)
          if (this.flow.capped.has(queue.source)) queue.watermark = watermarks.of(queue);
    }
    const finished = (end: PartitionEnd): number =>
      this.#isIdle(end, positions, settings.idleWaitMs) ? Number.POSITIVE_INFINITY : -1;
    // With idleWaitMs, a busy partition gets no mark.
    const trustedMs = settings.idleWaitMs === 0 ? env.clock.wallMs() - liveMs : Number.POSITIVE_INFINITY;
    for (const watermarks of new Set(waiting.map((wait) => wait.watermarks)))
      watermarks.advance(positions, ends, finished, trustedMs);
    wake();
    if (failure !== null) throw failure;
    if (nowMs >= this.#checkAtMs) this.#warnOfStalls(goals, waiting);
    return Math.min(pollIntervalMs, ...waiting.map(({ sinceMs }) => (nowMs - sinceMs) / 4));
  }

  #releaseResults(positions: Positions): void {
    const { plan, tasksOf } = this.#deps;
    for (const writer of plan.subTopologies) {
      const tasks = tasksOf(writer.number).filter(({ holds }) => holds.isHoldingOthers);
      if (tasks.length === 0) continue;
      const readers = plan.subTopologies.filter(({ sources }) =>
        this.flow.waitsFor(sources, writer.operators),
      );
      const wanted = Math.max(-1, ...readers.map((reader) => positions.waitingIn(reader)));
      for (const task of tasks) task.holds.wanted = wanted;
    }
  }

  /**
   * High watermarks, so that a mark lies behind open transactions. A topic that cannot be listed holds up
   * only what depends on it, and a deleted one is empty.
   */
  async #listEnds(
    topics: ReadonlySet<string>,
    positions: Positions,
  ): Promise<{ ends: PartitionEnd[]; failure: Error | null }> {
    const { env, admin, plan } = this.#deps;
    const readerOf = (topic: string): PlannedSubTopology =>
      plan.subTopologies.find((each) => each.topics.has(topic))!;
    let failure: Error | null = null;
    this.#listedAtMs = env.clock.monotonicMs();
    const listAlone = (topic: string): Promise<PartitionEnd[]> =>
      unlessDeleted(env.clock, admin, topic, admin.listOffsets({ topic, at: "latest" })).then(
        (ends): PartitionEnd[] =>
          ends ??
          Array.from({ length: readerOf(topic).topics.get(topic)!.partitions }, (_, partition) => ({
            topic,
            partition,
            offset: 0,
          })),
        (error: unknown) => {
          failure = asError(error);
          return [];
        },
      );
    const together = admin.listEnds([...topics]).catch(() => undefined);
    const ends =
      (await withTimeout(env.clock, listTogetherMs, together)) ??
      (await Promise.all([...topics].map(listAlone))).flat();
    const sinceMs = env.clock.monotonicMs();
    for (const end of ends) {
      const key = topicPartitionKey(end);
      const offset = positions.timedEndOf(readerOf(end.topic), end);
      if (this.#ends.get(key)?.offset !== offset) this.#ends.set(key, { offset, sinceMs });
    }
    return { ends, failure };
  }

  /** New partitions may hold older records, and have no task until the instances have made a new plan. */
  async #hasGrown(topics: ReadonlySet<string>): Promise<boolean> {
    const { admin, plan } = this.#deps;
    const inputs = inputTopicsOf(plan);
    const sources = [...topics].filter((topic) => !inputs.get(topic)!.source.isInternal);
    // `#listEnds` reports the failure.
    const described = sources.length === 0 ? [] : await admin.describeTopics(sources).catch(() => []);
    return described.some(({ name, partitions }) => partitions.length > inputs.get(name)!.partitions);
  }

  /** A partition with an open transaction is not silent, and its end cannot have been committed. */
  #isIdle(end: PartitionEnd, positions: Positions, forMs: number): boolean {
    if (forMs === 0) return true;
    const silentMs = this.#listedAtMs - this.#ends.get(topicPartitionKey(end))!.sinceMs;
    return silentMs >= forMs && positions.offsetOf(end) >= end.offset;
  }

  /**
   * The highest timestamp as of a short while ago. A producer's batches reach their partitions at slightly
   * different moments, so a partition that seems idle may be about to get records older than `highest`.
   */
  #arrivedEarlier({ arrivals }: Capped, highest: number): number {
    const nowMs = this.#deps.env.clock.monotonicMs();
    const ageMs = Math.max(pollIntervalMs, this.#deps.settings.idleWaitMs);
    const isOldEnough = (arrival?: Arrival): boolean =>
      arrival !== undefined && nowMs - arrival.atMs >= ageMs;
    while (isOldEnough(arrivals[1])) arrivals.shift();
    const earlier = isOldEnough(arrivals[0]) ? arrivals[0]!.highest : -1;
    if (highest > (arrivals.at(-1)?.highest ?? -1)) arrivals.push({ atMs: nowMs, highest });
    return earlier;
  }

  #warnOfStalls(
    goals: readonly { readonly watermarks: Watermarks; readonly time: number }[],
    waiting: readonly TableWait[],
  ): void {
    const { env, plan } = this.#deps;
    const idOf = (backlog: PartitionEnd): string => `${topicPartitionKey(backlog)} ${backlog.offset}`;
    const backlogs = goals.flatMap(({ watermarks, time }) => watermarks.backlogsBefore(time));
    const stalled = backlogs.find((backlog) => this.#backlogs.has(idOf(backlog)));
    const [lagging] = goals.flatMap(
      ({ watermarks }) => watermarks.sourceBefore(this.#goals.get(watermarks) ?? -1) ?? [],
    );
    this.#backlogs = new Set(backlogs.map(idOf));
    this.#goals = new Map(goals.map(({ watermarks, time }) => [watermarks, time]));
    this.#checkAtMs = env.clock.monotonicMs() + warningIntervalMs;
    const awaited = stalled ?? lagging;
    if (awaited === undefined) {
      this.#warnOfLongWait(waiting);
      return;
    }
    const { topic, partition, offset } = awaited;
    const reason =
      stalled === undefined
        ? "whose timestamps are behind the others; unless it has a backlog or an open transaction, " +
          "check its producer's clock"
        : "whose committed offset does not advance; check that its task is running, " +
          "and that no transaction is left open on it";
    const text = `windows or lookups are waiting for a partition ${reason}`;
    env.log.warn({ application: plan.applicationId, topic, partition, offset }, text);
  }

  #warnOfLongWait(waiting: readonly TableWait[]): void {
    const { env, plan } = this.#deps;
    const wait = waiting.find(({ sinceMs }) => env.clock.monotonicMs() - sinceMs >= warningIntervalMs);
    if (wait === undefined) return;
    const { topic, partition, source } = wait.queue;
    const joins = this.flow.waitingLookups(source).map(({ label }) => label);
    const text = "lookups are waiting for the tasks that compute their table to work off a backlog";
    env.log.warn({ application: plan.applicationId, topic, partition, joins }, text);
  }
}
