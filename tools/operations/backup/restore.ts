// shell: carries out the plan of a restore. The topics are read-only mirrors of the checkpoint until all of
// them have their records and groups, and then fail over together. Every step may be repeated.
import { forEachAtOnce } from "../../../base/for-each-at-once.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { createAcls } from "../../../client/admin/acl-calls.ts";
import { alterConfigs } from "../../../client/admin/config-calls.ts";
import { createPartitions, deleteTopicById } from "../../../client/admin/topic-calls.ts";
import { BrokerError } from "../../../proto/errors.ts";
import { isCopy, restorePrefix, type TopicMirror } from "../../../proto/mirror.ts";
import { partitionsOf, someOf } from "../mirror/ends.ts";
import {
  alterMirrors,
  changeOf,
  describeMirrors,
  endsNotes,
  logsInState,
  tryAlterMirrors,
} from "../mirror/mirror-calls.ts";
import type { MirroredTopic } from "../mirror/partition-copy.ts";
import { isCompacted, ofTiering, originsIn, readSettings, settingChanges } from "../mirror/topic-settings.ts";
import { adopt } from "../mirror/topic-sync.ts";
import { type Damage, placeOf } from "./archive.ts";
import { checkpointText, settingsOf } from "./checkpoint.ts";
import { restoreGroups } from "./restore-groups.ts";
import { LogRestore } from "./restore-log.ts";
import type { PlannedTopic, RestoreEnds, RestorePlan } from "./restore-plan.ts";
import { type RaisedLimit, raiseRetention } from "./restore-retention.ts";
import { bytesFrom } from "./stored-log.ts";
import { Verifier, type VerifyProgress } from "./verify.ts";

export interface RestoreOptions {
  readonly skipsDamage: boolean;
  onWarning(text: string): void;
  /** Called every few seconds. */
  onProgress?(progress: { readonly bytes: number; readonly totalBytes: number }): void;
  /** Called while it looks for a whole checkpoint, after damage. */
  onSearch?(progress: VerifyProgress): void;
}

export interface RestoreResult {
  /** Those that this run has made writable. */
  readonly topics: readonly string[];
  readonly raised: readonly RaisedLimit[];
  readonly skipped: readonly Damage[];
}

/** Each holds two loads. Eight take more than 250 MB of resident memory with S3. */
const partitionsAtOnce = 4;
const topicsAtOnce = 16;
const progressMs = 3_000;
const progressesPerReport = 10;

export class Restore {
  readonly #ends: RestoreEnds;
  readonly #plan: RestorePlan;
  readonly #options: RestoreOptions;
  readonly #topics: readonly PlannedTopic[];

  constructor(ends: RestoreEnds, plan: RestorePlan, options: RestoreOptions) {
    this.#ends = ends;
    this.#plan = plan;
    this.#options = options;
    this.#topics = plan.topics.filter(({ action }) => action !== "done");
  }

  /** If it rejects before the last step, no topic has become writable. */
  async run(): Promise<RestoreResult> {
    const { target } = this.#ends;
    const { conflicts, acls, groups } = this.#plan;
    if (conflicts.length > 0) throw new Error(`nothing was restored: ${conflicts.join("; ")}`);
    // ACLs come before the records that they protect.
    await createAcls(target, acls);
    if (this.#topics.length === 0) return { topics: [], raised: [], skipped: [] };
    const copies = await this.#startTopics();
    const logs = await this.#fill(copies);
    const damage = logs.flatMap((one) => [...one.damage.values()]);
    if (damage.length > 0 && !this.#options.skipsDamage) throw await this.#damageError(damage);
    const topicIds = new Map(copies.map(({ name, topicId }) => [name, topicId]));
    const problems = await restoreGroups(target, groups, topicIds, this.#options.onWarning);
    if (problems.length > 0)
      throw new Error(
        `${problems.join("\n")}\nThe topics stay read-only. Run this again to finish the restore`,
      );
    const { nowMs } = await describeMirrors(target);
    const raised = await raiseRetention(target, this.#topics, nowMs);
    await this.#release(copies, logs, nowMs);
    return { topics: copies.map(({ name }) => name), raised, skipped: damage };
  }

  #mirrorOf({ stored }: PlannedTopic, nowMs: number): TopicMirror {
    const { id, clusterId } = this.#plan.checkpoint;
    const origins = [...originsIn(settingsOf(stored)), `${clusterId}:${stored.topicId}`];
    const from = { sourceClusterId: restorePrefix + id, sourceTopicId: stored.topicId, origins };
    const progress = { reportedMs: nowMs, caughtUpMs: 0, lag: -1, missed: 0, problem: "", sourceEnd: -1 };
    return { state: "MIRRORING", sinceMs: nowMs, ...from, ...progress };
  }

  /** Returns the copies in the order of `#topics`. */
  async #startTopics(): Promise<MirroredTopic[]> {
    const { target } = this.#ends;
    const having = (...actions: string[]): PlannedTopic[] =>
      this.#topics.filter(({ action }) => actions.includes(action));
    const { topics: before, nowMs } = await describeMirrors(target);
    const unfinished = new Set(before.filter(({ mirror }) => isCopy(mirror)).map(({ topicId }) => topicId));
    for (const { name, present } of having("restart")) {
      if (!unfinished.has(present!.topicId)) throw changedError([name]);
      await deleteTopicById(target, present!.topicId);
    }
    const creations = having("create", "restart").map((topic) => ({
      name: topic.name,
      mirror: this.#mirrorOf(topic, nowMs),
      numPartitions: topic.stored.partitions.length,
      replicationFactor: topic.replicationFactor,
      configs: settingChanges(topic.settings).map(([name, value]) => ({ name, value })),
    }));
    await alterMirrors(target, creations);
    await forEachAtOnce(having("adopt"), topicsAtOnce, async (topic) => {
      if (!(await adopt(target, topic.present!, this.#mirrorOf(topic, nowMs))))
        throw changedError([topic.name]);
    });
    const grown = having("adopt", "resume").filter(
      (one) => one.present!.partitions < one.stored.partitions.length,
    );
    await createPartitions(
      target,
      grown.map(({ name, stored }) => ({ topic: name, partitions: stored.partitions.length })),
      {},
    );
    await this.#applySettings();
    const found = new Map((await describeMirrors(target)).topics.map((one) => [one.name, one]));
    const changed = this.#topics.filter((topic) => {
      const { mirror } = found.get(topic.name) ?? {};
      return !isCopy(mirror) || mirror!.sourceClusterId !== restorePrefix + this.#plan.checkpoint.id;
    });
    if (changed.length > 0) throw changedError(changed.map(({ name }) => name));
    return this.#topics.map(({ name, stored }) => ({
      ...found.get(name)!,
      partitions: stored.partitions.length,
    }));
  }

  /** A default of the old cluster is set only where this cluster's differs. A topic's own settings stay. */
  async #applySettings(): Promise<void> {
    const { target } = this.#ends;
    const read = await readSettings(
      target,
      this.#topics.map(({ name }) => name),
    );
    await forEachAtOnce(this.#topics, topicsAtOnce, async ({ name, settings }) => {
      const present = read.get(name)!;
      if (present instanceof Error) throw present;
      const staysCompacted = present.own.has("cleanup.policy") && isCompacted(present);
      const isKept = (key: string): boolean =>
        present.own.has(key) || (staysCompacted && ofTiering.test(key));
      const set = Object.fromEntries(settingChanges(settings, present).filter(([key]) => !isKept(key)));
      if (Object.keys(set).length > 0)
        await alterConfigs(target, [{ subject: { type: "topic", name }, set }], {});
    });
  }

  /** Returns the partitions in the order of `partitionsOf`. */
  async #fill(copies: readonly MirroredTopic[]): Promise<LogRestore[]> {
    const { archive, target } = this.#ends;
    const { skipsDamage, onWarning } = this.#options;
    const deps = { archive, target, skipsDamage, onWarning };
    const states = (await logsInState(target, copies, "MIRRORING")).values();
    const byTopic = this.#topics.map(({ name: topic, stored }, at) =>
      stored.partitions.map((log, partition) => {
        const to = { topic, partition, topicId: copies[at]!.topicId, end: states.next().value!.logEndOffset };
        return new LogRestore(deps, { place: placeOf(stored, partition), log }, to);
      }),
    );
    const logs = byTopic.flat();
    const done = new AbortController();
    const reporting = this.#report(copies, byTopic, done.signal);
    try {
      await forEachAtOnce(logs, partitionsAtOnce, (log) => log.run());
    } finally {
      done.abort();
      await reporting;
    }
    return logs;
  }

  /** The cluster raises an alert for a read-only topic without reports. Never rejects. */
  async #report(
    copies: readonly MirroredTopic[],
    logs: readonly LogRestore[][],
    signal: AbortSignal,
  ): Promise<void> {
    const { archive, target } = this.#ends;
    const sum = (some: readonly LogRestore[], of: (one: LogRestore) => number): number =>
      some.reduce((all, one) => all + of(one), 0);
    const totalBytes = sum(logs.flat(), ({ log }) => bytesFrom(log));
    const report = async (): Promise<void> => {
      const { nowMs: reportedMs } = await describeMirrors(target);
      const lagOf = ({ log, end }: LogRestore): number => log.end - Math.max(log.start, end);
      const changes = copies.map((copy, at) => changeOf(copy, { reportedMs, lag: sum(logs[at]!, lagOf) }));
      await tryAlterMirrors(target, changes);
    };
    for (let count = 1; ; count++) {
      await sleep(archive.env.clock, progressMs, signal);
      if (signal.aborted) return;
      const left = sum(logs.flat(), ({ log, end }) => bytesFrom(log, end));
      this.#options.onProgress?.({ bytes: totalBytes - left, totalBytes });
      if (count % progressesPerReport === 1) await report().catch(() => {});
    }
  }

  async #damageError(damage: readonly Damage[]): Promise<Error> {
    const { id } = this.#plan.checkpoint;
    const names = this.#topics.map(({ stored }) => stored.name);
    const verifier = new Verifier(this.#ends.archive, this.#options.onSearch);
    const whole = await verifier.newestWholeText(id, damage, names).catch((error) => String(error));
    const topics = [...new Set(damage.map(({ held }) => held!.topic))];
    return new Error(
      `${checkpointText(id)} is damaged in ${someOf(topics)}; ${whole}. The topics stay read-only. Run ` +
        "this again with --skip-damaged to restore all other records, or with --checkpoint to start over " +
        "from another",
    );
  }

  /** The leaders then abort the transactions that were open at the checkpoint. */
  async #release(
    copies: readonly MirroredTopic[],
    logs: readonly LogRestore[],
    nowMs: number,
  ): Promise<void> {
    const { target } = this.#ends;
    const ends = logs.map(({ log }) => log.end);
    await alterMirrors(target, [], endsNotes(copies, ends, nowMs));
    const released = { state: "FAILED_OVER", sinceMs: nowMs, reportedMs: nowMs, lag: 0 };
    await alterMirrors(
      target,
      copies.map((copy) => changeOf(copy, released)),
    );
    await target.retry("abort the checkpoint's open transactions", async () => {
      const states = await logsInState(target, copies, "FAILED_OVER");
      const open = partitionsOf(copies).find((_, at) => states[at]!.lastStableOffset < ends[at]!);
      if (open !== undefined)
        throw new BrokerError("OFFSET_NOT_AVAILABLE", `${open.topic}-${open.partition} still has one`);
    });
  }
}

function changedError(names: readonly string[]): Error {
  return new Error(`${someOf(names)} changed after the plan was made. Stop the clients, and run this again`);
}
