// test: generates programs from seeds. It avoids what makes kafkajs disagree with itself, and the bugs of
// kafkajs that the replacement does not reproduce.
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type {
  GroupProgram,
  GroupStep,
  MessageSpec,
  RunSpec,
  Send,
  SoloProgram,
  SoloStep,
  Trap,
} from "./program.ts";

export const families = {
  solo: (seed: number) => new SoloGenerator(new SeededRandom(`solo/${seed}`)).program(),
  rebalances: (seed: number) => groupProgram(new SeededRandom(`rebalances/${seed}`), "rebalances"),
  mixed: (seed: number) => groupProgram(new SeededRandom(`mixed/${seed}`), "mixed"),
  kills: (seed: number) => groupProgram(new SeededRandom(`kills/${seed}`), "kills"),
} as const;

export type Family = keyof typeof families;

const partitioners = ["DefaultPartitioner", "LegacyPartitioner", "custom"] as const;
const keys = ["", "a", "ab", "abc", "order-17", "customer-4711", "Zürich", "東京", "🙂 and a longer tail"];
const headers = [{}, { trace: "1" }, { empty: "", größe: "ü" }, { tag: ["x", "y"], one: ["z"] }];

class SoloGenerator {
  readonly #random: SeededRandom;
  readonly #topics: SoloProgram["topics"];
  /** With several partitions, timing decides which failures count as one, and what precedes a crash. */
  readonly #isSingle: boolean;
  readonly #usesTransactions: boolean;
  /** At least this many offsets exist in each partition.  */
  readonly #sizes = new Map<string, number>();
  #count = 0;
  /** The last `run`, until the program stops it. The consumer may have crashed since. */
  #running: RunSpec | null = null;
  #isInTransaction = false;
  #mayBeDown = false;

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#isSingle = random.chance(0.5);
    this.#usesTransactions = random.chance(0.4);
    const topic = (partitions: number) => ({ partitions, fromBeginning: random.chance(0.75) });
    this.#topics = this.#isSingle
      ? { a: topic(1) }
      : { a: topic(2 + random.below(3)), ...(random.chance(0.4) && { b: topic(1 + random.below(2)) }) };
  }

  program(): SoloProgram {
    const random = this.#random;
    const usesTransactions = this.#usesTransactions;
    const steps: SoloStep[] = random.chance(0.8) ? [{ do: "send", ...this.#send() }] : [];
    for (let left = 6 + random.below(10); left > 0; left--)
      steps.push(...(usesTransactions && random.chance(0.4) ? this.#transactionSteps() : this.#steps()));
    if (this.#isInTransaction) steps.push({ do: random.pick(["commit", "abort"] as const) });
    // A new consumer shows where the group would continue.
    steps.push({ do: "replace" }, { do: "run", handler: "eachMessage" });
    // An offset after a transaction's marker waits for the next commit, which may be another partition's.
    const commitsAtOnce = (step: SoloStep): SoloStep =>
      step.do === "run" && step.autoCommit !== false ? { ...step, autoCommitInterval: 0 } : step;
    return {
      kind: "solo",
      topics: this.#topics,
      partitioner: random.pick(partitioners),
      idempotent: random.chance(0.3),
      readUncommitted: usesTransactions && random.chance(0.4),
      retries: this.#isSingle ? random.below(4) : 100,
      ...(random.chance(0.6) && { restartOnFailure: random.pick(["yes", "no", "rejects"] as const) }),
      steps: usesTransactions && !this.#isSingle ? steps.map(commitsAtOnce) : steps,
    };
  }

  #steps(): SoloStep[] {
    const random = this.#random;
    // Now and then, the calls below are made on a consumer that is not running.
    if (this.#running === null ? random.chance(0.8) : this.#mayBeDown && random.chance(0.5)) {
      const stop = this.#running === null ? [] : [{ do: "stop" } as const];
      this.#running = runSpec(random, this.#isSingle);
      this.#mayBeDown = false;
      return [...stop, { do: "run", ...this.#running }];
    }
    const place = this.#place();
    const { topic, partition } = place;
    const some = random.chance(0.5) ? { topic } : { topic, partitions: [partition] };
    const send = (): SoloStep => ({ do: "send", ...this.#send() });
    // kafkajs erases the metadata by committing the same offset again.
    const keepsMetadata = this.#running?.autoCommit === false && this.#running.commits !== "ifNecessary";
    return random.pick<() => SoloStep[]>([
      () => [send()],
      () => [send()],
      () => [send(), { do: "resumeFromHandler" }],
      () => [
        { do: "pause", ...some },
        send(),
        ...(random.chance(0.6) ? [{ do: "resume", ...some } as const] : []),
      ],
      () => [{ do: "resume", ...some }],
      () => [{ do: "seek", ...place }],
      () => [{ do: "seek", ...place, offset: random.pick(["-1", "-1", "-2", "-2", "1000"]) }],
      () => [{ do: "commitOffsets", ...place, ...(keepsMetadata && { metadata: "note" }) }],
      () => [{ do: "inspect" }],
      () => {
        this.#running = null;
        return [{ do: random.pick(["stop", "disconnect", "replace"] as const) }];
      },
    ])();
  }

  #transactionSteps(): SoloStep[] {
    const random = this.#random;
    const send = (): SoloStep => ({ do: "sendInTransaction", ...this.#send(), acks: -1 });
    if (!this.#isInTransaction) {
      this.#isInTransaction = true;
      return [{ do: "begin" }, ...(random.chance(0.9) ? [send()] : [])];
    }
    if (random.chance(0.25)) return [random.chance(0.8) ? send() : { do: "begin" }];
    this.#isInTransaction = false;
    const end = random.pick(["commit", "abort"] as const);
    return [{ do: end, ...(random.chance(0.4) && { sendOffsets: this.#place() }) }];
  }

  #partition(): { topic: string; partition: number } {
    const topic = this.#random.pick(Object.keys(this.#topics));
    return { topic, partition: this.#random.below(this.#topics[topic]!.partitions) };
  }

  #place(): { topic: string; partition: number; offset: string } {
    const { topic, partition } = this.#partition();
    const size = this.#sizes.get(`${topic}/${partition}`) ?? 0;
    return { topic, partition, offset: String(this.#random.below(size + 1)) };
  }

  #send(): Send {
    const random = this.#random;
    const acks = random.chance(0.15) ? random.pick([1, -1] as const) : undefined;
    const length = 1 + random.below(this.#isSingle ? 5 : 8);
    return {
      // An idempotent producer refuses one ack.
      messages: Array.from({ length }, () => this.#message(acks !== 1)),
      ...(random.chance(0.4) && { codec: random.pick(["GZIP", "ZSTD"] as const) }),
      ...(acks !== undefined && { acks }),
    };
  }

  #message(isStored: boolean): MessageSpec {
    const random = this.#random;
    const { topic, partition } = this.#partition();
    const isPlaced = random.chance(0.5);
    const name = `${topic}/${partition}`;
    if (isStored && (isPlaced || this.#isSingle)) this.#sizes.set(name, (this.#sizes.get(name) ?? 0) + 1);
    return {
      id: `m${this.#count++}`,
      topic,
      // Without a key or a partition, the choice is random.
      ...(isPlaced ? { partition } : { key: random.pick(keys) }),
      ...(isPlaced && random.chance(0.3) && { key: random.pick([null, ...keys]) }),
      ...(random.chance(0.25) && { headers: random.pick(headers) }),
      ...(random.chance(0.08) && { isTombstone: true }),
      ...(random.chance(0.2) && { isBinary: true }),
      ...(random.chance(this.#isSingle ? 0.3 : 0.2) && { trap: this.#trap() }),
    };
  }

  #trap(): Trap {
    const random = this.#random;
    const traps: Trap[] = [
      { do: "throw", error: "Error", times: 1 },
      { do: "throw", error: "Error", times: 2 },
      { do: "seek", by: random.pick([-2, -1, 0, 1]) },
      { do: "pause" },
      { do: random.pick(["commit", "commit", "heartbeat"] as const) },
    ];
    if (!this.#isSingle) return random.pick(traps);
    this.#mayBeDown = true;
    const fatal = random.pick(["TypeError", "retriable: false", "KafkaJSNonRetriableError"] as const);
    return random.pick<Trap>([
      ...traps,
      { do: "throw", error: "Error", times: 3 + random.below(4) },
      { do: "throw", error: "Error", times: 4 },
      { do: "throw", error: fatal, times: 1 },
      { do: "stop" },
    ]);
  }
}

function runSpec(random: SeededRandom, isSingle: boolean): RunSpec {
  const autoCommit = random.chance(0.7);
  // These count across partitions, so without automatic commits the interleaving decides what is committed.
  const hasLimits = autoCommit || isSingle;
  const shared = {
    ...(!autoCommit && { autoCommit }),
    ...(hasLimits && random.chance(0.35) && { autoCommitThreshold: 1 + random.below(3) }),
    ...(hasLimits && random.chance(0.15) && { autoCommitInterval: random.pick([0, 3_600_000]) }),
    ...(random.chance(0.3) && { partitionsConsumedConcurrently: 2 + random.below(2) }),
  };
  if (random.chance(0.5)) return { handler: "eachMessage", ...shared };
  const isManual = random.chance(0.5);
  return {
    handler: "eachBatch",
    ...shared,
    ...(isManual && { eachBatchAutoResolve: false }),
    ...((isManual || random.chance(0.5)) && { resolves: true }),
    ...(random.chance(isManual ? 0.6 : 0.15) && { take: 1 + random.below(3) }),
    ...(random.chance(0.5) && { commits: random.pick(["ifNecessary", "explicitly"] as const) }),
  };
}

/** Only ways of consuming that handle and commit every message. */
const groupRuns: readonly RunSpec[] = [
  { handler: "eachMessage" },
  { handler: "eachMessage", autoCommitThreshold: 2, partitionsConsumedConcurrently: 3 },
  { handler: "eachBatch", partitionsConsumedConcurrently: 2, resolves: true },
  { handler: "eachBatch", eachBatchAutoResolve: false, resolves: true, take: 2 },
  { handler: "eachBatch", autoCommit: false, resolves: true, commits: "explicitly" },
];

function groupProgram(random: SeededRandom, family: "rebalances" | "mixed" | "kills"): GroupProgram {
  const partitions = 2 + random.below(5);
  const side = () => (family === "mixed" && random.chance(0.5) ? "old" : "tested");
  const steps: GroupStep[] = [{ do: "switchProducer", side: side() }];
  let members: string[] = [];
  const join = (): void => {
    const member = random.pick(["a", "b", "c", "d"].filter((name) => !members.includes(name)));
    members.push(member);
    steps.push({ do: "join", member, side: side(), run: random.pick(groupRuns) });
  };
  const change = (): void => {
    const member = random.pick(members);
    if (members.length === 1 || (members.length < 4 && random.chance(0.4))) join();
    else if (random.chance(0.3)) {
      steps.push({ do: "pause", member });
      if (members.length < 4) join();
      steps.push({ do: "resume", member });
    } else {
      members = members.filter((name) => name !== member);
      steps.push({ do: random.pick(["stop", "disconnect"] as const), member });
    }
  };
  join();
  for (let left = family === "kills" ? 2 : 3 + random.below(4); left > 0; left--) {
    if (family === "mixed") steps.push({ do: "switchProducer", side: side() });
    if (family !== "kills" || random.chance(0.6)) change();
    if (family !== "kills") continue;
    const leader = { do: "killLeader", partition: random.below(partitions) } as const;
    steps.push(random.chance(0.5) ? leader : { do: "killCoordinator" }, { do: "restartBroker" });
  }
  return {
    kind: "group",
    partitions,
    partitioner: random.pick(partitioners),
    assigner: random.chance(0.3) ? "custom" : "default",
    ...(random.chance(0.5) && { failures: { every: 20 + random.below(30), times: random.pick([1, 3]) } }),
    steps,
  };
}

/** Three instances switch to the replacement one at a time, and back. The oldest member leads the group. */
export function rollingSwitch(settings: Pick<GroupProgram, "assigner" | "partitioner">): GroupProgram {
  const steps = (["old", "tested", "old"] as const).flatMap((side, round): GroupStep[] => [
    { do: "switchProducer", side },
    ...["a", "b", "c"].flatMap((member, index): GroupStep[] => [
      ...(round === 0 ? [] : [{ do: "disconnect", member } as const]),
      { do: "join", member, side, run: groupRuns[index]! },
    ]),
  ]);
  return { kind: "group", partitions: 7, ...settings, steps };
}
