// shell: looks at an application from outside, through its group and its topics, and resets it.
import type { AdminClient } from "../../client/admin/admin.ts";
import type { PartitionLag } from "../../client/admin/group-offsets.ts";
import { hasBrokerCode } from "../../client/errors.ts";
import { StreamsError } from "../errors.ts";
import { decodeInfo, type MemberInfo } from "../runtime/member-data.ts";

export interface InstanceSummary {
  readonly instance: string;
  readonly host: string;
  /** Where it answers queries; null: nowhere. */
  readonly endpoint: string | null;
  readonly tasks: number;
  /** Tasks whose entries it has on disk. */
  readonly stored: number;
}

export interface TaskSummary {
  /** Number of its part, and partition: "0_3". */
  readonly task: string;
  readonly topics: readonly string[];
  /** Null: no instance works on it. */
  readonly instance: string | null;
  /** The sum of its committed offsets. */
  readonly committed: number;
  readonly lag: number;
}

export interface ApplicationSummary {
  readonly application: string;
  /** Of its group. */
  readonly state: string;
  readonly instances: readonly InstanceSummary[];
  readonly tasks: readonly TaskSummary[];
  /** Its operators; null: no instance runs. */
  readonly picture: string | null;
}

export async function describeApplication(
  admin: AdminClient,
  application: string,
): Promise<ApplicationSummary> {
  const [lags, data] = await Promise.all([admin.groupLags([application]), admin.assignorData(application)]);
  const { group, partitions } = lags[0]!;
  const infos = new Map([...data].map(([memberId, bytes]) => [memberId, decodeInfo(bytes)]));
  const isOther = (group?.members ?? []).some(
    ({ memberId }) => infos.get(memberId) === null || !infos.has(memberId),
  );
  if (isOther) {
    const text = `${application} is a group of other consumers, not an application of Streams`;
    throw new StreamsError("WRONG_TOPIC", `${text}; see: ottla group describe ${application}`);
  }
  const known = [...infos.values()].find((info) => info !== null) ?? null;
  const tasks = tasksOf(known, partitions);
  const instances = (group?.members ?? []).map(({ memberId, host }): InstanceSummary => {
    const { instance, endpoint, tasks: stored } = infos.get(memberId)!;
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

function tasksOf(
  info: MemberInfo | null,
  partitions: readonly PartitionLag[],
): (Omit<TaskSummary, "instance"> & { readonly memberId: string | null })[] {
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const parts = info?.parts ?? topics.map((topic) => [topic]);
  return parts.flatMap((names, part) => {
    const own = partitions.filter(({ topic }) => names.includes(topic));
    const numbers = [...new Set(own.map(({ partition }) => partition))].sort((a, b) => a - b);
    return numbers.map((number) => {
      const all = own.filter(({ partition }) => partition === number);
      const sum = (of: (one: PartitionLag) => number): number =>
        all.reduce((total, one) => total + Math.max(0, of(one)), 0);
      return {
        task: `${part}_${number}`,
        topics: names,
        memberId: all.find(({ member }) => member !== null)?.member?.memberId ?? null,
        committed: sum(({ committed }) => committed),
        // Without a committed offset everything is still to be read.
        lag: sum(({ committed, lag, logEndOffset, logStartOffset }) =>
          committed < 0 ? logEndOffset - logStartOffset : lag,
        ),
      };
    });
  });
}

export interface ResetPlan {
  readonly application: string;
  /** They are deleted. */
  readonly topics: readonly string[];
  /** Topics of the program, which are read again from the beginning. */
  readonly readAgain: readonly string[];
}

/** Throws StreamsError STATE_UNUSABLE while instances run. */
export async function planApplicationReset(admin: AdminClient, application: string): Promise<ResetPlan> {
  const members = await membersOf(admin, application);
  if (members > 0) {
    const text = `${application}: ${members} instances are running`;
    throw new StreamsError(
      "STATE_UNUSABLE",
      `${text}; end them first, or wait until their sessions are over`,
    );
  }
  const isInternal = (name: string): boolean =>
    name.startsWith(`${application}-`) && /-(repartition|changelog)$/.test(name);
  const topics = (await admin.listTopics()).flatMap(({ name }) => (isInternal(name) ? [name] : []));
  const offsets = await admin.listGroupOffsets(application);
  const read = new Set(offsets.map(({ topic }) => topic));
  return { application, topics, readAgain: [...read].filter((name) => !isInternal(name)).sort() };
}

async function membersOf(admin: AdminClient, application: string): Promise<number> {
  try {
    const [group] = await admin.describeGroups([application]);
    return group!.members.length;
  } catch (error) {
    if (hasBrokerCode(error, "GROUP_ID_NOT_FOUND")) return 0;
    throw error;
  }
}

/** Deletes the internal topics and the group. The state folders of the instances have to be deleted, too. */
export async function resetApplication(admin: AdminClient, plan: ResetPlan): Promise<void> {
  if (plan.topics.length > 0) await admin.deleteTopics(plan.topics);
  try {
    await admin.deleteGroups([plan.application]);
  } catch (error) {
    if (!hasBrokerCode(error, "GROUP_ID_NOT_FOUND")) throw error;
  }
}
