// One application as its page shows it. Anyone who may join the group can write member data and
// commit metadata, so every field is checked here before it is used.
import { topicPartitionKey } from "../../../../client/core.ts";
import type { GroupDescription, GroupLag, GroupOffset, PartitionLag } from "../../../../client/index.ts";
import { partitionsByTask, type TaskPartitions } from "../../../../streams/inspect/application.ts";
import { readPublishedTopology } from "../../../../streams/plan/published-topology.ts";
import { memberMark, noteOf, type TaskNote } from "../../../../streams/runtime/commit/task-note.ts";
import {
  decodeAssignment,
  decodeInfo,
  type MemberInfo,
} from "../../../../streams/runtime/group/member-data.ts";
import { assignorName } from "../../../../streams/runtime/group/tasks-assignor.ts";
import { commitMetadataOf } from "../../../../streams/runtime/topics/topic-owners.ts";
import { type Graph, graphOf } from "./graph.ts";
import { type Flow, type FlowOf, sumOf } from "./progress.ts";

export type Library = "ottla" | "java";
export type ApplicationState = "running" | "rebalancing" | "stopped";

export interface InstanceView {
  readonly member: string;
  /** Null while the group rebalances. */
  readonly id: string | null;
  readonly host: string;
  /** Only shown. The console never calls it. */
  readonly endpoint: string | null;
  /** It runs another topology than the group's leader, and so gets no tasks. */
  readonly isOtherVersion: boolean;
  readonly tasks: readonly string[];
  readonly standbys: readonly string[];
  readonly warmUps: readonly string[];
}

export interface TaskView extends Flow {
  readonly name: string;
  readonly topics: readonly string[];
  readonly instance: string | null;
  /** "restoring": its owner has not committed it yet. "assigned": its owner does not tell. */
  readonly state: "running" | "restoring" | "assigned" | "unassigned";
  readonly dropped: number | null;
  readonly sinceMs: number | null;
}

export interface Drops {
  readonly step: string;
  readonly reason: string;
  readonly count: number;
}

export interface ApplicationView extends Flow {
  /** Null for a group of plain consumers. */
  readonly library: Library | null;
  readonly state: ApplicationState;
  readonly graph: Graph | null;
  /** The topology as text, if there is no graph. */
  readonly outline: string | null;
  readonly inputs: readonly (Flow & { readonly topic: string; readonly partitions: number })[];
  readonly instances: readonly InstanceView[];
  readonly tasks: readonly TaskView[];
  /** Of the tasks whose `dropped` is known. */
  readonly drops: readonly Drops[];
}

export interface GroupFacts {
  readonly lags: GroupLag;
  readonly offsets: readonly GroupOffset[];
  /** By member id: what each sent to the leader, and what it got back. */
  readonly infos: ReadonlyMap<string, Uint8Array>;
  readonly orders: ReadonlyMap<string, Uint8Array>;
}

const textMax = 300;
const outlineMax = 50_000;
const listMax = 10_000;
const dropsMax = 500;

export function stateOf(group: Pick<GroupDescription, "state"> | null): ApplicationState {
  if (group === null || group.state === "Empty" || group.state === "Dead") return "stopped";
  return group.state === "Stable" ? "running" : "rebalancing";
}

/** Undefined if the group does not tell, because it has no members or is rebalancing. */
export function libraryOfMembers(group: GroupDescription | null): Library | null | undefined {
  if (group === null || group.members.length === 0 || group.assignor === "") return undefined;
  if (group.assignor === assignorName) return "ottla";
  return group.assignor === "stream" ? "java" : null;
}

export function libraryOfOffsets(offsets: readonly GroupOffset[]): Library | null {
  if (offsets.some((offset) => commitMetadataOf(offset) !== null)) return "ottla";
  // Kafka Streams commits the version 1 or 2 and a timestamp, in base64.
  const isJava = ({ metadata }: GroupOffset): boolean => /^A[Qg]A[A-Za-z\d+/]{9,}={0,2}$/.test(metadata);
  return offsets.some(isJava) ? "java" : null;
}

const textOf = (value: unknown, lengthMax = textMax): string | null =>
  typeof value === "string" ? value.slice(0, lengthMax) : null;

const namesOf = (value: unknown): string[] =>
  Array.isArray(value) ? value.slice(0, listMax).flatMap((name) => textOf(name) ?? []) : [];

/** A topic counts only where it is first named, so there are no more tasks than partitions. */
function inputsOf({ parts }: MemberInfo): string[][] {
  const seen = new Set<string>();
  const isNew = (topic: string): boolean => !seen.has(topic) && Boolean(seen.add(topic));
  return Array.isArray(parts) ? parts.slice(0, listMax).map((names) => namesOf(names).filter(isNew)) : [];
}

type MetadataOf = (partition: PartitionLag) => string | undefined;

/** Without members, only the notes tell which partitions formed a task. */
function notedTasks(partitions: readonly PartitionLag[], metadataOf: MetadataOf): TaskPartitions[] {
  return [...Map.groupBy(partitions, (one) => noteOf(metadataOf(one) ?? "")?.task)]
    .flatMap(([task, own]) =>
      task === undefined ? [] : [{ task, topics: own.map(({ topic }) => topic), partitions: own }],
    )
    .sort((one, other) => one.task.localeCompare(other.task, "en", { numeric: true }));
}

const totalOf = ({ drops }: TaskNote): number | null =>
  drops === null ? null : drops.reduce((sum, [, , count]) => sum + count, 0);

/** A task's partitions are committed at different moments. Within one run of it, counts only grow. */
function latestNote(metadata: readonly string[], member: string | undefined): TaskNote | null {
  const all = metadata.flatMap((text) => noteOf(text) ?? []);
  const notes = member === undefined ? all : all.filter((note) => note.member === memberMark(member));
  const size = (note: TaskNote): number => totalOf(note) ?? Number.MAX_SAFE_INTEGER;
  return notes.sort((one, other) => other.sinceMs - one.sinceMs || size(other) - size(one))[0] ?? null;
}

function sumDrops(notes: readonly (TaskNote | null)[]): Drops[] {
  const all = notes.flatMap((note) => note?.drops ?? []);
  return [...Map.groupBy(all, ([step, reason]) => JSON.stringify([step, reason])).values()]
    .map((same) => ({
      step: textOf(same[0]![0])!,
      reason: textOf(same[0]![1])!,
      count: sumOf(same.map(([, , count]) => count))!,
    }))
    .sort((one, other) => other.count - one.count)
    .slice(0, dropsMax);
}

export function applicationView(facts: GroupFacts, flowOf: FlowOf): ApplicationView {
  const { group, partitions } = facts.lags;
  const members = new Map(
    (group?.members ?? []).map(({ memberId, host }) => {
      const info = decodeInfo(facts.infos.get(memberId) ?? null);
      const orders = decodeAssignment(facts.orders.get(memberId) ?? null);
      const isOtherVersion = info !== null && orders.topology !== "" && orders.topology !== info.topology;
      return [memberId, { host, info, orders, isOtherVersion }];
    }),
  );
  const working = [...members.values()].flatMap((one) => (one.isOtherVersion ? [] : (one.info ?? [])));
  const steps = members
    .values()
    .map(({ orders }) => readPublishedTopology(orders.steps))
    .find((one) => one !== null);
  const committed = new Map(facts.offsets.map((one) => [topicPartitionKey(one), one.metadata]));
  const metadataOf: MetadataOf = (partition) => committed.get(topicPartitionKey(partition));
  const grouped =
    working[0] === undefined
      ? notedTasks(partitions, metadataOf)
      : partitionsByTask(inputsOf(working[0]), partitions);
  const tasks = grouped.map(({ task, topics, partitions: own }) => {
    const owner = own.find(({ member }) => member !== null)?.member?.memberId;
    const info = members.get(owner ?? "")?.info;
    const metadata = own.flatMap((one) => metadataOf(one) ?? []);
    const note = latestNote(metadata, owner);
    // An earlier release commits no notes, and neither does a task that has no room for them.
    const writesNotes = metadata.every((text) => noteOf(text) !== null);
    const silent = writesNotes ? "restoring" : "assigned";
    const view: TaskView = {
      name: task,
      topics,
      instance: textOf(info?.instance),
      state: owner === undefined ? "unassigned" : note === null ? silent : "running",
      ...flowOf(own),
      dropped: note && totalOf(note),
      sinceMs: note?.sinceMs ?? null,
    };
    return { view, owner, note };
  });
  const owned = Map.groupBy(tasks, ({ owner }) => owner);
  const library = libraryOfMembers(group);
  // The group keeps the offsets of topics that an earlier version of the program read.
  const read =
    working.length > 0 && grouped.length > 0 ? grouped.flatMap((one) => one.partitions) : partitions;
  return {
    library: library === undefined ? libraryOfOffsets(facts.offsets) : library,
    state: stateOf(group),
    ...flowOf(read),
    graph: steps === undefined ? null : graphOf(steps),
    outline: steps === undefined ? textOf(working[0]?.picture, outlineMax) : null,
    inputs: [...Map.groupBy(read, ({ topic }) => topic)].map(([topic, own]) => ({
      topic,
      partitions: own.length,
      ...flowOf(own),
    })),
    instances: [...members].map(([member, { host, info, orders, isOtherVersion }]) => ({
      member,
      id: textOf(info?.instance),
      host,
      endpoint: textOf(info?.endpoint),
      isOtherVersion,
      tasks: (owned.get(member) ?? []).map(({ view }) => view.name),
      standbys: namesOf(orders.copies),
      warmUps: namesOf(orders.moves),
    })),
    tasks: tasks.map(({ view }) => view),
    drops: sumDrops(tasks.map(({ note }) => note)),
  };
}
