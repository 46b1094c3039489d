// shell: removes from the group the member left behind by a crashed pipeline with the same transactional id.
// The group would otherwise reserve that member's partitions until its session times out.
//
// Each start has a group instance id of its own, which begins with the transactional id. With one id for all
// starts, a predecessor that is still alive would rejoin and fence its successor.
import type { ClientEnv } from "../../base/ports/env.ts";
import { randomUuid } from "../../base/uuid.ts";
import type { AdminClient } from "../admin/admin.ts";
import type { GroupMember } from "../admin/group-calls.ts";
import { asError, hasBrokerCode, hasClientCode } from "../errors.ts";
import type { GroupMetadata } from "../group/offset-commit.ts";

const separator = "@";

export function newInstanceId({ random }: Pick<ClientEnv, "random">, transactionalId: string): string {
  return `${transactionalId}${separator}${randomUuid(random)}`;
}

interface Successor {
  readonly groupId: string;
  readonly transactionalId: string;
  readonly instanceId: string;
  readonly membership: () => Pick<GroupMetadata, "memberId">;
}

/** Never rejects: without the removal, the pipeline only resumes later. */
export async function removePredecessors(
  { log }: Pick<ClientEnv, "log">,
  admin: AdminClient,
  successor: Successor,
): Promise<void> {
  const { groupId, transactionalId } = successor;
  try {
    const [group] = await admin.describeGroups([groupId]);
    const members = group!.members
      .filter((member) => isPredecessor(member, successor))
      .map(({ instanceId }) => ({ instanceId: instanceId! }));
    await admin.removeGroupMembers(groupId, { members, reason: `${transactionalId} has started again` });
  } catch (error) {
    const isGone = hasBrokerCode(error, "GROUP_ID_NOT_FOUND") || hasBrokerCode(error, "UNKNOWN_MEMBER_ID");
    if (isGone || hasClientCode(error, "CLOSED")) return;
    const facts = { group: groupId, transactionalId, reason: asError(error).message };
    log.warn(facts, "if an earlier instance has crashed, its partitions wait for its session timeout");
  }
}

function isPredecessor({ instanceId, memberId, type, epoch }: GroupMember, successor: Successor): boolean {
  if (instanceId === null) return false;
  if (instanceId !== successor.instanceId) {
    const at = instanceId.lastIndexOf(separator);
    return at >= 0 && instanceId.slice(0, at) === successor.transactionalId;
  }
  // The application has chosen the instance id. A join replaces a classic member, and one that has left.
  return type === "consumer" && epoch >= 0 && memberId !== successor.membership().memberId;
}
