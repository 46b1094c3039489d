// shell: creates the consumer with which an instance joins its application's group.
import type { ClientEnv } from "../../../base/ports/env.ts";
import {
  type ConnectionConfig,
  type ConsumerOptions,
  defaultDisconnectGraceMs,
  type RawTopic,
  type TopicPartition,
} from "../../../client/core.ts";
import { ConsumerClient } from "../../../client/shells.ts";
import type { StreamsDefinition } from "../../dsl/definition.ts";
import { describeOperators } from "../../plan/picture.ts";
import type { Plan } from "../../plan/plan.ts";
import { inputTopicsOf } from "../../plan/plan.ts";
import { publishedTopology } from "../../plan/published-topology.ts";
import { routesOf } from "../../queries/query-routes.ts";
import type { StateFolder } from "../restore/state-folder.ts";
import type { StreamsSettings } from "../run-options.ts";
import { isolationOf } from "../run-options.ts";
import type { TopicListings } from "../topics/topic-owners.ts";
import { type AssignmentInfo, otherVersionText, viewOf } from "./member-data.ts";
import { tasksAssignor } from "./tasks-assignor.ts";

/** A change of the assignment. For "revoked", the rebalance waits until `done` is called. */
export type GroupChange =
  | { readonly kind: "assigned" | "lost"; readonly partitions: readonly TopicPartition[] }
  | { readonly kind: "revoked"; readonly partitions: readonly TopicPartition[]; done(): void };

export interface MemberDeps {
  readonly env: ClientEnv;
  readonly connection: ConnectionConfig;

  readonly app: StreamsDefinition;
  readonly plan: Plan;
  readonly topics: TopicListings;
  /** Topics that have appeared or gained partitions since the instance started. */
  readonly newTopics: ReadonlySet<string>;
  readonly folder: StateFolder;
  readonly settings: StreamsSettings;
}

interface MemberCallbacks {
  /** A rebalance begins. */
  onJoin(): void;
  onAssignmentInfo(
    assignmentInfo: AssignmentInfo,
    partitions: readonly TopicPartition[],
    isOtherVersion: boolean,
  ): void;
  /** Newly assigned partitions are paused. */
  onChange(change: GroupChange): void;
}

/** At-least-once results are not fenced. Their lease is the session, so it must never end early. */
function disconnectGraceOf({ guarantee, keepsTasks }: MemberDeps["settings"]): number {
  return guarantee === "exactlyOnce" && !keepsTasks ? defaultDisconnectGraceMs : 0;
}

export function createMember(deps: MemberDeps & MemberCallbacks): ConsumerClient {
  const { env, connection, app, plan, folder, settings, onChange } = deps;
  const isolation = isolationOf(settings);
  const { standbyReplicas, sessionTimeoutMs, offsetReset, queryAddress } = settings;
  const { hash, text } = describeOperators(app);
  const inputs = inputTopicsOf(plan);
  const view = {
    topology: hash,
    parts: plan.subTopologies.map(({ topics }) => [...topics.keys()]),
    partitions: Object.fromEntries([...inputs].map(([name, { partitions }]) => [name, partitions])),
  };
  let joinedEmpty = true;
  const assignor = tasksAssignor(plan, {
    standbyReplicas,
    steps: publishedTopology(app),
    routes: () => routesOf(app.graph, plan),
    info: () => ({
      ...view,
      instance: folder.instance,
      endpoint: queryAddress,
      tasks: folder.storedTasks(plan, deps.topics),
      picture: text,
    }),
    onJoin: () => {
      joinedEmpty = consumer.assignment().length === 0;
      deps.onJoin();
    },
    onAssignmentInfo: (assignmentInfo, partitions) => {
      // The leader of an earlier release sends a member of another topology no assignment data at all.
      const isOtherVersion = assignmentInfo.topology !== hash && partitions.length === 0;
      deps.onAssignmentInfo(assignmentInfo, partitions, isOtherVersion);
      // A static member that restarts gets its previous assignment back, without a rebalance.
      if (assignmentInfo.view !== null && assignmentInfo.view !== viewOf(view))
        consumer.rejoin("its topics have changed");
      // The revocation would have triggered the next rebalance, but this process has nothing to revoke.
      else if (assignmentInfo.handsOver && joinedEmpty)
        consumer.rejoin("it restarted while handing tasks over");
      else if (isOtherVersion) env.log.warn({ application: app.id }, otherVersionText);
    },
  });
  const options: ConsumerOptions<RawTopic> = {
    ...connection,
    groupId: app.id,
    // Static membership gives a restarted instance its tasks back at once.
    groupInstanceId: folder.instance,
    groupProtocol: "classic",
    assignors: [assignor],
    sessionTimeoutMs,
    disconnectGraceMs: disconnectGraceOf(settings),
    // Leaves time for the commit that precedes a revocation.
    rebalanceTimeoutMs: 3 * sessionTimeoutMs,
    offsetReset,
    autoCommit: false,
    isolation,
    onAssigned: (partitions) => {
      // Reading begins when the task has restored its state.
      consumer.pause(partitions);
      onChange({ kind: "assigned", partitions });
    },
    onLost: (partitions) => onChange({ kind: "lost", partitions }),
    onRevoked: (partitions) =>
      new Promise((resolve) => onChange({ kind: "revoked", partitions, done: resolve })),
  };
  const offsetResetOf = (topic: string): "earliest" | "latest" => {
    // The older partitions of a topic that has grown continue at their committed offsets.
    if (deps.newTopics.has(topic)) return "earliest";
    const source = inputs.get(topic)?.source;
    // Skipping records of a repartition topic would lose input that has already been committed.
    return source?.isInternal === true ? "earliest" : (source?.offsetReset ?? offsetReset);
  };
  // The aborted records of a repartition topic are written again, and would be counted twice.
  const isolationFor = (topic: string): typeof isolation =>
    inputs.get(topic)?.source.isInternal === true ? "readCommitted" : isolation;
  const consumer: ConsumerClient = new ConsumerClient(env, options, {
    start: { writesMarks: false },
    reset: { offsetResetOf },
    isolationOf: isolationFor,
  });
  return consumer;
}
