// `ottla group lag | describe`: state, members and lag of groups, once or repeatedly.

import type { Command } from "commander";
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { pause } from "../../../base/real/pause.ts";
import { untilAborted } from "../../../base/with-timeout.ts";
import type { Admin, GroupDescription, GroupLag, GroupListing, PartitionLag } from "../../../client/index.ts";
import type { LetterCount } from "../../operations/dead-letters/backlog.ts";
import type { QuickLook } from "../incident/quick-look.ts";
import { StopRequest } from "../launch/end-signals.ts";
import { type ConnectionFlags, wholeNumber, withAdmin, withCluster } from "../options/options.ts";
import { lagOrNull, lowerBound, warnOfMissingCoordinators, warnOfUnknownLag } from "../output/gaps.ts";
import { print, printJson, progress, table } from "../output/print.ts";
import { jsonText, visible } from "../output/visible.ts";
import { deadLetterLine, deadLettersOf } from "./dead-letters.ts";
import { groupNames, partitionNames } from "./group-arguments.ts";

interface LagOptions extends ConnectionFlags {
  watch?: number;
}

export function addGroupLagCommand(group: Command): void {
  withCluster(group.command("lag"))
    .argument("[group...]", "groups to show by partition (default: one line for each group)", groupNames)
    .description("show consumer lag")
    .option("--watch <seconds>", "repeat at this interval until Ctrl-C", wholeNumber(1, 86_400))
    .action((groups: string[], options: LagOptions) =>
      withAdmin(
        options,
        (admin, endReport) => lag(admin, groups, options, endReport),
        (look) => partialLag(look, groups),
      ),
    );
}

async function lag(
  admin: Admin,
  groups: string[],
  options: LagOptions,
  endReport: () => void,
): Promise<void> {
  const { watch } = options;
  if (watch === undefined) return show(await lookUpLags(admin, groups), groups.length > 0, options);
  using stop = new StopRequest();
  while (!stop.signal.aborted) {
    try {
      const found = await untilAborted(stop.signal, lookUpLags(admin, groups), () => null);
      endReport();
      if (found !== null) show(found, groups.length > 0, options);
    } catch (error) {
      // The command continues after a transient error.
      if (!isTransient(error)) throw error;
      progress(`ottla: ${error.message}`);
    }
    await pause(watch * 1_000, stop.signal);
  }
}

async function lookUpLags(admin: Admin, groups: readonly string[]): Promise<GroupLag[]> {
  if (groups.length > 0) return await admin.groupLags(groups);
  const all = await admin.listGroups();
  await warnOfMissingCoordinators(admin, "groups");
  // A group can be deleted after it was listed.
  return await admin.groupLags(consumerGroupIds(all), { skipMissing: true });
}

function consumerGroupIds(groups: readonly GroupListing[]): string[] {
  const ofConsumers = groups.filter(({ type, protocolType }) => {
    const isConsumers = protocolType === "consumer" || protocolType === "";
    return type === "share" || ((type === "classic" || type === "consumer") && isConsumers);
  });
  return ofConsumers.map(({ groupId }) => groupId);
}

export async function partialLag(look: QuickLook, groups: string[]): Promise<string> {
  if (groups.length > 0) return (await look.lags(groups)).map(partitionsText).join("\n");
  return lagSummary(await look.lags(consumerGroupIds(await look.groups())));
}

function warnOfUnavailable(lags: readonly (GroupLag | null)[]): void {
  const partitions = lags.flatMap((one) => one?.unavailable ?? []);
  warnOfUnknownLag(partitions.map(({ topic, partition }) => `${topic}-${partition}`));
}

function show(lags: readonly GroupLag[], isByPartition: boolean, options: LagOptions): void {
  const time = new Date().toISOString();
  const isRepeated = options.watch !== undefined;
  warnOfUnavailable(lags);
  const groups = lags.map((one) => ({ ...one, lag: lagOrNull(one) }));
  if (options.json && isRepeated) print(jsonText({ time, groups }));
  else if (options.json) printJson(groups);
  else {
    if (isRepeated) print(time);
    print(isByPartition ? lags.map(partitionsText).join("\n") : lagSummary(lags));
  }
}

function partitionsText(lag: GroupLag): string {
  const { groupId, group, partitions } = lag;
  const title = group === null ? `group ${visible(groupId)}` : stateLine(group);
  return `${title}  lag ${totalText(lag)}\n${lagTable(partitions)}`;
}

function isTransient(error: unknown): error is Error {
  return error instanceof Error && "retriable" in error && error.retriable === true;
}

interface DescribeOptions extends ConnectionFlags {
  members?: boolean;
  offsets?: boolean;
  state?: boolean;
}

interface Described {
  readonly groupId: string;
  /** Null if the group has only committed offsets. */
  readonly group: GroupDescription | null;
  /** Null unless requested. */
  readonly lag: GroupLag | null;
  deadLetters?: readonly LetterCount[];
}

export function addGroupDescribeCommand(group: Command): void {
  withCluster(group.command("describe"))
    .argument("<group...>", "group ids", groupNames)
    .description("show the state, members, assignments and lag of groups")
    .option("--state", "show the state")
    .option("--members", "show the members")
    .option("--offsets", "show committed offsets and lag")
    .action(describeGroups);
}

async function describeGroups(groups: string[], options: DescribeOptions): Promise<void> {
  const isAll = !options.state && !options.members && !options.offsets;
  const shows = {
    state: isAll || options.state === true,
    members: isAll || options.members === true,
    offsets: isAll || options.offsets === true,
  };
  const partial = async (look: QuickLook): Promise<string> =>
    (await look.lags(groups)).flatMap((lag) => toText({ ...lag, lag }, shows)).join("\n");
  const describe = async (admin: Admin): Promise<void> => {
    const found = await lookUpGroups(admin, groups, shows.offsets);
    warnOfUnavailable(found.map(({ lag }) => lag));
    await forEachAtOnce(found, 8, async (one) => {
      if (one.lag === null) return;
      one.deadLetters = await deadLettersOf(admin, options, one.lag).catch((error: Error) => {
        progress(visible(`warning: the dead letters of ${one.groupId} cannot be counted: ${error.message}`));
        return [];
      });
    });
    if (options.json) return printJson(found.map((one) => toJson(one, shows)));
    for (const one of found) print(toText(one, shows).join("\n"));
  };
  await withAdmin(options, describe, partial);
}

async function lookUpGroups(admin: Admin, groups: string[], wantsLag: boolean): Promise<Described[]> {
  if (wantsLag)
    return (await admin.groupLags(groups)).map((lag) => ({ groupId: lag.groupId, group: lag.group, lag }));
  return (await admin.describeGroups(groups)).map((group) => ({ groupId: group.groupId, group, lag: null }));
}

interface Shows {
  readonly state: boolean;
  readonly members: boolean;
  readonly offsets: boolean;
}

function toText({ groupId, group, lag, deadLetters = [] }: Described, shows: Shows): string[] {
  const lines: string[] = [];
  const title = group === null ? `group ${visible(groupId)}  only offsets, no members` : stateLine(group);
  if (shows.state || shows.members !== shows.offsets) lines.push(title);
  if (shows.members && group !== null && group.members.length > 0) lines.push(memberTable(group));
  if (shows.offsets && lag !== null) {
    lines.push(lag.partitions.length === 0 ? "nothing is committed or subscribed" : lagTable(lag.partitions));
  }
  return [...lines, ...deadLetters.map((one) => deadLetterLine(groupId, one))];
}

function toJson({ groupId, group, lag, deadLetters }: Described, shows: Shows): unknown {
  const { members, ...state } = group ?? { groupId, state: "Dead", members: [] };
  return {
    ...state,
    ...(shows.members ? { members } : {}),
    ...(shows.offsets && lag !== null ? { lag: lagOrNull(lag), partitions: lag.partitions } : {}),
    ...(lag?.unavailable && { unavailable: lag.unavailable }),
    ...(lag?.delivery && { delivery: lag.delivery }),
    ...(deadLetters?.length ? { deadLetters } : {}),
  };
}

/** Negative values mean unknown: the partition has no commit or no leader. */
const known = (value: number): number | null => (value < 0 ? null : value);

export function stateLine(group: GroupDescription): string {
  const { groupId, type, state, assignor, epoch, coordinator, members } = group;
  const parts = [
    `group ${visible(groupId)}`,
    type,
    state,
    `coordinator ${coordinator.id} (${coordinator.host}:${coordinator.port})`,
    ...(assignor === "" ? [] : [`assignor ${visible(assignor)}`]),
    ...(epoch < 0 ? [] : [`epoch ${epoch}`]),
    `${members.length} ${members.length === 1 ? "member" : "members"}`,
  ];
  return parts.join("  ");
}

export function memberTable({ members }: GroupDescription): string {
  const rows = members.map((member) => [
    member.memberId,
    member.clientId,
    member.host,
    member.instanceId,
    member.assignment === null ? null : member.assignment.length,
    member.assignment === null ? null : partitionNames(member.assignment),
  ]);
  return table(["member", "client", "host", "instance", "partitions", "reads"], rows);
}

function totalText({ lag, partitions, unavailable }: GroupLag): string | number {
  return unavailable ? lowerBound(lag) : lagText(lag, partitions);
}

/** Lag without a commit is marked, because a consumer that started at the end has less to read. */
function lagText(total: number, partitions: readonly PartitionLag[]): string | number {
  if (partitions.some((one) => one.delivery && one.lag < 0)) return lowerBound(total);
  const part = partitions.reduce((sum, one) => sum + (one.committed < 0 ? Math.max(0, one.lag) : 0), 0);
  if (part === 0) return total;
  return part === total ? `${total} (no commit)` : `${total} (${part} with no commit)`;
}

/** Has a column "open from" while a transaction is open: read_committed consumers wait there. */
export function lagTable(partitions: readonly PartitionLag[]): string {
  if (partitions[0]?.delivery) return deliveryTable(partitions);
  const isOpen = (one: PartitionLag): boolean => one.lastStableOffset < one.logEndOffset;
  const hasOpen = partitions.some(isOpen);
  const rows = partitions.map((one) => [
    one.topic,
    one.partition,
    known(one.committed),
    known(one.logStartOffset),
    known(one.logEndOffset),
    ...(hasOpen ? [isOpen(one) ? one.lastStableOffset : null] : []),
    one.lag < 0 ? null : lagText(one.lag, [one]),
    one.member?.instanceId ?? one.member?.clientId ?? null,
  ]);
  const open = hasOpen ? ["open from"] : [];
  return table(["topic", "partition", "committed", "log start", "log end", ...open, "lag", "read by"], rows);
}

/** New columns go last, because scripts read them by position. */
const counts = ["waiting", "held", "failed", "delayed"] as const;

/** One line for all these partitions, or none if they have lost no jobs. */
function deletedLines(partitions: readonly PartitionLag[], prefix = ""): string[] {
  const [first, ...others] = partitions.filter(({ delivery }) => delivery?.deleted);
  if (first === undefined) return [];
  const sum = partitions.reduce((total, { delivery }) => total + (delivery?.deleted ?? 0), 0);
  const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
  const [jobs, were, they] = sum === 1 ? ["job", "was", "it"] : ["jobs", "were", "they"];
  const loss = `${sum} ${jobs} of ${first.topic}-${first.partition}${more} ${were} deleted`;
  return [visible(`${prefix}${loss} before ${they} ${were} finished; raise retention.ms or add workers`)];
}

function deliveryTable(partitions: readonly PartitionLag[]): string {
  const rows = partitions.map((one) => [
    one.topic,
    one.partition,
    ...[one.committed, one.logEndOffset, one.lag].map(known),
    ...counts.map((name) => one.delivery![name]),
  ]);
  const problems = partitions.flatMap(({ topic, partition, delivery }) =>
    delivery!.problem ? [visible(`problem in ${topic}-${partition}: ${delivery!.problem}`)] : [],
  );
  const head = ["topic", "partition", "start", "log end", "lag", ...counts];
  return [table(head, rows), ...problems, ...partitions.flatMap((one) => deletedLines([one]))].join("\n");
}

export function lagSummary(lags: readonly GroupLag[]): string {
  const shown = lags.some(({ delivery }) => delivery) ? counts : [];
  const rows = lags.map((lag) => {
    const { groupId, group, partitions, delivery, unavailable } = lag;
    const largest = known(Math.max(delivery ? -1 : 0, ...partitions.map((one) => one.lag)));
    return [
      groupId,
      group?.state ?? null,
      group?.members.length ?? 0,
      partitions.length,
      totalText(lag),
      unavailable && !delivery ? lowerBound(largest ?? 0) : largest,
      ...shown.map((name) => delivery?.[name] ?? null),
    ];
  });
  const problems = lags.flatMap(({ groupId, delivery }) =>
    delivery?.problem ? [visible(`problem in group ${groupId}, ${delivery.problem}`)] : [],
  );
  const head = ["group", "state", "members", "partitions", "lag", "largest lag", ...shown];
  const losses = lags.flatMap(({ groupId, partitions }) => deletedLines(partitions, `group ${groupId}: `));
  return [table(head, rows), ...problems, ...losses].join("\n");
}
