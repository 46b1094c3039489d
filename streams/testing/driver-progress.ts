// core: the progress of the test driver's tasks. It reads from their queues what a cluster derives from
// committed offsets: see runtime/watermarks.ts.
import type { IdleSettings, LinkProgress } from "../task/input-choice.ts";
import type { InputQueue } from "../task/input-queue.ts";
import type { Task } from "../task/task.ts";
import { allUpstream, Flow, isCaching, sourcesOf } from "../topology/flow.ts";
import type { Operator, SourceSpec } from "../topology/operator.ts";
import type { Topology } from "../topology/topology.ts";

export class DriverProgress {
  readonly flow: Flow;
  readonly #idleWaitMs: number;

  constructor(topology: Topology, settings: IdleSettings & { readonly cachesUpdates: boolean }) {
    const { idleWaitMs, closeIdleAfterMs, cachesUpdates } = settings;
    this.#idleWaitMs = idleWaitMs;
    const { operators } = topology;
    const subTopologies = topology.subTopologies();
    // Tasks work off their backlogs in the order of their numbers.
    const isReadEarlier = (operator: Operator): boolean =>
      subTopologies
        .slice(
          0,
          subTopologies.findIndex((each) => each.operators.includes(operator)),
        )
        .some(({ sources }) => sources.some(({ topics }) => topics.includes(operator.sink?.name ?? "")));
    // A commit waits for the async calls of all branches.
    const calling = sourcesOf(operators.filter(({ kind }) => kind.endsWith("Async")));
    this.flow = new Flow(operators, {
      // Otherwise a record is in its repartition topic before the next one is processed.
      canLag: (each) =>
        idleWaitMs > 0 ||
        isReadEarlier(each) ||
        (each.source !== null && (each.source.isInternal || calling.includes(each.source))) ||
        (cachesUpdates && isCaching(each)),
      isPartitioned: () => false,
      followsClock: closeIdleAfterMs !== null,
    });
  }

  /** See `InputDeps.progressOfLink`. What a task writes is in the link's queue at once. */
  progressOfLink(tasks: readonly Task[], { head }: InputQueue, link: InputQueue): LinkProgress {
    const links = this.flow.before([link.source]);
    const feeding = [...allUpstream([...links].flatMap((each) => this.flow.sinksOf(each)))];
    const sources = sourcesOf(feeding);
    const isAhead = (queue: InputQueue): boolean =>
      this.flow.sinksOf(queue.source).length === 0 && (queue.head?.timestamp ?? -1) > head!.timestamp;
    const isBehind = (queue: InputQueue): boolean =>
      queue.size > 0 && sources.includes(queue.source) && !isAhead(queue);
    const isPending = (task: Task): boolean =>
      task.queues.some(isBehind) || feeding.some((operator) => task.hasPending(operator));
    if (tasks.some(isPending)) return "pending";
    return link.size > 0 && this.flow.collapsing.has(link.source) ? "written" : "received";
  }

  /** Call it when the tasks have nothing left to do. Returns true if that may have changed. */
  advance(tasks: readonly Task[], nowMs: number): boolean {
    // On a cluster, watermarks come from commits.
    if (this.flow.capped.size === 0 || !tasks.every(({ isFlushed }) => isFlushed)) return false;
    const stateOf = (): string =>
      tasks.map(({ holds, queues }) => [holds.wanted, queues.map((each) => each.watermark)]).join();
    const before = stateOf();
    const waitingIn = (some: readonly Task[]): number =>
      Math.max(-1, ...some.map((each) => each.heldBackTime));
    const waiting = waitingIn(tasks);
    for (const task of tasks) {
      const readers = tasks.filter(({ operators }) =>
        this.flow.waitsFor(sourcesOf(operators), task.operators),
      );
      task.holds.wanted = waitingIn(readers);
      for (const queue of task.queues) {
        if (!this.flow.capped.has(queue.source)) continue;
        const progress = this.#progressOf(tasks, queue.source, nowMs);
        queue.watermark = Math.max(queue.watermark, Math.min(waiting, progress));
      }
    }
    return stateOf() !== before;
  }

  #progressOf(tasks: readonly Task[], source: SourceSpec, nowMs: number): number {
    const queues = tasks.flatMap((task) => task.queues).filter((each) => each.source === source);
    if (queues.some(({ size }) => size > 0)) return -1;
    const sinks = this.flow.sinksOf(source);
    const isAwaited = ({ emptySinceMs }: InputQueue): boolean =>
      nowMs - (emptySinceMs ?? nowMs) < this.#idleWaitMs;
    if (sinks.length === 0) return Math.min(...queues.filter(isAwaited).map(({ time }) => time));
    return Math.min(
      ...sinks.flatMap((sink) => [
        tasks.find(({ operators }) => operators.includes(sink))!.holds.oldestBefore(sink),
        ...sourcesOf([sink]).map((input) => this.#progressOf(tasks, input, nowMs)),
      ]),
    );
  }
}
