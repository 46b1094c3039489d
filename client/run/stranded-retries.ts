// shell: finds retries that nothing will handle, because a delay was removed from `retryTopics`, the stage
// was removed, or its topics were renamed. It only warns: during a rolling upgrade, older members read them.
import type { ClientEnv } from "../../base/ports/env.ts";
import { type OpenRanges, RecordRange } from "../consumer/range.ts";
import { planRange } from "../consumer/range-query.ts";
import { asError } from "../errors.ts";
import type { CommittedOffset } from "../group/offset-commit.ts";
import { type RawTopic, rawTopic } from "../topics/topic.ts";
import { readMove } from "./failure-headers.ts";

interface RetrySearch {
  readonly env: Pick<ClientEnv, "log">;
  readonly groupId: string;
  readonly ranges: OpenRanges;
  /** The application's topics. */
  readonly topics: readonly string[];
  readonly signal: AbortSignal;
  /** Every offset of the group. */
  committed(): Promise<readonly CommittedOffset[]>;
  isRead(topic: string): boolean;
}

const warning =
  "this group has retries in a topic that the run's policy does not read; restore the retryTopics " +
  "stage that wrote them until the topic has no lag";

/** Logs a warning for each such topic. Never rejects. */
export async function warnOfStrandedRetries(search: RetrySearch): Promise<void> {
  const { env, groupId, topics, signal } = search;
  try {
    const reported = new Set<string>();
    for (const start of await search.committed()) {
      const { topic, partition } = start;
      // The name only saves reading the group's unrelated topics. The headers decide.
      const mayHaveRetries = topics.some((name) => topic.includes(name)) && !search.isRead(topic);
      if (!mayHaveRetries || reported.has(topic) || signal.aborted) continue;
      const offset = await firstRetry(search, start).catch((error: unknown) => {
        env.log.debug({ topic, reason: asError(error).message }, "cannot look for stranded retries");
        return null;
      });
      if (offset === null) continue;
      reported.add(topic);
      env.log.warn({ groupId, topic, partition, offset }, warning);
    }
  } catch (error) {
    env.log.debug({ reason: asError(error).message }, "cannot look for stranded retries");
  }
}

/** The offset of the group's first retry from `start` on, or null. Other groups' retries may come first. */
async function firstRetry(search: RetrySearch, start: CommittedOffset): Promise<number | null> {
  const { topic, partition, offset } = start;
  const plan = planRange({ topic, partitions: [partition], from: { offset }, stableOnly: true });
  const range = new RecordRange<RawTopic>(search.ranges, rawTopic(topic), plan);
  for await (const record of range.records({ signal: search.signal })) {
    const move = readMove(record.headers);
    if (move === null || !move.isRetry || !search.topics.includes(move.from)) return null;
    // Earlier releases did not record the group.
    if (move.group === null || move.group === search.groupId) return record.offset;
  }
  return null;
}
