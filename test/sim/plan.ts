// test: the plan of a run, drawn from its seed: the size of the cluster, its settings, the load, and the
// kinds of faults. Each run leaves out most kinds (swarm testing), because some bugs need the absence of a
// fault, or one fault at a high rate.
//
// The random numbers depend on the names that are passed to `fork`. Do not change them, or known seeds will
// behave differently.
import type { DiskFaults } from "../../base/virtual/disk-mount.ts";
import type { NetworkSettings } from "../../base/virtual/network-ends.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { type ConnectPlan, connectPlanOf } from "./connect-plan.ts";
import { queuePlanOf } from "./queues/plan.ts";
import { regressionSeeds } from "./regression-seeds.ts";
import { securitySettings } from "./secure-listener.ts";
import {
  type Aim,
  aimedFaultKinds,
  aimedFaults,
  aimOf,
  directoryFaultKinds,
  type FaultKind,
  faultKinds,
  holdUpKinds,
  outageKinds,
  takesPart,
  transactionFaultKinds,
} from "./subjects.ts";
import { type TieredPlan, tieredPlanOf } from "./tiered/plan.ts";

export interface Plan {
  seed: string;
  brokers: number;
  /** Broker `id` runs on machine `machineIn(plan, id)`. */
  machines: number;
  voters: number;
  /** The voters are nodes without a broker, whose ids follow those of the brokers. */
  hasDedicatedControllers: boolean;
  /** The run ends with a fault that lasts while the cluster has to accept writes. */
  hasLastingFault: boolean;
  /** Every node can vote, and voters are added and removed during the run. */
  changesVoters: boolean;
  /** Brokers have an authorizer and a listener with logins, and users and ACLs change during the run. */
  hasLogins: boolean;
  partitions: number;
  /** Log directories of each broker. */
  directories: 1 | 2;
  flushPolicy: "durable" | "os";
  settings: Readonly<Record<string, string>>;
  topicSettings: Readonly<Record<string, string>>;
  network: Partial<NetworkSettings>;
  disk: Partial<DiskFaults>;
  /** The topic with retention; null if there is none. */
  retention: RetentionPlan | null;
  /** The consumer groups; null if there are none. */
  groupLoad: GroupLoadPlan | null;
  /** The compacted topic; null if there is none. */
  compaction: CompactionPlan | null;
  /** The programs that write in transactions; null if there are none. */
  transactions: TransactionPlan | null;
  /** The Streams application; null if there is none. */
  streams: StreamsPlan | null;
  /** The Connect workers; null if there are none. */
  connect: ConnectPlan | null;
  /** Tiered storage; null if the brokers have no bucket. */
  tiered: TieredPlan | null;
  /** The kinds of faults in this run, with their weights. */
  faults: readonly { kind: FaultKind; weight: number }[];
  /** Mean time between two faults, ms. */
  faultEveryMs: number;
  /** The longest time for which a disk call blocks the process, ms. */
  holdUpMsMax: number;
  /** How long faults are injected, in ms. */
  faultsForMs: number;
  load: { producers: number; acksOneProducers: number; everyMs: number; keys: number; valueBytes: number };
}

/** Longer than a run, so that nothing expires under load, and shorter than its last absence. */
export const expiryMs = 600_000;

const expirySettings: Readonly<Record<string, string>> = {
  "offsets.retention.minutes": String(expiryMs / 60_000),
  "offsets.retention.check.interval.ms": "300",
  "producer.id.expiration.ms": String(expiryMs),
  "producer.id.expiration.check.interval.ms": "1000",
  "transactional.id.expiration.ms": String(expiryMs),
  "transaction.remove.expired.transaction.cleanup.interval.ms": "300",
};

export function planOf(seed: string): Plan {
  const plan = commonPlanOf(seed);
  if (aimOf(seed) === "recovery") return recoveryPlanOf(plan);
  if (aimOf(seed) === "slow") return slowPlanOf(plan);
  if (plan.tiered !== null) return withTiers(plan, plan.tiered);
  if (aimOf(seed) !== "operator") return plan;
  const nodes = new SeededRandom(seed).fork("nodes").pick([1, 3, 3]);
  const settings = { ...plan.settings, "ottla.flush.policy": "durable", "replica.lag.time.max.ms": "2000" };
  return {
    ...plan,
    brokers: nodes,
    machines: nodes,
    voters: nodes,
    directories: 2,
    flushPolicy: "durable",
    settings,
  };
}

/** Enough to keep some objects, and little enough to delete some. */
const tieredRetentions: readonly RetentionPlan[] = [
  { limit: "retention.bytes", value: 4_000 },
  { limit: "retention.bytes", value: 12_000 },
  { limit: "retention.ms", value: 1_500 },
  { limit: "retention.ms", value: 4_000 },
];

/** The other loads are light, because their records only have to fill a few objects. */
function withTiers(plan: Plan, tiered: TieredPlan): Plan {
  const light = { writers: [1], copies: 0, accounts: 0 };
  const brokers = Math.min(4, plan.brokers);
  return {
    ...plan,
    brokers,
    machines: brokers,
    partitions: Math.min(2, plan.partitions),
    settings: { ...plan.settings, ...tiered.settings, ...queuePlanOf(plan.seed)?.settings },
    retention: plan.retention && new SeededRandom(plan.seed).fork("tiered retention").pick(tieredRetentions),
    transactions: plan.transactions && { ...plan.transactions, ...light },
    load: { ...plan.load, producers: 1, acksOneProducers: 0, everyMs: 50, valueBytes: 800 },
    faultEveryMs: Math.max(800, plan.faultEveryMs),
    faultsForMs: 9_000,
  };
}

/** With shorter timeouts than the defaults, a slow node would count as dead. */
function slowPlanOf(plan: Plan): Plan {
  const settings = {
    ...plan.settings,
    "broker.session.timeout.ms": "1500",
    "broker.heartbeat.interval.ms": "250",
    "controller.quorum.election.timeout.ms": "1000",
    "replica.lag.time.max.ms": "5000",
  };
  return {
    ...plan,
    settings,
    machines: new SeededRandom(plan.seed).fork("nodes").pick([3, plan.brokers, plan.brokers]),
    network: { ...plan.network, delayMs: [0.05, 2] },
    disk: { syncMs: [0.2, 3] },
    load: { ...plan.load, everyMs: 100 },
    faultsForMs: 8_000,
  };
}

function recoveryPlanOf(plan: Plan): Plan {
  const shape = new SeededRandom(plan.seed).fork("nodes").pick([
    { brokers: 3, voters: 3, hasDedicatedControllers: false },
    { brokers: 5, voters: 3, hasDedicatedControllers: false },
    { brokers: 5, voters: 5, hasDedicatedControllers: false },
    { brokers: 4, voters: 3, hasDedicatedControllers: true },
  ]);
  const settings = {
    ...plan.settings,
    "ottla.flush.policy": "durable",
    "replica.lag.time.max.ms": "2000",
    "controller.quorum.auto.join.enable": "true",
  };
  return { ...plan, ...shape, machines: shape.brokers, flushPolicy: "durable", settings };
}

function commonPlanOf(seed: string): Plan {
  const random = new SeededRandom(seed).fork("plan");
  // Separate, so that draws for disks do not change the rest of a known seed.
  const disks = new SeededRandom(seed).fork("disks of the plan");
  const directories = disks.chance(0.35) ? 2 : 1;
  const aim = aimOf(seed);
  const { brokers, machines } = sizeOf(aim, random);
  // Under `os`, only replicas on other machines survive a power cut.
  const flushPolicy = random.chance(aim === "machines" ? 0.5 : 0.85) ? "durable" : "os";
  const sessionMs = random.pick([600, 1_500]);
  const electionMs = random.pick([300, 600, 1_000]);
  const compaction = compactionPlanOf(seed);
  const transactions = transactionPlanOf(seed);
  const streams = streamsPlanOf(seed);
  const connect = connectPlanOf(seed);
  return {
    seed,
    brokers,
    machines,
    ...outagePlanOf(seed),
    changesVoters: hasVoterChanges(seed),
    hasLogins: aim === "security",
    partitions: 1 + random.below(4),
    flushPolicy,
    settings: {
      ...streams?.settings,
      ...connect?.settings,
      ...transactions?.settings,
      ...groupSettingsOf(groupLoadPlanOf(seed)),
      "ottla.flush.policy": flushPolicy,
      "broker.session.timeout.ms": String(sessionMs),
      "broker.heartbeat.interval.ms": String(sessionMs / 5),
      "controller.quorum.election.timeout.ms": String(electionMs),
      "replica.lag.time.max.ms": String(random.pick([1_000, 2_000, 5_000])),
      "metadata.log.max.record.bytes.between.snapshots": String(
        random.pick([2_000, 2_000, 8_000, 20_000_000]),
      ),
      "log.retention.check.interval.ms": "300",
      "ottla.log.dir.reserve.bytes": String(disks.pick([0, 5_000, 16_777_216])),
      "ottla.metadata.log.trailing.records": String(random.pick([0, 0, 20, 10_000])),
      // With the small budget, one response exhausts its share, and fetches shrink to a batch or two.
      "ottla.memory.budget.bytes": String(
        new SeededRandom(seed).fork("memory").pick([2 ** 17, 2 ** 28, 2 ** 28]),
      ),
      "log.cleaner.enable": String(compaction !== null || transactions?.isCompacted === true),
      ...compaction?.settings,
      ...queuePlanOf(seed)?.settings,
      ...compressionSettingsOf(seed),
      ...(aim === "absences" ? expirySettings : {}),
      ...(aim === "security" ? securitySettings(seed) : {}),
      ...(aim === "outages" ? outageSettings : {}),
    },
    topicSettings: {
      "min.insync.replicas": "2",
      "segment.bytes": String(random.pick([16_384, 65_536, 1_048_576])),
    },
    network: {
      delayMs: [0.05, random.pick([1, 5, 20])],
      stallTimeoutMs: [2_000, 6_000],
      silenceTimeoutMs: [2_000, 6_000],
    },
    disk: {
      syncMs: random.pick([
        [0.2, 3],
        [1, 20],
        [0.1, 0.5],
      ] as const),
    },
    retention: retentionPlanOf(seed),
    groupLoad: groupLoadPlanOf(seed),
    compaction,
    transactions,
    streams,
    connect,
    tiered: tieredPlanOf(seed),
    directories,
    faults:
      aim === null
        ? anyFaultsOf(seed, { random, disks, directories, hasTransactions: transactions !== null })
        : faultsFor(aim, random),
    faultEveryMs: random.pick([300, 800, 2_000]),
    // With no other faults, no broker is silent for a whole session timeout.
    holdUpMsMax: aim === "liveness" ? 0.4 * sessionMs : 2_000,
    faultsForMs: aim === "outages" ? 6_000 : 12_000,
    load: loadOf(aim, random),
  };
}

/** Known seeds keep the timing and the batch sizes with which they found their bugs. */
function compressionSettingsOf(seed: string): Record<string, string> {
  const random = new SeededRandom(seed).fork("topic compression");
  if (regressionSeeds.includes(seed) || !random.chance(0.15)) return {};
  return { "compression.type": random.pick(["uncompressed", "gzip", "snappy", "lz4", "zstd"]) };
}

const outageSettings: Readonly<Record<string, string>> = {
  "leader.imbalance.check.interval.seconds": "1",
  "leader.imbalance.per.broker.percentage": "0",
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3",
};

function outagePlanOf(seed: string): Pick<Plan, "voters" | "hasDedicatedControllers" | "hasLastingFault"> {
  const random = new SeededRandom(seed).fork("outages");
  const isAimed = aimOf(seed) === "outages";
  const hasDedicatedControllers = isAimed && random.chance(0.4);
  return {
    voters: hasDedicatedControllers ? random.pick([1, 3, 3]) : 3,
    hasDedicatedControllers,
    hasLastingFault: takesPart(seed, "outages", aimOf(seed) === null && random.chance(0.15)),
  };
}

function sizeOf(aim: Aim | null, random: SeededRandom): Pick<Plan, "brokers" | "machines"> {
  if (aim === "machines") return { brokers: random.pick([5, 6, 6, 7]), machines: random.pick([3, 3, 4]) };
  const brokers = random.pick([3, 3, 3, 4, 5]);
  return { brokers, machines: brokers };
}

/** The id of the first broker on the machine of broker `id`. */
export function machineIn({ machines }: Pick<Plan, "machines">, id: number): number {
  return ((id - 1) % machines) + 1;
}

function loadOf(aim: Aim | null, random: SeededRandom): Plan["load"] {
  // These subjects have their own load, or so many brokers that a heavy one would make the run slow.
  const hasOwnLoad =
    aim === "groups" ||
    aim === "compaction" ||
    aim === "transactions" ||
    aim === "absences" ||
    aim === "streams" ||
    aim === "connect" ||
    aim === "security" ||
    aim === "outages" ||
    aim === "queues" ||
    aim === "machines";
  return {
    producers: hasOwnLoad ? 1 : 1 + random.below(2),
    acksOneProducers: hasOwnLoad ? 0 : random.below(2),
    everyMs: aim === "absences" ? 200 : hasOwnLoad ? 30 : random.pick([2, 5, 15]),
    keys: 1 + random.below(8),
    valueBytes: random.pick([20, 200, 1_500]),
  };
}

function faultsFor(aim: Aim, random: SeededRandom): Plan["faults"] {
  const kinds = Object.entries(aimedFaults[aim]) as [FaultKind, number][];
  const chosen = kinds.filter(([kind]) => kind === "longAbsence" || random.chance(0.6));
  return (chosen.length > 0 ? chosen : kinds).map(([kind, weight]) => ({ kind, weight }));
}

function anyFaultsOf(
  seed: string,
  options: {
    readonly random: SeededRandom;
    readonly disks: SeededRandom;
    readonly directories: 1 | 2;
    readonly hasTransactions: boolean;
  },
): Plan["faults"] {
  const { random, disks, directories, hasTransactions } = options;
  return [
    ...faultsOf(random),
    ...(directories === 2 ? directoryFaultsOf(disks) : []),
    ...aimedFaultsOf(new SeededRandom(seed).fork("aimed faults")),
    ...holdUpsOf(new SeededRandom(seed).fork("hold-ups")),
    ...outagesOf(new SeededRandom(seed).fork("kinds of outages")),
    ...(hasTransactions ? endingFaultsOf(new SeededRandom(seed).fork("endings")) : []),
    ...(compactionPlanOf(seed) === null ? [] : absencesOf(new SeededRandom(seed).fork("absences"))),
  ];
}

function endingFaultsOf(random: SeededRandom): { kind: FaultKind; weight: number }[] {
  return transactionFaultKinds
    .filter(() => random.chance(0.6))
    .map((kind) => ({ kind, weight: 2 + random.below(6) }));
}

function absencesOf(random: SeededRandom): Plan["faults"] {
  return random.chance(0.5) ? [{ kind: "longAbsence", weight: 2 + random.below(4) }] : [];
}

function outagesOf(random: SeededRandom): Plan["faults"] {
  return outageKinds.filter(() => random.chance(0.2)).map((kind) => ({ kind, weight: 1 + random.below(2) }));
}

function holdUpsOf(random: SeededRandom): { kind: FaultKind; weight: number }[] {
  return holdUpKinds.filter(() => random.chance(0.3)).map((kind) => ({ kind, weight: 1 + random.below(3) }));
}

function directoryFaultsOf(random: SeededRandom): { kind: FaultKind; weight: number }[] {
  return directoryFaultKinds
    .filter(() => random.chance(0.7))
    .map((kind) => ({ kind, weight: 1 + random.below(3) }));
}

function faultsOf(random: SeededRandom): { kind: FaultKind; weight: number }[] {
  const rate = random.pick([0.2, 0.35, 0.6]);
  const chosen: FaultKind[] = faultKinds.filter(() => random.chance(rate));
  const kinds = chosen.length > 0 ? chosen : [random.pick(faultKinds)];
  return kinds.map((kind) => {
    const weight = 1 + random.below(4);
    // A disk is lost only while all replicas are in sync, so most attempts do nothing.
    return { kind, weight: kind === "lostDisk" ? 2 * weight + 2 : weight };
  });
}

function aimedFaultsOf(random: SeededRandom): { kind: FaultKind; weight: number }[] {
  return aimedFaultKinds
    .filter(() => random.chance(0.35))
    .map((kind) => ({ kind, weight: 1 + random.below(4) }));
}

function hasVoterChanges(seed: string): boolean {
  return takesPart(seed, "voters", new SeededRandom(seed).fork("voter shifts").chance(0.35));
}

/** One of the two retention limits of the topic. */
export interface RetentionPlan {
  readonly limit: "retention.ms" | "retention.bytes";
  readonly value: number;
}

function retentionPlanOf(seed: string): RetentionPlan | null {
  const random = new SeededRandom(seed).fork("aging");
  if (!takesPart(seed, null, random.chance(aimOf(seed) === "tiered" ? 0.6 : 0.4))) return null;
  return random.chance(0.5)
    ? { limit: "retention.bytes", value: random.pick([0, 20_000, 60_000]) }
    : { limit: "retention.ms", value: random.pick([500, 2_000, 5_000]) };
}

export interface CompactionPlan {
  readonly topicSettings: Readonly<Record<string, string>>;
  readonly deleteRetentionMs: number;
  readonly keys: number;
  /** The longest pause between two records, ms. */
  readonly pauseMsMax: number;
  /** Broker settings. */
  readonly settings: Readonly<Record<string, string>>;
}

function compactionPlanOf(seed: string): CompactionPlan | null {
  const random = new SeededRandom(seed).fork("compacting");
  if (!takesPart(seed, "compaction", random.chance(0.4))) return null;
  const isAimed = aimOf(seed) !== null;
  const deleteRetentionMs = random.pick(
    aimOf(seed) === "absences" ? [0, 300, 1_000] : [0, 300, 2_000, 60_000],
  );
  const withDelete = random.chance(0.25);
  return {
    deleteRetentionMs,
    pauseMsMax: aimOf(seed) === "absences" ? 50 : 12,
    keys: random.pick(isAimed ? [3, 10, 40, 120] : [3, 10, 40]),
    topicSettings: {
      "cleanup.policy": withDelete ? "compact,delete" : "compact",
      "retention.ms": "-1",
      "retention.bytes": withDelete ? "40000" : "-1",
      "min.insync.replicas": "2",
      "segment.bytes": String(random.pick([1_000, 4_000, 8_192])),
      "file.delete.delay.ms": "300",
      "min.cleanable.dirty.ratio": String(random.pick([0.01, 0.3, 0.5])),
      "delete.retention.ms": String(deleteRetentionMs),
      "min.compaction.lag.ms": String(random.pick([0, 0, 0, 1_000])),
      "max.compaction.lag.ms": String(random.pick([1_000, 9e15])),
    },
    settings: {
      "log.cleaner.backoff.ms": String(random.pick([50, 300, 1_000])),
      // For the topics of the coordinators.
      "log.cleaner.delete.retention.ms": String(deleteRetentionMs),
      // Room for a few keys in each pass, or for all.
      "log.cleaner.dedupe.buffer.size": String(random.pick([1_024, 1_024, 100_000])),
      "log.cleaner.io.max.bytes.per.second": String(random.pick([200_000, 5_000_000, 1e9])),
    },
  };
}

export interface GroupPlan {
  readonly groupId: string;
  readonly protocol: "classic" | "consumer";
  readonly members: number;
  /** The members have a group.instance.id. */
  readonly isStatic: boolean;
  /** For the classic protocol. */
  readonly assignor: "range" | "roundRobin" | "sticky" | "cooperativeSticky";
  /** "auto": the consumer commits at intervals; "explicit": the program calls `commit` and waits for it. */
  readonly commits: "auto" | "explicit";
  readonly sessionTimeoutMs: number;
}

export interface GroupLoadPlan {
  readonly partitions: number;
  /** Partitions of __consumer_offsets. */
  readonly offsetsPartitions: number;
  readonly groups: readonly GroupPlan[];
}

function groupLoadPlanOf(seed: string): GroupLoadPlan | null {
  const random = new SeededRandom(seed).fork("grouping");
  if (!takesPart(seed, "groups", random.chance(0.4))) return null;
  // A group with one member is sometimes empty, which needs testing too.
  const membersMin = aimOf(seed) === null ? 2 : 1;
  const groups = Array.from({ length: 1 + random.below(2) }, (_, index): GroupPlan => {
    return {
      groupId: `group-${index}`,
      protocol: random.pick(["classic", "consumer"]),
      members: membersMin + random.below(4 - membersMin),
      isStatic: random.chance(0.3),
      assignor: random.pick(["range", "roundRobin", "sticky", "cooperativeSticky"]),
      commits: random.pick(["auto", "explicit", "explicit"]),
      sessionTimeoutMs: random.pick([1_500, 4_000]),
    };
  });
  return { partitions: 2 + random.below(4), offsetsPartitions: 1 + random.below(3), groups };
}

/** Short times, so that groups change as fast as everything else in a run. */
function groupSettingsOf(groupLoad: GroupLoadPlan | null): Readonly<Record<string, string>> {
  if (groupLoad === null) return {};
  return {
    "offsets.topic.num.partitions": String(groupLoad.offsetsPartitions),
    "offsets.topic.segment.bytes": "16384",
    "group.initial.rebalance.delay.ms": "100",
    "group.min.session.timeout.ms": "1000",
    "group.consumer.session.timeout.ms": String(groupLoad.groups[0]!.sessionTimeoutMs),
    "group.consumer.heartbeat.interval.ms": "200",
  };
}

export interface TransactionPlan {
  /** Partitions per topic that is written in transactions. */
  readonly partitions: number;
  /** Transactional ids of programs that write records: how many producers use each at the same time. */
  readonly writers: readonly number[];
  /** How often the records are copied, from topic to topic. */
  readonly copies: number;
  /** Members of the group that makes each copy. */
  readonly copiers: number;
  readonly groupProtocol: "classic" | "consumer";
  readonly commitIntervalMs: number;
  /** Accounts between which money is transferred; 0 if there are none. */
  readonly accounts: number;
  /** A transaction that takes longer is aborted. */
  readonly timeoutMs: number;
  /** Idle transactional ids expire after this time, also under load; null: they do not. */
  readonly expirationMs: number | null;
  /** Clients see brokers without transaction.version 2 (KIP-890). */
  readonly isOlderProtocol: boolean;
  /** The topics of the coordinators are compacted during the run. */
  readonly isCompacted: boolean;
  /** Broker settings. */
  readonly settings: Readonly<Record<string, string>>;
}

function transactionPlanOf(seed: string): TransactionPlan | null {
  const random = new SeededRandom(seed).fork("transacting");
  if (!takesPart(seed, "transactions", random.chance(0.3))) return null;
  const isAimed = aimOf(seed) === "transactions" || aimOf(seed) === "moves";
  const statePartitions = 1 + random.below(3);
  const expirationMs =
    aimOf(seed) === "absences" ? null : random.fork("expiry").pick([null, null, null, 800, 2_000]);
  const expiry = {
    "transactional.id.expiration.ms": String(expirationMs),
    "transaction.remove.expired.transaction.cleanup.interval.ms": "200",
  };
  // These runs are long, and already have the transactions on the changelog.
  const light = { partitions: 1, copies: random.fork("light").pick([0, 0, 1]), accounts: 0 };
  return {
    partitions: 1 + random.below(3),
    writers: Array.from({ length: 1 + random.below(isAimed ? 3 : 2) }, () => random.pick([1, 1, 2])),
    copies: random.below(isAimed ? 3 : 2),
    copiers: 1 + random.below(3),
    groupProtocol: random.pick(["classic", "consumer"]),
    commitIntervalMs: random.pick([20, 100, 400]),
    accounts: random.pick([0, 4, 10]),
    timeoutMs: random.pick([1_000, 2_500, 5_000]),
    expirationMs,
    isOlderProtocol: random.chance(0.25),
    isCompacted: random.chance(0.5),
    ...(aimOf(seed) === "absences" ? { ...light, writers: light.copies > 0 ? [1] : [], copiers: 1 } : {}),
    settings: {
      ...(expirationMs === null ? {} : expiry),
      "transaction.state.log.num.partitions": String(statePartitions),
      "transaction.state.log.segment.bytes": String(random.pick([2_000, 16_384])),
      "offsets.topic.num.partitions": String(1 + random.below(3)),
      "offsets.topic.segment.bytes": String(random.pick([2_000, 16_384])),
      "group.initial.rebalance.delay.ms": "100",
      "group.min.session.timeout.ms": "1000",
      "group.consumer.session.timeout.ms": "2000",
      "group.consumer.heartbeat.interval.ms": "200",
      "log.cleaner.backoff.ms": "300",
    },
  };
}

export interface StreamsPlan {
  /** Partitions per topic of the application. */
  readonly partitions: number;
  readonly keys: number;
  readonly instances: number;
  /** Standby replicas per task. */
  readonly copies: number;
  readonly commitIntervalMs: number;
  /** With 0, entries are read from disk every time. */
  readonly cacheEntries: number;
  /** Broker settings. */
  readonly settings: Readonly<Record<string, string>>;
}

function streamsPlanOf(seed: string): StreamsPlan | null {
  // An application is a large load, so only runs with this subject have one.
  if (aimOf(seed) !== "streams") return null;
  const random = new SeededRandom(seed).fork("streaming");
  return {
    partitions: 1 + random.below(3),
    keys: random.pick([2, 10, 50]),
    instances: 1 + random.below(3),
    copies: random.pick([0, 0, 1]),
    commitIntervalMs: random.pick([20, 100, 400]),
    cacheEntries: random.pick([0, 10, 100_000]),
    settings: {
      "transaction.state.log.num.partitions": String(1 + random.below(3)),
      "offsets.topic.num.partitions": String(1 + random.below(3)),
      "group.initial.rebalance.delay.ms": "100",
      "group.min.session.timeout.ms": "1000",
    },
  };
}
