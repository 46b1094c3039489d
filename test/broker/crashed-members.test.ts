// test: the coordinator replaces a crashed member within seconds, and removes no live one. Real brokers and
// consumers run in virtual time.
import { describe, expect, it } from "vitest";
import type { Network, Socket } from "../../base/ports/network.ts";
import type { VirtualNode } from "../../base/virtual/node.ts";
import { SeededRandom } from "../../base/virtual/seeded-random.ts";
import { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { GroupSettings } from "../../client/group/group-options.ts";
import { disconnectGraceConfig } from "../../cluster/metadata/group-configs.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { encodeRequestParts } from "../../proto/kafka/frames.ts";
import { testSeed } from "../parts/seed.ts";
import { kafkaPort } from "../sim/sim-node.ts";
import { VirtualBrokers } from "../support/virtual-brokers.ts";

type Options = Partial<GroupSettings> & { readonly offsetReset?: "earliest" };
const partitions = 6;
const sessionTimeoutMs = 20_000;

class Member {
  readonly machine: VirtualNode;
  readonly consumer: ConsumerClient;
  readonly sockets: Socket[] = [];
  isRefused = false;
  changes = 0;

  constructor({ world, bootstrap }: VirtualBrokers, options: Options) {
    this.machine = world.addNode(`member-${world.nodes.size}`);
    const env = this.machine.start();
    const network: Network = {
      listen: (given) => env.network.listen(given),
      loadTls: (spec) => env.network.loadTls(spec),
      connect: async (given) => {
        const socket = await env.network.connect(this.isRefused ? { ...given, port: 2 } : given);
        this.sockets.push(socket);
        return socket;
      },
    };
    const count = (): void => void this.changes++;
    const listeners = { onAssigned: count, onRevoked: count, onLost: count };
    const settings = { bootstrap, groupId: "g", sessionTimeoutMs, ...listeners, ...options };
    this.consumer = new ConsumerClient({ ...env, network }, settings);
    void this.consumer.subscribe(["t"]);
  }

  get owned(): number {
    return this.consumer.assignment().length;
  }

  /** Closes all its connections in order, as a proxy does when it stops. */
  disconnect(): void {
    this.isRefused = true;
    for (const socket of this.sockets.splice(0)) socket.end();
  }

  /** A simulated crash alone would reset some of the connections at random. */
  crash(): void {
    this.disconnect();
    this.machine.crash({ kind: "process" });
  }
}

async function startGroup(all: readonly Options[], brokers = 1, settings = {}) {
  const cluster = await VirtualBrokers.start(brokers, {
    "offsets.topic.num.partitions": 1,
    "group.consumer.session.timeout.ms": sessionTimeoutMs,
    ...settings,
  });
  const { world } = cluster;
  await cluster.run(cluster.admin.createTopics([{ name: "t", partitions, replicationFactor: brokers }]));
  const members = all.map((options) => new Member(cluster, options));
  await cluster.until("balanced", () => members.every(({ owned }) => owned === partitions / all.length));
  await world.runFor(2_000);
  for (const member of members) member.changes = 0;
  return {
    cluster,
    world,
    members,
    a: members[0]!,
    b: members.at(-1)!,
    removals: () =>
      world.logs.lines
        .filter(({ message }) => message.startsWith("removed a member"))
        .map(({ fields }) => fields.reason),
    changes: () => members.reduce((sum, { changes }) => sum + changes, 0),
  };
}

describe.each(["classic", "consumer"] as const)("%s protocol", (groupProtocol) => {
  const plain: Options = { groupProtocol };

  it("replaces a crashed member within two seconds", async () => {
    const { world, a, b, removals } = await startGroup([plain, plain]);
    a.crash();
    await world.runFor(2_000);
    expect([b.owned, removals()]).toEqual([partitions, ["disconnected"]]);
  });

  it("lets a lone consumer restart, even twice in a row", async () => {
    const { cluster, world, a, removals } = await startGroup([plain]);
    a.crash();
    await world.runFor(5_000);
    expect(removals()).toEqual([]);
    const second = new Member(cluster, plain);
    await world.runFor(400);
    second.crash();
    const third = new Member(cluster, plain);
    await world.runFor(2_000);
    expect(third.owned).toBe(partitions);
  });

  it.each([{ groupInstanceId: "a" }, { disconnectGraceMs: 0 }])("keeps the session with %j", async (own) => {
    const settings = { [disconnectGraceConfig]: 1_000 };
    const { world, a, b, removals } = await startGroup([{ ...plain, ...own }, plain], 1, settings);
    a.crash();
    await world.runFor(sessionTimeoutMs - 1_000);
    expect(b.changes).toBe(0);
    await world.runFor(3_000);
    expect([b.owned, removals()]).toEqual([partitions, ["session_timeout"]]);
  });

  it("removes a static member that asks for it", async () => {
    const { world, a, b } = await startGroup([
      { ...plain, groupInstanceId: "a", disconnectGraceMs: 500 },
      plain,
    ]);
    a.crash();
    await world.runFor(1_500);
    expect(b.owned).toBe(partitions);
  });

  it("opens no presence connection near the limit of connections", async () => {
    const { cluster, a } = await startGroup([{ ...plain, offsetReset: "earliest" }], 1, {
      "max.connections.per.ip": 3,
    });
    await cluster.write("t", 10);
    expect(await cluster.run(a.consumer.records().next())).toMatchObject({ value: { offset: 0 } });
  });

  it("follows the group's setting", async () => {
    const { cluster, world, a, b } = await startGroup([plain, plain]);
    const set = { [disconnectGraceConfig]: "5000" };
    await cluster.run(cluster.admin.alterConfigs([{ subject: { type: "group", name: "g" }, set }]));
    a.crash();
    await world.runFor(4_500);
    expect(b.changes).toBe(0);
    await world.runFor(1_500);
    expect(b.owned).toBe(partitions);
  });

  it("does not rebalance when a proxy restarts, although one member is blocked", async () => {
    const { world, members, a, changes } = await startGroup([plain, plain]);
    a.machine.pause(10_000);
    for (const member of members) {
      member.disconnect();
      await world.runFor(300);
    }
    await world.runFor(4_000);
    for (const member of members) member.isRefused = false;
    await world.runFor(10_000);
    expect(changes()).toBe(0);
  });

  it("does not rebalance when a proxy reloads, and closes its old connections one by one", async () => {
    const { world, a, b, changes } = await startGroup([plain, plain]);
    a.machine.pause(3_000);
    for (const socket of [...a.sockets, ...b.sockets]) {
      socket.end();
      await world.runFor(100);
    }
    await world.runFor(8_000);
    expect(changes()).toBe(0);
  });

  it("keeps a blocked member whose connections are reset, or closed by the broker", async () => {
    const { world, a, changes } = await startGroup([plain, plain], 1, { "connections.max.idle.ms": 2_000 });
    a.machine.pause(8_000);
    await world.runFor(12_000);
    a.machine.pause(8_000);
    world.fabric.reset(a.machine.name, "*");
    await world.runFor(12_000);
    expect(changes()).toBe(0);
  });

  it("reconnects at once, whatever the heartbeat interval, and outlasts a stalled broker", async () => {
    const slow = { ...plain, heartbeatIntervalMs: 6_000 };
    const settings = { "group.consumer.heartbeat.interval.ms": 6_000 };
    const { cluster, world, a, changes } = await startGroup([slow, slow], 1, settings);
    for (const stallMs of [1, 1, 3_000]) {
      a.disconnect();
      await world.runFor(300);
      cluster.node(1).machine.pause(stallMs);
      a.isRefused = false;
      await world.runFor(8_000);
    }
    expect(changes()).toBe(0);
  });

  it("removes nobody under random faults, and still notices a crash afterwards", async () => {
    const { cluster, world, members, a, changes } = await startGroup([plain, plain, plain], 3);
    const random = new SeededRandom(testSeed);
    for (let round = 0; round < 9; round++) {
      const { machine } = random.pick(members);
      const broker = round % 3 === 0 ? cluster.node(1 + round / 3) : null;
      broker?.machine.crash({ kind: "process" });
      if (random.chance(0.5)) machine.pause(random.between(100, 5_000));
      if (random.chance(0.5)) world.fabric.reset(machine.name, "*");
      else for (const node of cluster.nodes) world.fabric.blackHole(node.machine.name, machine.name);
      await world.runFor(random.between(100, 5_000));
      world.fabric.healAll();
      broker?.start();
      await world.runFor(8_000);
    }
    expect(changes()).toBe(0);
    a.crash();
    await world.runFor(2_000);
    expect(members.slice(1).map(({ owned }) => owned)).toEqual([3, 3]);
  });
});

it("gives presence connections back when later consumers need the room", async () => {
  const cluster = await VirtualBrokers.start(1, { "max.connections.per.ip": 24 });
  const { world, bootstrap } = cluster;
  await cluster.run(cluster.admin.createTopics([{ name: "t", partitions: 1 }]));
  await cluster.write("t", 10);
  const env = world.addNode("app").start();
  let reading = 0;
  for (let number = 0; number < 8; number++) {
    const consumer = new ConsumerClient(env, { bootstrap, groupId: `g${number}`, offsetReset: "earliest" });
    void consumer
      .subscribe(["t"])
      .then(() => consumer.records().next())
      .then(() => reading++);
    await world.runFor(2_000);
  }
  await cluster.until("all consumers read", () => reading === 8);
});

describe("other clients", () => {
  it.each([
    { graceMs: 7_000, instanceId: null, expected: ["disconnected"] },
    { graceMs: 7_000, instanceId: "a", expected: [] },
    { graceMs: 0, instanceId: null, expected: [] },
  ])(
    "with a setting of $graceMs and the instance id $instanceId",
    async ({ graceMs, instanceId, expected }) => {
      const { cluster, world, removals } = await startGroup([{}], 1, { [disconnectGraceConfig]: graceMs });
      const socket = await cluster.run(
        cluster.env.network.connect({ host: "n1", port: kafkaPort, timeoutMs: 1_000 }),
      );
      socket.start({ onData() {}, onDrain() {}, onClose() {} });
      const body = {
        groupId: "g",
        memberId: "other",
        instanceId,
        rebalanceTimeoutMs: 60_000,
        subscribedTopicNames: ["t"],
        topicPartitions: [],
      };
      socket.write(
        encodeRequestParts({
          api: apis.ConsumerGroupHeartbeat,
          version: 1,
          correlationId: 1,
          clientId: "other",
          body,
        }),
      );
      await world.runFor(500);
      socket.end();
      await world.runFor(6_500);
      expect(removals()).toEqual([]);
      await world.runFor(1_000);
      expect(removals()).toEqual(expected);
    },
  );
});
