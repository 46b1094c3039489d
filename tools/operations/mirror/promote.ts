// shell: a planned move. The topics become writable only once they hold everything that the source has, and
// the groups' last offsets. It copies the rest itself, so it needs no mirror process, and can be repeated.
import { messageOf } from "../../../base/message-of.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { topicPartitionKey } from "../../../client/topic-partition.ts";
import { isCopy, isReadOnly, isRehearsal, rehearsalText } from "../../../proto/mirror.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { rightToListGroups } from "../access/visibility.ts";
import { aclNoteKey } from "./acl-facts.ts";
import { aclsText, coversTopic, planAcls, syncAcls } from "./acl-sync.ts";
import { compareTopic, differenceText } from "./compare.ts";
import { Copier } from "./copier.ts";
import { clusterTopics, type MirrorEnds, offsetsOf, partitionsOf, someOf } from "./ends.ts";
import { groupsOfTopics, streamsProtocolTexts, syncGroups } from "./group-sync.ts";
import type { GroupSyncOptions } from "./group-sync-types.ts";
import { LateWrites } from "./late-writes.ts";
import { copiedPart } from "./mirror.ts";
import {
  alterMirrors,
  changeOf,
  describeMirrors,
  endsNotes,
  logsInState,
  type MirrorChange,
  tryAlterMirrors,
} from "./mirror-calls.ts";
import { bySelection } from "./process-notes.ts";
import {
  groupFilter,
  matcher,
  NameSet,
  named,
  type Selection,
  schemasTopic,
  whyOnlyByName,
} from "./selection.ts";
import { type Survey, type SurveyedTopic, surveyTopics } from "./survey.ts";
import { failedText, mayHaveMissedTombstones } from "./topic-progress.ts";
import { failoverEndsIn, tombstoneMsOf } from "./topic-settings.ts";
import { growTopics, hasGrown, isFollowed, syncSettings } from "./topic-sync.ts";

export interface PromotionOptions {
  /** Names or patterns; all mirrored topics if there are none. */
  readonly topics: readonly string[];
  /** Groups that are neither waited for nor copied. */
  readonly excludeGroups: readonly string[];
  /** How long a source that cannot be made read-only must have taken no records. */
  readonly quietMs: number;
  /** For each wait. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  onMessage(text: string): void;
}

export interface PromotionResult {
  readonly groups: number;
  readonly isSourceReadOnly: boolean;
}

const pollMs = 100;

export class Promotion {
  readonly #ends: MirrorEnds;
  readonly #options: PromotionOptions;
  #survey: Survey;
  #topics: SurveyedTopic[];
  /** What makes the source's topics writable again. */
  #undo: MirrorChange[] = [];
  #isSourceReadOnly = false;
  #groupNotes: string[] = [];

  /** Changes nothing. Rejects if a topic cannot be promoted. */
  static async prepare(ends: MirrorEnds, options: PromotionOptions): Promise<Promotion> {
    const survey = await surveyTopics(ends, () => true);
    const known = survey.topics.filter(({ action }) => ["copy", "failed", "moved"].includes(action));
    const taken = survey.topics.find(
      ({ name, action }) => action === "conflict" && options.topics.includes(name),
    );
    if (taken !== undefined) throw new Error(`topic ${taken.name} is not mirrored: ${taken.reason}`);
    const orphans = known.filter(({ source }) => source === undefined && options.topics.length === 0);
    for (const { name } of orphans)
      options.onMessage(`warning: ${name} is no longer at the source, and stays a read-only copy`);
    const chosen = named(known, options.topics, `mirrored from cluster ${survey.source.clusterId}`);
    const rehearsed = chosen.filter(({ target }) => isRehearsal(target!.mirror)).map(({ name }) => name);
    if (rehearsed.length > 0) throw new Error(`${someOf(rehearsed)}: ${rehearsalText}`);
    const topics = chosen.filter((one) => one.action !== "moved" && !orphans.includes(one));
    const lost = topics.find((one) => !isFollowed(one));
    if (lost !== undefined)
      throw new Error(
        `topic ${lost.name}: ${lost.reason || failedText(lost.name, "the source's topic is gone")}`,
      );
    const promotion = new Promotion(ends, options, survey, topics);
    await promotion.#checkGroupsVisible();
    const schemas = known.filter(({ name }) => name === schemasTopic);
    for (const text of await new LateWrites().find(ends, schemas)) options.onMessage(`warning: ${text}`);
    // Two writable registries would give the same ids to different schemas.
    const isExcluded = matcher([...bySelection(survey, topics).keys()].flatMap((one) => one.excludeTopics));
    const isPartial = promotion.leftBehind.some(
      (name) => !isExcluded(name) && !name.startsWith("_") && !whyOnlyByName(name),
    );
    if (options.topics.length === 0 && isPartial && schemas[0]?.action === "copy") {
      promotion.#topics = topics.filter(({ name }) => name !== schemasTopic);
      options.onMessage(
        `the registry stays a read-only mirror; promote ${schemasTopic} after the last topic`,
      );
    }
    return promotion;
  }

  private constructor(ends: MirrorEnds, options: PromotionOptions, survey: Survey, topics: SurveyedTopic[]) {
    this.#ends = ends;
    this.#options = options;
    this.#survey = survey;
    this.#topics = topics;
  }

  get topics(): readonly SurveyedTopic[] {
    return this.#topics;
  }

  /** The source's topics that have no copy here. */
  get leftBehind(): string[] {
    const left = this.#survey.topics.filter(({ action }) =>
      ["create", "adopt", "return", "deleted", "conflict"].includes(action),
    );
    return left.map(({ name }) => name).filter((name) => !name.startsWith("__"));
  }

  /** A hidden group would neither be waited for nor moved. One that is listed but denied fails later. */
  async #checkGroupsVisible(): Promise<void> {
    for (const { groups, excludeGroups } of bySelection(this.#survey, this.#topics).keys()) {
      const selected = new NameSet(groups, [...excludeGroups, ...this.#options.excludeGroups]);
      const stems = selected.stems.filter(
        (stem) => selected.mayHaveSome(stem) && (selected.has(stem) || !groups.includes(stem)),
      );
      const names = stems.map((stem) => (selected.isPrefix(stem) ? `${stem}*` : stem));
      const right = await rightToListGroups(this.#ends.source, names);
      if (right === null) continue;
      throw new Error(
        "cannot check which groups read at the source, so some might lose their offsets. Allow the " +
          `source's login ${right.join(" on ")}, or restart the mirror with --groups naming all that move`,
      );
    }
  }

  #sourceGroups() {
    return Promise.all(
      [...bySelection(this.#survey, this.#topics)].map(([selection, topics]) =>
        groupsOfTopics(
          this.#ends.source,
          new Set(topics.map(({ name }) => name)),
          this.#groupFilter(selection),
        ),
      ),
    );
  }

  /** About the groups that cannot simply be restarted here. */
  async groupWarnings(): Promise<string[]> {
    const staying = new Set(
      this.#survey.topics
        .filter(({ action }) => ["copy", "create", "adopt", "return"].includes(action))
        .map(({ name }) => name),
    );
    for (const { name } of this.#topics) staying.delete(name);
    const texts = new Set<string>();
    for (const groups of await this.#sourceGroups()) {
      for (const text of streamsProtocolTexts(groups.streams)) texts.add(text);
      for (const [id, topics] of staying.size === 0 ? [] : await groups.topicsOf()) {
        const others = someOf(topics.filter((name) => staying.has(name)));
        if (others)
          texts.add(`group ${id} also reads ${others}. Keep those consumers at the source until that moves`);
      }
    }
    return [...texts];
  }

  /** How rights would differ here. `run` reports this by itself. */
  async aclNotes(): Promise<string[]> {
    const mirrored = { ...this.#survey, topics: this.#survey.topics.filter(({ target }) => target?.mirror) };
    const notes: string[] = [];
    for (const selection of bySelection(this.#survey, this.#topics).keys())
      notes.push(...(await planAcls(this.#ends, mirrored, selection)).notes);
    return notes;
  }

  /** What share groups would run again. */
  async repeats(): Promise<string[]> {
    return (
      await Promise.all((await this.#sourceGroups()).map((one) => one.repeats(this.#ends.target)))
    ).flat();
  }

  /** Null unless consumers still read at the source: they would repeat here what they commit later. */
  async consumerProblem(): Promise<string | null> {
    const active = (await this.#sourceGroups()).flatMap((one) => one.active);
    if (active.length === 0) return null;
    const remedy = "Stop their consumers. Only a group that will never read here belongs in --exclude-groups";
    return `groups are still reading at the source: ${someOf(active)}. ${remedy}`;
  }

  async run(): Promise<PromotionResult> {
    const { target } = this.#ends;
    const acls = await this.#syncTopics();
    const copier = new Copier(this.#ends);
    const { ends, groups } = await this.#finishCopy(copier)
      .catch((error) => this.#giveUp(error))
      .finally(() => copier.stop());
    const { nowMs } = await describeMirrors(target);
    const done = { state: "PROMOTED", sinceMs: nowMs, caughtUpMs: nowMs, lag: 0, problem: "" };
    const copied = this.#topics.map(copiedPart);
    const sums = new Map<string, number>();
    for (const [at, { topic }] of partitionsOf(copied).entries())
      sums.set(topic, (sums.get(topic) ?? 0) + ends[at]!);
    // If this fails, its outcome is unknown, so the source has to stay read-only.
    await alterMirrors(
      target,
      this.#topics.map((one) => changeOf(one.target!, { ...done, sourceEnd: sums.get(one.name)! })),
      endsNotes(copied, this.#originalEnds(ends), nowMs),
    ).catch((error) => {
      throw new Error(`${messageOf(error)}; run this command again to finish the promotion`, {
        cause: error,
      });
    });
    for (const text of this.#groupNotes) this.#options.onMessage(`warning: ${text}`);
    const warn = (error: unknown): void =>
      this.#options.onMessage(`the topics are promoted, but: ${messageOf(error)}`);
    await logsInState(target, copied, "PROMOTED").catch(warn);
    if (this.#isSourceReadOnly) await this.#prepareWayBack(acls).catch(warn);
    return { groups, isSourceReadOnly: this.#isSourceReadOnly };
  }

  /** What a backup has taken since its failover is not part of the topic that it restores. */
  #originalEnds(ends: readonly number[]): number[] {
    const limits = this.#topics.flatMap((topic) => {
      const noted = failoverEndsIn(topic.settings);
      return partitionsOf([copiedPart(topic)]).map(({ partition }) => noted[partition]);
    });
    return ends.map((end, at) => limits[at] ?? end);
  }

  /** Notes at the source when the groups moved, and which of its ACLs are now the target's to revoke. */
  async #prepareWayBack(acls: readonly Acl[]): Promise<void> {
    const { topics, nowMs } = await describeMirrors(this.#ends.source);
    const names = new Set(this.#topics.map(({ name }) => name));
    const sealed = topics.filter(({ name, mirror }) => names.has(name) && mirror.state === "READ_ONLY");
    const changes = sealed.map((one) => changeOf(one, { sinceMs: nowMs }));
    const notes = acls.map((acl) => ({ key: aclNoteKey(this.#survey.target.clusterId, acl), value: "" }));
    await tryAlterMirrors(this.#ends.source, changes, notes);
  }

  async #syncTopics(): Promise<Acl[]> {
    const ends = this.#ends;
    if (this.#topics.some(hasGrown)) {
      await growTopics(ends, this.#topics);
      const again = await Promotion.prepare(ends, this.#options);
      [this.#survey, this.#topics] = [again.#survey, again.#topics];
    }
    const acls: (readonly Acl[])[] = [];
    const mirrored = this.#survey.topics.filter(({ target }) => target?.mirror);
    for (const [selection, topics] of bySelection(this.#survey, this.#topics)) {
      const [problem] = await syncSettings(ends, topics, selection);
      if (problem !== undefined) throw new Error(problem);
      const { wanted, notes } = await syncAcls(ends, { ...this.#survey, topics: mirrored }, selection);
      for (const note of notes) this.#options.onMessage(note);
      acls.push(wanted);
    }
    const names = this.#topics.map(({ name }) => name);
    // Operators use such denials to stop the source's producers.
    const denials = acls
      .flat()
      .filter(
        (acl) =>
          acl.permission === "DENY" && ["WRITE", "ALL"].includes(acl.operation) && coversTopic(acl, names),
      );
    if (denials.length > 0)
      this.#options.onMessage(`warning: copied ACLs deny writes here too, for ${aclsText(denials)}`);
    return acls.flat();
  }

  /** Returns the end offsets in the order of `partitionsOf`. */
  async #finishCopy(copier: Copier): Promise<{ ends: number[]; groups: number }> {
    const { env, source, target } = this.#ends;
    const copied = this.#topics.map(copiedPart);
    const partitions = partitionsOf(copied);
    copier.follow(copied);
    // Whatever can take long or fail comes before the source's producers are refused.
    await this.#until(async () => copyProblem(copier, 0) ?? (await this.consumerProblem()));
    await this.#verifyDoubtful();
    await this.#syncGroups(
      "changes",
      ({ topic, partition }) => copier.topics.get(topic)![partition]?.target.stable,
    );
    await this.#sealSource();
    const quietMs = this.#isSourceReadOnly ? 0 : this.#options.quietMs;
    let last = {
      ends: await offsetsOf(source, partitions, "end"),
      sinceMs: env.clock.monotonicMs(),
      text: "",
    };
    const writeProblem = async (): Promise<string | null> => {
      const ends = await offsetsOf(source, partitions, "end");
      const written = [
        ...new Set(partitions.filter((_, at) => ends[at] !== last.ends[at]).map(({ topic }) => topic)),
      ];
      const nowMs = env.clock.monotonicMs();
      if (written.length > 0)
        last = {
          ends,
          sinceMs: nowMs,
          text: `producers are writing to ${someOf(written)} at the source. Stop them`,
        };
      return written.length > 0 || nowMs - last.sinceMs < quietMs ? last.text : null;
    };
    let groups = 0;
    await this.#until(async () => {
      const problem = (await writeProblem()) ?? copyProblem(copier, last.sinceMs);
      if (problem !== null) return problem;
      const logs = await logsInState(target, copied, "MIRRORING");
      const open = logs.find(
        (log, at) => log.lastStableOffset !== last.ends[at] || log.logEndOffset !== last.ends[at],
      );
      if (open !== undefined)
        return `${open.topic}-${open.partition} has an open transaction. End it at the source`;
      const limits = new Map(logs.map((log) => [topicPartitionKey(log), log.logEndOffset]));
      const synced = await this.#syncGroups("final", (one) => limits.get(topicPartitionKey(one)));
      groups = synced.groups;
      if (synced.changed.length > 0)
        return `${someOf(synced.changed)} still commit offsets at the source. Stop them`;
      return (await this.#sourceProblem()) ?? (await this.consumerProblem()) ?? (await writeProblem());
    }, quietMs);
    return { ends: last.ends, groups };
  }

  async #sourceProblem(): Promise<string | null> {
    const { topics, listsAllGroups } = await clusterTopics(this.#ends.source);
    const grown = this.#topics.find((one) => topics.get(one.name)?.partitions !== copiedPart(one).partitions);
    if (grown !== undefined)
      throw new Error(`the partitions of ${grown.name} have changed; run this command again`);
    return listsAllGroups ? null : "some groups have no coordinator at the source. Start its brokers";
  }

  async #verifyDoubtful(): Promise<void> {
    const { nowMs } = await describeMirrors(this.#ends.target);
    for (const topic of this.#topics) {
      if (!mayHaveMissedTombstones(topic.target!.mirror!, nowMs, tombstoneMsOf(topic.settings))) continue;
      this.#options.onMessage(
        `verifying ${topic.name}, which may have been behind for longer than delete.retention.ms`,
      );
      const stopIfAborted = (): void => this.#options.signal?.throwIfAborted();
      const found = (await compareTopic(this.#ends, topic, stopIfAborted)).find(
        ({ difference }) => difference,
      );
      if (found !== undefined) throw new Error(failedText(topic.name, differenceText(found)));
    }
  }

  #groupFilter(selection: Selection): (groupId: string) => boolean {
    return groupFilter({
      ...selection,
      excludeGroups: [...selection.excludeGroups, ...this.#options.excludeGroups],
    });
  }

  async #syncGroups(
    scope: GroupSyncOptions["scope"],
    limitOf: GroupSyncOptions["limitOf"],
  ): Promise<{ groups: number; changed: string[] }> {
    const results = [];
    for (const [selection, topics] of bySelection(this.#survey, this.#topics)) {
      const ids = new Map(topics.map(({ name, target }) => [name, target!.topicId]));
      const result = await syncGroups(this.#ends, {
        scope,
        excludeSettings: selection.excludeSettings,
        isSelected: this.#groupFilter(selection),
        topicIdOf: (topic) => ids.get(topic),
        limitOf: (one) => (ids.has(one.topic) ? limitOf(one) : undefined),
      });
      if (result.problems.length > 0) throw new Error(result.problems[0]);
      results.push(result);
    }
    this.#groupNotes = results.flatMap(({ notes }) => notes);
    return {
      groups: new Set(results.flatMap(({ groups }) => groups)).size,
      changed: results.flatMap(({ changed }) => changed),
    };
  }

  /** Does nothing at Apache Kafka, at an older release, or without ALTER on the source cluster. */
  async #sealSource(): Promise<void> {
    const { source } = this.#ends;
    try {
      const { topics: known, nowMs } = await describeMirrors(source);
      const mirrors = new Map(known.map(({ name, mirror }) => [name, mirror]));
      const all = this.#topics.map((one) => ({ ...one.source!, mirror: mirrors.get(one.name) }));
      const gone = all.find(
        ({ mirror }) =>
          mirror?.state === "READ_ONLY" && mirror.sourceClusterId !== this.#survey.target.clusterId,
      );
      if (gone !== undefined)
        throw new Error(`topic ${gone.name} has already moved to cluster ${gone.mirror!.sourceClusterId}`);
      const writable = all.filter(({ mirror }) => !isReadOnly(mirror));
      const sealed = { state: "READ_ONLY", sinceMs: nowMs, sourceClusterId: this.#survey.target.clusterId };
      this.#undo = writable.map((one) => ({ ...changeOf(one, {}), expectedState: sealed.state }));
      await alterMirrors(
        source,
        writable.map((one) => changeOf(one, { ...sealed, problem: "" })),
      );
      // In a chain of mirrors, the source gets its records from yet another cluster.
      const own = all.filter(({ mirror }) => !isCopy(mirror));
      await logsInState(source, own, "READ_ONLY");
      this.#isSourceReadOnly = own.length === all.length;
    } catch (error) {
      const isRefused =
        hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED") || hasBrokerCode(error, "UNSUPPORTED_VERSION");
      if (!isRefused && !hasClientCode(error, "UNSUPPORTED_BY_BROKER")) throw error;
      if (isRefused) this.#options.onMessage(`the source cannot be made read-only: ${messageOf(error)}`);
      this.#undo = [];
    }
  }

  async #giveUp(cause: unknown): Promise<never> {
    let outcome = "Nothing was promoted";
    try {
      // Another promotion may have relied on the read-only source.
      const { topics } = this.#undo.length === 0 ? { topics: [] } : await describeMirrors(this.#ends.target);
      const copies = new Set(topics.filter(({ mirror }) => isCopy(mirror)).map(({ name }) => name));
      await tryAlterMirrors(
        this.#ends.source,
        this.#undo.filter(({ name }) => copies.has(name!)),
      );
    } catch {
      outcome += ", but the source may be read-only: run this again, or `ottla mirror failover TOPIC` there";
    }
    throw new Error(`${messageOf(cause)}. ${outcome}`, { cause });
  }

  /** Waits until `problem` returns null, and rejects with its last text after the timeout. */
  async #until(problem: () => Promise<string | null>, extraMs = 0): Promise<void> {
    const { clock } = this.#ends.env;
    const { timeoutMs, signal, onMessage } = this.#options;
    const startMs = clock.monotonicMs();
    for (let showMs = 1_000; ; ) {
      const text = await problem();
      signal?.throwIfAborted();
      if (text === null) return;
      const waitedMs = clock.monotonicMs() - startMs;
      if (text !== "" && waitedMs >= timeoutMs + extraMs) throw new Error(text);
      if (text !== "" && waitedMs >= showMs) {
        onMessage(`waiting: ${text}`);
        showMs = waitedMs + 10_000;
      }
      await sleep(clock, Math.min(1_000, Math.max(pollMs, waitedMs / 20)), signal);
    }
  }
}

/** Null once every partition has what its source had at `sinceMs`. Throws if one never will. */
function copyProblem(copier: Copier, sinceMs: number): string | null {
  const copies = [...copier.topics.values()].flat();
  const failed = copies.find(({ trouble }) => trouble?.kind === "certain");
  const behind = copies.filter(({ caughtUpMs }) => caughtUpMs < sinceMs);
  const first = failed ?? behind.find(({ trouble }) => trouble !== null) ?? behind[0];
  if (first === undefined) return null;
  const trouble = first.trouble && `${first.topic.name}-${first.partition}: ${first.trouble.text}`;
  if (failed !== undefined) throw new Error(failedText(first.topic.name, trouble!));
  const lag = behind.reduce((sum, one) => sum + Math.max(0, one.lag), 0);
  return trouble ?? `the copy is ${lag} records behind. Let the mirror catch up`;
}
