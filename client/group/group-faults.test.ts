// test: groups with random faults: closed connections, errors, lost responses, coordinators that move,
// members that join and leave, and slow programs. Only processed records are committed, every record is
// processed in the end, and as long as no member is removed, no partition is read by two members.
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { Offsets } from "../../cluster/coordinator/state/group-image.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { FakeRequest, Fault } from "../../test/support/fakes/fake-cluster.ts";
import { GroupFixture, type Protocol, type Reading } from "../../test/support/fakes/group-fixture.ts";
import type { AssignorName } from "./assignors/known-assignors.ts";

const partitions = 4;
const groupApis = [
  "JoinGroup",
  "SyncGroup",
  "Heartbeat",
  "ConsumerGroupHeartbeat",
  "OffsetCommit",
  "OffsetFetch",
];
const codes = [
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.REBALANCE_IN_PROGRESS,
];

class RandomGroup {
  readonly fixture: GroupFixture;
  readonly random: SeededRandom;
  readonly assignors: readonly AssignorName[] | null;
  /** The processed offsets of each partition. */
  readonly processed = Array.from({ length: partitions }, () => new Set<number>());
  readonly holders = new Map<number, Set<number>>();
  readonly violations: string[] = [];
  readonly alive: Reading[] = [];
  isFaulty = true;
  /** The number of members that were removed without leaving. */
  removals = 0;
  #members: string[] = [];
  #offsets: Offsets | undefined;
  #made = 0;

  constructor(protocol: Protocol, seed: number) {
    this.random = new SeededRandom(seed).fork("lives");
    this.fixture = new GroupFixture(protocol, { seed, brokers: 3, partitions });
    const choices = [["range"], ["cooperativeSticky"], ["sticky"], null] as const;
    this.assignors = protocol === "classic" ? choices[seed % choices.length]! : null;
    const rate = this.random.float() * 0.15;
    this.fixture.cluster.fault = (request) =>
      this.isFaulty && this.random.float() < rate ? this.#fault(request) : null;
    this.fixture.world.scheduler.afterEvent.push(() => {
      this.#checkCommitted();
      this.#countRemovals();
    });
  }

  #checkCommitted(): void {
    const offsets = this.fixture.groups.shard.store.group("g")?.offsets;
    if (offsets === this.#offsets) return;
    this.#offsets = offsets;
    for (const [partition, { offset }] of offsets?.get("t") ?? []) {
      for (let at = 0; at < offset; at++) {
        if (!this.processed[partition]!.has(at))
          this.violations.push(`${partition} ${offset} committed before ${at} was processed`);
      }
    }
  }

  #countRemovals(): void {
    const members = this.fixture.groups.members("g");
    for (const id of this.#members) if (!members.includes(id) && !this.#hasLeft(id)) this.removals++;
    this.#members = members;
  }

  #hasLeft(id: string): boolean {
    const last = this.fixture.cluster.requests.findLast(
      ({ body }) => (body.members?.[0] ?? body).memberId === id,
    );
    return last?.api === "LeaveGroup" || last?.body.memberEpoch === -1;
  }

  #fault({ api }: FakeRequest): Fault | null {
    const draw = this.random.uint32() % 6;
    if (draw === 0) return { kind: "cutBefore" };
    if (draw === 1) return { kind: "cutAfter" };
    if (draw === 2) return { kind: "delay", ms: this.random.uint32() % 400 };
    if (draw === 3) return { kind: "silence", carriedOut: this.random.float() < 0.5 };
    const errorCode = codes[this.random.uint32() % codes.length]!;
    const isWhole = groupApis.slice(0, 4).includes(api);
    return isWhole ? { kind: "answer", body: { errorCode } } : null;
  }

  start(): void {
    const id = this.#made++;
    const { clock } = this.fixture.cluster.client;
    const hold = (partitions: readonly { partition: number }[], isHeld: boolean): void => {
      for (const { partition } of partitions) {
        const holders = this.holders.get(partition) ?? new Set();
        this.holders.set(partition, holders);
        if (isHeld) holders.add(id);
        else holders.delete(id);
        if (holders.size > 1 && this.removals === 0)
          this.violations.push(`${partition} held by ${[...holders].join()}`);
      }
    };
    const reading = this.fixture.read({
      requestTimeoutMs: 1_000,
      assignors: this.assignors,
      onAssigned: (partitions) => hold(partitions, true),
      onRevoked: (partitions) => hold(partitions, false),
      onLost: (partitions) => hold(partitions, false),
      work: async (text) => {
        const [, partition, offset] = text.split(" ");
        const delayMs = this.random.uint32() % 60;
        if (delayMs > 20) await new Promise<void>((resolve) => clock.after(delayMs, resolve));
        this.processed[Number(partition)]!.add(Number(offset));
      },
    });
    this.alive.push(reading);
  }

  async act(): Promise<void> {
    const draw = this.random.uint32() % 10;
    const { fixture } = this;
    if (draw < 5) fixture.write("t", this.random.uint32() % partitions, 1 + (this.random.uint32() % 4));
    else if (draw < 7 && this.alive.length < 4) this.start();
    else if (draw === 7 && this.alive.length > 1) {
      const [gone] = this.alive.splice(this.random.uint32() % this.alive.length, 1);
      const closing = gone!.consumer.close();
      if (this.random.float() < 0.5) await fixture.world.run(closing);
    } else if (draw === 8) fixture.groups.coordinator = 1 + (this.random.uint32() % 3);
    else if (draw === 9) fixture.cluster.cutAll(1 + (this.random.uint32() % 3));
    await fixture.world.runFor(this.random.uint32() % 800);
  }

  get isAllProcessed(): boolean {
    return this.processed.every(
      (offsets, partition) => offsets.size === this.fixture.cluster.log("t", partition).endOffset,
    );
  }

  async run(): Promise<void> {
    this.start();
    for (let step = 0; step < 60; step++) await this.act();
    this.isFaulty = false;
    const failures = this.alive.map(({ ended }) =>
      ended.then((error) => error && this.violations.push(String(error))),
    );
    await this.fixture.until(() => this.isAllProcessed && this.fixture.isDivided(this.alive), 60_000);
    // Members whose client never got their ids, since the response was lost, time out first.
    await this.fixture.world.runFor(6_000);
    const { removals } = this;
    await this.fixture.world.runFor(6_000);
    if (this.removals !== removals) this.violations.push("a member was removed though nothing failed");
    await this.fixture.close();
    await this.fixture.world.run(Promise.all(failures));
    for (let partition = 0; partition < partitions; partition++) {
      const end = this.fixture.cluster.log("t", partition).endOffset;
      const committed = this.fixture.groups.committed("g", "t", partition);
      if (end > 0 && committed !== end)
        this.violations.push(`${partition} is committed to ${committed} of ${end}`);
    }
  }
}

describe.each(["classic", "consumer"] as const)("random faults in a group of the %s protocol", (protocol) => {
  const first = Number(process.env.GROUP_SEED ?? 1);
  const count = Number(process.env.GROUP_SEEDS ?? 6);
  it.each(Array.from({ length: count }, (_, at) => first + at))("seed %i", async (seed) => {
    const group = new RandomGroup(protocol, seed);
    await group.run();
    expect(group.violations).toEqual([]);
  });
});
