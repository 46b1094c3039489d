// shell: describes an application from outside, through its consumer group.
import { lagOf } from "../../base/lag.ts";
import type { AdminClient, GroupDescription, PartitionLag } from "../../client/shells.ts";
import { StreamsError } from "../errors.ts";
import { isOwnOffset } from "../runtime/commit/commit-metadata.ts";
import { decodeInfo, type MemberInfo } from "../runtime/group/member-data.ts";
import { assignorName } from "../runtime/group/tasks-assignor.ts";

export interface InstanceSummary {
  readonly instance: string;
  readonly host: string;
  /** The address of its query server, if it has one. */
  readonly endpoint: string | null;
  readonly tasks: number;
  /** The number of tasks whose state it has on disk. */
  readonly stored: number;
}

export interface TaskSummary {
  /** Sub-topology and partition: "0_3". */
  readonly task: string;
  readonly topics: readonly string[];
  /** Null if the task is not assigned. */
  readonly instance: string | null;
  /** The sum of its committed offsets. */
  readonly committed: number;
  readonly lag: number;
  /** Input partitions whose ends are unknown, such as "lines-0". With any, `lag` is only a lower bound. */
  readonly unavailable?: readonly string[];
}

export interface ApplicationSummary {
  readonly application: string;
  /** The state of its consumer group. */
  readonly state: string;
  /** Empty during a rebalance. */
  readonly instances: readonly InstanceSummary[];
  readonly tasks: readonly TaskSummary[];
  /** Its topology as text; null if no instance is running, and during a rebalance. */
  readonly picture: string | null;
}

export async function describeApplication(
  admin: AdminClient,
  application: string,
): Promise<ApplicationSummary> {
  const [lags, data] = await Promise.all([admin.groupLags([application]), admin.assignorData(application)]);
  const { group, partitions } = lags[0]!;
  const infos = new Map([...data].map(([memberId, bytes]) => [memberId, decodeInfo(bytes)]));
  if (group !== null && (group.type === "share" || isOfOthers(group))) {
    const text = `${application} is a group of plain consumers, not a Streams application`;
    throw new StreamsError("WRONG_TOPIC", `${text}; see: ottla group describe ${application}`);
  }
  const known = [...infos.values()].find((info) => info !== null) ?? null;
  const tasks = tasksOf(known, partitions);
  const instances = (group?.members ?? []).flatMap(({ memberId, host }): InstanceSummary | [] => {
    const info = infos.get(memberId);
    if (!info) return [];
    const { instance, endpoint, tasks: stored } = info;
    const own = tasks.filter((task) => task.memberId === memberId).length;
    return { instance, host, endpoint, tasks: own, stored: Object.keys(stored).length };
  });
  return {
    application,
    state: group?.state ?? "Empty",
    instances,
    tasks: tasks.map(({ memberId, ...task }) => ({
      ...task,
      instance: memberId === null ? null : (infos.get(memberId)?.instance ?? null),
    })),
    picture: known?.picture ?? null,
  };
}

/** For someone who is about to move the offsets of a group. Null unless it is a Streams application. */
export async function offsetResetWarning(
  admin: Pick<AdminClient, "listGroupOffsets">,
  group: string,
): Promise<string | null> {
  if (!(await admin.listGroupOffsets(group)).some(isOwnOffset)) return null;
  const text = `${group} is a Streams application, and does not start if its stores would get records twice`;
  const commands = '"ottla streams skip" to skip a record, or "ottla streams reset --from-time" to reprocess';
  return `${text}; use ${commands}`;
}

/** During a rebalance, the coordinator reports neither the assignor nor the members' data. */
function isOfOthers({ members, assignor, protocolType }: GroupDescription): boolean {
  return (
    members.length > 0 && (protocolType !== "consumer" || (assignor !== "" && assignor !== assignorName))
  );
}

export interface TaskPartitions {
  readonly task: string;
  readonly topics: readonly string[];
  readonly partitions: readonly PartitionLag[];
}

/** `subTopologies` has the input topics of each. */
export function partitionsByTask(
  subTopologies: readonly (readonly string[])[],
  partitions: readonly PartitionLag[],
): TaskPartitions[] {
  const byTopic = Map.groupBy(partitions, ({ topic }) => topic);
  return subTopologies.flatMap((topics, subTopology) => {
    const own = topics.flatMap((topic) => byTopic.get(topic) ?? []);
    return [...Map.groupBy(own, ({ partition }) => partition)]
      .sort(([a], [b]) => a - b)
      .map(([number, all]) => ({ task: `${subTopology}_${number}`, topics, partitions: all }));
  });
}

function tasksOf(
  info: MemberInfo | null,
  partitions: readonly PartitionLag[],
): (Omit<TaskSummary, "instance"> & { readonly memberId: string | null })[] {
  const names = [...new Set(partitions.map(({ topic }) => topic))];
  const subTopologies = info?.parts ?? names.map((topic) => [topic]);
  return partitionsByTask(subTopologies, partitions).map(({ task, topics, partitions: all }) => {
    const sum = (of: (one: PartitionLag) => number): number =>
      all.reduce((total, one) => total + Math.max(0, of(one)), 0);
    const unavailable = all.filter((one) => backlogOf(one) < 0).map((one) => `${one.topic}-${one.partition}`);
    return {
      task,
      topics,
      memberId: all.find(({ member }) => member !== null)?.member?.memberId ?? null,
      committed: sum(({ committed }) => committed),
      lag: sum(backlogOf),
      ...(unavailable.length > 0 && { unavailable }),
    };
  });
}

/** Every input partition belongs to a task, even while no instance runs. Returns -1 if it has no leader. */
export function backlogOf({ committed, logEndOffset, logStartOffset }: PartitionLag): number {
  return lagOf({ offset: committed, logStartOffset, highWatermark: logEndOffset, isAssigned: true }) ?? -1;
}
