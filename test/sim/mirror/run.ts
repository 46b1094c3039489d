// test: a `mirror-` run. One cluster mirrors another under load and faults, and may lose its source. Then
// the topics are promoted or failed over, and sometimes return to the first cluster.
import type { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import type { TraceLine } from "../../../base/virtual/trace.ts";
import { type GroupOffset, listGroupOffsets } from "../../../client/admin/group-offsets.ts";
import { createTopics, deleteRecords, deleteTopics } from "../../../client/admin/topic-calls.ts";
import type { Partition } from "../../../cluster/replication/partition.ts";
import { compareTopic, differenceText } from "../../../tools/operations/mirror/compare.ts";
import type { MirrorEnds } from "../../../tools/operations/mirror/ends.ts";
import { failOver, planFailover } from "../../../tools/operations/mirror/failover.ts";
import { Promotion } from "../../../tools/operations/mirror/promote.ts";
import { recoverTopic, type SaveRecords } from "../../../tools/operations/mirror/recover.ts";
import { beginRecovery } from "../../../tools/operations/mirror/recovery-guard.ts";
import { surveyTopics } from "../../../tools/operations/mirror/survey.ts";
import { CheckCounts } from "../invariants.ts";
import { copyOf, put } from "../operator/disks.ts";
import { failureOf, type Outcome } from "../outcome.ts";
import type { Plan } from "../plan.ts";
import { dataPath } from "../sim-node.ts";
import { LogChecks } from "./checks.ts";
import { type Focus, focusOf } from "./focus.ts";
import { committedView } from "./history.ts";
import { compactedTopic, firstTopics, groups, keptTopic, Load, trimmedTopic } from "./load.ts";
import type { Direction, Site } from "./site.ts";
import { Stage } from "./stage.ts";

/** The mean pause of a producer at the right cluster, and at the wrong one. */
const busyMs = 250;
const strayMs = 1_200;

const isStable = (log: Partition): boolean => log.lastStableOffset === log.logEndOffset;
const offsetText = (one: GroupOffset): string =>
  `${one.topic}-${one.partition}@${one.offset} (${one.metadata})`;

export class MirrorRun {
  readonly cluster: Stage;
  readonly #checks = new CheckCounts();
  readonly #logs = new LogChecks(this.#checks);
  readonly #random: SeededRandom;
  readonly #load: Load;
  readonly #focus: Focus;
  #way: Direction;

  constructor({ seed }: Plan, onTrace: TraceLine | undefined) {
    this.cluster = new Stage(seed, onTrace);
    const { world, sites } = this.cluster;
    this.#focus = focusOf(seed);
    this.#random = world.random.fork("script");
    this.#load = new Load(world.addNode("apps").start(), world.random.fork("load"));
    this.#way = { source: sites[0], target: sites[1] };
    const nodes = new Map(sites.flatMap((site) => site.nodes.map((node) => [node.name, node])));
    world.scheduler.afterEvent.push((who) => {
      const node = nodes.get(who ?? "");
      try {
        if (node !== undefined) this.#logs.observe(node);
      } catch (error) {
        this.rejected(error);
      }
    });
  }

  async execute(): Promise<void> {
    const { cluster } = this;
    const random = this.#random;
    for (const site of cluster.sites) site.switchOn();
    await this.#settle();
    await this.#command("create", ({ source }) => createTopics(source, firstTopics(random, this.#focus), {}));
    this.#startLoad();
    await cluster.runFor(random.pick([0, 500, 3_000]));
    cluster.startMirrors(this.#way);
    await this.#underFaults(6_000);
    const isRestored = this.#focus === "restores";
    if (isRestored || random.chance(0.5)) {
      await this.#catchUp();
      if (isRestored || random.chance(0.4)) await this.#loseSource();
      this.#startLoad();
      await this.#underFaults(2_000);
    }
    const isPlanned = random.chance(0.55);
    await (isPlanned ? this.#promote() : this.#failOver());
    if (random.chance(0.4)) return;
    // Sometimes the mirror of the old direction is forgotten.
    if (random.chance(0.7)) cluster.stopMirrors();
    this.#way = { source: this.#way.target, target: this.#way.source };
    cluster.count("ways back");
    if (!isPlanned) await this.#recover(this.#way.source.topics);
    cluster.startMirrors(this.#way);
    this.#startLoad();
    await this.#underFaults(3_000);
    if (!isPlanned) return this.#catchUp();
    // A forgotten mirror would resume after the second promotion, whose checks need the source unchanged.
    cluster.stopMirrors();
    cluster.startMirrors(this.#way);
    await this.#promote();
  }

  #command<T>(name: string, run: (ends: MirrorEnds) => Promise<T>): Promise<T> {
    return this.cluster.command(name, this.#way, run);
  }

  #startLoad(): void {
    this.#load.produce(this.#way.source, busyMs);
    if (this.#random.chance(0.5)) this.#load.produce(this.#way.target, strayMs);
    this.#load.administer(this.#way.source, true);
  }

  async #underFaults(ms: number): Promise<void> {
    this.cluster.hasFaults = true;
    await this.cluster.runFor(this.#random.between(ms / 2, ms));
    const purges = this.#focus === "purges";
    if (this.#random.chance(purges ? 0.8 : 0.3)) {
      this.cluster.count("absences");
      this.cluster.stopMirrors();
      // A missed marker leaves a transaction open, or joins it to its producer's next one.
      if (purges) {
        this.cluster.hasFaults = false;
        if (this.#random.chance(0.5)) this.#load.stop();
        this.#load.produce(this.#way.source, busyMs, compactedTopic);
      }
      await this.cluster.runFor(this.#random.between(2_000, 7_000));
      this.cluster.hasFaults = true;
      this.cluster.startMirrors(this.#way);
    }
    if (this.#focus === "overtakes") await this.#overtake();
    if (this.#random.chance(0.5)) await this.#verify();
    if (this.#random.chance(0.5)) await this.#checkCopiedOffsets();
  }

  /** Leaves a gap that is too short for the markers of the copy's open transactions. */
  async #overtake(): Promise<void> {
    const { cluster } = this;
    const endAt = (end: keyof Direction): number =>
      this.#way[end].replicas(trimmedTopic)[0]?.[0]?.highWatermark ?? 0;
    this.#load.produce(this.#way.source, busyMs, trimmedTopic);
    await cluster.runFor(1_500);
    cluster.stopMirrors();
    if (this.#random.chance(0.5)) this.#load.stop();
    await cluster.runFor(this.#random.between(100, 800));
    const before = Math.min(endAt("source"), endAt("target") + 1 + this.#random.below(2));
    await this.#command("delete records", ({ source }) =>
      deleteRecords(source, [{ topic: trimmedTopic, partition: 0, before }]),
    );
    cluster.startMirrors(this.#way);
  }

  /** Ends the faults and the load, and waits for the end of the transactions at `writable`. */
  async #settle(...writable: Site[]): Promise<void> {
    const { cluster } = this;
    cluster.hasFaults = false;
    this.#load.stop();
    const isSettled = (): boolean => this.#load.hasStopped && cluster.sites.every((site) => site.isSettled);
    await cluster.until("both clusters are settled", isSettled);
    await cluster.until(
      "no transaction is open",
      () =>
        isSettled() &&
        writable.every((site) => site.topics.every((topic) => site.logs(topic).every(isStable))),
    );
  }

  // ---- Mirroring ----

  /** Each of these topics has a cause, since the source has not been lost. */
  #failedTopics(): string[] {
    const { target } = this.#way;
    const failed = target.topics.filter((topic) => target.mirror(topic)?.state === "FAILED");
    for (const topic of failed) this.#requireCause(topic, target.mirror(topic)!.problem);
    return failed;
  }

  #requireCause(topic: string, problem: string): void {
    const { target } = this.#way;
    if (target.replicas(topic).length === 0 || target.replicas(topic).some((all) => all.length === 0)) return;
    this.cluster.count("differences after compaction", problem);
    const hasCause = this.#logs.hasMissedCompaction(this.#way, topic);
    this.#checks.hold(
      "mirror: failures and differences have a cause",
      hasCause,
      () => `${topic}: ${problem}`,
    );
  }

  async #catchUp(): Promise<void> {
    const { cluster } = this;
    const { source, target } = this.#way;
    await this.#settle(source);
    cluster.count("catch-ups");
    const sinceMs = target.nodes[0]!.machine.wallMs;
    const isCaughtUp = (topic: string): boolean =>
      (target.mirror(topic)?.caughtUpMs ?? 0) > sinceMs &&
      source.logs(topic).every(({ logStartOffset, logEndOffset }, at) => {
        const copy = target.replicas(topic)[at]?.find(({ isLeader }) => isLeader);
        return copy?.lastStableOffset === logEndOffset && copy.logStartOffset >= logStartOffset;
      });
    await cluster.until("the mirror catches up", async () => {
      await this.#recover(this.#failedTopics());
      return source.isSettled && target.isSettled && source.topics.every(isCaughtUp);
    });
    for (const topic of source.topics) this.#logs.copy(this.#way, topic);
    await this.#verify();
    const wanted = (await this.#offsets("source")).map(offsetText);
    const hasAll = async () =>
      new Set((await this.#offsets("target")).map(offsetText)).isSupersetOf(new Set(wanted));
    await cluster.until(`the groups' offsets are copied: ${wanted}`, hasAll, 1_000);
  }

  #verify(): Promise<void> {
    return this.#command("verify", async (ends) => {
      const { topics } = await surveyTopics(ends, () => true);
      for (const topic of topics.filter(({ action, source }) => action === "copy" && source)) {
        const found = (await compareTopic(ends, topic)).find(({ difference }) => difference);
        if (found === undefined) this.#checks.add("mirror: failures and differences have a cause");
        else this.#requireCause(topic.name, `verify: ${differenceText(found)}`);
      }
    });
  }

  #offsets(end: keyof Direction): Promise<GroupOffset[]> {
    return this.#command("list offsets", async (ends) =>
      (await Promise.all(groups.map((group) => listGroupOffsets(ends[end], group, {})))).flat(),
    );
  }

  async #checkCopiedOffsets(): Promise<void> {
    for (const one of await this.#offsets("target")) {
      const replica = this.#way.target.replicas(one.topic)[one.partition]?.[0];
      if (replica === undefined) continue;
      const read = this.#load.commits[Number(one.metadata)]!;
      const { end } = this.#logs.history(replica);
      this.#checks.hold(
        "mirror: a copied group offset skips no unread record",
        one.offset <= Math.min(read, end),
        () => `${offsetText(one)}: the group had read up to ${read}, and the copy ends at ${end}`,
      );
    }
  }

  // ---- A lost source ----

  async #loseSource(): Promise<void> {
    const { cluster } = this;
    const { source, target } = this.#way;
    const lose =
      this.#focus === "restores" || this.#random.chance(0.5) ? await this.#backUp() : () => this.#recreate();
    const before = new Map(target.topics.map((topic) => [topic, target.logs(topic).map(committedView)]));
    const isUnseen = this.#random.chance(0.5);
    if (isUnseen) cluster.stopMirrors();
    const lost = await lose();
    // A truncation goes unnoticed if the source passes the copy's end and then removes the batch there.
    this.#load.produce(source, busyMs, keptTopic);
    await cluster.runFor(this.#random.between(0, 4_000));
    if (isUnseen) cluster.startMirrors(this.#way);
    await this.#settle(source);
    await cluster.until(`${lost} fail`, () =>
      lost.every((topic) => target.mirror(topic)?.state === "FAILED"),
    );
    for (const topic of lost)
      for (const replica of target.logs(topic))
        this.#logs.kept(
          replica,
          target.mirror(topic)!.sourceTopicId,
          before.get(topic)![replica.id.partition]!,
        );
    await this.#recover(lost);
    this.#load.acknowledged.length = 0;
  }

  async #recreate(): Promise<string[]> {
    const topic = this.#random.pick(firstTopics(this.#random, this.#focus));
    this.cluster.count("sources recreated", topic.name);
    await this.#command("delete", ({ source }) => deleteTopics(source, [topic.name]));
    await this.#command("create", ({ source }) => createTopics(source, [topic], {}));
    return [topic.name];
  }

  /** Backs the source up and writes more. The result restores it, and returns the truncated topics. */
  async #backUp(): Promise<() => Promise<string[]>> {
    const { source } = this.#way;
    await this.#settle(source);
    const logs = source.topics.flatMap((topic) =>
      source.logs(topic).map((log) => ({ topic, history: this.#logs.history(log), end: log.logEndOffset })),
    );
    source.switchOff();
    const backups = source.nodes.map((node) => copyOf(node, dataPath));
    source.switchOn();
    await this.#settle();
    this.#load.produce(source, busyMs, this.#random.pick([keptTopic, undefined]));
    await this.cluster.runFor(1_000);
    await this.#catchUp();
    return async () => {
      this.cluster.count("sources truncated");
      source.switchOff();
      for (const [at, node] of source.nodes.entries()) put(node, dataPath, backups[at]!);
      const truncated = logs.filter(({ history, end }) => history.end > end);
      for (const { history, end } of truncated) history.truncate(end);
      source.switchOn();
      await this.#settle();
      return [...new Set(truncated.map(({ topic }) => topic))];
    };
  }

  async #recover(names: readonly string[]): Promise<void> {
    const { cluster } = this;
    for (const name of names) {
      cluster.hasFaults = this.#random.chance(0.3);
      const ranges = await this.#command("recover", async (ends) => {
        // An interrupted recovery may have deleted the topic, which the mirror then creates.
        if ((await surveyTopics(ends, (one) => one === name)).topics[0]?.action === "create") return [];
        // The old cluster may have been written last, if the failover was a mistake.
        const { survey } = await beginRecovery(ends, {
          topics: [name],
          executes: true,
          force: true,
          onMessage: () => {},
        });
        const topic = survey.topics[0]!;
        const save: SaveRecords = async (batches) => {
          const saved = (await Array.fromAsync(batches)).flat();
          for (const replica of this.#way.target.replicas(name).flat())
            if (replica.isLeader) this.#logs.saved(replica, topic.source!.topicId, saved);
        };
        return recoverTopic(ends, topic, survey, { save });
      });
      cluster.hasFaults = false;
      cluster.count(ranges === null ? "recoveries in place" : "recoveries from scratch", name);
      await this.#settle();
    }
  }

  // ---- Endings ----

  async #promote(): Promise<void> {
    const { cluster } = this;
    const { source, target } = this.#way;
    this.#load.stop("admin");
    cluster.hasFaults = false;
    const isMirrored = (topic: string): boolean =>
      /MIRRORING|FAILED$/.test(target.mirror(topic)?.state ?? "");
    await cluster.until(
      "all topics are mirrored",
      () => this.#load.hasStopped && source.isSettled && source.topics.every(isMirrored),
    );
    if (this.#random.chance(0.3)) cluster.stopMirrors();
    cluster.count("promotions");
    cluster.hasFaults = true;
    if (this.#random.chance(0.5)) cluster.disturb();
    while (!(await this.#command("promote", (ends) => this.#tryPromotion(ends)))) {
      await this.#recover([compactedTopic]);
      cluster.startMirrors(this.#way);
      await cluster.until("the topic is mirrored again", () => isMirrored(compactedTopic));
    }
    cluster.note("promoted");
    this.#load.produce(target, busyMs);
    await cluster.runFor(1_000);
    await this.#settle(source, target);
    for (const topic of source.topics) {
      const end = source.logs(topic).reduce((sum, log) => sum + log.logEndOffset, 0);
      const there = source.mirror(topic);
      const here = target.mirror(topic);
      this.#checks.hold(
        "mirror: a partition has one writer",
        there?.state === "READ_ONLY" && here?.state === "PROMOTED" && here.sourceEnd === end,
        () => `${topic} is ${here?.state} at ${here?.sourceEnd}; its source is ${there?.state} at ${end}`,
      );
      this.#logs.copy(this.#way, topic);
    }
    this.#logs.acknowledged(this.#way, this.#load.acknowledged);
    const [there, here] = [await this.#offsets("source"), await this.#offsets("target")].map((all) =>
      all.map(offsetText).join(),
    );
    this.#checks.hold(
      "mirror: group offsets are exact after a promotion",
      there === here,
      () => `${there}\nbecame\n${here}`,
    );
  }

  /** False if the promotion asks for the compacted topic to be recovered first. */
  async #tryPromotion(ends: MirrorEnds): Promise<boolean> {
    const onMessage = (text: string): void => this.cluster.note(`promote: ${text}`);
    const timeoutMs = this.cluster.hasFaults ? this.#random.pick([500, 10_000]) : 10_000;
    try {
      const promotion = await Promotion.prepare(ends, {
        topics: [],
        excludeGroups: [],
        quietMs: 2_000,
        timeoutMs,
        onMessage,
      });
      if (promotion.topics.length > 0) await promotion.run();
      return true;
    } catch (error) {
      const topic = /ottla mirror recover ([\w-]+)/.exec(String(error))?.[1];
      if (topic === undefined) throw error;
      onMessage(String(error));
      this.#requireCause(topic, String(error));
      return false;
    }
  }

  async #failOver(): Promise<void> {
    const { cluster } = this;
    const { source, target } = this.#way;
    await cluster.until("the mirror has begun", () => target.topics.length > 0);
    this.#failedTopics();
    cluster.count("failovers");
    // Otherwise the operator is mistaken, and the source still takes writes.
    if (this.#random.chance(0.7)) source.switchOff();
    const run = () =>
      this.#command("failover", async (ends) => failOver(ends.target, await planFailover(ends.target, [])));
    await run();
    await this.#checkCopiedOffsets();
    this.#load.stop();
    this.#load.produce(target, busyMs);
    await cluster.runFor(1_500);
    cluster.stopMirrors();
    source.switchOn();
    await this.#settle(source);
    // The mirror may have created another topic meanwhile.
    await run();
    await this.#settle(source, target);
    this.#checks.add("mirror: no transaction stays open after a failover");
  }

  rejected(reason: unknown): void {
    this.cluster.failure ??= reason;
  }

  outcome(error: unknown): Outcome {
    const { cluster } = this;
    const { world, story, sites, counts } = cluster;
    const failure = error === null ? null : failureOf(error, { phase: "mirror", cluster });
    if (failure !== null)
      failure.message = [
        failure.message,
        ...sites.flatMap((site) => site.describe()),
        ...story.slice(-40),
      ].join("\n");
    return {
      seed: String(world.seed),
      failure,
      trace: world.traceHash(),
      virtualMs: world.scheduler.nowMs,
      counts: {
        ...counts,
        events: world.scheduler.eventsRun,
        "records acknowledged": this.#load.acknowledged.length,
      },
      checks: Object.fromEntries(this.#checks.counts),
    };
  }
}
