// What several pages need to know about the cluster. It comes from whichever brokers answer, so it
// stays current while the bootstrap server or the controller is dead or paused.
import { realClientEnv } from "../../../../base/real/client-env.ts";
import { pause } from "../../../../base/real/pause.ts";
import type { PartitionDescription, QuorumDescription, TopicDescription } from "../../../../client/index.ts";
import { AddingWatch } from "../../../operations/status/adding-watch.ts";
import { ClusterProbe, type ProbedCluster } from "../../../operations/status/cluster-probe.ts";
import { canaryTopic } from "../../../operations/tool-topics.ts";
import type { ConsoleContext } from "../context.ts";
import { Source } from "../source.ts";

/** Short, so that a page can follow a failover. */
const freshMs = 400;
/** How long a page waits for the controller's list of reassignments. */
const addingMs = 250;

export interface PartitionLayout extends PartitionDescription {
  /** The replicas that a reassignment is still filling. They are not out of sync. */
  readonly adding: readonly number[] | null;
}

export type WithAdding<T> = Omit<T, "partitions"> & { readonly partitions: PartitionLayout[] };

/** To brokers it is an ordinary topic, but it holds none of the user's data. */
const markCanary = (topic: TopicDescription): TopicDescription =>
  topic.name === canaryTopic ? { ...topic, isInternal: true } : topic;

export class ClusterState {
  readonly probe: ClusterProbe;
  readonly adding: AddingWatch;
  /** Has data even if the whole cluster is down; see `unreachable`. Rejects if the login is refused. */
  readonly brokers: Source<ProbedCluster>;
  /** All topics that the login may describe, including internal ones, sorted by name. */
  readonly topics: Source<readonly TopicDescription[]>;
  /** Its `leaderId` is the active controller. Null if brokers answer, but no controller does. */
  readonly quorum: Source<QuorumDescription | null>;

  constructor(context: ConsoleContext) {
    const probe = new ClusterProbe(realClientEnv(), context.options.connection);
    context.onClose(() => probe.close());
    this.probe = probe;
    this.adding = new AddingWatch(realClientEnv().clock, probe);
    this.brokers = new Source(() => probe.brokers(), freshMs);
    this.topics = new Source(async () => (await probe.topics()).map(markCanary), freshMs);
    this.quorum = new Source(() => probe.quorum(), freshMs);
  }

  async withAdding<T extends TopicDescription>(topics: readonly T[]): Promise<WithAdding<T>[]> {
    await Promise.race([this.adding.refresh(topics), pause(addingMs)]);
    return topics.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((one) => ({ ...one, adding: this.adding.adding(topic.name, one) })),
    }));
  }
}
