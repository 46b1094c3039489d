// shell: stops an application whose equal keys are in different partitions of topics that meet in a store.
//
// A key that is not where Kafka's default partitioner would put it proves nothing, because the other topic
// may be placed alike. So such keys are looked up there, and their sub-topology waits meanwhile. Their
// partners may come later, so from then on the other topic's keys are looked up too. A table's records are
// not read again after a restart, so its newest ones are sampled then.
import { withTimeout } from "../../base/with-timeout.ts";
import { asError, murmur2, type RecordList } from "../../client/core.ts";
import { StreamsError } from "../errors.ts";
import type { Plan } from "../plan/plan.ts";
import { bytesOf, textOf } from "../state/entry.ts";
import type { RawRecord } from "../task/input-queue.ts";
import { type MeetingTopic, meetingsOf, repartitionRemedy } from "./key-sampler.ts";
import type { ReaderDeps } from "./restore/changelog-reader.ts";
import { openReader } from "./topics/topic-owners.ts";

/** A lookup reads this many of a topic's newest offsets, and gives up after this time. */
const offsetsMax = 200_000;
const lookupTimeoutMs = 20_000;
const suspectsMax = 1_000;
const sampledOffsets = 1_000;
/** Two topics that agree on this many misplaced keys are placed alike. */
const agreementsMin = 20;

interface CheckedTopic extends MeetingTopic {
  /** The topics that it meets, until they are known to be placed alike. */
  others: readonly MeetingTopic[];
  hasMisplaced: boolean;
  needsSample: boolean;
  /** Keys that have not been looked up, with their partitions. */
  readonly suspects: Map<string, number>;
  /** How many suspect records have arrived. Lookups become rarer as it grows. */
  count: number;
  nextLookup: number;
  isLookingUp: boolean;
}

interface PlacementDeps {
  readonly plan: Plan;
  readonly reader: ReaderDeps;
  readonly signal: AbortSignal;
  warn(text: string): void;
  fail(error: unknown): void;
  wake(): void;
}

const defaultPartition = (key: Uint8Array, { partitions }: MeetingTopic): number =>
  (murmur2(key) & 0x7fffffff) % partitions;

function isMisplaced({ others }: CheckedTopic, key: Uint8Array, partition: number): boolean {
  for (const other of others) if (defaultPartition(key, other) !== partition) return true;
  return false;
}

export class PlacementCheck {
  readonly #deps: PlacementDeps;
  readonly #topics = new Map<string, CheckedTopic>();

  constructor(deps: PlacementDeps) {
    this.#deps = deps;
    for (const meeting of meetingsOf(deps.plan)) {
      const placed = meeting.filter(({ isPlacedByKey }) => isPlacedByKey);
      for (const topic of placed) {
        const others = placed.filter(
          (each) => each !== topic && Math.max(each.partitions, topic.partitions) > 1,
        );
        if (topic.source.isInternal || others.length === 0) continue;
        const state = { others, suspects: new Map(), count: 0, nextLookup: 1, isLookingUp: false };
        const needsSample = topic.source.isTable && topic.need !== "unknown";
        this.#topics.set(topic.name, { ...topic, ...state, hasMisplaced: false, needsSample });
      }
    }
  }

  /** True while the tasks of the sub-topology must take no records. */
  holds(subTopology: number): boolean {
    return this.#topics.values().some((topic) => topic.isLookingUp && topic.subTopology === subTopology);
  }

  /** Call it before the records can be processed. */
  check(name: string, partition: number, records: RecordList<RawRecord>): void {
    for (const each of this.#topics.values()) if (each.needsSample) void this.#lookUp(each);
    const topic = this.#topics.get(name);
    if (topic === undefined || topic.others.length === 0) return;
    const suspectsAll =
      topic.need !== "unknown" && topic.others.some((other) => this.#topics.get(other.name)?.hasMisplaced);
    for (let at = 0; at < records.length; at++) {
      const { key } = records.at(at)!;
      if (key !== null) this.#note(topic, key, partition, suspectsAll);
    }
    if (topic.count >= topic.nextLookup && !topic.isLookingUp) void this.#lookUp(topic);
  }

  #note(topic: CheckedTopic, key: Uint8Array, partition: number, isSuspect = false): void {
    if (!isMisplaced(topic, key, partition)) {
      if (!isSuspect) return;
    } else if (!topic.hasMisplaced) {
      // The first one is looked up at once, however many other suspects have come before it.
      Object.assign(topic, { hasMisplaced: true, count: 0, nextLookup: 1 });
      topic.suspects.clear();
    }
    topic.count++;
    if (topic.suspects.size < suspectsMax) topic.suspects.set(textOf(key), partition);
  }

  async #lookUp(topic: CheckedTopic): Promise<void> {
    const { reader, warn, fail, wake } = this.#deps;
    const ended = new AbortController();
    const signal = AbortSignal.any([this.#deps.signal, ended.signal]);
    topic.isLookingUp = true;
    const inTime = (reading: Promise<void>, { name }: MeetingTopic): Promise<void> =>
      withTimeout(reader.env.clock, lookupTimeoutMs, reading, () => {
        throw new Error(`reading ${name} has timed out`);
      });
    try {
      if (topic.needsSample) {
        topic.needsSample = false;
        const note = (key: string, partition: number): void => this.#note(topic, bytesOf(key), partition);
        await inTime(this.#scan(topic, null, signal, note, sampledOffsets), topic);
      }
      while (topic.count >= topic.nextLookup) {
        topic.nextLookup = 4 * topic.count;
        const suspects = new Map(topic.suspects);
        topic.suspects.clear();
        for (const other of topic.others) await inTime(this.#compare(topic, other, suspects, signal), other);
      }
    } catch (error) {
      if (error instanceof StreamsError) fail(error);
      else if (!signal.aborted)
        warn(`the keys of ${topic.name} cannot be compared: ${asError(error).message}`);
    } finally {
      ended.abort();
      topic.isLookingUp = false;
      wake();
    }
  }

  /** Throws StreamsError WRONG_TOPIC if a key has missed its partner. */
  async #compare(
    topic: CheckedTopic,
    other: MeetingTopic,
    suspects: ReadonlyMap<string, number>,
    signal: AbortSignal,
  ): Promise<void> {
    const { name, label, source, need } = topic;
    const found = new Map<string, Set<number>>();
    const note = (key: string, partition: number) =>
      found.set(key, (found.get(key) ?? new Set()).add(partition));
    // A repartition topic keeps no records, but its partitioner is known.
    if (other.source.isInternal && need === "join")
      for (const key of suspects.keys()) note(key, defaultPartition(bytesOf(key), other));
    else if (!other.source.isInternal)
      await this.#scan(other, null, signal, (key, partition) => suspects.has(key) && note(key, partition));
    const missed = [...found].filter(([key, partitions]) => !partitions.has(suspects.get(key)!));
    const agreed = [...found.keys()].filter((key) => isMisplaced(topic, bytesOf(key), suspects.get(key)!));
    if (missed.length === 0 && agreed.length >= agreementsMin)
      topic.others = topic.others.filter((each) => each !== other);
    if (missed.length === 0 && found.size > 0) return;
    const [key, [elsewhere] = []] = missed.at(-1) ?? [];
    const has = async (among: MeetingTopic, partition: number): Promise<boolean> => {
      let isFound = false;
      await this.#scan(among, partition, signal, (each) => (isFound ||= each === key));
      return isFound;
    };
    // After a topic has grown, a key can be in two of its partitions, of which one matches.
    const isProven =
      key !== undefined &&
      need !== "unknown" &&
      (other.source.isInternal || !(await has(other, suspects.get(key)!))) &&
      !(source.isTable && elsewhere! < topic.partitions && (await has(topic, elsewhere!)));
    signal.throwIfAborted();
    if (!isProven) {
      if (!topic.hasMisplaced) return;
      const remedy = repartitionRemedy(topic);
      const text = `${label}: ${name} has keys in other partitions than the default partitioner uses for`;
      return this.#deps.warn(`${text} ${other.name}; if equal keys are not placed alike, ${remedy}`);
    }
    const own = `partition ${suspects.get(key)} of ${name}`;
    const text = `${label}: equal keys are in ${own} and partition ${elsewhere}`;
    const culprit = isMisplaced(topic, bytesOf(key), suspects.get(key)!) ? topic : other;
    const cause =
      topic.partitions === other.partitions
        ? `a producer of ${culprit.name} does not use Kafka's default partitioner, as librdkafka does not`
        : "the topics have different numbers of partitions";
    throw new StreamsError(
      "WRONG_TOPIC",
      `${text} of ${other.name}, so they never meet: ${cause}; ${repartitionRemedy(culprit)}`,
    );
  }

  /** Visits the keys of the newest records in one partition, or in all. */
  async #scan(
    { name: topic }: MeetingTopic,
    only: number | null,
    signal: AbortSignal,
    visit: (key: string, partition: number) => unknown,
    offsets = offsetsMax,
  ): Promise<void> {
    const { reader } = this.#deps;
    const { admin, isolation } = reader;
    const place = { topic, ...(only !== null && { partition: only }) };
    const starts = await admin.listOffsets({ ...place, at: "earliest" });
    const ends = await admin.listOffsets({ ...place, at: "latest", isolation });
    const ranges = ends.flatMap(({ partition, offset: end }) => {
      const start = starts.find((each) => each.partition === partition)?.offset ?? 0;
      const offset = Math.max(start, end - Math.ceil(offsets / ends.length));
      return offset < end ? { topic, partition, from: { offset }, to: { offset: end } } : [];
    });
    if (ranges.length === 0) return;
    await using consumer = openReader({ ...reader, signal }, isolation);
    await consumer.assign(ranges);
    for await (const { partition, records } of consumer.batches())
      for (const { key } of records) if (key !== null) visit(textOf(key), partition);
  }
}
