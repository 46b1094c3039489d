// shell: the consumer of an instance: a member of the application's group, which divides the tasks.
import type { ClientEnv } from "../../base/ports/env.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { ConnectionOptions } from "../../client/options/connection-options.ts";
import type { TopicPartition } from "../../client/topic-partition.ts";
import type { StreamsDefinition } from "../dsl/definition.ts";
import { describeOperators } from "../plan/picture.ts";
import type { Plan } from "../plan/plan.ts";
import type { MemberOrders } from "./member-data.ts";
import type { StreamsSettings } from "./run-options.ts";
import type { StateFolder } from "./state-folder.ts";
import { tasksAssignor } from "./tasks-assignor.ts";

/** What the group does with partitions. For "revoked" it waits until `done` is called. */
export type GroupChange =
  | { readonly kind: "assigned" | "lost"; readonly partitions: readonly TopicPartition[] }
  | { readonly kind: "revoked"; readonly partitions: readonly TopicPartition[]; done(): void };

interface MemberDeps {
  readonly env: ClientEnv;
  readonly connection: Omit<ConnectionOptions, "onEvent">;
  readonly isolation: "readCommitted" | "readUncommitted";
  readonly app: StreamsDefinition;
  readonly plan: Plan;
  readonly folder: StateFolder;
  readonly settings: StreamsSettings;
  onOrders(orders: MemberOrders): void;
  /** New partitions are paused. */
  onChange(change: GroupChange): void;
}

export function createMember(deps: MemberDeps): ConsumerClient {
  const { env, connection, isolation, app, plan, folder, settings, onChange } = deps;
  const { copies, sessionTimeoutMs, offsetReset, queryAddress } = settings;
  const { hash, text } = describeOperators(app);
  const assignor = tasksAssignor(plan, {
    copies,
    info: () => ({
      instance: folder.instance,
      topology: hash,
      endpoint: queryAddress,
      tasks: folder.storedTasks(plan),
      picture: text,
      parts: plan.subTopologies.map(({ topics }) => [...topics.keys()]),
    }),
    onOrders: (orders) => {
      deps.onOrders(orders);
      if (orders.topology === hash || orders.topology === "") return;
      const problem = "another version of the application is running, and does all the work until it ends";
      env.log.warn({ application: app.id }, problem);
    },
  });
  const consumer: ConsumerClient = new ConsumerClient(env, {
    ...connection,
    groupId: app.id,
    // A restarted instance gets its tasks back at once.
    groupInstanceId: folder.instance,
    groupProtocol: "classic",
    assignors: [assignor],
    sessionTimeoutMs,
    // So long others wait for its last commit.
    rebalanceTimeoutMs: 3 * sessionTimeoutMs,
    offsetReset,
    autoCommit: false,
    isolation,
    onAssigned: (partitions) => {
      // Nothing is to be read before the task is there.
      consumer.pause(partitions);
      onChange({ kind: "assigned", partitions });
    },
    onLost: (partitions) => onChange({ kind: "lost", partitions }),
    onRevoked: (partitions) =>
      new Promise((resolve) => onChange({ kind: "revoked", partitions, done: resolve })),
  });
  return consumer;
}
