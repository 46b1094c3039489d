// shell: the requests of `ottla mirror`.
import type { RequestContext } from "../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../proto/kafka/apis.ts";
import type { BrokerDeps } from "./deps.ts";
import { expectedError, requirePartition, requireReplica, requireStarted } from "./lookups.ts";
import { mapInTurns } from "./map-in-turns.ts";
import { commitChange } from "./security/commit-change.ts";

type Write = RequestOf<"MirrorAppend">["partitions"][number];
type Result = ResponseOf<"MirrorAppend">["partitions"][number];

const noError = { errorCode: ErrorCode.NONE, errorMessage: null };
const noOffsets = { logStartOffset: -1, lastStableOffset: -1, highWatermark: -1, logEndOffset: -1 };

export function handleDescribeMirrors(
  { metadata: { image }, clock }: BrokerDeps,
  { notePrefix }: RequestOf<"DescribeMirrors">,
): ResponseOf<"DescribeMirrors"> {
  const topics = [...image.mirrors].map(([topicId, mirror]) => {
    const { name, partitions } = image.topics.get(topicId)!;
    const origins = [...mirror.origins];
    return { name, topicId, partitions: partitions.length, mirror: { ...mirror, origins } };
  });
  const notes = [...image.mirrorNotes]
    .filter(([key]) => key.startsWith(notePrefix))
    .map(([key, value]) => ({ key, value }));
  return { ...noError, nowMs: Math.floor(clock.wallMs()), topics, notes };
}

export async function handleAlterMirrors(
  deps: BrokerDeps,
  request: RequestOf<"AlterMirrors">,
  context: RequestContext,
): Promise<ResponseOf<"AlterMirrors">> {
  return (await commitChange(deps, apis.AlterMirrors, request, context)).response;
}

export async function handleMirrorAppend(
  deps: BrokerDeps,
  { partitions, timeoutMs }: RequestOf<"MirrorAppend">,
  { turns }: RequestContext,
): Promise<ResponseOf<"MirrorAppend">> {
  const results = await mapInTurns(turns, partitions, (write) => append(deps, write, timeoutMs));
  return { ...noError, partitions: await Promise.all(results) };
}

async function append(deps: BrokerDeps, write: Write, timeoutMs: number): Promise<Result> {
  try {
    requireStarted(deps);
    const topic = deps.metadata.image.topics.get(write.topicId);
    if (topic === undefined || !deps.metadata.image.mirrors.has(topic.topicId))
      throw new BrokerError("UNKNOWN_TOPIC_ID", "no mirrored topic has this id");
    const replica = requireReplica(deps, requirePartition(topic, write.partition));
    const isProbe = write.expectedEnd < 0;
    const { leaderEpoch } = replica;
    const lastBatch = isProbe ? replica.asMirror((mirror) => mirror.lastBatch()) : null;
    if (!isProbe) replica.asMirror((mirror) => mirror.append(write));
    const { logEndOffset } = replica;
    if (!isProbe) {
      await replica.awaitCommitted({ end: logEndOffset, leaderEpoch, timeoutMs });
      const committed = replica.asMirror((mirror) => mirror.followStart(write.logStartOffset));
      if (committed !== null) await committed;
    }
    const { logStartOffset, lastStableOffset, highWatermark } = replica;
    const state = replica.config.mirror?.state ?? "";
    return { ...noError, state, logStartOffset, lastStableOffset, highWatermark, logEndOffset, lastBatch };
  } catch (error) {
    const { code: errorCode, message: errorMessage } = expectedError(error);
    return { errorCode, errorMessage, state: "", ...noOffsets, lastBatch: null };
  }
}
