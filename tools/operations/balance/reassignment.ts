// adapter: carries a plan out with Kafka's AlterPartitionReassignments, a limited number of partitions at a
// time, and reads the state of the cluster that a plan starts from. The brokers do the copying, so it
// continues if this process exits.
//
// A broker can answer from metadata that is slightly old. So a partition counts as moved only when its
// replicas are where the plan puts them, not merely when no reassignment is listed.
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../../client/admin/admin.ts";
import type { MovingPartition, PartitionMoveOutcome } from "../../../client/admin/replica-calls.ts";
import type { TopicDescription } from "../../../client/admin/topic-calls.ts";
import { hasClientCode } from "../../../client/errors.ts";
import type { PlannedMove } from "./plan.ts";
import type { ClusterLayout } from "./planning.ts";

export type MovesAdmin = Pick<
  AdminClient,
  | "alterPartitionReassignments"
  | "listPartitionReassignments"
  | "electLeaders"
  | "listTopics"
  | "describeTopics"
>;

interface CarryOutOptions {
  readonly admin: MovesAdmin;
  readonly moves: readonly PlannedMove[];
  /** Partitions that move at the same time. */
  readonly atOnce: number;
  onProgress(progress: Progress): void;
  /** Time between two checks. */
  readonly pollIntervalMs?: number;
  /** `startMoves` has sent them all, so they are only followed. Such a call is safe to repeat. */
  readonly areStarted?: boolean;
  /** Stops following, and rejects. */
  readonly signal?: AbortSignal;
}

export interface Progress {
  readonly done: number;
  readonly of: number;
  /** Bytes of the finished moves. */
  readonly bytes: number;
  readonly ofBytes: number;
  /** Partitions that are moving, as "topic-partition". */
  readonly inProgress: readonly string[];
}

export interface Refusal {
  readonly topic: string;
  readonly partition: number;
  readonly reason: string;
}

/**
 * If a partition neither moves nor has its new replicas for this many checks, somebody cancelled the move.
 */
export const idleChecksMax = 25;

interface ActiveMove {
  readonly move: PlannedMove;
  idleChecks: number;
}

/**
 * Returns the moves that the cluster refused or that somebody cancelled. A topic that was deleted meanwhile
 * counts as done.
 */
export async function carryOut(options: CarryOutOptions): Promise<Refusal[]> {
  const { admin, moves, atOnce, onProgress, pollIntervalMs = 200, areStarted, signal } = options;
  const waiting = [...moves];
  const inProgress = new Map<string, ActiveMove>();
  const refused: Refusal[] = [];
  let bytes = 0;
  const ofBytes = moves.reduce((sum, move) => sum + move.bytes, 0);
  const report = (): void => {
    const done = moves.length - waiting.length - inProgress.size;
    onProgress({ done, of: moves.length, bytes, ofBytes, inProgress: [...inProgress.keys()] });
  };
  while (waiting.length + inProgress.size > 0) {
    const next = waiting.splice(0, atOnce - inProgress.size);
    const begun = areStarted ? { started: next, refused: [] } : await startMoves(admin, next);
    for (const move of begun.started) inProgress.set(nameOf(move), { move, idleChecks: 0 });
    refused.push(...begun.refused);
    const { arrived, cancelled } = await checkMoves(admin, inProgress);
    for (const { move } of [...arrived, ...cancelled]) inProgress.delete(nameOf(move));
    for (const { move } of arrived) bytes += move.bytes;
    for (const { move } of cancelled) refused.push(cancelledMove(move));
    // Somebody who cancels one move does not want further moves to start.
    if (cancelled.length > 0) refused.push(...waiting.splice(0).map(notSent));
    report();
    if (inProgress.size > 0) await sleep(pollIntervalMs, undefined, { signal });
  }
  await leadAgain(admin, moves);
  return refused;
}

async function checkMoves(
  admin: MovesAdmin,
  inProgress: ReadonlyMap<string, ActiveMove>,
): Promise<{ arrived: ActiveMove[]; cancelled: ActiveMove[] }> {
  const moving = new Set((await admin.listPartitionReassignments()).map(nameOf));
  const stopped: ActiveMove[] = [];
  for (const [name, one] of inProgress) {
    if (moving.has(name)) one.idleChecks = 0;
    else stopped.push(one);
  }
  const replicas = await replicasOf(admin, stopped);
  const arrived: ActiveMove[] = [];
  const cancelled: ActiveMove[] = [];
  for (const one of stopped) {
    const now = replicas.get(nameOf(one.move));
    if (now === undefined || now === one.move.to.join()) arrived.push(one);
    else if (++one.idleChecks >= idleChecksMax) cancelled.push(one);
  }
  return { arrived, cancelled };
}

/** Replicas by "topic-partition", without deleted topics. */
async function replicasOf(admin: MovesAdmin, those: readonly ActiveMove[]): Promise<Map<string, string>> {
  const topics = new Set(those.map(({ move }) => move.topic));
  if (topics.size === 0) return new Map();
  const described = await describedTopics(admin, (name) => topics.has(name));
  return new Map(
    described.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, replicas }) => [nameOf({ topic, partition }), replicas.join()] as const),
    ),
  );
}

function cancelledMove({ topic, partition, to }: PlannedMove): Refusal {
  const reason = `the move of ${topic}-${partition} to [${to}] was cancelled or redirected`;
  return { topic, partition, reason };
}

function notSent({ topic, partition }: PlannedMove): Refusal {
  return {
    topic,
    partition,
    reason: `${topic}-${partition} was not moved, because other moves were cancelled`,
  };
}

/** Moves of deleted topics are in neither list. */
export async function startMoves(
  admin: MovesAdmin,
  moves: readonly PlannedMove[],
): Promise<{ started: PlannedMove[]; refused: Refusal[] }> {
  if (moves.length === 0) return { started: [], refused: [] };
  const started: PlannedMove[] = [];
  const reassignments = moves.map(({ topic, partition, to }) => ({ topic, partition, replicas: to }));
  const refused: Refusal[] = [];
  const byName = new Map(moves.map((move) => [nameOf(move), move]));
  for (const { topic, partition, error } of await admin.alterPartitionReassignments(reassignments)) {
    const name = nameOf({ topic, partition });
    if (error === null) started.push(byName.get(name)!);
    else if (error.errorName !== "UNKNOWN_TOPIC_OR_PARTITION")
      refused.push({ topic, partition, reason: error.message });
  }
  return { started, refused };
}

/** Cancels all reassignments, whoever started them, and removes the throttle. */
export async function cancelMoves(
  admin: AdminClient,
): Promise<Record<"cancelled" | "refused", PartitionMoveOutcome[]>> {
  const moving = await admin.listPartitionReassignments();
  const reassignments = moving.map(({ topic, partition }) => ({ topic, partition, replicas: null }));
  const outcomes = reassignments.length === 0 ? [] : await admin.alterPartitionReassignments(reassignments);
  const refused = outcomes.filter(
    // These errors mean that the move has finished or that the topic was deleted.
    ({ error }) =>
      error !== null &&
      !["NO_REASSIGNMENT_IN_PROGRESS", "UNKNOWN_TOPIC_OR_PARTITION"].includes(error.errorName),
  );
  await unthrottleAll(admin);
  return { cancelled: outcomes.filter(({ error }) => error === null), refused };
}

/** Makes the preferred replicas leaders at once, without waiting for the controller's regular check. */
async function leadAgain(admin: MovesAdmin, moves: readonly PlannedMove[]): Promise<void> {
  if (moves.length === 0) return;
  const partitions = moves.map(({ topic, partition }) => ({ topic, partition }));
  await admin.electLeaders({ election: "preferred", partitions });
}

function nameOf({ topic, partition }: { topic: string; partition: number }): string {
  return `${topic}-${partition}`;
}

export interface ClusterSnapshot extends ClusterLayout {
  /** Reassignments that are already in progress. */
  readonly moving: readonly MovingPartition[];
  /** Partitions on the brokers' disks whose topics the login may not describe, or that were just deleted. */
  readonly unseen: number;
}

export async function clusterSnapshot(admin: AdminClient): Promise<ClusterSnapshot> {
  const { brokers } = await admin.describeCluster();
  const topics = await describedTopics(admin);
  const moving = await admin.listPartitionReassignments();
  const bytes = await bytesOf(admin);
  const movingByName = new Map(moving.map((one) => [`${one.topic} ${one.partition}`, one]));
  const partitions = topics.flatMap(({ name: topic, partitions: rows }) =>
    rows.map(({ partition, replicas, isr, leader }) => {
      const on = movingByName.get(`${topic} ${partition}`);
      const target = on === undefined ? replicas : on.replicas.filter((id) => !on.removing.includes(id));
      const size = bytes.get(`${topic} ${partition}`) ?? 0;
      return { topic, partition, replicas: target, isr, bytes: size, isOffline: leader < 0 };
    }),
  );
  const up = new Set(brokers.map(({ id }) => id));
  const held = new Set(partitions.flatMap(({ replicas }) => replicas));
  const away = [...held].filter((id) => !up.has(id)).sort((one, other) => one - other);
  const registered = away.length === 0 ? [] : (await admin.describeCluster({ includeFenced: true })).brokers;
  return {
    brokers: brokers.map(({ host, port, ...broker }) => broker),
    partitions,
    moving,
    unseen:
      bytes.size - partitions.filter(({ topic, partition }) => bytes.has(`${topic} ${partition}`)).length,
    away,
    awayParents: new Map(registered.map(({ id, parentId }) => [id, parentId])),
    // Moving partitions does not require the right to read settings.
    growing: await growingTopics(admin, [...up], topics).catch(() => new Map()),
  };
}

async function growingTopics(
  admin: AdminClient,
  ids: readonly number[],
  topics: readonly TopicDescription[],
): Promise<Map<string, number>> {
  const own = topics
    .map(({ name }) => name)
    .filter((name) => ["__consumer_offsets", "__transaction_state", "_schemas"].includes(name));
  if (own.length === 0) return new Map();
  const registries = (await admin.describeConfigs(ids.map((id) => ({ type: "broker", id })))).flatMap(
    ({ configs }) => configs.filter(({ name }) => name === "ottla.schemas.listener"),
  );
  // Apache Kafka has no such setting, and none of its topics grow.
  if (registries.length === 0) return new Map();
  const names = own.filter((name) => name !== "_schemas" || registries.some(({ value }) => value));
  const found = await admin.describeConfigs(names.map((name) => ({ type: "topic", name })));
  return new Map(
    found.map(({ configs }, at) => [
      names[at]!,
      Number(configs.find(({ name }) => name === "min.insync.replicas")!.value),
    ]),
  );
}

/** Topics that exist, including internal ones. It tries again if a topic is deleted while it is described. */
export async function describedTopics(
  admin: Pick<AdminClient, "listTopics" | "describeTopics">,
  isWanted: (name: string) => boolean = () => true,
): Promise<TopicDescription[]> {
  for (let attempt = 0; ; attempt++) {
    const names = (await admin.listTopics({ internal: true })).map(({ name }) => name).filter(isWanted);
    try {
      return names.length === 0 ? [] : await admin.describeTopics(names);
    } catch (error) {
      const isGone = hasClientCode(error, "UNKNOWN_TOPIC");
      if (!isGone || attempt >= 5) throw error;
    }
  }
}

/** Size of the largest replica of each partition, by "topic partition". */
async function bytesOf(admin: AdminClient): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  for (const { replicas } of await admin.describeLogDirs())
    for (const { topic, partition, sizeBytes } of replicas) {
      const key = `${topic} ${partition}`;
      found.set(key, Math.max(sizeBytes, found.get(key) ?? 0));
    }
  return found;
}

// Kafka's settings, so that the limits work there too. In Kafka, topics must also name the limited replicas.
// Source: KIP-73
const rates = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const lists = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

export interface Throttled {
  readonly brokers: readonly number[];
  readonly topics: readonly string[];
}

export async function throttle(admin: AdminClient, what: Throttled, bytesPerSecond: number): Promise<void> {
  const rate = Object.fromEntries(rates.map((name) => [name, bytesPerSecond]));
  const all = Object.fromEntries(lists.map((name) => [name, "*"]));
  await admin.alterConfigs([
    ...what.brokers.map((id) => ({ subject: { type: "broker", id } as const, set: rate })),
    ...what.topics.map((name) => ({ subject: { type: "topic", name } as const, set: all })),
  ]);
}

/**
 * Removes the limits. Does nothing for topics without limits and for deleted topics. Returns the brokers that
 * keep theirs because they are down: only a broker itself accepts changes of its settings.
 */
export async function unthrottle(admin: AdminClient, what: Throttled): Promise<number[]> {
  const there = new Set((await admin.listTopics({ internal: true })).map(({ name }) => name));
  const up = new Set((await admin.describeCluster()).brokers.map(({ id }) => id));
  await admin.alterConfigs([
    ...what.brokers
      .filter((id) => up.has(id))
      .map((id) => ({ subject: { type: "broker", id } as const, delete: rates })),
    ...what.topics
      .filter((name) => there.has(name))
      .map((name) => ({ subject: { type: "topic", name } as const, delete: lists })),
  ]);
  return what.brokers.filter((id) => !up.has(id));
}

export async function unthrottleAll(admin: AdminClient): Promise<void> {
  const { brokers } = await admin.describeCluster();
  const topics = (await admin.listTopics({ internal: true })).map(({ name }) => name);
  await unthrottle(admin, { brokers: brokers.map(({ id }) => id), topics });
}

export interface BrokerThrottle {
  readonly id: number;
  /** Null if the broker does not reveal it, as some versions of Apache Kafka. */
  readonly bytesPerSecond: number | null;
}

/** The limit that `unthrottle` would remove from a broker; null if there is none. */
export async function throttleOf(admin: AdminClient, id: number): Promise<BrokerThrottle | null> {
  const [own] = await admin.describeConfigs([{ type: "broker", id }]);
  const set = own!.configs.find(({ name, source }) => rates.includes(name) && source === "dynamicBroker");
  return set === undefined ? null : { id, bytesPerSecond: set.value === null ? null : Number(set.value) };
}

/** New brokers do not inherit the registry, so replacing all brokers would end it. Null if in doubt. */
export async function registryWarning(
  admin: AdminClient,
  { brokers }: ClusterSnapshot,
  ids: readonly number[],
): Promise<string | null> {
  const serves = async (id: number): Promise<boolean> => {
    const [own] = await admin.describeConfigs([{ type: "broker", id }]);
    return own!.configs.some(({ name, value }) => name === "ottla.schemas.listener" && Boolean(value));
  };
  // An extra broker inherits the setting, but only the first of its node listens.
  const firsts = brokers.filter(({ id, parentId }) => (parentId ?? id) === id).map(({ id }) => id);
  const anyServes = async (some: number[]): Promise<boolean> =>
    (await Promise.all(some.map(serves))).includes(true);
  try {
    const leaving = firsts.filter((id) => ids.includes(id));
    const staying = firsts.filter((id) => !ids.includes(id));
    if (!(await anyServes(leaving)) || (await anyServes(staying))) return null;
  } catch {
    return null;
  }
  const remedy = "set ottla.schemas.listener on brokers that stay, and restart those, before you stop these";
  return `no other running broker serves the schema registry; ${remedy}`;
}
