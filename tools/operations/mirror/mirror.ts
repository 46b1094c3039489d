// shell: the process of `ottla mirror run`. It keeps nothing of its own: positions are the ends of the
// target's logs, and the rest is in the target's metadata. So it may be killed, or run twice.
//
// A Copier copies the records. Beside it run a few jobs, each in its own loop, so that one that hangs at an
// unreachable broker does not delay the others, least of all the report.
import { messageOf } from "../../../base/message-of.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { hasClientCode } from "../../../client/errors.ts";
import { isRehearsal, mirrorProblem, mirrorSettings, mirrorSilenceMs } from "../../../proto/mirror.ts";
import { syncAcls } from "./acl-sync.ts";
import { compareTopic, differenceText } from "./compare.ts";
import { Copier, isSameCopy } from "./copier.ts";
import { type MirrorEnds, someOf } from "./ends.ts";
import { syncGroups } from "./group-sync.ts";
import { LateWrites } from "./late-writes.ts";
import { LiveRegistry } from "./live-registry.ts";
import { changeOf, describeMirrors, tryAlterMirrors } from "./mirror-calls.ts";
import type { FollowedTopic, MirroredTopic, PartitionCopy } from "./partition-copy.ts";
import { notesFor } from "./process-notes.ts";
import { groupFilter, type Selection, schemasTopic, topicFilter } from "./selection.ts";
import { type Survey, type SurveyedTopic, surveyTopics, topicsLeft } from "./survey.ts";
import { patienceMs, TopicProgress } from "./topic-progress.ts";
import { tombstoneMsOf } from "./topic-settings.ts";
import { growTopics, hasGrown, isFollowed, isStarting, startTopics, syncSettings } from "./topic-sync.ts";

export interface MirrorOptions {
  readonly selection: Selection;
  readonly bytesPerSecond?: number | undefined;
  /** How often topics and groups are compared. Settings and ACLs are compared every sixth time. */
  readonly refreshMs: number;
  /** Called once for each new problem, note or change. */
  onMessage(level: "info" | "warning", text: string): void;
}

interface Findings {
  readonly problems?: readonly string[];
  readonly notes?: readonly string[];
}

const roundsPerSlowRound = 6;
const groupSweepMs = 600_000;
/** A report writes a metadata record per topic, so a mirror with many topics reports less often. */
const reportMsPerTopic = 20;

export class Mirror {
  readonly copier: Copier;
  readonly #ends: MirrorEnds;
  readonly #options: MirrorOptions;
  readonly #abort = new AbortController();
  /** By job. */
  readonly #findings = new Map<string, Findings>();
  readonly #failingSinceMs = new Map<string, number>();
  readonly #progress = new WeakMap<readonly PartitionCopy[], TopicProgress>();
  readonly #registry: LiveRegistry;
  #survey: Survey;
  #rounds = 0;
  #sweptMs: number;

  /** Rejects if a cluster is unusable, or the schemas conflict. Later failures are retried and reported. */
  static async start(ends: MirrorEnds, options: MirrorOptions): Promise<Mirror> {
    const { selection } = options;
    const registry = new LiveRegistry();
    const survey = await registry.spare(ends, await surveyTopics(ends, topicFilter(selection)), selection);
    const schemas = survey.topics.find(({ name, action }) => name === schemasTopic && action === "conflict");
    const isNew = !survey.topics.some(({ action }) => action === "copy");
    if (schemas !== undefined && isNew) throw new Error(`topic ${schemasTopic}: ${schemas.reason}`);
    const mirror = new Mirror(ends, options, survey, registry);
    try {
      // This shows at once whether the target accepts a mirror from this user.
      await mirror.#report();
    } catch (error) {
      mirror.stop();
      throw error;
    }
    const { refreshMs } = options;
    const everyRound = (): number => refreshMs;
    const lateWrites = new LateWrites();
    const reportMs = (): number =>
      Math.min(mirrorSilenceMs / 4, Math.max(refreshMs, reportMsPerTopic * mirror.copier.topics.size));
    void mirror.#repeat("topics", everyRound, () => mirror.#syncTopics());
    void mirror.#repeat("groups", everyRound, () => mirror.#syncGroups());
    void mirror.#repeat("report", reportMs, () => mirror.#report());
    void mirror.#repeat("comparison", everyRound, () => mirror.#compareDoubtful());
    void mirror.#repeat("late writes", everyRound, async () => ({
      problems: await lateWrites.find(ends, mirror.#survey.topics),
    }));
    return mirror;
  }

  private constructor(ends: MirrorEnds, options: MirrorOptions, survey: Survey, registry: LiveRegistry) {
    this.#registry = registry;
    this.#ends = ends;
    this.#options = options;
    this.#survey = survey;
    this.#sweptMs = ends.env.clock.monotonicMs() - groupSweepMs + patienceMs;
    this.copier = new Copier(ends, options.bytesPerSecond);
  }

  /** Closing the two clients ends the requests in flight. */
  stop(): void {
    this.#abort.abort();
    this.copier.stop();
  }

  async #repeat(job: string, intervalMs: () => number, run: () => Promise<Findings>): Promise<void> {
    const { signal } = this.#abort;
    while (!signal.aborted) {
      await this.#attempt(job, run);
      await sleep(this.#ends.env.clock, intervalMs(), signal);
    }
  }

  async #attempt(job: string, run: () => Promise<Findings>): Promise<void> {
    const startMs = this.#ends.env.clock.monotonicMs();
    const found = await run().catch((error): Findings => {
      // What the job found before the source went down matters to whoever fails over.
      const { problems = [], notes = [] } = this.#findings.get(job) ?? {};
      const earlier = problems.filter((text) => !text.startsWith(`${job}: `));
      // Once everything has moved, the source may be switched off.
      const isOver =
        this.copier.topics.size === 0 && this.#survey.topics.some((one) => one.action === "moved");
      if (isOver && hasClientCode(error, "TIMED_OUT", "CLUSTER_UNREACHABLE"))
        return { problems: earlier, notes };
      return { problems: [...earlier, `${job}: ${messageOf(error)}`], notes };
    });
    if (this.#abort.signal.aborted) return;
    const textsOf = ({ problems = [], notes = [] }: Findings = {}): string[] => [...problems, ...notes];
    const known = new Set(textsOf(this.#findings.get(job)));
    for (const text of textsOf(found)) if (!known.has(text)) this.#options.onMessage("warning", text);
    this.#findings.set(job, found);
    if (!found.problems?.length) this.#failingSinceMs.delete(job);
    else if (!this.#failingSinceMs.has(job)) this.#failingSinceMs.set(job, startMs);
  }

  async #resurvey(earlier: Survey | undefined): Promise<Survey> {
    const { selection } = this.#options;
    const found = await surveyTopics(this.#ends, topicFilter(selection), earlier);
    const survey = await this.#registry.spare(this.#ends, found, selection);
    for (const end of ["source", "target"] as const)
      if (survey[end].clusterId !== this.#survey[end].clusterId)
        throw new Error(
          `the ${end}'s address now leads to cluster ${survey[end].clusterId}; restart the mirror`,
        );
    this.#survey = survey;
    return survey;
  }

  async #syncTopics(): Promise<Findings> {
    const ends = this.#ends;
    const { selection, onMessage } = this.#options;
    const isSlowRound = this.#rounds++ % roundsPerSlowRound === 0;
    let survey = await this.#resurvey(isSlowRound ? undefined : this.#survey);
    const withAction = (action: string): SurveyedTopic[] =>
      survey.topics.filter((one) => one.action === action);
    const moved = withAction("moved")
      .filter(({ target }) => !isRehearsal(target!.mirror))
      .map(({ name }) => name)
      .filter((name) => this.copier.topics.has(name));
    if (moved.length > 0) onMessage("info", `moved here, and now watched for late writes: ${someOf(moved)}`);
    const isStart = survey.topics.some(isStarting);
    const isDue = (job: string): boolean => isSlowRound || isStart || this.#failingSinceMs.has(job);
    // ACLs come before the records that they protect.
    if (isDue("ACLs"))
      await this.#attempt("ACLs", async () =>
        isStart || withAction("copy").length > 0 ? await syncAcls(ends, survey, selection) : {},
      );
    const problems = [
      ...(isStart ? await startTopics(ends, survey, selection) : []),
      ...(await growTopics(ends, survey.topics)),
    ];
    if (isStart || survey.topics.some(hasGrown)) survey = await this.#resurvey(survey);
    const added = withAction("copy").filter(({ name }) => !this.copier.topics.has(name));
    if (isDue("settings") || added.length > 0)
      await this.#attempt("settings", async () => ({
        problems: await syncSettings(ends, survey.topics, selection),
      }));
    if (added.length > 0) onMessage("info", `mirroring ${someOf(added.map(({ name }) => name))}`);
    this.copier.follow(withAction("copy").map(copiedPart));
    for (const { name, reason } of withAction("conflict"))
      problems.push(`topic ${name} is not copied: ${reason}`);
    const sealed = withAction("copy").filter(
      ({ settings }) => settings?.values.get(mirrorSettings.state) === "READ_ONLY",
    );
    if (sealed.length > 0)
      problems.push(
        `read-only at the source: ${someOf(sealed.map(({ name }) => name))}. Finish their promotion, or, ` +
          "if they have moved elsewhere, use `ottla mirror recover` and `run` with that cluster as --from",
      );
    return { problems, notes: topicsLeft(survey, selection) };
  }

  async #syncGroups(): Promise<Findings> {
    if (this.copier.topics.size === 0) return {};
    const nowMs = this.#ends.env.clock.monotonicMs();
    const isSweep = nowMs - this.#sweptMs >= groupSweepMs;
    const { problems, notes } = await syncGroups(this.#ends, {
      isSelected: groupFilter(this.#options.selection),
      excludeSettings: this.#options.selection.excludeSettings,
      scope: isSweep ? "all" : "changes",
      beforeWriting: () => this.#awaitRecords(),
      topicIdOf: (topic) => this.copier.topics.get(topic)?.[0]?.topic.topicId,
      limitOf: ({ topic, partition }) => {
        const copy = this.copier.topics.get(topic)?.[partition];
        return copy?.isChecked ? copy.target.stable : undefined;
      },
    });
    if (isSweep) this.#sweptMs = nowMs;
    return { problems, notes };
  }

  /**
   * A group's offset must not arrive before what the group has written to other topics, or a failover would
   * skip that work. First copies and partitions with lasting trouble are not waited for.
   */
  async #awaitRecords(): Promise<void> {
    const { clock } = this.#ends.env;
    const { signal } = this.#abort;
    const { nowMs: readWallMs } = await describeMirrors(this.#ends.target);
    const readMs = clock.monotonicMs();
    const isAwaited = ({ hasCaughtUp, caughtUpMs, trouble }: PartitionCopy): boolean =>
      hasCaughtUp &&
      caughtUpMs < readMs &&
      (trouble === null ||
        (trouble.kind === "transient" && clock.monotonicMs() - trouble.sinceMs < patienceMs));
    const isBehind = ({ name, mirror }: MirroredTopic): boolean => {
      const copies = this.copier.topics.get(name);
      if (copies !== undefined) return copies.some(isAwaited);
      // Another process copies this topic.
      const { source, mirrors } = this.#survey;
      const isHealthy = mirror.state === "MIRRORING" && mirrorProblem(mirror, mirrors.nowMs) === null;
      return (
        isHealthy &&
        mirror.sourceClusterId === source.clusterId &&
        mirror.caughtUpMs > 0 &&
        mirror.caughtUpMs < readWallMs
      );
    };
    for (;;) {
      const behind = this.#survey.mirrors.topics.filter(isBehind).map(({ name }) => name);
      const isLong = behind.length > 0 && clock.monotonicMs() - readMs > patienceMs;
      this.#findings.set("waiting", {
        notes: isLong ? [`group offsets wait until these topics catch up: ${someOf(behind)}`] : [],
      });
      if (behind.length === 0) return;
      await sleep(clock, 100, signal);
      signal.throwIfAborted();
    }
  }

  #progressOf(copies: readonly PartitionCopy[]): TopicProgress {
    if (!this.#progress.has(copies)) this.#progress.set(copies, new TopicProgress(copies));
    return this.#progress.get(copies)!;
  }

  async #report(): Promise<Findings> {
    const { env, target } = this.#ends;
    const { selection, onMessage } = this.#options;
    const mirrors = await describeMirrors(target);
    const times = { nowMs: mirrors.nowMs, monotonicMs: env.clock.monotonicMs() };
    const changes = mirrors.topics.flatMap((topic) => {
      const { name, mirror } = topic;
      const copies = this.copier.topics.get(name);
      if (copies === undefined || mirror.state !== "MIRRORING" || !isSameCopy(topic, copies[0]!.topic))
        return [];
      const report = this.#progressOf(copies).report(mirror, {
        ...times,
        tombstoneMs: copies[0]!.topic.tombstoneMs,
      });
      if (report.problem && (!mirror.problem || report.state))
        onMessage("warning", `topic ${name}: ${report.problem}`);
      if (mirror.problem && !report.problem) onMessage("info", `topic ${name} is being copied again`);
      const missed = report.missed! - mirror.missed;
      if (missed > 0)
        onMessage("warning", `topic ${name}: the source deleted ${missed} records before they were copied`);
      return [changeOf(topic, report)];
    });
    const lasting = [...this.#failingSinceMs].filter(
      ([job, sinceMs]) => job !== "report" && times.monotonicMs - sinceMs >= patienceMs,
    );
    const report = {
      reportedMs: mirrors.nowMs,
      sourceClusterId: this.#survey.source.clusterId,
      problems: lasting.flatMap(([job]) => this.#findings.get(job)!.problems!),
      notes: [...this.#findings.values()].flatMap(({ notes = [] }) => notes),
      selection,
    };
    // A topic that was promoted or deleted meanwhile refuses its report.
    await tryAlterMirrors(target, changes, notesFor(report, mirrors));
    return {};
  }

  async #compareDoubtful(): Promise<Findings> {
    const problems: string[] = [];
    for (const topic of this.#survey.topics.filter(isFollowed)) {
      const copies = this.copier.topics.get(topic.name);
      const progress = copies && this.#progressOf(copies);
      if (!progress?.needsComparison) continue;
      const { compactions } = progress;
      this.#options.onMessage(
        "info",
        `topic ${topic.name} was behind for longer than delete.retention.ms; verifying it`,
      );
      const differing = async () =>
        (await compareTopic(this.#ends, topic)).find(({ difference }) => difference);
      try {
        // Compaction during a comparison can feign a difference, but hardly twice.
        const found = (await differing()) && (await differing());
        if (found === undefined) progress.compared(compactions);
        else
          copies![found.partition]?.fail(
            "certain",
            `it fell behind compaction, and ${differenceText(found)}`,
            0,
          );
      } catch (error) {
        problems.push(`verifying topic ${topic.name}: ${messageOf(error)}`);
      }
    }
    return { problems };
  }
}

/** Someone may have added partitions to the copy. */
export function copiedPart({ source, settings, target }: SurveyedTopic): FollowedTopic {
  const partitions = Math.min(target!.partitions, source?.partitions ?? target!.partitions);
  return { ...(target as MirroredTopic), partitions, tombstoneMs: tombstoneMsOf(settings) };
}
