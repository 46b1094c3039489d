// shell: ShareFetch. Stores the acknowledgements, then waits until the session's partitions have records.
// Records are locked only once quotas and memory allow sending them, so neither costs them an attempt.

import { sleep, waitForChange } from "../../../base/with-timeout.ts";
import type { NotLoadedError } from "../../../cluster/replication/remote-log.ts";
import type { ShareSession } from "../../../cluster/share/sessions.ts";
import { type Delivery, SharePartition } from "../../../cluster/share/share-partition.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError } from "../../../proto/errors.ts";
import type { RequestError } from "../../../proto/kafka/api.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { PartitionId } from "../../../proto/peer/peer-api.ts";
import { acquireMode, openingEpoch, partitionKey } from "../../../proto/share.ts";
import type { BrokerDeps } from "../deps.ts";
import { expectedError } from "../lookups.ts";
import { ResponseSpace } from "../response-space.ts";
import { acknowledge, memberOf, ownerOf } from "./acknowledge.ts";
import { reclaim } from "./reclaim.ts";
import { notLeader, ShareResults } from "./results.ts";

type Request = RequestOf<"ShareFetch">;

/** Even a fetch that does not want to wait gets this long for loading a state or passing aborted records. */
const preparationMs = 500;
/** Clients retry at once when the session table is full, so the refusal is delayed. */
const refusalDelayMsMax = 1_000;

export async function handleShareFetch(
  deps: BrokerDeps,
  request: Request,
  context: RequestContext,
): Promise<ResponseOf<"ShareFetch">> {
  const owner = ownerOf(deps, request);
  checkRequest(request);
  const { sessions } = deps.shares.leader;
  const { shareSessionEpoch: epoch } = request;
  const named = request.topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partitionIndex }) => ({ topicId, partition: partitionIndex })),
  );
  const forgotten = request.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
    partitions.map((partition) => ({ topicId, partition })),
  );
  let session: ShareSession;
  try {
    session = epoch === openingEpoch ? sessions.open(owner, context.signal) : sessions.advance(owner, epoch);
    sessions.update(session, named, forgotten);
  } catch (error) {
    if (expectedError(error).errorName === "SHARE_SESSION_LIMIT_REACHED")
      await sleep(deps.clock, Math.max(0, Math.min(request.maxWaitMs, refusalDelayMsMax)));
    throw error;
  }
  const { canReclaim } = memberOf(deps, request);
  if (canReclaim && epoch === openingEpoch)
    for (const shared of deps.shares.leader.partitionsOf(owner.groupId)) shared.sessionOpened(owner.memberId);
  const results = new ShareResults(deps, context, canReclaim);
  for (const at of named) results.of(at);
  const fetch = new WaitingFetch(deps, { request, context, session, results });
  await acknowledge(deps, request, session, results);
  if (request.maxRecords > 0) await fetch.run();
  else await reclaim(deps, request, session, results);
  return results.response(owner.groupId);
}

function checkRequest(request: Request): void {
  const { maxWaitMs, minBytes, maxBytes, maxRecords, shareAcquireMode: mode } = request;
  if (request.isRenewAck && (maxWaitMs || minBytes || maxBytes || maxRecords))
    throw new BrokerError("INVALID_REQUEST", "a ShareFetch that renews must have 0 for its wait and limits");
  if (mode !== acquireMode.batchOptimized && mode !== acquireMode.recordLimit)
    throw new BrokerError("INVALID_REQUEST", `the acquire mode is ${mode}; it must be 0 or 1`);
  if (request.shareSessionEpoch !== openingEpoch) return;
  if (
    request.topics.some(({ partitions }) => partitions.some((one) => one.acknowledgementBatches.length > 0))
  )
    throw new BrokerError("INVALID_REQUEST", "a ShareFetch that opens a session cannot acknowledge records");
}

interface Call {
  readonly request: Request;
  readonly context: RequestContext;
  readonly session: ShareSession;
  readonly results: ShareResults;
}

/** What one pass over the session's partitions found. */
class Pass {
  readonly opened: SharePartition[] = [];
  readonly deliveries = new Map<SharePartition, Delivery>();
  readonly errors = new Map<PartitionId, RequestError>();
  readonly diskReads: Promise<void>[] = [];
  readonly downloads: NotLoadedError[] = [];
  count = 0;
  bytes = 0;
  /** There is an error that the client can act on, or waiting would not bring more records. */
  mustRespond = false;
  lacksMemory = false;
  isLoading = false;
  hasSkipped = false;
}

class WaitingFetch {
  readonly #deps: BrokerDeps;
  readonly #call: Call;
  readonly #room: ResponseSpace;
  readonly #startedMs: number;

  constructor(deps: BrokerDeps, call: Call) {
    this.#deps = deps;
    this.#call = call;
    this.#room = new ResponseSpace(call.context.responseBuffers, deps.memory.of.responses);
    this.#startedMs = deps.clock.monotonicMs();
  }

  async run(): Promise<void> {
    const { clock } = this.#deps;
    const { request, context, session, results } = this.#call;
    const cancelled = { watch: (listener: () => void) => context.signal.onCancel(listener) };
    let mayBlock = false;
    while (session.isOpen && session.partitions.size > 0 && !context.signal.cancelled) {
      const pass = this.#read(mayBlock);
      const isPreparing = pass.isLoading || pass.hasSkipped || pass.downloads.length > 0;
      const waitMs = Math.max(request.maxWaitMs, isPreparing ? preparationMs : 0);
      const leftMs = this.#startedMs + waitMs - clock.monotonicMs();
      const isEnough = pass.mustRespond || pass.bytes >= Math.max(1, request.minBytes);
      mayBlock = pass.diskReads.length > 0;
      if (!pass.lacksMemory && (isEnough || results.hasAcknowledgeError || (leftMs <= 0 && !mayBlock))) {
        await this.#deliver(pass);
        return;
      }
      // A waiting fetch holds no records.
      this.#room.clear();
      pass.deliveries.clear();
      if (mayBlock) await Promise.all(pass.diskReads);
      else if (pass.lacksMemory) await this.#room.awaitTurn(context.signal);
      else
        await waitForChange(clock, pass.hasSkipped ? 0 : leftMs, [
          ...pass.opened,
          ...pass.downloads,
          cancelled,
        ]);
    }
    this.#room.endTurn();
  }

  /** `mayBlock`: records that are not in memory are read from the disk on this thread. */
  #read(mayBlock: boolean): Pass {
    const { request, context, session } = this.#call;
    const room = this.#room;
    const pass = new Pass();
    const { bytes: allowed, isExhausted } = room.allowance();
    const quotaBytes = context.quota?.fetchBytesMax ?? allowed;
    const bytesMax = Math.min(request.maxBytes, this.#deps.config.fetchBytesMax, quotaBytes, allowed);
    const isExact = request.shareAcquireMode === acquireMode.recordLimit;
    const onCold = mayBlock ? undefined : (loaded: Promise<void>) => void pass.diskReads.push(loaded);
    let isFull = false;
    for (const at of session.partitions.values()) {
      const shared = this.#open(at, pass);
      if (isFull || !shared?.hasRecords) continue;
      pass.lacksMemory = isExhausted;
      if (isExhausted) break;
      try {
        const read = {
          maxBytes: Math.max(0, bytesMax - pass.bytes),
          minOneBatch: pass.count === 0,
          room,
          onCold,
          onRemote: (error: NotLoadedError): void => {
            pass.downloads.push(error);
            if (error.hasFailed) pass.errors.set(at, error);
          },
        };
        const delivery = shared.select({ recordsMax: request.maxRecords - pass.count, isExact }, read);
        if (delivery.selection.count > 0) pass.deliveries.set(shared, delivery);
        pass.hasSkipped ||= delivery.hasSkipped;
        pass.count += delivery.selection.count;
        pass.bytes += delivery.records.length;
        isFull = pass.count >= request.maxRecords || (pass.count > 0 && delivery.isCutShort);
        pass.mustRespond ||= pass.count > 0 && (isFull || delivery.selection.next === null);
      } catch (error) {
        pass.errors.set(at, expectedError(error));
        pass.mustRespond = true;
      }
    }
    room.endTurn();
    pass.lacksMemory ||= !room.mayKeep();
    return pass;
  }

  /** Errors that only time can cure are reported at the end of the wait, so that clients do not spin. */
  #open(at: PartitionId, pass: Pass): SharePartition | null {
    const replica = this.#call.results.replicaOf(at);
    pass.mustRespond ||= "code" in replica;
    const shared =
      "code" in replica ? replica : this.#deps.shares.leader.open(this.#call.session.groupId, replica);
    if (!(shared instanceof SharePartition)) {
      pass.errors.set(at, shared);
      return null;
    }
    pass.opened.push(shared);
    if (shared.window !== null) return shared;
    const { loadError } = shared;
    if (loadError === null) pass.isLoading = true;
    else pass.errors.set(at, loadError);
    return null;
  }

  async #deliver({ errors, deliveries, bytes, opened }: Pass): Promise<void> {
    const { request, context, session, results } = this.#call;
    for (const [at, error] of errors) results.of(at).fetchError = error;
    if (context.quota?.admitFetch(bytes) === false) {
      this.#room.clear();
      return;
    }
    const member = memberOf(this.#deps, request);
    const takeBacks = new Map<SharePartition, () => void>();
    for (const [shared, delivery] of deliveries) {
      const { id } = shared.replica;
      takeBacks.set(shared, shared.acquire(delivery.selection, member));
      results.of(id).delivery = delivery;
      if (member.canReclaim)
        results.of(id).grant = {
          stateEpoch: shared.stateEpoch,
          logEpoch: shared.replica.leaderEpoch,
          otherSuccessMs: shared.otherSuccessMs(member.memberId),
        };
      // The partitions that were not served come first next time.
      session.partitions.delete(partitionKey(id));
      session.partitions.set(partitionKey(id), id);
    }
    if (request.wantsExtensions) this.#addHints(opened);
    // A leader that does not know of its successor would deliver records that were accepted there, or keep
    // its workers waiting while the successor takes writes.
    const served = this.#deps.hasLostController() ? opened : [...deliveries.keys()];
    const doubted = served.filter((shared) => !results.confirmed.has(shared));
    if (doubted.length === 0) return;
    const confirmed = await this.#deps.leadership.confirm(doubted.map(({ replica }) => replica));
    for (const shared of doubted) {
      if (confirmed.has(shared.replica) && shared.isCurrent) continue;
      takeBacks.get(shared)?.();
      Object.assign(results.of(shared.replica.id), { fetchError: notLeader, delivery: null });
    }
  }

  #addHints(opened: readonly SharePartition[]): void {
    const { session, results } = this.#call;
    const nowMs = this.#deps.clock.monotonicMs();
    const counted = new Set<unknown>();
    let backlog = 0;
    for (const shared of opened) {
      const failing = counted.has(shared.failing) ? 0 : shared.failing.count(nowMs);
      if (failing > 0) {
        counted.add(shared.failing);
        results.of(shared.replica.id).failingRecords = failing;
      }
      backlog += shared.backlog;
      if (shared.unreportedCount > 0) results.of(shared.replica.id).deletedRecords = shared.unreportedCount;
      shared.unreportedCount = 0;
    }
    // Half a share, because the others may be about to take theirs.
    const members = this.#deps.shares.leader.sessions.countOf(session.groupId);
    if (members > 1) results.fairShare = Math.min(2 ** 30, Math.max(1, Math.floor(backlog / members / 2)));
  }
}
