// test: the manual's procedures, as the operator of a lifetime run carries them out while the shop is open.
import { ProducerClient } from "../../../client/producer/producer.ts";
import { planRecovery } from "../../../services/recovery/recovery-plan.ts";
import { StoredMetadata } from "../../../services/recovery/stored-metadata.ts";
import { planDrain, planRebalance } from "../../../tools/operations/balance/planning.ts";
import { readTopics } from "./applications.ts";
import { layoutOf } from "./audit.ts";
import { MirrorLink } from "./mirror-link.ts";
import { changingSetting, type Operator } from "./operator.ts";
import type { ProcedureName } from "./plan.ts";
import { addVoter, reassign, replicateAll } from "./remedies.ts";
import { restoreCluster, restoreFromBucket } from "./restores.ts";
import { Site } from "./site.ts";

/** `nodes` is the size of a new cluster, if the procedure needs one. */
type Procedure = (operator: Operator, nodes: number) => Promise<void>;

// ---- docs/operate/scaling.md ----

async function grow(operator: Operator): Promise<void> {
  const { stage, shop } = operator;
  const { site } = shop;
  if (site.nodes.length === 1) {
    await site.start([site.addNode(1), site.addNode(1)]);
    for (const id of [2, 3]) await addVoter(site, id);
    for (const node of site.nodes) node.config = site.configOf(node.id, 3);
    await replicateAll({ stage, site }, 3);
  } else await site.start([site.addNode(3)]);
  await reassign({ stage, site }, planRebalance);
  await operator.heal(site);
}

async function drain(operator: Operator): Promise<void> {
  const { stage, shop } = operator;
  const { site } = shop;
  const node = stage.random.pick(site.nodes.slice(3));
  await reassign({ stage, site }, (layout) => planDrain(layout, [node.id]));
  site.nodes.splice(site.nodes.indexOf(node), 1);
  await site.stop(node);
  await stage.until("its session has ended", () => site.image.brokers.get(node.id)!.fenced);
  await site.admin((admin) => admin.unregisterBroker(node.id));
  // For this long, the status takes a removed node for a controller.
  await stage.sleep(5_000);
  await operator.heal(site);
}

// ---- docs/operate/upgrade.md ----

async function upgrade(operator: Operator): Promise<void> {
  const { site } = operator.shop;
  const controller = site.nodes[0]!.running!.raft.leaderId();
  for (const node of site.nodes.toSorted(
    (one, other) => Number(one.id === controller) - Number(other.id === controller),
  )) {
    await site.stop(node);
    site.older.delete(node);
    await site.start([node]);
    await operator.heal(site);
  }
}

// ---- docs/operate/recovery.md ----

async function recoverQuorum(operator: Operator): Promise<void> {
  const { stage, shop } = operator;
  const { site, ledger } = shop;
  const [survivor, ...lost] = stage.random.shuffled(site.nodes.slice(0, 3));
  ledger.allowRepeats(readTopics);
  await site.tiers?.beforeRecovery();
  await site.inSync();
  site.crash(lost);
  for (const node of lost) node.loseDisk();
  await stage.sleep(stage.random.between(0, 2_000));
  site.crash();
  const stored = await StoredMetadata.open(survivor!.machine.start(), survivor!.config.logDirs);
  await stored.recover(planRecovery(stored.survivor));
  await stored.close();
  survivor!.crash({ kind: "process" });
  shop.killSome();
  shop.start();
  await site.start(site.nodes.filter((node) => !lost.includes(node)));
  for (const node of lost) await site.start([node]);
  await site.tiers?.afterRecovery(() => operator.heal(site));
  await operator.heal(site);
}

// ---- docs/guide/move.md and docs/operate/standby.md ----

/** Makes the other cluster, or a new one, a standby that has caught up. */
async function prepareStandby(operator: Operator, nodes: number): Promise<MirrorLink> {
  const { stage, shop, unsaved } = operator;
  if (operator.other === null) {
    operator.other = await operator.found(new Site(stage, nodes));
    const downgrade = { feature: "metadata.version", level: 6, kind: "downgrade" } as const;
    if (stage.random.chance(0.2)) await operator.other.admin((admin) => admin.updateFeatures([downgrade]));
  }
  await operator.other.start();
  await operator.other.inSync();
  await operator.removeOldAcls(operator.other);
  const link = operator.standby ?? new MirrorLink(operator, shop.site, operator.other);
  operator.standby = link;
  // Otherwise the plan names the topics one by one.
  if (unsaved.size > 0 && stage.random.chance(0.8)) await link.recover();
  await link.plan();
  await link.run();
  for (const record of unsaved)
    stage.checks.hold(
      "lifetime: recover saves what a failover has left behind",
      link.saved.has(record),
      () => record,
    );
  unsaved.clear();
  return link;
}

/** Points the bootstrap name at the other cluster. `layout` is that of the one that the shop leaves. */
async function switchOver(operator: Operator, layout: Map<string, string>): Promise<void> {
  const { stage, shop } = operator;
  operator.standby!.stop();
  operator.standby = null;
  const left = shop.site;
  shop.moveTo(operator.other!);
  operator.other = left;
  shop.start();
  const found = await layoutOf(shop.site, changingSetting);
  for (const [name, before] of operator.leftLayout)
    stage.checks.hold(
      "lifetime: a round trip leaves a topic configured as it was",
      found.get(name) === before,
      () => `${name} had ${before}, and has ${found.get(name)}`,
    );
  operator.leftLayout = layout;
}

async function switchAsPlanned(operator: Operator, nodes: number): Promise<void> {
  const { stage, shop } = operator;
  const link = await prepareStandby(operator, nodes);
  const layout = await layoutOf(shop.site, changingSetting);
  // The promotion has to name a consumer that the operator forgets, and refuse a producer.
  await shop.stop(({ reads }) => stage.random.chance(reads === null ? 0.5 : 0.85));
  if (stage.random.chance(0.3)) {
    await link.promote(["payments"]);
    await shop.moveAhead("billing-payments", operator.other!);
  }
  await link.promote();
  shop.site.crash();
  await switchOver(operator, layout);
}

async function moveIn(operator: Operator, nodes: number): Promise<void> {
  operator.dropOther();
  await switchAsPlanned(operator, nodes);
}

async function rehearse({ stage, other }: Operator, link: MirrorLink): Promise<void> {
  stage.count("lifetime: rehearsals");
  await link.failOver([], true);
  await using producer = new ProducerClient(stage.env, other!.as("till"));
  await producer.send({ topic: "orders", value: "a drill" });
  await link.recover();
  await link.run();
}

async function failOver(operator: Operator, nodes: number): Promise<void> {
  const { stage, shop } = operator;
  const link = await prepareStandby(operator, nodes);
  if (stage.random.chance(0.25)) await rehearse(operator, link);
  const layout = await layoutOf(shop.site, changingSetting);
  if (stage.random.chance(0.5)) {
    link.stop();
    await operator.registerSchema();
    if (stage.random.chance(0.5)) {
      // Large topics fall behind while small ones keep up.
      const current = [...layout.keys()].filter((name) => !["orders", "jobs"].includes(name));
      operator.standby = new MirrorLink(operator, shop.site, operator.other!, current);
      await operator.standby.start();
    }
  }
  await stage.sleep(stage.random.between(0, 2_000));
  shop.site.crash();
  const downMs = stage.nowMs;
  shop.ledger.allowRepeats(readTopics);
  await stage.sleep(stage.random.between(0, 2_000));
  for (const [topic, sinceMs] of await link.failOver()) shop.ledger.announceLoss(topic, sinceMs, downMs);
  operator.hasFailedOver = true;
  shop.killSome();
  await switchOver(operator, layout);
}

/** From a standby that keeps running, or from a backup that has fallen behind. */
async function restoreTopic(operator: Operator, nodes: number): Promise<void> {
  const { stage, shop } = operator;
  const { site, ledger } = shop;
  const topic = stage.random.pick(readTopics);
  const isBackup = stage.random.chance(0.5);
  const link = await prepareStandby(operator, nodes);
  if (isBackup) {
    link.stop();
    await operator.registerSchema();
    await operator.changeRight();
    await stage.sleep(stage.random.between(0, 1_500));
  }
  stage.note(`deleting ${topic}`);
  await site.admin((admin) => admin.deleteTopics([topic]));
  await site.inSync();
  const deletedMs = stage.nowMs;
  ledger.allowRepeats([topic]);
  await stage.sleep(stage.random.between(0, 2_000));
  ledger.announceLoss(topic, (await link.failOver(isBackup ? [] : [topic])).get(topic)!, deletedMs);
  await shop.stop(({ reads }) => reads === topic && stage.random.chance(0.5));
  // Without --topics, every live topic conflicts with its backup.
  if (isBackup && stage.random.chance(0.3)) await new MirrorLink(operator, operator.other!, site).plan();
  const back = new MirrorLink(operator, operator.other!, site, [topic]);
  await back.plan();
  await back.run();
  await back.promote([topic]);
  back.stop();
  shop.start();
  if (isBackup) await link.recover();
}

export const procedures: Readonly<Record<ProcedureName, Procedure>> = {
  grow,
  drain,
  upgrade,
  "move in": moveIn,
  "fail over": failOver,
  "go back": switchAsPlanned,
  "recover the quorum": recoverQuorum,
  "restore a topic": restoreTopic,
  "restore the cluster": restoreCluster,
  "restore a topic from the bucket": restoreFromBucket,
};
