// core: the partition assignor of an application's group. It assigns whole tasks: all partitions of a task go
// to one member.
//
// Members notice new partitions and topics at different times. Each is given only what it knows of, since it
// would ignore anything else, and rejoins when it learns more.
import {
  type Assignor,
  type AssignorInput,
  type AssignorMember,
  type TopicPartition,
  topicPartitionKey,
  topicPartitionKeys,
} from "../../../client/core.ts";
import type { Plan } from "../../plan/plan.ts";
import type { PublishedTopology } from "../../plan/published-topology.ts";
import type { QueryRoutes } from "../../queries/query-routes.ts";
import {
  type AssignmentInfo,
  decodeAssignment,
  decodeInfo,
  encodeAssignment,
  encodeInfo,
  type MemberInfo,
  viewOf,
} from "./member-data.ts";
import { type Assignment, assignTasks, type TaskToAssign } from "./task-assignment.ts";

interface AssignorDeps {
  info(): Omit<MemberInfo, "version">;
  /** The number of standby replicas per task. */
  readonly standbyReplicas: number;
  readonly steps: PublishedTopology | null;
  routes(): QueryRoutes;
  onJoin(): void;
  onAssignmentInfo(assignmentInfo: AssignmentInfo, partitions: readonly TopicPartition[]): void;
}

/** A member that runs the leader's topology. */
interface Candidate {
  readonly id: string;
  readonly info: MemberInfo;
  readonly ownedPartitions: ReadonlySet<string>;
  /** The tasks that it can run, with the partitions that it expects for them. */
  readonly known: ReadonlyMap<string, TaskToAssign>;
}

/** Every release uses this name, so that a rolling upgrade stays in one group. */
export const assignorName = "ottla-streams";

export function tasksAssignor(plan: Plan, deps: AssignorDeps): Assignor {
  let last: Assignment | null = null;
  let endpoints: Record<string, string> = {};
  let infos = new Map<string, MemberInfo | null>();
  let handingOver = new Set<string>();
  return {
    name: assignorName,
    rebalance: "cooperative",
    userData: () => {
      deps.onJoin();
      return encodeInfo(deps.info());
    },
    assign: (input) => {
      const { topology } = deps.info();
      infos = new Map(input.members.map(({ memberId, userData }) => [memberId, decodeInfo(userData)]));
      const candidates = input.members.flatMap((member) => {
        const info = infos.get(member.memberId);
        // While the program is being replaced, the members with the leader's topology do all the work.
        return info?.topology === topology ? [candidateOf(plan, member, info, input)] : [];
      });
      const { active, assignment } = assignKnownTasks(candidates, deps.standbyReplicas);
      last = assignment;
      endpoints = {};
      // A member that is left out would get no assignment data, from which it learns why it has no tasks.
      const assigned = new Map<string, readonly TopicPartition[]>([...infos.keys()].map((id) => [id, []]));
      for (const [{ id, info }, tasks] of active) {
        if (info.endpoint !== null) for (const task of tasks) endpoints[task.name] = info.endpoint;
        const free = tasks.filter((task) => !mustBeRevokedFirst(task, id, input.members));
        assigned.set(
          id,
          free.flatMap(({ partitions }) => partitions),
        );
      }
      handingOver = new Set(
        input.members.flatMap(({ memberId, ownedPartitions }) => {
          const kept = topicPartitionKeys(assigned.get(memberId) ?? []);
          return ownedPartitions.every((each) => kept.has(topicPartitionKey(each))) ? [] : [memberId];
        }),
      );
      return assigned;
    },
    assignmentData: (memberId) => {
      const info = infos.get(memberId) ?? null;
      const { topology } = deps.info();
      return encodeAssignment({
        topology,
        copies: last?.standbys.get(memberId) ?? [],
        moves: last?.warmUps.get(memberId) ?? [],
        endpoints,
        routes: info === null || info.topology === topology ? null : deps.routes(),
        view: info === null ? null : viewOf(info),
        handsOver: handingOver.has(memberId),
        steps: memberId === infos.keys().next().value ? deps.steps : null,
      });
    },
    onAssignment: (partitions, data) => deps.onAssignmentInfo(decodeAssignment(data), partitions),
  };
}

/** A member that does not send partition counts is assumed to have the leader's. */
function candidateOf(
  { subTopologies }: Plan,
  member: AssignorMember,
  info: MemberInfo,
  { partitionCounts }: AssignorInput,
): Candidate {
  const known = new Map<string, TaskToAssign>();
  for (const { number, topics, stores } of subTopologies) {
    const names = info.parts?.[number] ?? [...topics.keys()];
    const countOf = (topic: string): number => info.partitions?.[topic] ?? topics.get(topic)?.partitions ?? 0;
    const width = Math.max(0, ...names.map(countOf));
    for (let partition = 0; partition < width; partition++) {
      const partitions = names
        .filter((topic) => partition < countOf(topic))
        .map((topic) => ({ topic, partition }));
      // A task waits until all its topics exist.
      if (partitions.some(({ topic }) => partition >= (partitionCounts.get(topic) ?? 0))) continue;
      const task = {
        name: `${number}_${partition}`,
        subTopology: number,
        partitions,
        hasStores: stores.length > 0,
      };
      known.set(task.name, task);
    }
  }
  return { id: member.memberId, info, ownedPartitions: topicPartitionKeys(member.ownedPartitions), known };
}

/** Balances the tasks that all members know. Each other task goes to a member that knows it. */
function assignKnownTasks(
  candidates: readonly Candidate[],
  standbyReplicas: number,
): { readonly active: ReadonlyMap<Candidate, readonly TaskToAssign[]>; readonly assignment: Assignment } {
  const all = [...new Map(candidates.flatMap(({ known }) => [...known])).values()];
  const common = new Set(all.filter((task) => candidates.every(({ known }) => known.has(task.name))));
  const owns = ({ known, ownedPartitions }: Candidate, task: TaskToAssign): boolean =>
    known.get(task.name)?.partitions.some((each) => ownedPartitions.has(topicPartitionKey(each))) === true;
  const instances = candidates.map((candidate) => ({
    id: candidate.id,
    owned: new Set(all.filter((task) => owns(candidate, task)).map((task) => task.name)),
    stored: candidate.info.tasks,
  }));
  const assignment = assignTasks([...common], instances, standbyReplicas);
  const active = new Map(
    candidates.map((each) => [
      each,
      assignment.tasks.get(each.id)!.map((task) => each.known.get(task.name)!),
    ]),
  );
  for (const task of all.filter((each) => !common.has(each))) {
    const able = candidates
      .filter(({ known }) => known.has(task.name))
      .sort((one, other) => active.get(one)!.length - active.get(other)!.length);
    const chosen = able.find((candidate) => owns(candidate, task)) ?? able[0]!;
    active.get(chosen)!.push(chosen.known.get(task.name)!);
  }
  return { active, assignment };
}

/**
 * True if another member has one of the task's partitions, or its new owner has only some of them. Leaving
 * the task out revokes them, which triggers another rebalance.
 */
function mustBeRevokedFirst(
  task: TaskToAssign,
  ownerId: string,
  members: readonly AssignorMember[],
): boolean {
  const keys = topicPartitionKeys(task.partitions);
  return members.some(({ memberId, ownedPartitions }) => {
    const held = ownedPartitions.filter((partition) => keys.has(topicPartitionKey(partition))).length;
    return held > 0 && (memberId !== ownerId || held < keys.size);
  });
}
