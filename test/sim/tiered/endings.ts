// test: the phases that a `tiered-` seed adds once the other faults are over.
import { ConsumerClient } from "../../../client/consumer/consumer.ts";
import { ProducerClient } from "../../../client/producer/producer.ts";
import { findTopic } from "../../../cluster/metadata/image.ts";
import { type Invariant, Violation } from "../invariants.ts";
import { safeTopic } from "../workload.ts";
import type { TieredDeps } from "./deps.ts";
import type { TieredLoad } from "./load.ts";

/** Enough for a lost request to time out twice. */
const caughtUpWithinMs = 60_000;
const sweptWithinMs = 150_000;
const servedWithinMs = 30_000;

async function until(
  { view }: TieredDeps,
  invariant: Invariant,
  missing: () => readonly string[],
  withinMs: number,
): Promise<void> {
  const { world } = view.cluster;
  view.checks.add(invariant);
  for (let leftMs = withinMs; missing().length > 0; leftMs -= 100) {
    if (leftMs <= 0) throw new Violation("stuck", invariant, `after ${withinMs} ms: ${missing().join(", ")}`);
    await world.runFor(100);
  }
}

/** While the bucket is down, a leader fails, and a new record must be written and read. Ends the outage. */
export async function outlastOutage({ deps }: TieredLoad, isHealthy: () => boolean): Promise<void> {
  const { view, faults } = deps;
  const invariant = "tiered: elections, writes and local reads continue while the bucket is down";
  const leaderOf = (): number => findTopic(view.latest, safeTopic)!.partitions[0]!.leader;
  const inSync = (): string[] => (isHealthy() ? [] : ["the replicas are not in sync"]);
  await until(deps, invariant, inSync, 3 * servedWithinMs);
  const old = view.cluster.node(leaderOf());
  const bringBack = faults.holdDown(old);
  // If another voter has lost its disk, there is no controller until this one returns.
  await view.cluster.world.runUntil(() => leaderOf() !== old.id, { withinMs: 2_000 });
  bringBack();
  let missing = ["a record was not written and read"];
  writeAndRead(deps).then(
    () => (missing = []),
    (error: unknown) => (missing = [String(error)]),
  );
  await until(deps, invariant, () => [...missing, ...inSync()], servedWithinMs);
  view.cluster.remote!.bucket.isDown = false;
}

async function writeAndRead({ env, bootstrap, ledger }: TieredDeps): Promise<void> {
  const name = "outage";
  const place = { topic: safeTopic, partition: 0 };
  const options = { bootstrap, clientId: name, requestTimeoutMs: 2_000 };
  await using producer = new ProducerClient(env, options);
  const record = ledger.send({ topic: safeTopic, key: name, number: 0, producer: name, isSafe: true });
  const delivery = await producer.send({ ...place, key: name, value: `${record.id} ` });
  ledger.acknowledge(record, delivery);
  await using consumer = new ConsumerClient(env, { ...options, offsetReset: "error" });
  await consumer.assign([{ ...place, from: delivery.offset < 0 ? "latest" : { offset: delivery.offset } }]);
  for await (const _ of consumer) break;
}

/** Afterwards, the final reads come from the bucket. */
export async function catchUp(load: TieredLoad): Promise<void> {
  await until(load.deps, "tiered: uploads catch up", () => load.lagging(), caughtUpWithinMs);
}

export async function emptyBucket({ deps }: TieredLoad): Promise<void> {
  const { view, tiers, plan } = deps;
  const leftovers = (): string[] => [
    ...tiers.bucket.leftovers(plan.awaitsRetired),
    ...(plan.awaitsRetired ? view.latest.retiredTiers : []),
  ];
  await until(deps, "tiered: deleted records leave the bucket", leftovers, sweptWithinMs);
}
