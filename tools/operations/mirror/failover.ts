// shell: makes topics writable as they are. It needs neither the source nor a mirror process, and is a single
// change per topic: the partitions' leaders abort the source's open transactions by themselves.
import { messageOf } from "../../../base/message-of.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import {
  isCopy,
  isReadOnly,
  isRehearsal,
  isRestore,
  rehearsalMark,
  rehearsalText,
  type TopicMirror,
} from "../../../proto/mirror.ts";
import { offsetsOf, onlineTopics, partitionsOf } from "./ends.ts";
import {
  alterMirrors,
  changeOf,
  describeMirrors,
  endsNotes,
  logsInState,
  type Mirrors,
} from "./mirror-calls.ts";
import { named } from "./selection.ts";

const notingMs = 2_000;

/**
 * Without patterns, all copies, and the topics of a rehearsal, which may turn real. A topic that has moved
 * away, or is being restored from a backup, is included only if a pattern names it.
 */
export async function planFailover(calls: AdminCalls, patterns: readonly string[]): Promise<Mirrors> {
  const mirrors = await describeMirrors(calls);
  const isWanted = (mirror: TopicMirror): boolean =>
    patterns.length === 0 ? isCopy(mirror) && !isRestore(mirror) : isReadOnly(mirror);
  return {
    ...mirrors,
    topics: named(mirrors.topics, patterns, "mirrored").filter(
      ({ mirror }) => isWanted(mirror) || isRehearsal(mirror),
    ),
  };
}

export async function failOver(
  calls: AdminCalls,
  { topics, nowMs }: Mirrors,
  rehearses = false,
): Promise<void> {
  // A topic that was only the source of a promotion becomes an ordinary one again.
  const copies = topics.filter(({ mirror }) => mirror.origins.length > 0 && !isRehearsal(mirror));
  const facts = rehearses
    ? { problem: rehearsalText, sourceEnd: rehearsalMark }
    : { problem: "", sourceEnd: -1 };
  const changes = topics.map((one) =>
    changeOf(one, {
      state: one.mirror.origins.length > 0 ? "FAILED_OVER" : "",
      sinceMs: isRehearsal(one.mirror) ? one.mirror.sinceMs : nowMs,
      ...facts,
    }),
  );
  // A broker that hangs must not hold up the failover.
  const noting = onlineTopics(calls, copies).then(async (online) =>
    alterMirrors(calls, [], endsNotes(online, await offsetsOf(calls, partitionsOf(online), "end"), nowMs)),
  );
  await Promise.race([noting, calls.cluster.sleeper.sleep(notingMs)]).catch(() => {});
  await alterMirrors(calls, changes);
  await logsInState(calls, copies, "FAILED_OVER").catch((error) => {
    throw new Error(`the failover is done, but not all partitions are available: ${messageOf(error)}`);
  });
}
