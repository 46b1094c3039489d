// `ottla group list | delete | delete-offsets | remove-members`. The other subcommands are in
// group-lag.ts, group-reset.ts and dead-letters.ts.
import type { Command } from "commander";
import type { Admin, GroupListing, GroupState, GroupType, MemberName } from "../../../client/index.ts";
import { currentOffsets, listPartitions } from "../../operations/reset/look-up.ts";
import type { TopicPartitions } from "../../operations/reset/plan.ts";
import type { QuickLook } from "../incident/quick-look.ts";
import {
  adminAction,
  type ConnectionFlags,
  oneOf,
  repeated,
  withAdmin,
  withCluster,
} from "../options/options.ts";
import { warnOfMissingCoordinators } from "../output/gaps.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { UsageError } from "../usage-error.ts";
import { addGroupRedriveCommand } from "./dead-letters.ts";
import { groupName, groupNames, parseTopicPartitions } from "./group-arguments.ts";
import { addGroupDescribeCommand, addGroupLagCommand } from "./group-lag.ts";
import { addGroupResetCommands } from "./group-reset.ts";

interface ListOptions extends ConnectionFlags {
  state?: GroupState[];
  type?: GroupType[];
}

interface DeleteOffsetsOptions extends ConnectionFlags {
  topic?: TopicPartitions[];
}

const states: readonly GroupState[] = [
  "PreparingRebalance",
  "CompletingRebalance",
  "Assigning",
  "Reconciling",
  "Stable",
  "Empty",
  "Dead",
  "NotReady",
];
const types: readonly GroupType[] = ["classic", "consumer", "share", "streams"];

export function addGroupCommands(program: Command): void {
  const group = program.command("group").description("inspect and manage consumer groups and share groups");
  withCluster(group.command("list"))
    .description("list all groups")
    .option("--state <state>", "only groups in this state; may be repeated", oneOf(states))
    .option("--type <type>", "only groups of this type: classic, consumer, share or streams", oneOf(types))
    .action(adminAction(list, partialList));
  addGroupDescribeCommand(group);
  addGroupLagCommand(group);
  addGroupResetCommands(group);
  addGroupRedriveCommand(group);
  addGroupMembersCommand(group);
  withCluster(group.command("delete"))
    .argument("<group...>", "groups without members", groupNames)
    .description("delete groups and their committed offsets")
    .action(adminAction(deleteGroups));
  withCluster(group.command("delete-offsets"))
    .argument("<group>", "group id", groupName)
    .description("delete a group's offsets for topics that it no longer subscribes to")
    .option("--topic <topic[:p,p]>", "the topic or partitions; may be repeated", parseTopicPartitions)
    .action(deleteOffsets);
}

async function list(admin: Admin, options: ListOptions): Promise<void> {
  const { state, type } = options;
  const groups = await admin.listGroups({
    ...(state === undefined ? {} : { states: state }),
    ...(type === undefined ? {} : { types: type }),
  });
  await warnOfMissingCoordinators(admin, "groups");
  if (options.json) return printJson(groups);
  if (groups.length === 0) progress("no groups found");
  print(groupTable(groups));
}

async function partialList(look: QuickLook, { state, type }: ListOptions): Promise<string> {
  const isWanted = (one: GroupListing): boolean =>
    (state?.includes(one.state) ?? true) && (type?.includes(one.type) ?? true);
  return groupTable((await look.groups()).filter(isWanted));
}

function groupTable(groups: readonly GroupListing[]): string {
  const rows = groups.map((one) => [one.groupId, one.type, one.state, one.protocolType, one.coordinatorId]);
  return table(["group", "type", "state", "protocol", "coordinator"], rows);
}

async function deleteGroups(admin: Admin, groups: string[], options: ConnectionFlags): Promise<void> {
  await admin.deleteGroups(groups);
  if (options.json) printJson(groups);
  else print(`deleted ${groups.join(", ")}`);
}

/** A login may change a group that it cannot describe, if the members read topics that it may not see. */
async function isShareGroup(admin: Admin, group: string): Promise<boolean> {
  return (await admin.describeGroups([group]).catch(() => []))[0]?.type === "share";
}

async function deleteOffsets(group: string, options: DeleteOffsetsOptions): Promise<void> {
  const { topic: topics = [] } = options;
  if (topics.length === 0) throw new UsageError("specify --topic NAME or --topic NAME:0,1");
  await withAdmin(options, async (admin) => {
    const isShare = await isShareGroup(admin, group);
    if (isShare && topics.some(({ partitions }) => partitions !== null))
      throw new UsageError(
        `${group} is a share group, whose offsets are deleted by topic; omit the partitions`,
      );
    const committed = await currentOffsets(admin, group, isShare);
    // A deleted topic can still have committed offsets.
    const whole = topics.filter(({ partitions }) => partitions === null).map(({ topic }) => topic);
    const ofWhole = committed.filter(({ topic }) => whole.includes(topic));
    const named = await listPartitions(
      admin,
      topics.filter(({ partitions }) => partitions !== null),
    );
    const partitions = [...ofWhole, ...named].map(({ topic, partition }) => ({ topic, partition }));
    if (partitions.length === 0) {
      const names = whole.join(", ");
      throw new Error(`group ${group} has no committed offsets in ${names}`);
    }
    if (isShare)
      await admin.deleteShareGroupOffsets(
        group,
        partitions.map(({ topic }) => topic),
      );
    else await admin.deleteGroupOffsets(group, partitions);
    if (options.json) return printJson({ group, partitions });
    print(
      table(
        ["topic", "partition", "committed"],
        partitions.map(({ topic, partition }) => [topic, partition, "deleted"]),
      ),
    );
  });
}

interface RemoveOptions extends ConnectionFlags {
  instance?: string[];
  member?: string[];
  all?: boolean;
  reason?: string;
}

function addGroupMembersCommand(group: Command): void {
  withCluster(group.command("remove-members"))
    .argument("<group>", "group id", groupName)
    .description("remove dead members from a group without waiting for their session timeout")
    .option("--instance <id>", "the static member with this group.instance.id; may be repeated", repeated)
    .option("--member <id>", "the member with this id; may be repeated", repeated)
    .option("--all", "all members; those that are still running will rejoin")
    .option("--reason <text>", "reason to record in the broker's log")
    .action(removeMembers);
}

async function removeMembers(group: string, options: RemoveOptions): Promise<void> {
  const { instance = [], member = [], all = false, reason } = options;
  const named: MemberName[] = [
    ...instance.map((instanceId) => ({ instanceId })),
    ...member.map((memberId) => ({ memberId })),
  ];
  if (all === named.length > 0) throw new UsageError("specify either --instance ID, --member ID, or --all");
  await withAdmin(options, async (admin) => {
    if (await isShareGroup(admin, group))
      throw new Error(
        `${group} is a share group, whose members cannot be removed; wait for their session timeout`,
      );
    const members = all ? "all" : named;
    const removed = await admin.removeGroupMembers(group, {
      members,
      ...(reason === undefined ? {} : { reason }),
    });
    if (options.json) return printJson({ group, removed });
    print(`removed ${removed} ${removed === 1 ? "member" : "members"} from ${group}`);
  });
}
