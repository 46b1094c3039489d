// test: clients that go back in the history of tiered topics. They read from random offsets and look up
// random times, and must get exactly what the committed batches give.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import { hasClientCode, OffsetOutOfRangeError } from "../../../client/errors.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { ClusterView } from "../checks/cluster-view.ts";
import { Violation } from "../invariants.ts";
import { isCausedByFaults } from "../workload.ts";
import { type KeptBatch, nextVisible, recordsFrom } from "./history.ts";
import type { TierCheck } from "./tier-check.ts";

const timeouts = { requestTimeoutMs: 3_000, apiTimeoutMs: 4_000 };
const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString("latin1");

export interface ReplaysDeps {
  readonly env: ClientEnv;
  readonly bootstrap: string;
  readonly random: SeededRandom;
  readonly view: ClusterView;
  readonly tiers: TierCheck;
  onUnexpectedError(what: string, error: unknown): void;
  onViolation(violation: unknown): void;
}

interface Target {
  readonly topic: string;
  readonly partition: number;
  readonly batches: readonly KeptBatch[];
  start(): number;
}

export class Replays {
  /** Records that were read, and times that were found, below the leader's local start. */
  readonly counts = { remoteRecords: 0, remoteLookups: 0 };
  readonly #deps: ReplaysDeps;
  #topics: readonly string[] = [];
  #running: Promise<unknown> = Promise.resolve();
  #consumer: ConsumerClient | null = null;
  #isOver = false;

  constructor(deps: ReplaysDeps) {
    this.#deps = deps;
  }

  begin(topics: readonly string[]): void {
    this.#topics = topics;
    const { env, bootstrap } = this.#deps;
    const admin = new AdminClient(env, { bootstrap, clientId: "looks up times", ...timeouts });
    this.#running = Promise.all([
      this.#repeat("a replay", (target) => this.#read(target)),
      this.#repeat("a lookup by time", (target) => this.#lookUp(admin, target)).then(() => admin.close()),
    ]);
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#consumer?.close();
    await this.#running;
  }

  async #repeat(what: string, run: (target: Target) => Promise<void>): Promise<void> {
    const { env, random, onViolation, onUnexpectedError } = this.#deps;
    for (; !this.#isOver; await sleep(env.clock, random.between(20, 200))) {
      const target = this.#pickTarget();
      if (target.start() >= (target.batches.at(-1)?.end ?? 0)) continue;
      if (this.#localStart(target) <= target.start() && random.chance(0.8)) continue;
      await run(target).catch((error: unknown) => {
        const isUnavailable = error instanceof BrokerError && error.errorName === "REPLICA_NOT_AVAILABLE";
        if (error instanceof Violation) onViolation(error);
        else if (!isCausedByFaults(error) && !isUnavailable) onUnexpectedError(what, error);
      });
    }
  }

  #pickTarget(): Target {
    const { random, view, tiers } = this.#deps;
    const topic = random.pick(this.#topics);
    const topicId = view.latest.topicIdsByName.get(topic)!;
    const partition = random.below(view.latest.topics.get(topicId)!.partitions.length);
    const { batches } = view.committedOf(topicId, partition);
    return { topic, partition, batches, start: () => tiers.startOf(topicId, partition) };
  }

  /** Mostly a remote one, if there is any. */
  #pickOffset(target: Target): number {
    const { random } = this.#deps;
    const start = target.start();
    const localStart = this.#localStart(target);
    const end = localStart > start && random.chance(0.9) ? localStart : target.batches.at(-1)!.end;
    return start + random.below(end - start);
  }

  #localStart({ topic, partition }: Target): number {
    const { latest, cluster } = this.#deps.view;
    const topicId = latest.topicIdsByName.get(topic)!;
    const leader = cluster.nodes[latest.topics.get(topicId)!.partitions[partition]!.leader - 1];
    const replica = leader?.running?.brokerServer?.replicas?.partition(topicId, partition);
    return replica?.isLeader ? replica.log.startOffset : 0;
  }

  async #read(target: Target): Promise<void> {
    const { env, bootstrap, random, view } = this.#deps;
    const { topic, partition, batches } = target;
    const isolation = random.pick(["readCommitted", "readCommitted", "readUncommitted"] as const);
    let next = this.#pickOffset(target);
    if (nextVisible(batches, next, isolation) === null) return;
    await using consumer = new ConsumerClient(env, {
      bootstrap,
      clientId: "replays",
      ...timeouts,
      isolation,
      offsetReset: "error",
      maxWaitMs: 200,
      rack: random.pick(["", "", "rack-0", "rack-1"]),
      partitionBytes: random.pick([300, 3_000, 1_048_576]),
    });
    this.#consumer = consumer;
    // A partition may stay unreadable for as long as the faults last.
    const timer = env.clock.after(1_500, () => void consumer.close());
    const localStart = this.#localStart(target);
    try {
      await consumer.assign([{ topic, partition, from: { offset: next } }]);
      let left = 1 + random.below(80);
      for await (const { offset, value } of consumer) {
        const expected = nextVisible(batches, next, isolation);
        view.checks.hold(
          "tiered: a reader gets every visible record, and no other",
          offset === expected?.offset && textOf(value) === textOf(expected.value),
          () =>
            `${topic}-${partition} from ${next}, ${isolation}: got ${offset}, expected ${expected?.offset}`,
        );
        if (offset < localStart) this.counts.remoteRecords++;
        next = offset + 1;
        if (--left === 0 || nextVisible(batches, next, isolation) === null) break;
      }
    } catch (error) {
      // The broker that was asked may not know yet of a partition that was just added.
      if (hasClientCode(error, "INVALID_OPTION") && String(error).includes("has the partitions")) return;
      if (!(error instanceof OffsetOutOfRangeError)) throw error;
      const isDeleted = error.offset < target.start();
      view.checks.hold("tiered: a retained offset is never out of range", isDeleted, () => error.message);
    } finally {
      timer.cancel();
    }
  }

  async #lookUp(admin: AdminClient, target: Target): Promise<void> {
    const { random, view } = this.#deps;
    const { topic, partition, batches } = target;
    const [chosen] = recordsFrom(batches, this.#pickOffset(target));
    const timestamp = chosen!.timestamp - random.pick([0, 0, 3]);
    const localStart = this.#localStart(target);
    // The client refuses a partition that was added after its last metadata.
    const found = (await admin.listOffsets({ topic, at: { timestamp } }))[partition];
    if (found === undefined) return;
    const { offset } = found;
    // A deposed leader may have an older start, or lack the newest records.
    const first = recordsFrom(batches, target.start()).find((record) => record.timestamp >= timestamp);
    const [own] = recordsFrom(batches, offset);
    const isRight =
      offset < 0
        ? chosen!.offset >= localStart || chosen!.offset < target.start()
        : offset <= (first?.offset ?? offset) &&
          own?.timestamp === found.timestamp &&
          own.timestamp >= timestamp;
    view.checks.hold(
      "tiered: a lookup by time finds the first record at or after it",
      isRight,
      () => `${topic}-${partition} at ${timestamp}: ${JSON.stringify(found)}, expected ${first?.offset}`,
    );
    if (offset >= 0 && offset < localStart) this.counts.remoteLookups++;
  }
}
