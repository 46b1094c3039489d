// shell: moves every group's redrive progress out of the topic of release 0.5, and deletes that topic.
// While it exists, a login that may not read it cannot know which of its group's letters have been sent back.
import { hasClientCode } from "../../../client/errors.ts";
import { readTable } from "../../../client/topics/topic-table.ts";
import { sharedRedriveTopic } from "../../../proto/security/redrive-names.ts";
import { Backlog } from "./backlog.ts";
import {
  bookmarkKey,
  type ClusterAccess,
  entriesOf,
  grantOfProgress,
  parseBookmarkKey,
  readProgress,
} from "./bookmarks.ts";
import { Sender } from "./sender.ts";

/** Returns the groups, or null if there is no such topic. Running it again completes an interrupted move. */
export async function migrateProgress(
  access: ClusterAccess,
  { execute, onMoved }: { execute: boolean; onMoved: (groupId: string) => void },
): Promise<string[] | null> {
  const { env, connection, admin } = access;
  const { shared } = await readProgress(access, "");
  if (shared === "missing") return null;
  if (shared === "denied")
    throw new Error(`this login may not read ${sharedRedriveTopic}; ask an administrator`);
  const read = (): Promise<Map<string, string>> =>
    readTable({ env, connection, topic: sharedRedriveTopic, consumer: { isolation: "readCommitted" } });
  const places = [...(await read()).keys()].map(parseBookmarkKey);
  const groupIds = [...new Set(places.map(({ groupId }) => groupId))];
  if (!execute) return groupIds;
  const deleted = new Set<string>();
  // Unlike a list of topics, this fails for one that is hidden.
  for (const topic of new Set(places.map(({ topic }) => topic)))
    await admin.describeTopics([topic]).catch((error) => {
      if (!hasClientCode(error, "UNKNOWN_TOPIC")) throw error;
      deleted.add(topic);
    });
  for (const groupId of groupIds) {
    await move(access, groupId, deleted);
    onMoved(groupId);
  }
  // This is the last copy of whatever a redrive has saved meanwhile.
  const left = await read();
  for (const [groupId, keys] of Map.groupBy(left.keys(), (key) => parseBookmarkKey(key).groupId)) {
    const own = entriesOf((await readProgress(access, groupId)).own);
    if (keys.some((key) => !deleted.has(parseBookmarkKey(key).topic) && own.get(key) !== left.get(key)))
      throw new Error(`group ${groupId} is being redriven; run this again when that has finished`);
  }
  await admin.deleteTopics([sharedRedriveTopic]);
  return groupIds;
}

async function move(access: ClusterAccess, groupId: string, deleted: ReadonlySet<string>): Promise<void> {
  await using sender = new Sender(access, groupId);
  await sender.takeOver();
  using backlog = new Backlog(access, { groupId, isShare: false, topics: [] });
  const progress = await backlog.progress();
  await sender.prepare(progress);
  if (!sender.savesOwn)
    throw new Error(`this login may not save the progress; run ${await grantOfProgress(access, groupId)}`);
  const shared = entriesOf(progress.shared);
  // The two bookmarks may differ. Both become the one that a redrive would continue from.
  for (const topic of new Set(shared.keys().map((key) => parseBookmarkKey(key).topic)).difference(deleted))
    for (const unread of await backlog.unread(topic))
      if (shared.has(bookmarkKey(groupId, unread))) await sender.save(unread, unread.bookmark);
}
