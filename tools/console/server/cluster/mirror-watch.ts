// The cluster's mirrors, for the overview and the topics' pages.

import { isCopy, isReadOnly, isRestore, mirrorProblem } from "../../../../proto/mirror.ts";
import type { Mirrors } from "../../../operations/mirror/mirror-calls.ts";
import { firstTexts, progressOf, summaryOf } from "../../../operations/mirror/summary.ts";
import { mirrorsAt } from "../../../operations/status/broker-requests.ts";
import type { ConsoleContext } from "../context.ts";
import { Source } from "../source.ts";
import { ClusterState } from "./cluster-state.ts";
import type { Findings } from "./service-troubles.ts";

const freshMs = 3_000;

export class MirrorWatch {
  readonly #source: Source<Mirrors | null>;

  constructor(context: ConsoleContext) {
    const { probe } = context.shared(ClusterState);
    this.#source = new Source(() => probe.onAnyBroker("mirrors", mirrorsAt), freshMs);
  }

  async overview() {
    const { data, ...reading } = await this.#source.read();
    const { sources = [], notes = [] } = data === null ? {} : summaryOf(data);
    const marked = sources.map((one) => ({
      ...one,
      isRestore: isRestore({ sourceClusterId: one.clusterId }),
    }));
    return { ...reading, data: { sources: marked, notes: firstTexts(notes) } };
  }

  /** Null if the topic is writable. `progress` is null if it has moved to the other cluster. */
  async topic(name: string) {
    const { data, ageMs } = await this.#source.read();
    const mirror = data?.topics.find((one) => one.name === name)?.mirror;
    if (!data || !mirror || !isReadOnly(mirror)) return null;
    return {
      clusterId: mirror.sourceClusterId,
      isRestore: isRestore(mirror),
      progress: isCopy(mirror) ? progressOf([mirror], data.nowMs + ageMs) : null,
      trouble: mirrorProblem(mirror, data.nowMs),
    };
  }

  /** A failed check is reported only for a cluster that is known to have mirrors. */
  async findings(): Promise<Findings> {
    const { data, problem } = (await this.#source.readFresh().catch(() => null)) ?? {};
    const texts = data ? firstTexts(summaryOf(data).problems) : [];
    return {
      troubles: texts.map((text) => ({ tone: "bad", title: "Mirror problem:", text })),
      unchecked: data && problem ? [`Mirrors: ${problem.message}`] : [],
    };
  }

  /** The applications of these topics are meant to run at the other cluster. */
  async readOnlyTopics(): Promise<Set<string>> {
    const topics = (await this.#source.read().catch(() => null))?.data?.topics ?? [];
    return new Set(topics.filter(({ mirror }) => isReadOnly(mirror)).map(({ name }) => name));
  }
}
