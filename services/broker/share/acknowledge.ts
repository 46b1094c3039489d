// shell: ShareAcknowledge, and the acknowledgements that a ShareFetch carries.
import { limits } from "../../../base/limits.ts";
import { withTimeout } from "../../../base/with-timeout.ts";
import { hasShareExtensions, requireShareGroups } from "../../../cluster/metadata/group-configs.ts";
import type { SessionOwner, ShareSession } from "../../../cluster/share/sessions.ts";
import type { Member } from "../../../cluster/share/share-partition.ts";
import { type Acknowledgement, handBack } from "../../../cluster/share/window.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { RequestError } from "../../../proto/kafka/api.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import {
  acknowledgeType,
  busyMsMax,
  closingEpoch,
  memberIdLengthMax,
  openingEpoch,
} from "../../../proto/share.ts";
import type { BrokerDeps } from "../deps.ts";
import { validateGroupId } from "../find-coordinator.ts";
import { expectedError } from "../lookups.ts";
import { ShareResults } from "./results.ts";

type Request = Omit<RequestOf<"ShareAcknowledge">, "busyMs">;
type Batches = Request["topics"][number]["partitions"][number]["acknowledgementBatches"];

/** Enough for a failover of the coordinator, and less than clients wait before they close the connection. */
const storeTimeoutMs = 10_000;

const notStored = new BrokerError(
  "REQUEST_TIMED_OUT",
  "the group's coordinator has not stored the acknowledgements yet; they may still take effect",
);
const noLocks = new BrokerError("INVALID_RECORD_STATE", "the member holds no records under this leader");

export async function handleShareAcknowledge(
  deps: BrokerDeps,
  request: RequestOf<"ShareAcknowledge">,
  context: RequestContext,
): Promise<ResponseOf<"ShareAcknowledge">> {
  const owner = ownerOf(deps, request);
  const results = new ShareResults(deps, context);
  const extendLocks = (): void => {
    for (const shared of deps.shares.leader.partitionsOf(owner.groupId))
      shared.extendLocks(owner.memberId, Math.min(request.busyMs, busyMsMax));
  };
  if (request.busyMs > 0 && !request.isRenewAck) {
    extendLocks();
    return results.response(owner.groupId);
  }
  if (request.shareSessionEpoch === openingEpoch)
    throw new BrokerError("INVALID_SHARE_SESSION_EPOCH", "only a ShareFetch can open a share session");
  const session = deps.shares.leader.sessions.advance(owner, request.shareSessionEpoch);
  for (const { topicId, partitions } of request.topics)
    for (const { partitionIndex } of partitions) results.of({ topicId, partition: partitionIndex });
  await acknowledge(deps, request, session, results);
  if (request.busyMs > 0) extendLocks();
  const response = results.response(owner.groupId);
  for (const { partitions } of response.responses)
    for (const one of partitions) {
      one.errorCode = one.acknowledgeErrorCode;
      one.errorMessage = one.acknowledgeErrorMessage;
    }
  return response;
}

/** Throws UNSUPPORTED_VERSION, INVALID_REQUEST, INVALID_GROUP_ID. */
export function ownerOf({ metadata }: BrokerDeps, { groupId, memberId }: Request): SessionOwner {
  // A broker that is starting does not know the level yet. It leads nothing, and says so for each partition.
  if (metadata.isCurrent) requireShareGroups(metadata.image);
  if (!groupId || !memberId || memberId.length > memberIdLengthMax) {
    const text = `the request needs a group id, and a member id of 1 to ${memberIdLengthMax} characters`;
    throw new BrokerError("INVALID_REQUEST", text);
  }
  validateGroupId(groupId);
  return { groupId, memberId };
}

export function memberOf({ metadata }: BrokerDeps, { memberId, wantsExtensions }: Request): Member {
  return { memberId: memberId!, canReclaim: wantsExtensions && hasShareExtensions(metadata.image) };
}

/** Applies the acknowledgements, closes the session if asked to, and resolves when they are stored. */
export async function acknowledge(
  deps: BrokerDeps,
  request: Request,
  session: ShareSession,
  results: ShareResults,
): Promise<void> {
  const { clock, shares } = deps;
  const { leader } = shares;
  const member = memberOf(deps, request);
  const stores: Promise<void>[] = [];
  for (const { topicId, partitions } of request.topics)
    for (const { partitionIndex: partition, acknowledgementBatches } of partitions) {
      if (acknowledgementBatches.length === 0) continue;
      const result = results.of({ topicId, partition });
      const report = (error: RequestError | null): void => {
        result.acknowledgeError = error;
      };
      const replica = results.replicaOf(result);
      if ("code" in replica) {
        report(replica);
        continue;
      }
      try {
        const acknowledgements = acknowledgementsOf(
          acknowledgementBatches,
          request,
          member.canReclaim ? clock.wallMs() : null,
        );
        const shared = leader.find(session.groupId, replica);
        if (!shared?.window) throw noLocks;
        const { revision } = shared.window;
        shared.acknowledge(acknowledgements, member);
        if (acknowledgements.every(({ type }) => type === acknowledgeType.renew)) continue;
        report(notStored);
        const isChanged = shared.window.revision > revision;
        const stored = shared.whenStored().then((error) => {
          report(error);
          if (error === null && isChanged) results.confirmed.add(shared);
        });
        stores.push(stored);
      } catch (error) {
        report(expectedError(error));
      }
    }
  if (request.shareSessionEpoch === closingEpoch) leader.sessions.close(session);
  if (stores.length > 0) await withTimeout(clock, storeTimeoutMs, Promise.all(stores));
}

/**
 * Turns batches with one type, or with one for each offset, into runs of one type. Delays count from `nowMs`,
 * which is null if the cluster cannot store them.
 */
function acknowledgementsOf(
  batches: Batches,
  { isRenewAck, handsBack }: Request,
  nowMs: number | null,
): Acknowledgement[] {
  const runs: (Acknowledgement & { last: number; type: number })[] = [];
  const typeMax = isRenewAck ? acknowledgeType.renew : acknowledgeType.reject;
  for (const batch of batches) {
    const { firstOffset, lastOffset, acknowledgeTypes: types, delayMs, failures } = batch;
    const invalid = (text: string): BrokerError =>
      new BrokerError("INVALID_REQUEST", `the acknowledgement of ${firstOffset} to ${lastOffset} ${text}`);
    if (firstOffset > lastOffset || firstOffset <= (runs.at(-1)?.last ?? -1))
      throw invalid("is out of order; ranges must ascend without overlap");
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
      throw invalid(`has ${types.length} types; it needs one, or one for each offset`);
    if (delayMs < 0 || delayMs > limits.runRetryDelayMsMax)
      throw invalid(`has a delay of ${delayMs} ms; the most is ${limits.runRetryDelayMsMax}`);
    const sparedSinceMs = Math.min(Math.max(0, batch.sparedSinceMs), 2 ** 52);
    const sparedFailures = Math.max(0, batch.sparedFailures);
    const details = {
      dueMs: delayMs > 0 && nowMs !== null ? Math.ceil(nowMs) + delayMs : 0,
      history: failures < 0 ? undefined : { failures, sparedSinceMs, sparedFailures },
      isFailure: batch.isFailure,
      isExcused: batch.isExcused,
    };
    for (let index = 0; index < types.length; index++) {
      const type = types[index]!;
      if (type < 0 || type > typeMax) throw invalid(`has type ${type}; this request allows 0 to ${typeMax}`);
      const last = types.length === 1 ? lastOffset : firstOffset + index;
      if (index > 0 && types[index - 1] === type) runs.at(-1)!.last = last;
      else runs.push({ first: firstOffset + index, last, type, ...details });
    }
  }
  if (handsBack) for (const run of runs) if (run.type === acknowledgeType.release) run.type = handBack;
  return runs;
}
