// test: one group with members of all clients that are installed. Members and brokers, the group's
// coordinator too, are stopped, killed and started again. Each record is processed at least once, and no
// partition has two owners in one generation.
import { expect, it } from "vitest";
import { Producer } from "../../client/index.ts";
import { skipWhen } from "../parts/missing.ts";
import type { Client, GroupMember } from "./mixed-group/group-member.ts";
import { GroupRun } from "./mixed-group/group-run.ts";
import { coordinatorOf } from "./mixed-group/group-state.ts";
import { kafkajs, ottla, platformatic } from "./mixed-group/node-client.ts";
import { python } from "./mixed-group/python.ts";
import { createTopic, inSync, type RunningCluster, runCluster } from "./running-cluster.ts";

const topic = "mixed";
const group = "mixed";
const partitions = 12;
const settings = {
  "group.initial.rebalance.delay.ms": "500",
  "group.min.session.timeout.ms": "1000",
  "offsets.topic.num.partitions": "6",
};
const session = { assignor: "roundrobin", sessionTimeoutMs: 4_000 };
const waitMs = 60_000;

// The Python client stands for librdkafka, which kcat uses too.
const wanted: readonly Client[] = [ottla, kafkajs, platformatic, python];
const clients = wanted.filter(({ missing }) => missing === null);

// The group runs with the other clients, and the report counts each absent one as a skipped test.
for (const { name, missing } of wanted)
  if (missing !== null) it(`has a member that uses ${name}`, skipWhen(missing));

it("loses no record, and has one owner for each partition, while members and brokers come and go", {
  timeout: 240_000,
}, async () => {
  await using running = await runCluster({ brokers: 3, settings });
  const { bootstrap } = running.cluster;
  await createTopic(running.admin, topic, partitions, 3);
  await using load = new NumberedLoad(bootstrap);
  await using run = new GroupRun({ bootstrap, group, topic }, partitions);
  const members = clients.map((client) => run.add(client, session));
  await run.shared(waitMs);
  await run.until("all members report a generation", () => run.ownership.reporters.size === members.length);
  await load.more(200);

  // One more member of each client joins, and the first one is stopped or killed, in turn.
  for (const [n, client] of clients.entries()) {
    run.add(client, session);
    await load.more(50);
    if (n % 2 === 0) await run.stop(members[n]!);
    else await run.kill(members[n]!);
  }
  await run.shared(waitMs);
  expect(run.ownership.generations).toBeGreaterThanOrEqual(2);

  // Kill and restart each broker, beginning with the group's coordinator.
  const coordinator = await coordinatorOf(bootstrap, group);
  for (const id of [coordinator, ...[1, 2, 3].filter((one) => one !== coordinator)]) {
    await running.cluster.kill(id);
    await load.more(100);
    await restart(running, id);
    await load.more(50);
  }
  await run.shared(waitMs);

  // One member joins and one is killed while the coordinator is down.
  const [dying] = [...run.members.values()] as [GroupMember, ...GroupMember[]];
  const next = await coordinatorOf(bootstrap, group);
  await running.cluster.kill(next);
  run.add(clients.at(-1)!, session);
  await run.kill(dying);
  await load.more(100);
  await restart(running, next);
  await run.shared(waitMs);

  await run.processed(load.acknowledged, waitMs).catch(async (error: unknown) => {
    const { partitions: lags } = await running.admin.groupLag(group);
    throw new Error(`${JSON.stringify(lags)}\n${String(error)}`, { cause: error });
  });
  expect(run.ownership.conflicts).toEqual([]);
  await Promise.all([...run.members.values()].map((member) => run.stop(member)));
});

async function restart({ cluster, admin }: RunningCluster, id: number): Promise<void> {
  cluster.startBroker(id);
  await cluster.ready({ timeoutMs: waitMs, only: id });
  await inSync(admin, topic, 3);
}

/** Writes records with rising numbers as values to all partitions in turn. */
class NumberedLoad implements AsyncDisposable {
  readonly acknowledged: string[] = [];
  readonly #producer: Producer;
  #next = 0;

  constructor(bootstrap: string) {
    this.#producer = new Producer({ bootstrap, acks: "all" });
  }

  /** Writes so many records, and resolves when all are acknowledged. */
  async more(count: number): Promise<void> {
    const sends = Array.from({ length: count }, async () => {
      const number = this.#next++;
      const value = String(number);
      await this.#producer.send({ topic, value, partition: number % partitions });
      this.acknowledged.push(value);
    });
    await Promise.all(sends);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#producer.close();
  }
}
