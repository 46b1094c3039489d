// shell: decides which topics `ottla mirror recover` may take. It leaves out those that are in use, unless it
// is forced, and then says so.
import { sleep } from "../../../base/with-timeout.ts";
import { isReadOnly, mirrorSilenceMs } from "../../../proto/mirror.ts";
import { type MirrorEnds, someOf } from "./ends.ts";
import { findDivergence, holdTopics, recoverable } from "./recover.ts";
import { schemasTopic } from "./selection.ts";
import { areRelated, hasTakenOver, type Survey, type SurveyedTopic, surveyTopics } from "./survey.ts";
import { readersByTopic, topicsBeingWritten, wasWrittenLast } from "./topic-use.ts";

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
  // These have failed over to this cluster, and --all takes them only if that was a rehearsal.
  const rehearsed = present.filter(({ action }) => action === "moved" && options.topics.length === 0);
  const uses = await liveTopics(ends, all, present, rehearsed);
  const rest = present.filter(({ name }) => !uses.has(name));
  for (const [name, text] of await clientsOf(ends, { ...all, topics: rest }, rehearsed, options))
    uses.set(name, text);
  const spread = (from: readonly SurveyedTopic[], to: readonly SurveyedTopic[], text: string): void => {
    if (!from.some(({ name }) => uses.has(name))) return;
    for (const { name } of to) if (!uses.has(name)) uses.set(name, text);
  };
  spread(rehearsed, rehearsed, "other topics that have failed over are");
  const writable = present.filter(isWritable);
  const schemas = writable.filter(({ name }) => name === schemasTopic);
  spread(writable, schemas, "other topics need the registry");

  for (const [text, names] of Map.groupBy(uses.keys(), (name) => uses.get(name)!))
    onMessage(`warning: in use here, because ${text}: ${someOf(names, 20)}`);
  const left = force ? [] : wanted.filter(({ name }) => uses.has(name));
  if (left.length > 0)
    onMessage(
      "Those topics are left alone. Check that --bootstrap names the cluster that should give up its " +
        "records, and stop its clients. --force makes topics read-only and can empty them although they " +
        "are in use",
    );
  const survey = { ...all, topics: wanted.filter((one) => !left.includes(one)) };
  if (executes) await holdTopics(ends, survey.topics, survey);
  const isIncomplete = survey.topics.length === 0 || left.some((one) => !rehearsed.includes(one));
  return { survey, inUse: left.map(({ name }) => name), isIncomplete };
}

function isWritable({ target }: SurveyedTopic): boolean {
  return !isReadOnly(target!.mirror);
}

/** Of two clusters that both accept records, the live one is the one that was written last. */
async function liveTopics(
  ends: MirrorEnds,
  all: Survey,
  wanted: readonly SurveyedTopic[],
  rehearsed: readonly SurveyedTopic[],
): Promise<Uses> {
  const uses: Uses = new Map();
  const judge = async (topics: readonly SurveyedTopic[], by: readonly SurveyedTopic[]): Promise<void> => {
    if (topics.length === 0 || !(await wasWrittenLast(ends, by))) return;
    for (const { name } of topics) uses.set(name, "this cluster has newer records than the source");
  };
  const isContested = (one: SurveyedTopic): boolean => one.action === "conflict" && areRelated(one, all);
  await judge(
    wanted.filter((one) => isContested(one) && isWritable(one)),
    all.topics.filter((one) => isContested(one) || hasTakenOver(one, all) || one.action === "copy"),
  );
  // A rehearsal may write last too, but its source was running until then.
  const followsOutage = rehearsed.every(
    ({ target }) => target!.mirror!.sinceMs - target!.mirror!.caughtUpMs > mirrorSilenceMs / 2,
  );
  if (followsOutage) await judge(rehearsed, rehearsed);
  return uses;
}

async function clientsOf(
  ends: MirrorEnds,
  survey: Survey,
  rehearsed: readonly SurveyedTopic[],
  { executes, force, onMessage }: RecoveryOptions,
): Promise<Uses> {
  const { clock } = ends.env;
  const writable = survey.topics.filter(isWritable).map(({ target }) => target!);
  const first = await topicsBeingWritten(ends, writable);
  // One more marker is no sign of a producer: the transactions from before an outage time out.
  const written = first.length === 0 ? [] : await topicsBeingWritten(ends, writable);
  const uses: Uses = new Map(written.map((name) => [name, "producers are writing"]));
  let readers = await readersByTopic(
    ends.target,
    survey.topics.map(({ name }) => name),
  );
  let read: string[] = [];
  // Consumers lose nothing if their topic continues in place.
  for (const topic of survey.topics.filter(({ name }) => readers.has(name) && !uses.has(name)))
    if (rehearsed.includes(topic) || (await findDivergence(ends, topic, survey)) !== null)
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
