// shell: finds the checkpoint that a command means.
import { matcher } from "../mirror/selection.ts";
import { originsIn } from "../mirror/topic-settings.ts";
import { type Archive, Damage } from "./archive.ts";
import {
  type Checkpoint,
  checkpointText,
  type FormerTopic,
  numberOf,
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

/** The deleted topics that older checkpoints still have, except those that have been restored since. */
export function deletedTopics({ topics, formerTopics }: Checkpoint, ids: readonly string[]): FormerTopic[] {
  const restored = new Set(
    topics.flatMap((topic) =>
      originsIn(settingsOf(topic)).map((one) => `${topic.name} ${one.slice(one.lastIndexOf(":") + 1)}`),
    ),
  );
  const kept = new Set(ids.map(numberOf));
  return formerTopics.filter(
    ({ name, topicId, number }) => kept.has(number) && !restored.has(`${name} ${topicId}`),
  );
}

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
  const deleted = deletedTopics(newest, ids).filter(({ name }) => isNamed(name));
  if (deleted.length === 0) return newest;
  const names = [...newest.topics, ...deleted].map(({ name }) => name);
  const twice = deleted.findLast(({ name }) => names.indexOf(name) !== names.lastIndexOf(name));
  if (twice !== undefined) {
    const all = deleted.filter(({ name }) => name === twice.name).slice(-5);
    const choices = all.map(({ number }) => `--checkpoint ${number} for one that was deleted after it`);
    if (newest.topics.some(({ name }) => name === twice.name))
      choices.push(`--checkpoint ${numberOf(newest.id)} for the latest`);
    throw new Error(`the backup has several topics named ${twice.name}. Add ${choices.join(", or ")}`);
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
