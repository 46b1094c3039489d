// shell: polls the metadata of a running application's topics for new partitions, new pattern matches and
// deletions.

import { sleep } from "../../../base/with-timeout.ts";
import { asError, hasBrokerCode, hasClientCode, isRetriable } from "../../../client/core.ts";
import { StreamsError } from "../../errors.ts";
import { inputTopicsOf, matchPatterns, outsideTopics, type Plan, planFor } from "../../plan/plan.ts";
import type { PreparedTopics, TopicDeps } from "./cluster-topics.ts";
import { lineageFrom, movedError } from "./moved-topics.ts";
import { lostTopicError, partitionCountsOf, partitionsError } from "./topic-checks.ts";
import { checkVisible, isDeleted, listTopics } from "./topic-owners.ts";

const pollMaxMs = 5_000;
const recheckMaxMs = 500;
/** A broker's metadata can be stale, so a deletion counts only after this many polls in a row. */
const missesUntilDeleted = 3;

/** An internal topic that seemed deleted is denied. `cause` is the denial. */
class HiddenTopicError extends Error {}

interface WatcherDeps extends TopicDeps {
  /** A broker has responded to a poll. */
  onResponse(): void;
  isOtherVersionActive(): boolean;
}

type Shapes = ReadonlyMap<string, { readonly topicId: string; readonly partitions: number }>;

/**
 * Resolves when the plan is out of date or `signal` is aborted. Rejects with a StreamsError if the
 * application cannot continue: an internal topic was deleted, or keys would be separated from their state.
 */
export async function watchTopics(
  deps: WatcherDeps,
  prepared: PreparedTopics,
  signal: AbortSignal,
): Promise<void> {
  const { env, settings } = deps;
  const watcher = new TopicWatcher(deps, prepared);
  while (!signal.aborted) {
    const delayMs = Math.min(settings.metadataMaxAgeMs, watcher.hasMissingTopics ? recheckMaxMs : pollMaxMs);
    await sleep(env.clock, delayMs, signal);
    try {
      if (!signal.aborted && (await watcher.isOutOfDate())) return;
    } catch (error) {
      const isFatal = error instanceof StreamsError || error instanceof HiddenTopicError;
      if (isFatal && !signal.aborted) throw error instanceof HiddenTopicError ? error.cause : error;
      // A refusal also shows that a broker is reachable.
      if (!isRetriable(error)) deps.onResponse();
      env.log.debug({ reason: asError(error).message }, "topic metadata is not available");
    }
  }
}

class TopicWatcher {
  readonly #deps: WatcherDeps;
  readonly #plan: Plan;
  /** The topics that the plan depends on, as they were last confirmed. */
  readonly #known: Map<string, { readonly topicId: string; readonly partitions: number }>;
  /** The number of polls in a row that did not find a known topic with its id. */
  readonly #misses = new Map<string, number>();
  /** Topics that the program names and that no longer exist. */
  readonly #absent = new Set<string>();

  constructor(deps: WatcherDeps, { plan, topics }: PreparedTopics) {
    this.#deps = deps;
    this.#plan = plan;
    const read = inputTopicsOf(plan).keys();
    const names = [...read, ...plan.internalTopics.map(({ name }) => name), ...outsideTopics(deps.app).read];
    this.#known = new Map(names.map((name) => [name, topics.get(name)!]));
  }

  get hasMissingTopics(): boolean {
    return this.#misses.size > 0;
  }

  async isOutOfDate(): Promise<boolean> {
    const { app, settings } = this.#deps;
    const found = await this.#fetch();
    this.#deps.onResponse();
    for (const name of [...this.#known.keys()]) await this.#update(name, found);
    // No plan can be made without them. The tasks of other topics continue meanwhile.
    if (this.#absent.size > 0) return false;
    const matches = matchPatterns(app, [...found.keys()], settings.onError);
    for (const name of [...matches.values()].flat()) {
      if (!this.#known.has(name) && found.get(name)!.partitions > 0) this.#known.set(name, found.get(name)!);
    }
    const next = planFor(app, partitionCountsOf(this.#known), settings.onError);
    for (const topic of next.internalTopics) {
      const { partitions } = this.#known.get(topic.name)!;
      const { layout } = this.#plan.internalTopics.find(({ name }) => name === topic.name)!;
      const error = partitionsError(app.id, topic, { partitions, keyPartitions: layout?.partitions });
      if (error !== null) throw error;
    }
    return JSON.stringify(inputsOf(next)) !== JSON.stringify(inputsOf(this.#plan));
  }

  /** Lists all topics of the cluster only when it has to. */
  async #fetch(): Promise<Shapes> {
    const { admin, app } = this.#deps;
    if (app.graph.topology.operators.some(({ source }) => source?.pattern)) return await listTopics(admin);
    try {
      const described = await admin.describeTopics([...this.#known.keys()]);
      return new Map(
        described.map(({ name, topicId, partitions }) => [name, { topicId, partitions: partitions.length }]),
      );
    } catch (error) {
      if (!hasClientCode(error, "UNKNOWN_TOPIC")) throw error;
      return await listTopics(admin);
    }
  }

  async #update(name: string, found: Shapes): Promise<void> {
    const { env, admin, app } = this.#deps;
    const known = this.#known.get(name)!;
    const now = found.get(name);
    if (now?.topicId === known.topicId) {
      this.#misses.delete(name);
      this.#absent.delete(name);
      // A topic never shrinks, so a lower count is stale.
      if (now.partitions > known.partitions) this.#known.set(name, now);
      return;
    }
    if (now === undefined && this.#absent.has(name)) return;
    const misses = (this.#misses.get(name) ?? 0) + 1;
    this.#misses.set(name, misses);
    if (misses < missesUntilDeleted || (now === undefined && !(await isDeleted(admin, name)))) return;
    this.#misses.delete(name);
    this.#absent.delete(name);
    const internal = this.#plan.internalTopics.find((topic) => topic.name === name);
    if (internal !== undefined) {
      if (now !== undefined && (await lineageFrom(admin, name, known.topicId))) throw movedError(app.id);
      await checkVisible(admin, [name]).catch((cause: unknown) => {
        throw hasBrokerCode(cause, "TOPIC_AUTHORIZATION_FAILED")
          ? new HiddenTopicError(name, { cause })
          : cause;
      });
      if (!this.#deps.isOtherVersionActive()) throw lostTopicError(app.id, internal);
      // Resetting the application would destroy the state of the version that is doing the work.
      const text = `the internal topic ${name} was deleted while another version has all tasks`;
      throw new StreamsError(
        "STATE_UNUSABLE",
        `${text}; this version cannot run without it, so replace this instance`,
      );
    }
    if (now !== undefined) this.#known.set(name, now);
    else if (!outsideTopics(app).read.includes(name)) this.#known.delete(name);
    else {
      this.#absent.add(name);
      const text = "a source topic was deleted; tasks that read it may wait until it is created again";
      env.log.warn({ application: app.id, topic: name }, text);
    }
  }
}

function inputsOf(plan: Plan): [string, number][] {
  return [...partitionCountsOf(inputTopicsOf(plan))];
}
