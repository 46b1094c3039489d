// shell: finds the checkpoint that a command means.
import { matcher } from "../mirror/selection.ts";
import { originsIn } from "../mirror/topic-settings.ts";
import { type Archive, Damage } from "./archive.ts";
import {
  type Checkpoint,
  checkpointText,
  type FormerTopic,
  numberOf,
  offsetsIn,
  type StoredTopic,
  settingsOf,
  timeOf,
} from "./checkpoint.ts";
import { Verifier } from "./verify.ts";

/** Without either, the newest. */
export interface CheckpointChoice {
  readonly number?: number | undefined;
  /** The newest that was taken before this unix time. */
  readonly beforeMs?: number | undefined;
}

export function chosenId(ids: readonly string[], { number, beforeMs }: CheckpointChoice): string {
  const id = ids.findLast(
    (one) =>
      (number ?? numberOf(one)) === numberOf(one) && timeOf(one) < (beforeMs ?? Number.POSITIVE_INFINITY),
  );
  if (id !== undefined) return id;
  const range = `the oldest is ${checkpointText(ids[0]!)}, and the newest ${checkpointText(ids.at(-1)!)}`;
  throw new Error(`there is no such checkpoint; ${range}`);
}

/** If it is damaged, the error names the newest one that is whole. */
export async function requireCheckpoint(archive: Archive, id: string): Promise<Checkpoint> {
  const found = await archive.checkpoint(id);
  if (!(found instanceof Damage)) return found;
  const whole = await new Verifier(archive).newestWholeText(id, [found]);
  throw new Error(`${found.message}; ${whole}. Choose another with --checkpoint`);
}

function originIds(topic: StoredTopic): string[] {
  return originsIn(settingsOf(topic)).map((one) => one.slice(one.lastIndexOf(":") + 1));
}

function isRestoredFrom(topic: StoredTopic, former: readonly FormerTopic[]): boolean {
  return originIds(topic).some((id) =>
    former.some(({ name, topicId }) => name === topic.name && topicId === id),
  );
}

export interface DeletedTopic extends FormerTopic {
  readonly checkpointId: string;
}

/** The deleted topics that older checkpoints still have, except those that have been restored since. */
export function deletedTopics({ topics, formerTopics }: Checkpoint, ids: readonly string[]): DeletedTopic[] {
  const restored = new Set(topics.flatMap((topic) => originIds(topic).map((id) => `${topic.name} ${id}`)));
  const kept = new Map(ids.map((id) => [numberOf(id), id]));
  return formerTopics
    .filter(({ name, topicId, number }) => kept.has(number) && !restored.has(`${name} ${topicId}`))
    .map((one) => ({ ...one, checkpointId: kept.get(one.number)! }));
}

/** As in "orders up to checkpoint 41 (2027-01-04T21:15:00Z), with 5,050 offsets". */
export function deletedText({ name, checkpointId, offsets }: DeletedTopic): string {
  return `${name} up to ${checkpointText(checkpointId)}, with ${offsetsText(offsets)}`;
}

const offsetsText = (count: number): string =>
  `${count.toLocaleString("en")} offset${count === 1 ? "" : "s"}`;

/**
 * The newest checkpoint that has the named topics, even if they have been deleted since. A producer may have
 * created such a topic again, and only the operator knows which of the two is meant.
 */
export async function newestWith(
  archive: Archive,
  ids: readonly string[],
  patterns: readonly string[],
): Promise<Checkpoint> {
  const newest = await requireCheckpoint(archive, ids.at(-1)!);
  const isNamed = matcher(patterns);
  // By restoring a topic, the operator has chosen among those of its name.
  const chosen = new Set(
    newest.topics.filter((one) => isRestoredFrom(one, newest.formerTopics)).map(({ name }) => name),
  );
  const deleted = deletedTopics(newest, ids).filter(({ name }) => isNamed(name) && !chosen.has(name));
  if (deleted.length === 0) return newest;
  const names = [...newest.topics, ...deleted].map(({ name }) => name);
  const twice = deleted.findLast(({ name }) => names.indexOf(name) !== names.lastIndexOf(name));
  if (twice !== undefined) {
    const all = deleted.filter(({ name }) => name === twice.name).slice(-5);
    const choices = all.map((one) => `--checkpoint ${one.number}: ${deletedText(one)}`);
    const latest = newest.topics.find(({ name }) => name === twice.name);
    if (latest !== undefined)
      choices.push(
        `--checkpoint ${numberOf(newest.id)}: the newest one, with ${offsetsText(offsetsIn(latest))}`,
      );
    throw new Error(
      [`the backup has several topics named ${twice.name}. Add one of`, ...choices].join("\n  "),
    );
  }
  const number = deleted.reduce((least, one) => Math.min(least, one.number), numberOf(newest.id));
  // Going back would silently cost the other topics their newer records.
  if (newest.topics.some(({ name }) => isNamed(name)) || deleted.some((one) => one.number !== number))
    throw new Error(
      `topic ${deleted.find((one) => one.number === number)!.name} was deleted after checkpoint ${number}, ` +
        `and the others have newer ones. Restore it separately, or add --checkpoint ${number}`,
    );
  return await requireCheckpoint(archive, chosenId(ids, { number }));
}
