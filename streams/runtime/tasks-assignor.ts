// core: the assignor of an application's group. It gives out tasks: all their partitions go to one member.
import type { Assignor, AssignorMember, AssignorQuestion } from "../../client/group/assignors/assignor.ts";
import { type TopicPartition, topicPartitionKey } from "../../client/topic-partition.ts";
import type { Plan } from "../plan/plan.ts";
import {
  decodeInfo,
  decodeOrders,
  encodeInfo,
  encodeOrders,
  type MemberInfo,
  type MemberOrders,
} from "./member-data.ts";
import { type Assignment, assignTasks, type Instance, type TaskToAssign } from "./task-assignment.ts";

interface AssignorPorts {
  info(): Omit<MemberInfo, "version">;
  /** How many copies of its entries each task has beside its own. */
  readonly copies: number;
  onOrders(orders: MemberOrders): void;
}

export function tasksOf({ subTopologies }: Plan): TaskToAssign[] {
  return subTopologies.flatMap(({ number, partitions, topics, stores }) =>
    Array.from({ length: partitions }, (_, partition) => ({
      name: `${number}_${partition}`,
      subTopology: number,
      partitions: [...topics]
        .filter(([, topic]) => partition < topic.partitions)
        .map(([topic]) => ({ topic, partition })),
      hasStores: stores.length > 0,
    })),
  );
}

/** Members with another one cannot be in the group: "ottla-streams" of the first release. */
const name = "ottla-streams";

export function tasksAssignor(plan: Plan, ports: AssignorPorts): Assignor {
  const tasks = tasksOf(plan);
  let last: Assignment | null = null;
  let endpoints: Record<string, string> = {};
  return {
    name,
    rebalance: "cooperative",
    userData: () => encodeInfo(ports.info()),
    assign: (question) => {
      // During an upgrade, the members with the leader's topology do all the work.
      const { topology } = ports.info();
      const isLikeLeader = ({ userData }: AssignorMember): boolean =>
        decodeInfo(userData)?.topology === topology;
      const members = question.members.filter(isLikeLeader);
      const infos = new Map(members.map((member) => [member.memberId, decodeInfo(member.userData)]));
      const instances = members.map((member) => instanceOf(member, infos.get(member.memberId)!, tasks));
      const division = assignTasks(availableOf(tasks, question), instances, ports.copies);
      last = division;
      endpoints = {};
      const assigned = new Map<string, readonly TopicPartition[]>();
      for (const [memberId, given] of division.tasks) {
        const endpoint = infos.get(memberId)?.endpoint ?? null;
        if (endpoint !== null) for (const task of given) endpoints[task.name] = endpoint;
        const free = given.filter((task) => !isHeldByOthers(task, memberId, question.members));
        assigned.set(
          memberId,
          free.flatMap(({ partitions }) => partitions),
        );
      }
      return assigned;
    },
    assignmentData: (memberId) =>
      encodeOrders({
        topology: ports.info().topology,
        copies: last?.copies.get(memberId) ?? [],
        moves: last?.moves.get(memberId) ?? [],
        endpoints,
      }),
    onAssignment: (_partitions, data) => ports.onOrders(decodeOrders(data)),
  };
}

function instanceOf(
  member: AssignorMember,
  info: MemberInfo | null,
  tasks: readonly TaskToAssign[],
): Instance {
  const owned = new Set(member.ownedPartitions.map(topicPartitionKey));
  const isOwned = ({ partitions }: TaskToAssign): boolean =>
    partitions.some((partition) => owned.has(topicPartitionKey(partition)));
  return {
    id: member.memberId,
    owned: new Set(tasks.filter(isOwned).map((task) => task.name)),
    stored: info?.tasks ?? {},
  };
}

/** Tasks whose topics exist. */
function availableOf(
  tasks: readonly TaskToAssign[],
  { partitionCounts }: Pick<AssignorQuestion, "partitionCounts">,
): TaskToAssign[] {
  return tasks.filter(({ partitions }) =>
    partitions.every(({ topic, partition }) => partition < (partitionCounts.get(topic) ?? 0)),
  );
}

/** Its owner first has to give it up. The group then divides the tasks again. */
function isHeldByOthers(task: TaskToAssign, memberId: string, members: readonly AssignorMember[]): boolean {
  const keys = new Set(task.partitions.map(topicPartitionKey));
  return members.some(
    (member) =>
      member.memberId !== memberId &&
      member.ownedPartitions.some((partition) => keys.has(topicPartitionKey(partition))),
  );
}
