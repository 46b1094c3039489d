// test: the kinds of faults, and the subjects that a seed can name with its first word: "groups-1f3-7" has
// consumer groups, the faults that matter to them, and nothing else. In a minute it covers what other runs
// cover in an hour.
import { SeededRandom } from "../../base/virtual/seeded-random.ts";

/** The kinds of faults for each subject, with their weights. */
export const aimedFaults: Readonly<Record<Aim, Partial<Record<FaultKind, number>>>> = {
  groups: {
    processCrash: 3,
    isolation: 4,
    oneWayCut: 4,
    pause: 2,
    gracefulStop: 2,
    reset: 2,
    powerCut: 2,
    slowDisk: 1,
    slowLink: 1,
  },
  compaction: {
    processCrash: 2,
    powerCut: 5,
    powerCutOfAll: 2,
    isolation: 4,
    oneWayCut: 4,
    gracefulStop: 1,
    pause: 1,
    slowDisk: 1,
  },
  disks: { syncError: 4, processCrash: 4, powerCut: 4, powerCutOfAll: 1, slowDisk: 2, fullDisk: 1, pause: 1 },
  elections: { isolation: 4, oneWayCut: 4, pause: 3, processCrash: 3, reset: 2, powerCut: 2, slowLink: 1 },
  moves: {
    processCrash: 3,
    powerCut: 3,
    isolation: 3,
    oneWayCut: 3,
    pause: 2,
    gracefulStop: 2,
    reset: 2,
    slowDisk: 2,
    slowLink: 1,
    powerCutOfAll: 1,
    fullDisk: 1,
    syncError: 1,
    lostDisk: 1,
  },
  machines: {
    machineLoss: 8,
    machineStop: 4,
    processCrash: 2,
    isolation: 2,
    oneWayCut: 2,
    pause: 1,
    reset: 1,
    slowDisk: 1,
  },
  liveness: { blockedCall: 2, blockingDisk: 3 },
  voters: { isolation: 4, oneWayCut: 4, pause: 2, processCrash: 3, powerCut: 2, slowLink: 3, lostDisk: 1 },
  transactions: {
    endingFailover: 12,
    processCrash: 3,
    powerCut: 2,
    isolation: 3,
    oneWayCut: 3,
    pause: 2,
    gracefulStop: 2,
    reset: 3,
    slowLink: 3,
    slowDisk: 1,
  },
  absences: {
    longAbsence: 6,
    processCrash: 3,
    powerCut: 3,
    powerCutOfAll: 1,
    gracefulStop: 3,
    isolation: 1,
    reset: 1,
    slowLink: 1,
    slowDisk: 1,
    lostDisk: 1,
  },
  streams: {
    endingFailover: 4,
    processCrash: 3,
    powerCut: 2,
    isolation: 3,
    oneWayCut: 2,
    pause: 2,
    gracefulStop: 2,
    reset: 3,
    slowLink: 2,
  },
  connect: {
    endingFailover: 4,
    processCrash: 3,
    powerCut: 2,
    isolation: 3,
    oneWayCut: 2,
    pause: 2,
    gracefulStop: 2,
    reset: 3,
    slowLink: 2,
  },
  security: {
    processCrash: 4,
    powerCut: 2,
    powerCutOfAll: 1,
    isolation: 3,
    oneWayCut: 3,
    pause: 2,
    gracefulStop: 2,
    reset: 3,
    slowLink: 2,
    slowDisk: 1,
    lostDisk: 1,
  },
  outages: { closedPort: 4, hungDisk: 4, movedAddress: 1, fullDisk: 2, processCrash: 2, powerCut: 2 },
  queues: {
    processCrash: 3,
    isolation: 4,
    oneWayCut: 4,
    pause: 3,
    gracefulStop: 2,
    reset: 2,
    powerCut: 2,
    powerCutOfAll: 1,
    slowDisk: 1,
    slowLink: 2,
  },
  slow: { processCrash: 3, powerCut: 3, gracefulStop: 2, isolation: 3, oneWayCut: 2, pause: 2, reset: 2 },
  tiered: {
    processCrash: 4,
    powerCut: 3,
    powerCutOfAll: 1,
    gracefulStop: 2,
    isolation: 3,
    oneWayCut: 2,
    pause: 3,
    slowLink: 2,
    reset: 1,
    slowDisk: 1,
    fullDisk: 1,
    lostDisk: 3,
  },
  operator: {},
  recovery: {},
  mirror: {},
  lifetime: {},
};

export const aims = [
  "groups",
  "compaction",
  "disks",
  "elections",
  "voters",
  "moves",
  "liveness",
  "transactions",
  "absences",
  "streams",
  "connect",
  "security",
  "machines",
  "outages",
  "operator",
  "recovery",
  "mirror",
  "queues",
  "lifetime",
  "slow",
  "tiered",
] as const;

export type Aim = (typeof aims)[number];

export function aimOf(seed: string): Aim | null {
  const [word] = seed.split("-");
  return aims.find((aim) => aim === word) ?? null;
}

/**
 * Whether a run includes the load of `aim` (null for a load without a subject). A seed that names a subject
 * gets only that subject's load; other seeds decide randomly.
 */
export function takesPart(seed: string, aim: Aim | null, byChance: boolean): boolean {
  const own = aimOf(seed);
  // Reassignments concern all topics, so "moves" runs have the other loads too.
  if (own === null || own === "moves") return byChance || (own !== null && own === aim);
  // What a replica misses while it is away are the markers of transactions, and tombstones.
  if (own === "absences") return aim === "compaction" || aim === "transactions";
  // Replicas move within and between machines, and the internal topics must be placed too.
  if (own === "machines") return aim === "moves" || (aim === "groups" && byChance);
  if (own === "slow") return byChance && (aim === "moves" || aim === "groups" || aim === "transactions");
  if (own === "tiered") return aim === null ? byChance : tieredLoadsOf(seed).includes(aim);
  return own === aim;
}

/** Transactions and share groups are costly, so a `tiered-` seed has at most one of the two. */
function tieredLoadsOf(seed: string): (Aim | null)[] {
  const random = new SeededRandom(seed).fork("tiered loads");
  const drawn = random.float();
  const costly = drawn < 5 / 9 ? null : drawn < 8 / 9 ? "transactions" : "queues";
  return [costly, random.chance(0.35) ? "moves" : null];
}

export const faultKinds = [
  "processCrash",
  "powerCut",
  "powerCutOfAll",
  "gracefulStop",
  "pause",
  "oneWayCut",
  "isolation",
  "reset",
  "slowLink",
  "slowDisk",
  "syncError",
  "fullDisk",
  "lostDisk",
  "swappedDisks",
  "clockJump",
] as const;

/** Disk calls that block the process: one, or many of them for a while. */
export const holdUpKinds = ["blockedCall", "blockingDisk"] as const;

/** For brokers with two log directories: the second one fails, or its disk is replaced. */
export const directoryFaultKinds = ["brokenDirectory", "lostDirectory"] as const;

/** Faults that hardly ever happen by chance alone. */
export const aimedFaultKinds = ["joinerRestart"] as const;

/** For runs with transactions: a failure at one of the steps that end a transaction. */
export const transactionFaultKinds = ["endingFailover"] as const;

/** For runs with compaction: a broker is away for longer than tombstones and markers stay. */
const compactionFaultKinds = ["longAbsence"] as const;

/** For runs with several brokers on a machine: all of them fail, or stop gracefully. */
const machineFaultKinds = ["machineLoss", "machineStop"] as const;

/** Faults that a node survives, and that can last until an operator steps in (outages.ts). */
export const outageKinds = ["closedPort", "hungDisk", "movedAddress"] as const;

/** Edits between a stop and a start. Only `operator-` runs have them (operator/run.ts). */
export const operatorKinds = [
  "reorderedDirectories",
  "addedDirectory",
  "missingDirectory",
  "swappedDirectories",
  "newMetadataDirectory",
  "changedId",
  "restoredDirectory",
  "restoredCluster",
  "flippedBit",
  "vanishedFiles",
] as const;

export type OperatorKind = (typeof operatorKinds)[number];

export const allFaultKinds = [
  ...operatorKinds,
  ...outageKinds,
  ...machineFaultKinds,
  ...faultKinds,
  ...holdUpKinds,
  ...directoryFaultKinds,
  ...aimedFaultKinds,
  ...transactionFaultKinds,
  ...compactionFaultKinds,
] as const;

export type FaultKind = (typeof allFaultKinds)[number];
