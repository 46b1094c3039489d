// shell: the claims of a ShareFetch, with which a member asks for the locks that it had at another leader or
// on another connection.
import { withTimeout } from "../../../base/with-timeout.ts";
import type { ShareSession } from "../../../cluster/share/sessions.ts";
import { SharePartition } from "../../../cluster/share/share-partition.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { RequestOf } from "../../../proto/kafka/apis.ts";
import type { BrokerDeps } from "../deps.ts";
import { expectedError } from "../lookups.ts";
import { memberOf } from "./acknowledge.ts";
import { notLeader, type PartitionResult, type ShareResults } from "./results.ts";

type Request = RequestOf<"ShareFetch">;
type Claims = Request["topics"][number]["partitions"][number]["claims"];

const loadTimeoutMs = 500;
const notLoaded = new BrokerError("OFFSET_NOT_AVAILABLE", "the new leader is loading the group's progress");
const sessionEnded = new BrokerError("SHARE_SESSION_NOT_FOUND", "the share session ended during the claim");

/** A partition gets a fetch error if the member should ask again. Otherwise what is not granted is lost. */
export async function reclaim(
  deps: BrokerDeps,
  request: Request,
  session: ShareSession,
  results: ShareResults,
): Promise<void> {
  const { leader } = deps.shares;
  const serve = async (result: PartitionResult, claims: Claims): Promise<void> => {
    const replica = results.replicaOf(result);
    const shared = "code" in replica ? replica : leader.open(request.groupId!, replica);
    if (!(shared instanceof SharePartition)) {
      result.fetchError = shared;
      return;
    }
    if (shared.window === null) await withTimeout(deps.clock, loadTimeoutMs, shared.whenStored());
    // A leader that does not know of its successor would grant records that were accepted or locked there.
    const isConfirmed = (await deps.leadership.confirm([shared.replica])).has(shared.replica);
    const isBehind = claims.some(({ logEpoch }) => logEpoch > shared.replica.leaderEpoch);
    if (!isConfirmed || !shared.isCurrent || isBehind) result.fetchError = notLeader;
    else if (shared.window === null) result.fetchError = shared.loadError ?? notLoaded;
    else if (!session.isOpen) result.fetchError = sessionEnded;
    else result.reclaimed = shared.reclaim(spansOf(claims), memberOf(deps, request));
  };
  const served = request.topics.flatMap(({ topicId, partitions }) =>
    partitions
      .filter(({ claims }) => claims.length > 0)
      .map(({ partitionIndex: partition, claims }) => {
        const result = results.of({ topicId, partition });
        return serve(result, claims).catch((error: unknown) => {
          result.fetchError = expectedError(error);
        });
      }),
  );
  await Promise.all(served);
}

function spansOf(claims: Claims): Parameters<SharePartition["reclaim"]>[0] {
  return claims.map(({ firstOffset: first, lastOffset: last, stateEpoch, logEpoch }, at) => {
    if (first > last || first <= (claims[at - 1]?.lastOffset ?? -1))
      throw new BrokerError("INVALID_REQUEST", "claims must ascend without overlap");
    return { first, last, stateEpoch, logEpoch };
  });
}
