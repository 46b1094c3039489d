// Admin calls about committed offsets. Like kafkajs, they store -2 for "earliest" and -1 for "latest"; a
// consumer cannot distinguish -1 from a missing offset, so its `fromBeginning` decides.
import type { Admin, SeekEntry } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { listOffsetsAt } from "../../cluster/list-offsets.ts";
import { withoutMark } from "../../group/start-mark.ts";
import { type AdminCall, coordinatorCodes, type StartCall, throwFirstError } from "./admin-call.ts";
import { refuse, toInt64 } from "./arguments.ts";
import { fetchGroups } from "./describe-groups.ts";
import { fetchWatermarks } from "./records.ts";

interface Commit {
  readonly partitionIndex: number;
  readonly committedOffset: number;
  readonly metadata: string | null;
}

/** Later versions take several groups, or topic ids instead of names. */
const maxVersions = { fetch: 7, commit: 8 };

export function groupOffsetCalls(
  start: StartCall,
): Pick<Admin, "fetchOffsets" | "setOffsets" | "resetOffsets"> {
  return {
    async fetchOffsets({ groupId, topics, resolveOffsets }) {
      if (!groupId) refuse(`Invalid groupId ${groupId}`);
      if (!Array.isArray(topics || [])) refuse("Expected topics array to be set");
      const call = await start();
      const results = [];
      for (const { name: topic, partitions } of await fetchCommits(call, String(groupId), topics || [])) {
        const commits = resolveOffsets ? await resolve(call, String(groupId), topic, partitions) : partitions;
        const rows = commits.map(({ partitionIndex, committedOffset, metadata }) => ({
          partition: partitionIndex,
          offset: String(committedOffset),
          metadata: withoutMark(metadata ?? "") || null,
        }));
        results.push({ topic, partitions: rows });
      }
      return results;
    },

    async setOffsets({ groupId, topic, partitions }) {
      checkNames(groupId, topic);
      if (!partitions || partitions.length === 0) refuse("Invalid partitions");
      const call = await start();
      const existing = new Set(await partitionIds(call, topic));
      // The last entry for a partition wins. Entries for other topics or unknown partitions have no effect.
      const commits = [...partitions].filter((entry) => ({ topic, ...entry }).topic === topic).map(toCommit);
      const byPartition = new Map(commits.map((commit) => [commit.partitionIndex, commit]));
      const known = [...byPartition.values()].filter(({ partitionIndex }) => existing.has(partitionIndex));
      await store(call, String(groupId), topic, known);
    },

    async resetOffsets({ groupId, topic, earliest }) {
      checkNames(groupId, topic);
      const call = await start();
      const committedOffset = earliest ? listOffsetsAt.earliest : listOffsetsAt.latest;
      const ids = await partitionIds(call, topic);
      const commits = ids.map((partitionIndex) => ({ partitionIndex, committedOffset, metadata: null }));
      await store(call, String(groupId), topic, commits);
    },
  };
}

function checkNames(groupId: string, topic: string): void {
  if (!groupId) refuse(`Invalid groupId ${groupId}`);
  if (!topic) refuse(`Invalid topic ${topic}`);
  if (typeof topic !== "string")
    refuse(`Invalid topic ${topic} (${typeof topic}), the topic name has to be a String or a RegExp`);
}

function toCommit({ partition, offset }: SeekEntry): Commit {
  if (Number.isNaN(Number(partition))) refuse(`Invalid partition, expected a number received ${partition}`);
  let committedOffset: number;
  try {
    committedOffset = toInt64(offset);
  } catch {
    refuse(`Invalid offset, expected a long received ${offset}`);
  }
  if (committedOffset < listOffsetsAt.earliest) refuse("Offset must not be a negative number");
  // Null and "" must not turn into partition 0.
  return { partitionIndex: Number.parseFloat(String(partition)), committedOffset, metadata: null };
}

/** Sorted as text, which is the order in which kafkajs returns them. */
async function partitionIds(call: AdminCall, topic: string): Promise<number[]> {
  const rows = await call.retrying({ codes: [ErrorCode.LEADER_NOT_AVAILABLE] }, () =>
    call.partitionsOf(topic),
  );
  return rows.map(({ partitionIndex }) => partitionIndex).sort();
}

/** Without `names`, it returns the partitions that have a commit. */
async function fetchCommits(
  call: AdminCall,
  groupId: string,
  names: readonly string[],
): Promise<readonly { readonly name: string; readonly partitions: readonly Commit[] }[]> {
  const topics = await Promise.all(
    names.map(async (name) => ({ name, partitionIndexes: await partitionIds(call, name) })),
  );
  const body = { groupId, topics: topics.length > 0 ? topics : null };
  return await call.retrying({ codes: coordinatorCodes }, async () => {
    const [coordinator] = await call.coordinatorsOf([groupId]);
    const response = await coordinator!.send(apis.OffsetFetch, body, maxVersions.fetch);
    throwFirstError([response, ...response.topics.flatMap(({ partitions }) => partitions)]);
    return response.topics;
  });
}

/** Replaces -2 and -1 with the partition's first offset and its end, and stores the result. */
async function resolve(
  call: AdminCall,
  groupId: string,
  topic: string,
  commits: readonly Commit[],
): Promise<Commit[]> {
  const watermarks = new Map((await fetchWatermarks(call, topic)).map((row) => [row.partition, row]));
  const resolved = commits.map((commit) => {
    const ends = watermarks.get(commit.partitionIndex);
    if (commit.committedOffset >= 0 || ends === undefined) return commit;
    const offset = commit.committedOffset === listOffsetsAt.earliest ? ends.low : ends.high;
    return { ...commit, committedOffset: Number(offset) };
  });
  await store(
    call,
    groupId,
    topic,
    resolved.filter((commit, index) => commit !== commits[index]),
  );
  return resolved;
}

async function store(
  call: AdminCall,
  groupId: string,
  topic: string,
  commits: readonly Commit[],
): Promise<void> {
  const checkIdle = async (): Promise<void> => {
    const { state } = (await fetchGroups(call, [groupId]))[0]!;
    if (state !== "Empty" && state !== "Dead")
      refuse(`The consumer group must have no running instances, current state: ${state}`);
  };
  await checkIdle();
  if (commits.length === 0) return;
  const partitions = commits.map(({ partitionIndex, committedOffset, metadata }) => ({
    partitionIndex,
    committedOffset,
    committedMetadata: metadata,
  }));
  // The coordinator accepts a commit without a member id only while the group is empty.
  const body = {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: "",
    topics: [{ name: topic, partitions }],
  };
  const codes = [...coordinatorCodes, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION];
  await call.retrying({ codes }, async () => {
    const [coordinator] = await call.coordinatorsOf([groupId]);
    const { topics } = await coordinator!.send(apis.OffsetCommit, body, maxVersions.commit);
    const rows = topics.flatMap((row) => row.partitions);
    if (rows.some(({ errorCode }) => errorCode === ErrorCode.UNKNOWN_MEMBER_ID)) await checkIdle();
    throwFirstError(rows);
  });
}
