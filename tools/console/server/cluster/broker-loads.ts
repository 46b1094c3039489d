// The load of each broker, from its /metrics. Only sums over all topics are kept, because these
// listeners know no ACLs and their labels name every topic.
import { HttpAccessError } from "../../../../base/real/http-client.ts";
import {
  activityOf,
  type MetricsReading,
  type NodeActivity,
  readMetrics,
} from "../../../operations/status/node-metrics.ts";
import type { ConsoleContext } from "../context.ts";
import { type Problem, ProblemError } from "../problem.ts";
import { Source } from "../source.ts";
import { HttpListeners } from "./http-listeners.ts";
import { type Peek, peek, sourcesFor } from "./peek.ts";

export interface Loads {
  /** By node id. A listener that has never answered is missing. */
  readonly byId: ReadonlyMap<number, Peek<NodeActivity>>;
  /** True until the first request to each listener has ended. */
  readonly isPending: boolean;
  /** Why a listener has never answered. */
  readonly problem: Problem | null;
}

export const sampleMs = 1_500;
/** A rate over a longer time would be an average of a gap in the samples. */
export const rateSpanMaxMs = 10_000;
const guessMs = 300_000;
/** Metrics do not name their node, but a timeline does. This request for one returns no events. */
const identityPath = "/timeline?from=999999999999999";

export class BrokerLoads {
  readonly #listeners: HttpListeners;
  readonly #sources = new Map<string, Source<NodeActivity & { readonly id: number }>>();
  readonly #areGuessed: boolean;
  /** The sources that have never answered, and when each was last tried. */
  readonly #triedMs = new WeakMap<object, number>();

  constructor(context: ConsoleContext) {
    this.#areGuessed = context.options.http === null;
    this.#listeners = context.shared(HttpListeners);
  }

  /**
   * With `isIdle`, no page is waiting. Slow listeners are then awaited, and guessed ports that have never
   * responded are rarely tried.
   */
  async read({ isIdle = false } = {}): Promise<Loads> {
    const addresses = await this.#listeners.addresses();
    const sources = sourcesFor(this.#sources, addresses, (address) => this.#sourceAt(address));
    const nowMs = performance.now();
    const isDue = (source: object): boolean => nowMs - (this.#triedMs.get(source) ?? -guessMs) >= guessMs;
    const polled = isIdle && this.#areGuessed ? sources.filter(isDue) : sources;
    if (isIdle) await Promise.allSettled(polled.map((source) => source.readFresh()));
    const peeks = await Promise.all(polled.map(peek));
    for (const [at, { data, problem }] of peeks.entries())
      if (data === undefined && problem !== null) this.#triedMs.set(polled[at]!, nowMs);
      else this.#triedMs.delete(polled[at]!);
    return {
      byId: new Map(peeks.flatMap((one) => (one.data === undefined ? [] : [[one.data.id, one]]))),
      isPending: peeks.some(({ data, problem }) => data === undefined && problem === null),
      problem: peeks.find(({ data, problem }) => data === undefined && problem !== null)?.problem ?? null,
    };
  }

  #sourceAt(address: string): Source<NodeActivity & { readonly id: number }> {
    let before: MetricsReading | null = null;
    return new Source(async () => {
      try {
        const { node: id } = JSON.parse(await this.#listeners.text(address, identityPath));
        if (!Number.isSafeInteger(id)) throw new Error("it is no Ottla node");
        const now = readMetrics(await this.#listeners.text(address, "/metrics"), performance.now());
        const activity = activityOf(before && now.atMs - before.atMs <= rateSpanMaxMs ? before : null, now);
        before = now;
        return { ...activity, id };
      } catch (error) {
        before = null;
        if (error instanceof HttpAccessError) throw error;
        throw new ProblemError("unavailable", `${address} does not answer with metrics.`);
      }
    }, sampleMs);
  }
}
