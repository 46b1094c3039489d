// test: clients that join, leave and restart at random, with lost and repeated requests, changes of topics
// and subscriptions, and timers that expire. At no time does a partition have two owners. When the changes
// end, every member gets its target assignment, and the assignments are balanced.
import fc from "fast-check";
import { expect, it } from "vitest";
import { imageOf, TestGroup, testSettings } from "../../../test/support/coordinator/consumer-group.ts";
import {
  ClassicTestMember,
  ConsumerTestMember,
  type OwnedPartition,
  type TestMember,
  type TestSubscription,
} from "../../../test/support/coordinator/consumer-members.ts";
import { memberState, type PartitionsByTopic } from "../state/group-image.ts";
import { consumerGroupStateOf } from "./describe.ts";
import { expireMember } from "./leave.ts";
import { allTopicNames, topicNamesOf } from "./subscriptions.ts";

const subscriptions: readonly TestSubscription[] = [
  { names: ["a"], regex: null },
  { names: ["a", "b"], regex: null },
  { names: ["b", "c"], regex: null },
  { names: [], regex: null },
  { names: ["c"], regex: "a|b" },
  { names: [], regex: ".*" },
];

type Step = readonly [kind: string, client: number, value: number];

class Model {
  readonly group = new TestGroup({ a: 4, b: 3 });
  readonly clients: TestMember[] = [];
  readonly #withClassic: boolean;
  #topics: Record<string, number> = { a: 4, b: 3 };
  #namesGiven = 0;

  constructor(withClassic: boolean) {
    this.#withClassic = withClassic;
    // TestGroup does not support downgrades.
    this.group.settings = { ...testSettings, consumerMigrationPolicy: "upgrade" };
  }

  do([kind, at, value]: Step): void {
    this.group.nowMs += value * 100;
    const client = this.clients[at % Math.max(1, this.clients.length)];
    if (kind === "new") this.#join(value);
    else if (kind === "topics") this.#changeTopics(at, value);
    else if (client === undefined) return;
    else if (client.isGone) this.#restart(client, kind);
    else if (kind === "send") client.sendNext(this.group);
    else if (kind === "lost") client.sendNext(this.group, { arrives: false });
    else if (kind === "double") client.sendNext(this.group, { handled: 2 });
    else if (kind === "release") client.releaseRevoked();
    else if (kind === "subscribe") client.subscribe(subscriptions[value % subscriptions.length]!);
    else if (kind === "leave") client.leave(this.group, -1);
    else if (kind === "leaveTemporarily" && client.instanceId !== null) client.leave(this.group, -2);
    else if (kind === "session" || kind === "revocation") this.#expire(client.memberId, kind);
    this.#check();
  }

  #join(value: number): void {
    if (this.clients.length >= 8) return;
    const name = `c${this.#namesGiven++}`;
    const instanceId = value % 3 === 0 ? `i-${name}` : null;
    const subscription = subscriptions[value % subscriptions.length]!;
    const isClassic = this.#withClassic && value % 2 === 1;
    this.clients.push(
      isClassic
        ? new ClassicTestMember(name, { isEager: value % 4 === 1, subscription })
        : new ConsumerTestMember(name, instanceId, subscription),
    );
    this.clients.at(-1)!.sendNext(this.group);
  }

  #restart(client: TestMember, kind: string): void {
    if (kind !== "send") return;
    client.comeBack();
    client.sendNext(this.group);
  }

  #changeTopics(at: number, value: number): void {
    const name = ["a", "b", "c", "d"][at % 4]!;
    const existing = Object.keys(this.#topics).find((key) => key.split("@")[0] === name);
    if (existing === undefined) this.#topics[`${name}@${name}${value}`] = value % 5;
    else if (value % 4 === 0) delete this.#topics[existing];
    else this.#topics[existing]! += 1;
    this.group.image = imageOf(this.#topics, this.group.image.end + 1);
  }

  #expire(memberId: string, timer: "session" | "revocation"): void {
    const member = this.group.state?.consumer?.members.get(memberId);
    const expiry = { memberId, timer, memberEpoch: member?.memberEpoch ?? 0 };
    const decision = expireMember(this.group.state, expiry, this.group.context());
    this.group.apply(decision);
    const client = this.clients.find((one) => one.memberId === memberId);
    if (decision.records.length > 0 && client !== undefined) client.isExpired = true;
  }

  /** No partition is owned by two clients. `TestGroup` checks the records. */
  #check(): void {
    const owners = new Map<OwnedPartition, string>();
    for (const { owned, name, isExpired } of this.clients) {
      if (isExpired) continue;
      for (const partition of owned) {
        expect(owners.get(partition), `${partition} is owned by ${name} too`).toBe(undefined);
        owners.set(partition, name);
      }
    }
  }

  settleDown(): void {
    // The sessions of members without a process time out.
    const alive = new Set(this.clients.filter((one) => !one.isGone).map((one) => one.memberId));
    for (const memberId of this.group.state?.consumer?.members.keys() ?? []) {
      if (!alive.has(memberId)) this.#expire(memberId, "session");
    }
    // Classic members alone would be a classic group.
    if (!this.clients.some((client) => client instanceof ConsumerTestMember && !client.isGone)) {
      this.clients.push(new ConsumerTestMember("last", null, subscriptions[1]!));
    }
    for (let round = 0; round < 12; round++) {
      this.group.nowMs += 2_000;
      for (const client of this.clients) {
        if (client.isGone) continue;
        client.releaseRevoked();
        client.sendNext(this.group);
        this.#check();
      }
    }
  }
}

const loadOf = (partitions: PartitionsByTopic): number =>
  [...partitions.values()].reduce((sum, numbers) => sum + numbers.length, 0);

function expectSettled({ group, clients }: Model): void {
  const live = clients.filter((client) => !client.isGone);
  const consumer = group.consumer;
  expect(consumerGroupStateOf(consumer)).toBe("Stable");
  expect([...consumer.members.keys()].sort()).toEqual(live.map((client) => client.memberId).sort());
  let assigned = 0;
  for (const client of live) {
    const member = consumer.members.get(client.memberId)!;
    expect(member).toMatchObject({ memberEpoch: consumer.epoch, state: memberState.stable });
    expect(member.assigned).toEqual(consumer.target.get(client.memberId));
    expect(client.epoch).toBe(consumer.epoch);
    expect(client.owned.size).toBe(loadOf(member.assigned));
    assigned += loadOf(member.assigned);
  }
  const existing = [...allTopicNames(consumer)].flatMap((name) => {
    const topicId = group.image.topicIdsByName.get(name);
    return topicId === undefined ? [] : [group.image.topics.get(topicId)!];
  });
  expect(assigned).toBe(existing.reduce((sum, topic) => sum + topic.partitions.length, 0));
  expectBalance(group);
}

/** A member with two partitions more than another has none of a topic that the other subscribes to. */
function expectBalance({ consumer }: TestGroup): void {
  for (const one of consumer.members.values()) {
    for (const other of consumer.members.values()) {
      if (loadOf(one.assigned) < loadOf(other.assigned) + 2) continue;
      const wanted = new Set(
        topicNamesOf(other, consumer.regexes).map((name) => consumer.topics.get(name)?.topicId),
      );
      expect([...one.assigned.keys()].filter((topicId) => wanted.has(topicId))).toEqual([]);
    }
  }
}

const kinds = ["send", "send", "send", "release", "release", "lost", "double", "new", "topics", "subscribe"];
const steps = fc.array(
  fc.tuple(
    fc.constantFrom(...kinds, "leave", "leaveTemporarily", "session", "revocation"),
    fc.nat({ max: 7 }),
    fc.nat({ max: 20 }),
  ),
  { minLength: 5, maxLength: 120 },
);

it.each([
  ["the consumer protocol", false],
  ["both protocols", true],
])(
  "never gives a partition to two members, and becomes stable, with members of %s",
  (_, withClassic) => {
    fc.assert(
      fc.property(steps, (all) => {
        const model = new Model(withClassic);
        for (const step of all) model.do(step);
        model.settleDown();
        expectSettled(model);
        const before = model.group.state;
        model.settleDown();
        expect(model.group.state).toBe(before);
      }),
      { numRuns: 80 },
    );
  },
  60_000,
);
