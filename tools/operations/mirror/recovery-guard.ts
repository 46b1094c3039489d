// shell: decides which topics `ottla mirror recover` may take. It leaves out those that are in use, unless it
// is forced, and then says so.
import { sleep } from "../../../base/with-timeout.ts";
import { hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import { isReadOnly, isRehearsal, mirrorSettings } from "../../../proto/mirror.ts";
import { type MirrorEnds, someOf } from "./ends.ts";
import { describeMirrors } from "./mirror-calls.ts";
import { findDivergence, holdTopics, recoverable } from "./recover.ts";
import { areRelated, hasTakenOver, type Survey, type SurveyedTopic, surveyTopics } from "./survey.ts";
import { failoverEndsIn } from "./topic-settings.ts";
import { isFollowed } from "./topic-sync.ts";
import { hasOwnRecords, readersByTopic, topicsBeingWritten } from "./topic-use.ts";

export interface RecoveryOptions {
  /** Names or patterns; without any, all that `recoverable` finds. */
  readonly topics: readonly string[];
  /** True to make the chosen topics read-only, so that nobody starts using them. */
  readonly executes: boolean;
  readonly force: boolean;
  onMessage(text: string): void;
}

export interface GuardedRecovery {
  /** With the topics to recover. */
  readonly survey: Survey;
  /** The topics that were left out. */
  readonly inUse: readonly string[];
  /** True if the command has not done what it was asked to. */
  readonly isIncomplete: boolean;
}

/** By topic: the evidence that it is in use. */
type Uses = Map<string, string>;

/** A cluster that has just returned still lists the members that it had, until their sessions expire. */
const leavingMs = 60_000;
const pollMs = 1_000;

export async function beginRecovery(ends: MirrorEnds, options: RecoveryOptions): Promise<GuardedRecovery> {
  const { executes, force, onMessage } = options;
  const all = await surveyTopics(ends, () => true);
  const wanted = recoverable(all, options.topics);
  const present = wanted.filter(({ action }) => action !== "deleted");
  const isAll = options.topics.length === 0;
  const uses = await liveTopics(ends, all, present, isAll);
  const remedy =
    uses.size > 0
      ? "Check whether you have swapped --from and --bootstrap"
      : "If this cluster is to be the standby, stop its clients";
  const rest = present.filter(({ name }) => !uses.has(name));
  const clients = await clientsOf(ends, { ...all, topics: rest }, options);
  // Where some applications run, others may be idle for the moment.
  const writable = rest.filter(isWritable).map(({ name }) => name);
  for (const [name, text] of clients) uses.set(name, text);
  if (writable.some((name) => clients.has(name)))
    for (const name of writable) if (!uses.has(name)) uses.set(name, "applications run on this cluster");

  for (const [text, names] of Map.groupBy(uses.keys(), (name) => uses.get(name)!))
    onMessage(`warning: in use here, because ${text}: ${someOf(names, 20)}`);
  const left = force ? [] : wanted.filter(({ name }) => uses.has(name));
  if (left.length > 0)
    onMessage(
      `Those topics are left alone. ${remedy}. ` +
        `--force would make them read-only at ${ends.target.settings.bootstrap}, and empty those that ` +
        "have diverged",
    );
  const undone = wanted
    .filter((one) => !isAll && one.action === "moved" && !left.includes(one))
    .map(({ name }) => name);
  if (undone.length > 0)
    onMessage(`warning: this cluster gives up what it has had since it took over: ${someOf(undone)}`);
  const survey = { ...all, topics: wanted.filter((one) => !left.includes(one)) };
  if (executes) await holdTopics(ends, survey.topics, survey);
  // Topics that have really failed over are not what --all was meant for.
  const isMeant = ({ action, target }: SurveyedTopic): boolean =>
    !isAll || action !== "moved" || isRehearsal(target!.mirror);
  const isIncomplete = survey.topics.length === 0 || left.some(isMeant);
  return { survey, inUse: left.map(({ name }) => name), isIncomplete };
}

function isWritable({ target }: SurveyedTopic): boolean {
  return !isReadOnly(target!.mirror);
}

/** The topics whose records show that this cluster, and not the source, is their home. */
async function liveTopics(
  ends: MirrorEnds,
  all: Survey,
  wanted: readonly SurveyedTopic[],
  isAll: boolean,
): Promise<Uses> {
  const uses: Uses = new Map();
  // Naming a topic that has moved here takes its move back, unless the source was closed for it.
  const moved = wanted.filter(
    ({ action, target, settings }) =>
      action === "moved" &&
      !isRehearsal(target!.mirror) &&
      (isAll || settings!.values.get(mirrorSettings.state) === "READ_ONLY"),
  );
  if (moved.length > 0 && (await hasOwnRecords(ends, "target", moved)))
    for (const { name } of moved)
      uses.set(name, "this cluster has taken over, and has had new records since");

  const isContested = (one: SurveyedTopic): boolean => one.action === "conflict" && areRelated(one, all);
  const contested = wanted.filter((one) => isContested(one) && isWritable(one));
  if (contested.length === 0) return uses;
  const taken = all.topics.filter(
    (one) =>
      isContested(one) ||
      hasTakenOver(one, all) ||
      (isFollowed(one) && failoverEndsIn(one.settings).length > 0),
  );
  if (
    !(await hasOwnRecords(ends, "source", taken)) &&
    (await hasOwnRecords(ends, "target", taken.filter(isWritable)))
  )
    for (const { name } of contested) uses.set(name, "the source is only an older copy of this cluster");
  const { topics } = await describeMirrors(ends.source).catch((error: unknown) => {
    const isDenied = hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED");
    // Apache Kafka has no rehearsals.
    const isForeign =
      hasClientCode(error, "UNSUPPORTED_BY_BROKER") || hasBrokerCode(error, "UNSUPPORTED_VERSION");
    if (!isDenied && !isForeign) throw error;
    // In a topic's settings, a rehearsal looks like a failover.
    for (const { name, settings } of isDenied ? contested : [])
      if (settings!.values.get(mirrorSettings.state) === "FAILED_OVER" && !uses.has(name))
        uses.set(
          name,
          "the source may only be rehearsing (allow its login describe on the cluster to check)",
        );
    return { topics: [] };
  });
  const rehearsing = new Set(topics.filter(({ mirror }) => isRehearsal(mirror)).map(({ name }) => name));
  for (const { name } of contested) if (rehearsing.has(name)) uses.set(name, "the source is only rehearsing");
  return uses;
}

async function clientsOf(
  ends: MirrorEnds,
  survey: Survey,
  { topics: named, executes, force, onMessage }: RecoveryOptions,
): Promise<Uses> {
  const { clock } = ends.env;
  const writable = survey.topics.filter(isWritable).map(({ target }) => target!);
  const first = await topicsBeingWritten(ends, writable);
  // A cluster that has just returned may still be committing its last records.
  const written = first.length === 0 ? [] : await topicsBeingWritten(ends, writable);
  const uses: Uses = new Map(written.map((name) => [name, "producers are writing"]));
  let readers = await readersByTopic(
    ends.target,
    survey.topics.map(({ name }) => name),
  );
  let read: string[] = [];
  // Consumers lose nothing if their topic continues in place, but they show that a failover is in use.
  for (const topic of survey.topics.filter(({ name }) => readers.has(name) && !uses.has(name)))
    if (
      (topic.action === "moved" && named.length === 0) ||
      (await findDivergence(ends, topic, survey)) !== null
    )
      read.push(topic.name);
  if (executes && !force && uses.size === 0 && read.length > 0) {
    onMessage(`waiting up to a minute for the consumers of ${someOf(read)} to leave`);
    for (const endMs = clock.monotonicMs() + leavingMs; read.length > 0 && clock.monotonicMs() < endMs; ) {
      await sleep(clock, pollMs);
      readers = await readersByTopic(ends.target, read);
      read = read.filter((name) => readers.has(name));
    }
  }
  for (const name of read) uses.set(name, `groups are reading (${someOf(readers.get(name)!)})`);
  return uses;
}
