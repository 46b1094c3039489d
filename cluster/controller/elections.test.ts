// test: who leads and who is in sync: by example, on request, and under random failures.
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { ErrorCode, errorName } from "../../proto/errors.ts";
import { DecisionHarness, uuid } from "../../test/support/controller/decision-harness.ts";
import { allPartitions, type MetadataImage, type PartitionImage } from "../metadata/image.ts";
import { decideElectLeaders, rebalanceRecords } from "./elections.ts";

/** A cluster with topic "t", whose only partition is on all brokers. */
function setUp(brokers: number[], configs: Record<string, string> = {}): DecisionHarness {
  const harness = DecisionHarness.withBrokers(...brokers);
  harness.createTopic("t", [brokers], configs);
  return harness;
}

/** Leader, ISR, ELR and last known ELR. */
const setsOf = ({ leader, isr, elr, lastKnownElr }: PartitionImage) => [leader, isr, elr, lastKnownElr];

describe("leaders and ISRs", () => {
  it("the next in-sync replica replaces a fenced leader, in a new leader epoch", () => {
    const harness = setUp([1, 2, 3]);
    expect(setsOf(harness.partition("t"))).toEqual([1, [1, 2, 3], [], []]);
    harness.fence(1);
    expect(setsOf(harness.partition("t"))).toEqual([2, [2, 3], [], []]);
    expect(harness.partition("t").leaderEpoch).toBe(1);
    harness.fence(3);
    expect(setsOf(harness.partition("t"))).toEqual([2, [2], [3], []]);
    expect(harness.partition("t").leaderEpoch).toBe(1);
  });

  it("after the last member is fenced, only the ELR can lead again", () => {
    const harness = setUp([1, 2, 3]);
    harness.fence(1);
    harness.fence(2, 3);
    expect(setsOf(harness.partition("t"))).toEqual([-1, [], [2, 3], []]);
    harness.start(1);
    expect(harness.partition("t").leader).toBe(-1);
    harness.start(3);
    expect(setsOf(harness.partition("t"))).toEqual([3, [3], [2], []]);
    expect(harness.proposeIsr(harness.partition("t"), [3, 1])).toBe(ErrorCode.NONE);
    expect(setsOf(harness.partition("t"))).toEqual([3, [3, 1], [], []]);
  });

  it("brokers that are fenced together do not elect each other", () => {
    const harness = setUp([1, 2, 3]);
    const { leaderEpoch } = harness.partition("t");
    harness.fence(1, 2);
    expect(harness.partition("t")).toMatchObject({ leader: 3, leaderEpoch: leaderEpoch + 1 });
  });

  it("a registration ends the leader epochs of the broker, even if it was never fenced", () => {
    const harness = setUp([1]);
    const { leaderEpoch } = harness.partition("t");
    harness.alive.clear();
    harness.register(1);
    expect(setsOf(harness.partition("t"))).toEqual([-1, [], [1], []]);
    harness.heartbeat(1);
    expect(setsOf(harness.partition("t"))).toEqual([1, [1], [], []]);
    expect(harness.partition("t").leaderEpoch).toBe(leaderEpoch + 2);
  });

  it("the partition stays offline if the last member lost its log", () => {
    const harness = setUp([1, 2, 3]);
    harness.fence(1);
    harness.fence(2);
    harness.alive.clear();
    harness.register(3, { uncleanDirectoryIds: [uuid(103)] });
    expect(setsOf(harness.partition("t"))).toEqual([-1, [], [2], [3]]);
    harness.heartbeat(3);
    expect(harness.partition("t").leader).toBe(-1);
    harness.register(2, { directoryIds: [uuid(700)], uncleanDirectoryIds: [uuid(700)] });
    harness.heartbeat(2);
    harness.start(1);
    expect(setsOf(harness.partition("t"))).toEqual([-1, [], [], [2, 3]]);
    expect(harness.partition("t").directories[1]).toBe(uuid(700));
  });

  it.each([
    { log: "t-0", directory: 103, elr: [2] },
    { log: "other-0", directory: 103, elr: [2, 3] },
    { log: "t-0", directory: 703, elr: [2, 3] },
  ])("the ELR is $elr after damage to $log in directory $directory", ({ log, directory, elr }) => {
    const harness = setUp([1, 2, 3]);
    harness.fence(1);
    harness.fence(2);
    harness.alive.clear();
    const damaged = [uuid(directory)];
    harness.register(3, {
      directoryIds: [uuid(103), uuid(703)],
      uncleanDirectoryIds: damaged,
      partlyDamagedDirectoryIds: damaged,
      damagedLogs: [log],
    });
    expect(harness.partition("t").elr).toEqual(elr);
  });

  it("a replica outside the ISR and the ELR leads only if the topic allows it", () => {
    const harness = setUp([1, 2, 3], { "unclean.leader.election.enable": "true" });
    harness.fence(1);
    harness.fence(2, 3);
    harness.start(1);
    expect(setsOf(harness.partition("t"))).toEqual([1, [1], [], []]);
    expect(harness.uncleanElections).toBe(1);
  });

  it("a broker that shuts down leads nothing and leaves the ISRs", () => {
    const harness = setUp([1, 2, 3]);
    harness.createTopic("alone", [[1]]);
    harness.heartbeat(1, { wantShutdown: true });
    expect(setsOf(harness.partition("t"))).toEqual([2, [2, 3], [], []]);
    expect(setsOf(harness.partition("alone"))).toEqual([-1, [], [1], []]);
    expect(harness.image.brokers.get(1)).toMatchObject({ inControlledShutdown: true, fenced: false });
    harness.alive.clear();
    harness.start(1);
    expect(harness.partition("alone").leader).toBe(1);
  });

  it("a failed log directory affects only its own replicas", () => {
    const harness = DecisionHarness.withBrokers();
    harness.register(1, { directoryIds: [uuid(1), uuid(2)] });
    harness.heartbeat(1);
    harness.start(2);
    harness.createTopic("t", [[1, 2]]);
    harness.createTopic("u", [[1, 2]]);
    const { topicId } = harness.partition("u");
    const directories = [uuid(2), uuid(102)];
    harness.apply([{ type: "PartitionChange", topicId, partitionId: 0, directories }]);
    harness.heartbeat(1, { offlineDirectoryIds: [uuid(2)] });
    expect(harness.partition("u").leader).toBe(2);
    expect(harness.partition("t").leader).toBe(1);
    expect(harness.proposeIsr(harness.partition("u"), [2, 1])).toBe(ErrorCode.INELIGIBLE_REPLICA);
  });

  it("a new min.insync.replicas updates the ELR in the same batch", () => {
    const harness = setUp([1, 2, 3]);
    harness.fence(2);
    harness.fence(3);
    expect(harness.partition("t").elr).toEqual([3]);
    harness.activate(1);
    expect(setsOf(harness.partition("t"))).toEqual([1, [1], [], []]);
    expect(harness.image.configs.get("broker:")!.get("min.insync.replicas")).toBe("1");
  });
});

describe("ElectLeaders", () => {
  type TopicPartitions = { topic: string; partitions: number[] }[];
  const preferred = 0;
  const unclean = 1;
  const elect = (harness: DecisionHarness, electionType: number, asked: TopicPartitions | null): string[] => {
    const request = { electionType, topicPartitions: asked, timeoutMs: 0 };
    const reply = harness.commit(decideElectLeaders(harness.image, request, harness.settings));
    return reply.replicaElectionResults.flatMap(({ partitionResult }) =>
      partitionResult.map(({ errorCode }) => errorName(errorCode)),
    );
  };

  it("elects the preferred leader once it is in sync", () => {
    const harness = setUp([1, 2, 3]);
    harness.fence(1);
    expect(harness.partition("t").leader).toBe(2);
    const asked = [{ topic: "t", partitions: [0, 7] }];
    expect(elect(harness, preferred, asked)).toEqual([
      "PREFERRED_LEADER_NOT_AVAILABLE",
      "UNKNOWN_TOPIC_OR_PARTITION",
    ]);
    harness.start(1);
    expect(rebalanceRecords(harness.image, harness.settings)).toEqual([]);
    const { topicId } = harness.partition("t");
    harness.apply([{ type: "PartitionChange", topicId, partitionId: 0, isr: [2, 3, 1] }]);
    expect(rebalanceRecords(harness.image, harness.settings)).toMatchObject([{ leader: 1, topicId }]);
    const { leaderEpoch } = harness.partition("t");
    expect(elect(harness, preferred, null)).toEqual(["NONE"]);
    expect(harness.partition("t")).toMatchObject({ leader: 1, leaderEpoch: leaderEpoch + 1 });
    expect(elect(harness, preferred, null)).toEqual([]);
    expect(elect(harness, preferred, asked)).toEqual(["ELECTION_NOT_NEEDED", "UNKNOWN_TOPIC_OR_PARTITION"]);
  });

  it("elects uncleanly only where there is no leader and a replica is online", () => {
    const harness = setUp([1, 2]);
    harness.createTopic("alone", [[1]]);
    harness.fence(1);
    expect(harness.partition("alone").leader).toBe(-1);
    expect(elect(harness, unclean, [{ topic: "t", partitions: [0] }])).toEqual(["ELECTION_NOT_NEEDED"]);
    expect(elect(harness, unclean, [{ topic: "alone", partitions: [0] }])).toEqual([
      "ELIGIBLE_LEADERS_NOT_AVAILABLE",
    ]);
  });
});

/** Random failures and requests. The harness checks its invariants after each batch of records. */
class RandomCluster {
  readonly harness = DecisionHarness.withBrokers(1, 2, 3, 4);
  readonly random: SeededRandom;
  readonly brokers = [1, 2, 3, 4];
  /** How often each answer to a reassignment was given. */
  readonly reassignments = new Map<string, number>();
  /** What leaders have seen lately. Their proposals can be based on any of it. */
  #seen: { image: MetadataImage; partition: PartitionImage }[] = [];

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    for (let index = 0; index < 6; index++) {
      const replicas = this.random.shuffled(this.brokers).slice(0, 1 + this.random.below(3));
      const configs: Record<string, string> = {};
      if (this.random.chance(0.3)) configs["min.insync.replicas"] = String(1 + this.random.below(3));
      if (this.random.chance(0.15)) configs["unclean.leader.election.enable"] = "true";
      this.harness.createTopic(`t${index}`, [replicas], configs);
    }
  }

  step(): void {
    const { harness, random } = this;
    const id = random.pick(this.brokers);
    const dice = random.below(100);
    if (dice < 10) harness.fence(id);
    else if (dice < 14) harness.fence(...random.shuffled(this.brokers).slice(0, 2));
    else if (dice < 24) this.#restart(id);
    else if (dice < 45) harness.heartbeat(id, random.chance(0.1) ? { metadataEnd: 0 } : {});
    else if (dice < 49) harness.heartbeat(id, { wantShutdown: true });
    else if (dice < 50)
      harness.heartbeat(id, { offlineDirectoryIds: [...harness.image.brokers.get(id)!.directoryIds] });
    else if (dice < 52) harness.activate(1 + random.below(3));
    else if (dice < 57) this.#reassign();
    else this.#proposeIsr();
  }

  #restart(id: number): void {
    const { harness, random } = this;
    harness.alive.delete(id);
    if (random.chance(0.75)) harness.register(id);
    else {
      const directory = random.chance(0.5) ? uuid(100 + id) : uuid(2_000 + random.below(1_000));
      harness.register(id, { directoryIds: [directory], uncleanDirectoryIds: [directory] });
    }
    if (random.chance(0.6)) harness.heartbeat(id);
  }

  #reassign(): void {
    const { harness, random } = this;
    const topic = `t${random.below(6)}`;
    const wanted = random.shuffled(this.brokers).slice(0, 1 + random.below(3));
    const outcome = errorName(harness.reassign(topic, random.chance(0.2) ? null : wanted));
    this.reassignments.set(outcome, (this.reassignments.get(outcome) ?? 0) + 1);
  }

  #proposeIsr(): void {
    const { harness, random } = this;
    const partitions = [...allPartitions(harness.image)];
    this.#seen.push({ image: harness.image, partition: random.pick(partitions) });
    if (this.#seen.length > 20) this.#seen.shift();
    const seen = random.chance(0.8) ? this.#seen.at(-1)! : random.pick(this.#seen);
    if (seen.partition.leader < 0) return;
    const members = random.shuffled(seen.partition.replicas).filter(() => random.chance(0.75));
    harness.proposeIsr(seen.partition, members, seen.image);
  }

  /** All brokers restart with the logs that they have. */
  heal(): void {
    const { harness } = this;
    for (const id of this.brokers) {
      harness.alive.delete(id);
      const known = harness.image.brokers.get(id)!.directoryIds;
      harness.register(id, { directoryIds: known.length > 0 ? [...known] : [uuid(100 + id)] });
    }
    for (const id of this.brokers) harness.heartbeat(id);
  }

  /** Returns how many partitions are offline; fails if a replica of one has all committed records. */
  countOffline(): number {
    const { image, complete } = this.harness;
    let count = 0;
    for (const partition of allPartitions(image)) {
      if (partition.leader >= 0) continue;
      count++;
      const available = [...complete.get(`${partition.topicId}-${partition.partition}`)!].filter((id) => {
        const directory = partition.directories[partition.replicas.indexOf(id)]!;
        return image.brokers.get(id)!.directoryIds.includes(directory);
      });
      expect(available, `could lead ${JSON.stringify(partition)}`).toEqual([]);
    }
    return count;
  }
}

describe("the controller's decisions under random failures", () => {
  it("lose no committed record, and leave no partition offline that could have a leader", () => {
    const counts = { clean: 0, elr: 0, unclean: 0, offline: 0 };
    const reassignments = new Map<string, number>();
    for (let seed = 0; seed < 150; seed++) {
      const cluster = new RandomCluster(seed);
      const { harness } = cluster;
      try {
        for (let step = 0; step < 150; step++) cluster.step();
        cluster.heal();
        counts.offline += cluster.countOffline();
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
      }
      counts.clean += harness.cleanElections;
      counts.elr += harness.elrElections;
      counts.unclean += harness.uncleanElections;
      for (const [outcome, count] of cluster.reassignments)
        reassignments.set(outcome, (reassignments.get(outcome) ?? 0) + count);
    }
    // The seeds must cover all kinds of elections and answers.
    for (const count of Object.values(counts)) expect(count).toBeGreaterThan(20);
    for (const outcome of ["NONE", "NO_REASSIGNMENT_IN_PROGRESS", "INVALID_REPLICA_ASSIGNMENT"])
      expect(reassignments.get(outcome), outcome).toBeGreaterThan(0);
  });
});
