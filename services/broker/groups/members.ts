// shell: the requests of group members: JoinGroup, SyncGroup, Heartbeat, LeaveGroup and
// ConsumerGroupHeartbeat. An error of the whole request is thrown; services/kafka builds the response from
// it.
import { limits } from "../../../base/limits.ts";
import { randomUuid } from "../../../base/uuid.ts";
import type { RequestSender } from "../../../cluster/coordinator/consumer/consumer-draft.ts";
import { consumerProtocolDisabled } from "../../../cluster/coordinator/consumer/heartbeat.ts";
import { pendingMatches } from "../../../cluster/coordinator/consumer/regexes.ts";
import type { GroupShard } from "../../../cluster/coordinator/group-shard.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../../proto/kafka/apis.ts";
import type { BrokerDeps } from "../deps.ts";
import { validateGroupId } from "../find-coordinator.ts";
import { mapInTurns } from "../map-in-turns.ts";

/** `newMemberId` only matters for requests that join. */
function senderOf({ clientId, clientHost, apiVersion }: RequestContext, newMemberId = ""): RequestSender {
  return { clientId, clientHost, apiVersion, newMemberId };
}

export async function handleJoinGroup(
  deps: BrokerDeps,
  request: RequestOf<"JoinGroup">,
  context: RequestContext,
): Promise<ResponseOf<"JoinGroup">> {
  const { groupId, sessionTimeoutMs, groupInstanceId } = request;
  validateGroupId(groupId);
  checkSessionTimeout(deps, sessionTimeoutMs);
  checkSize(
    "metadata",
    request.protocols.map(({ metadata }) => metadata),
  );
  const shard = deps.groups.shardFor(groupId);
  shard.refuseShareGroup(groupId, "INCONSISTENT_GROUP_PROTOCOL");
  const newMemberId = `${groupInstanceId ?? context.clientId}-${randomUuid(deps.random)}`;
  const sender = senderOf(context, newMemberId);
  // If the group has members of the consumer protocol, it decides whether this classic one can join them.
  const joined = shard.consumer.deleteIfEmpty(groupId)
    ? joinClassicGroup(shard, request, sender)
    : shard.consumer.classicJoin(request, sender);
  // The member is in the group by now, although the response may take long.
  const memberId = request.memberId || newMemberId;
  const kind = request.memberId === "" ? "join" : "other";
  shard.crashes.heard(groupId, { memberId, kind, graceMs: request.disconnectGraceMs }, context.connection);
  return await joined;
}

async function joinClassicGroup(
  shard: GroupShard,
  request: RequestOf<"JoinGroup">,
  { clientId, clientHost, apiVersion, newMemberId }: RequestSender,
): Promise<ResponseOf<"JoinGroup">> {
  const { groupId, sessionTimeoutMs, groupInstanceId, rebalanceTimeoutMs } = request;
  const reply = await shard.classic.join(groupId, {
    apiVersion,
    memberId: request.memberId,
    groupInstanceId,
    clientId,
    clientHost,
    protocolType: request.protocolType,
    // The group outlives the request and its buffer. (Slicing a Buffer does not copy it.)
    protocols: request.protocols.map(({ name, metadata }) => ({ name, metadata: new Uint8Array(metadata) })),
    sessionTimeoutMs,
    // Version 0 has no rebalance timeout.
    rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs,
    newMemberId,
  });
  return { throttleTimeMs: 0, ...reply };
}

function checkSessionTimeout({ groupSettings }: BrokerDeps, sessionTimeoutMs: number): void {
  const { sessionTimeoutMinMs: min, sessionTimeoutMaxMs: max } = groupSettings();
  if (sessionTimeoutMs >= min && sessionTimeoutMs <= max) return;
  const text =
    `the session timeout is ${sessionTimeoutMs} ms; group.min.session.timeout.ms and ` +
    `group.max.session.timeout.ms allow ${min} to ${max}`;
  throw new BrokerError("INVALID_SESSION_TIMEOUT", text);
}

function checkSize(what: string, parts: readonly Uint8Array[]): void {
  const bytes = parts.reduce((sum, { length }) => sum + length, 0);
  if (bytes <= limits.groupRequestBytesMax) return;
  const text = `the request has ${bytes} bytes of ${what}; the limit is ${limits.groupRequestBytesMax}`;
  throw new BrokerError("POLICY_VIOLATION", text);
}

export async function handleSyncGroup(
  deps: BrokerDeps,
  request: RequestOf<"SyncGroup">,
  context: RequestContext,
): Promise<ResponseOf<"SyncGroup">> {
  const { groupId } = request;
  validateGroupId(groupId);
  checkSize(
    "assignments",
    request.assignments.map(({ assignment }) => assignment),
  );
  const shard = deps.groups.shardFor(groupId);
  shard.crashes.heard(groupId, { memberId: request.memberId, kind: "other" }, context.connection);
  if (shard.consumer.hasGroup(groupId)) return await shard.consumer.classicSync(request, senderOf(context));
  const reply = await shard.classic.sync(groupId, {
    generation: request.generationId,
    memberId: request.memberId,
    groupInstanceId: request.groupInstanceId,
    protocolType: request.protocolType,
    protocolName: request.protocolName,
    assignments: request.assignments.map(({ memberId, assignment }) => ({
      memberId,
      assignment: new Uint8Array(assignment),
    })),
  });
  return { throttleTimeMs: 0, ...reply };
}

export async function handleHeartbeat(
  deps: BrokerDeps,
  request: RequestOf<"Heartbeat">,
  context: RequestContext,
): Promise<ResponseOf<"Heartbeat">> {
  const { groupId, generationId: generation, memberId, groupInstanceId } = request;
  validateGroupId(groupId);
  const shard = deps.groups.shardFor(groupId);
  const heartbeatIntervalMs = request.asksForInterval ? deps.groups.heartbeatIntervalMs() : 0;
  const { isPresence, disconnectGraceMs: graceMs } = request;
  const kind = isPresence ? "presence" : "other";
  const isMember = shard.crashes.heard(groupId, { memberId, kind, graceMs }, context.connection);
  const asksForPresence = shard.crashes.needsPresence(groupId, memberId);
  const response = { throttleTimeMs: 0, heartbeatIntervalMs, asksForPresence };
  if (isPresence) {
    // On an error, the client closes its presence connection.
    const isWanted = isMember && !context.connection?.isCrowded();
    return { ...response, errorCode: isWanted ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID };
  }
  if (shard.consumer.hasGroup(groupId))
    return { ...response, ...(await shard.consumer.classicHeartbeat(request, senderOf(context))) };
  const errorCode = shard.classic.heartbeat(groupId, { generation, memberId, groupInstanceId });
  return { ...response, errorCode };
}

const firstVersionWithMemberList = 3;

export async function handleLeaveGroup(
  deps: BrokerDeps,
  request: RequestOf<"LeaveGroup">,
  context: RequestContext,
): Promise<ResponseOf<"LeaveGroup">> {
  const { groupId, memberId } = request;
  validateGroupId(groupId);
  const hasList = context.apiVersion >= firstVersionWithMemberList;
  const leaving = hasList ? request.members : [{ memberId, groupInstanceId: null }];
  const shard = deps.groups.shardFor(groupId);
  if (shard.consumer.hasGroup(groupId)) return await shard.consumer.classicLeave(request, senderOf(context));
  const codes = errorCodesOf(() => shard.classic.leave(groupId, leaving), leaving.length);
  const members = leaving.map((member, index) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    errorCode: codes[index]!,
  }));
  return {
    throttleTimeMs: 0,
    errorCode: hasList ? ErrorCode.NONE : codes[0]!,
    members: hasList ? members : [],
  };
}

/** If the group does not exist, every member has the error code for that. */
function errorCodesOf(leave: () => number[], count: number): number[] {
  try {
    return leave();
  } catch (error) {
    if (!(error instanceof BrokerError) || error.errorName !== "UNKNOWN_MEMBER_ID") throw error;
    return new Array(count).fill(ErrorCode.UNKNOWN_MEMBER_ID);
  }
}

export async function handleConsumerGroupHeartbeat(
  deps: BrokerDeps,
  request: RequestOf<"ConsumerGroupHeartbeat">,
  context: RequestContext,
): Promise<ResponseOf<"ConsumerGroupHeartbeat">> {
  const { groupId } = request;
  validateGroupId(groupId);
  if (!deps.groupSettings().consumerProtocolEnabled) throw consumerProtocolDisabled();
  const regexes = deps.groups.shardFor(groupId).consumer.regexesOf(groupId);
  if (request.subscribedTopicRegex) regexes.push(request.subscribedTopicRegex);
  for (const regex of regexes) {
    const steps = pendingMatches(regex, deps.metadata.image.topicIdsByName);
    if (steps.length > 0) await mapInTurns(context.turns, steps, (step) => step());
  }
  const shard = deps.groups.shardFor(groupId);
  shard.refuseShareGroup(groupId);
  const sender = senderOf(context, randomUuid(deps.random));
  const { rights } = context;
  const memberId = request.memberId || sender.newMemberId;
  const viewer = rights && {
    memberId,
    mayDescribe: (topic: string): boolean => rights.allows("DESCRIBE", "TOPIC", topic),
  };
  const reply = shard.consumer.heartbeat(request, viewer === undefined ? sender : { ...sender, viewer });
  const kind = request.memberEpoch === 0 ? "join" : "other";
  shard.crashes.heard(groupId, { memberId, kind, graceMs: request.disconnectGraceMs }, context.connection);
  return { ...(await reply), asksForPresence: shard.crashes.needsPresence(groupId, memberId) };
}
