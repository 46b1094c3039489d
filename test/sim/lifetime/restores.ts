// test: the procedures of docs/operate/backup.md in a lifetime run. The restore has read-only keys, is killed
// and run again, and brokers restart under it.
import { messageOf } from "../../../base/message-of.ts";
import type { ClientEnv } from "../../../base/ports/env.ts";
import { AdminClient } from "../../../client/admin/admin.ts";
import { whyNotCopied } from "../../../services/config/topic-settings.ts";
import { adoptTopics, planAdoption } from "../../../streams/inspect/adopt.ts";
import type { Checkpoint } from "../../../tools/operations/backup/checkpoint.ts";
import { Restore } from "../../../tools/operations/backup/restore.ts";
import { planRestore } from "../../../tools/operations/backup/restore-plan.ts";
import { connectEnd } from "../../../tools/operations/mirror/ends.ts";
import { everything, schemasTopic } from "../../../tools/operations/mirror/selection.ts";
import { Violation } from "../invariants.ts";
import { readTopics, shopRoles } from "./applications.ts";
import type { Operator } from "./operator.ts";
import { addUsers, follow } from "./remedies.ts";
import { containerClusterId, Site } from "./site.ts";
import { stuck } from "./stage.ts";

const attemptsMax = 12;

/** The messages that name another checkpoint. Of several deleted topics, the operator means the last. */
const choices = [
  /the last one without problems is checkpoint (\d+)/,
  /.*--checkpoint (\d+): \S+ up to/s,
  /(?:To finish that restore, add|finish it with) --checkpoint (\d+)/,
];

/** `ottla backup restore --execute`, until it succeeds. */
class RestoreCommand {
  readonly #operator: Operator;
  readonly #site: Site;
  readonly #topics: readonly string[];
  /** The value of --checkpoint. */
  #number: number | undefined;

  constructor(operator: Operator, site: Site, topics: readonly string[]) {
    this.#operator = operator;
    this.#site = site;
    this.#topics = topics;
  }

  async run(): Promise<Checkpoint> {
    const { stage, shop, backups } = this.#operator;
    const { random, world } = stage;
    const machine = world.addNode(`restore${world.nodes.size}`);
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      stage.note(`$ backup restore ${this.#topics} --checkpoint ${this.#number ?? "newest"}`);
      const ended = this.#attempt(machine.start()).catch((error: unknown) => ({ error }));
      const killed = random.chance(0.5 - 0.1 * attempt) ? [stage.sleep(random.between(0, 700))] : [];
      const outcome = await Promise.race([ended, ...killed.map((one) => one.then(() => null))]);
      machine.crash({ kind: "process" });
      if (outcome === null) stage.count("lifetime backup: restores killed");
      else if (!("error" in outcome)) return outcome;
      else if (outcome.error instanceof Violation) throw outcome.error;
      else {
        const text = messageOf(outcome.error);
        const choice = choices.map((one) => one.exec(text)).find(Boolean);
        if (choice) {
          stage.note(text);
          stage.count("lifetime remedy: backup restore --checkpoint");
          this.#number = Number(choice[1]);
        } else if (!(await follow({ stage, shop, site: this.#site }, text)))
          backups!.excuse("restore", outcome.error);
        await stage.sleep(1_000);
      }
    }
    throw stuck("a restore keeps failing although its advice is followed");
  }

  async #attempt(env: ClientEnv): Promise<Checkpoint> {
    const { stage, backups } = this.#operator;
    const connection = this.#site.as("ops");
    const archive = backups!.open(env, { write: false });
    const ends = { archive, target: connectEnd(env, connection), whyNotSetting: whyNotCopied };
    const selection = { ...everything, topics: this.#topics, acls: this.#topics.length === 0 };
    const plan = await planRestore(ends, { selection, number: this.#number });
    const { checkpoint, problems, notes, topics } = plan;
    if (choices[0]!.test(problems.join())) throw new Error(problems.at(-1));
    const actions = topics.map(({ name, action }) => `${action} ${name}`);
    stage.note(`restoring ${checkpoint.id}: ${[...actions, ...problems, ...notes].join("; ")}`);
    if (topics.some(({ action }) => action === "resume")) stage.count("lifetime backup: restores resumed");
    await new Restore(ends, plan, { skipsDamage: false, onWarning: (text) => stage.note(text) }).run();
    if (!topics.some(({ name }) => name === "stats-ottla-manifest")) return checkpoint;
    const access = { env, admin: new AdminClient(env, connection), connection };
    try {
      const adoption = await planAdoption(access, "stats");
      await adoptTopics(access, adoption);
      if (problems.length === 0) this.#operator.requireState(adoption.warnings);
    } catch (error) {
      if (!/ottla streams/.test(messageOf(error))) throw error;
      if (problems.length === 0) this.#operator.requireState([messageOf(error)]);
    }
    return checkpoint;
  }
}

/** Sometimes restarts a broker, a moment from now. */
async function disturb({ stage }: Operator, site: Site, how: "crash" | "stop"): Promise<void> {
  if (stage.random.chance(0.5)) return;
  await stage.sleep(stage.random.between(0, 700));
  const node = stage.random.pick(site.nodes);
  stage.note(`${how} ${node.name}`);
  stage.count("lifetime backup: brokers restarted");
  if (how === "stop") await site.stop(node);
  else node.crash({ kind: "process" });
  await site.start([node]);
  await site.inSync();
}

/** Waits until the operator's last changes are in the bucket. Returns a time from which they are. */
async function awaitCheckpoint({ stage, backups }: Operator): Promise<number> {
  const sinceMs = stage.nowMs;
  // Two checkpoints with the same number and second are listed in any order.
  await stage.until("a checkpoint without problems", () => backups!.audit.cleanMs > sinceMs + 1_000);
  return sinceMs;
}

/** With problems, a checkpoint promises only what an earlier one had. */
function lostSince({ backups }: Operator, checkpoint: Checkpoint, savedMs: number): number {
  return checkpoint.problems.length === 0 ? backups!.audit.takenMs(checkpoint) : savedMs;
}

/** The live cluster loses all its disks. A standby may later have to follow the new one. */
export async function restoreCluster(operator: Operator, nodes: number): Promise<void> {
  const { stage, shop, backups } = operator;
  const { site: lost, ledger } = shop;
  const savedMs = await awaitCheckpoint(operator);
  using _ = backups!.pausePruning();
  ledger.allowRepeats(readTopics);
  if (stage.random.chance(0.5)) await operator.registerSchema();
  await disturb(operator, lost, "crash");
  await stage.sleep(stage.random.between(0, 2_000));
  lost.crash();
  for (const node of lost.nodes) node.loseDisk();
  const downMs = stage.nowMs;
  operator.standby?.stop();
  operator.standby = null;
  operator.leftLayout.clear();
  const site = await operator.found(new Site(stage, nodes));
  // With the id of an earlier source, a mirror would not bring back the ACLs that the operator removes.
  if (site.nodes[0]!.config.clusterId === containerClusterId) operator.dropOther();
  operator.hasOldAcls = operator.other !== null;
  await site.admin((admin) => addUsers(admin, Object.keys(shopRoles)));
  const [checkpoint] = await Promise.all([
    new RestoreCommand(operator, site, []).run(),
    disturb(operator, site, "crash"),
  ]);
  // The topics have as many replicas as before, which may be too few for this cluster.
  await operator.heal(site);
  const sinceMs = lostSince(operator, checkpoint, savedMs);
  for (const topic of [...readTopics, schemasTopic]) ledger.announceLoss(topic, sinceMs, downMs);
  if (checkpoint.problems.length === 0) {
    ledger.announceCut(sinceMs, downMs);
    operator.hasAdopted = true;
  }
  shop.killSome();
  shop.moveTo(site);
  shop.start();
}

export async function restoreFromBucket(operator: Operator): Promise<void> {
  const { stage, shop, backups } = operator;
  const { site, ledger } = shop;
  const topic = stage.random.pick(readTopics);
  const savedMs = await awaitCheckpoint(operator);
  using _ = backups!.pausePruning();
  await stage.sleep(stage.random.between(0, 1_500));
  stage.note(`deleting ${topic}`);
  await site.admin((admin) => admin.deleteTopics([topic]));
  await site.inSync();
  const deletedMs = stage.nowMs;
  ledger.allowRepeats([topic]);
  ledger.isRestoring = true;
  await stage.sleep(stage.random.between(0, 3_000));
  await shop.stop(({ reads }) => reads === topic && stage.random.chance(0.5));
  const [checkpoint] = await Promise.all([
    new RestoreCommand(operator, site, [topic]).run(),
    disturb(operator, site, "stop"),
  ]);
  ledger.announceLoss(topic, lostSince(operator, checkpoint, savedMs), deletedMs);
  ledger.isRestoring = false;
  shop.start();
}
