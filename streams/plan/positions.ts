// core: positions: which input the state of an application reflects. Each commit writes them to a compacted
// topic, because the group's offsets expire, and anyone can move them.
//
//     key: "<topic> <partition>"    value: the other fields of a Position, as JSON
//     key: "emitted:<topic> <partition>"    value: an offset; see runtime/restore/replays.ts
//     key: "times:<changelog id> <partition>"    value: the commit metadata from before a store changed tasks
import type { TopicPartition } from "../../client/core.ts";
import type { Operator, SourceSpec } from "../topology/operator.ts";

export interface Position extends TopicPartition {
  readonly offset: number;
  /** The position does not apply to another topic of the same name. Missing if the brokers have no ids. */
  readonly topicId?: string | undefined;
  /** The `shortId`s of internal topics that reflect this input. The position is void once all are gone. */
  readonly state: readonly string[];
  /** As committed to the group, without the note for observers. */
  readonly metadata: string;
}

/** Earlier releases leave a changelog out of their patterns, and delete it in a reset. */
const suffix = "-ottla-positions-changelog";

export const positionsConfigs = {
  "cleanup.policy": "compact",
  // The active segment is not compacted, so its size determines how much a start may have to read.
  "segment.bytes": "2097152",
  // Otherwise the broker would refuse the commits of an instance whose clock is wrong.
  "message.timestamp.type": "LogAppendTime",
} as const;

export function positionsName(applicationId: string): string {
  return `${applicationId}${suffix}`;
}

export function isPositionsName(topic: string): boolean {
  return topic.endsWith(suffix);
}

export function emittedKey(partition: TopicPartition): string {
  return `emitted:${partition.topic} ${partition.partition}`;
}

export function timesKey(changelogId: string, partition: number): string {
  return `times:${changelogId} ${partition}`;
}

export function shortId(topicId: string): string {
  return topicId.slice(0, 8);
}

export function encodePosition({ offset, topicId, state, metadata }: Position): string {
  return JSON.stringify({ offset, topicId, state, metadata });
}

/** Null for a value in an unknown format. */
export function decodePosition(key: string, value: string): Position | null {
  const [topic = "", partition] = key.split(" ");
  try {
    const { offset, topicId, state, metadata } = JSON.parse(value) as Position;
    if (!Number.isSafeInteger(offset) || !Array.isArray(state) || typeof metadata !== "string") return null;
    return { topic, partition: Number(partition), offset, topicId, state, metadata };
  } catch {
    return null;
  }
}

/** The names of the stores that a source's records reach, also through other sub-topologies. */
export interface ReachedStores {
  readonly all: ReadonlySet<string>;
  /** Those that end up wrong if records are read again. Tables, and what is derived from them, converge. */
  readonly cumulative: ReadonlySet<string>;
}

export function storesReachedBy(source: SourceSpec, operators: readonly Operator[]): ReachedStores {
  const all = new Set<string>();
  const cumulative = new Set<string>();
  const visited = new Set<string>();
  const visit = (operator: Operator, getsUpdates: boolean): void => {
    const { number, kind, stores, table } = operator;
    if (visited.has(`${number} ${getsUpdates}`)) return;
    visited.add(`${number} ${getsUpdates}`);
    const converges = kind !== "toStream" && (getsUpdates || convergingKinds.has(kind));
    for (const store of stores) {
      // A lookup only reads the stores of its table.
      if (table !== null && store.kind !== "records") continue;
      all.add(store.name);
      if (!converges) cumulative.add(store.name);
    }
    for (const next of operators) {
      if (next.inputs.includes(operator)) visit(next, converges);
      else if (readsFrom(next, operator)) visit(next, converges && next.source!.isInternal);
    }
  };
  visit(operators.find((operator) => operator.source === source)!, false);
  return { all, cumulative };
}

/** True if the source's records have no effect other than through tables, as with `toTable`. */
export function feedsOnlyTables(source: SourceSpec, operators: readonly Operator[]): boolean {
  const endsInTables = (operator: Operator): boolean => {
    if (operator.kind === "table") return true;
    const isRepartition = operator.sink !== null && operator.sink.repartition !== null;
    const next = operators.filter((each) =>
      isRepartition ? readsFrom(each, operator) : each.inputs.includes(operator),
    );
    return operator.stores.length === 0 && next.length > 0 && next.every(endsInTables);
  };
  return source.isTable || endsInTables(operators.find((operator) => operator.source === source)!);
}

const convergingKinds: ReadonlySet<string> = new Set(["table", "foreign key join", "subscriptions"]);

function readsFrom({ source }: Operator, { sink }: Operator): boolean {
  if (source === null || sink === null || sink.name === null) return false;
  return source.topics.includes(sink.name) && source.isInternal === (sink.repartition !== null);
}
