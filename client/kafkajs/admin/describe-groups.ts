// Describes groups as the brokers report them, with the members' subscriptions and assignments as bytes.
import type { GroupDescription, GroupDescriptions, RetryOptions } from "kafkajs";
import { apis } from "../../../proto/kafka/apis.ts";
import type { ClusterLink } from "../link/cluster-link.ts";
import { AdminCall, throwFirstError } from "./admin-call.ts";

/** Later versions report an unknown group as an error rather than as "Dead". */
const maxVersion = 5;

/** Connects the link if necessary. The groups are in the order of their coordinators. */
export async function describeGroups(
  link: ClusterLink,
  groupIds: readonly string[],
  retry?: RetryOptions,
): Promise<GroupDescriptions> {
  await link.connect();
  return { groups: await fetchGroups(new AdminCall(link, retry), groupIds) };
}

export function fetchGroups(call: AdminCall, groupIds: readonly string[]): Promise<GroupDescription[]> {
  const ids = groupIds.map(String);
  return call.retrying({ codes: "all" }, async () => {
    const coordinators = await call.coordinatorsOf(ids);
    const responses = await Promise.all(
      coordinators.map(({ groupIds: groups, send }) => send(apis.DescribeGroups, { groups }, maxVersion)),
    );
    const groups = responses.flatMap((response) => response.groups);
    throwFirstError(groups);
    return groups.map((group) => ({
      errorCode: group.errorCode,
      groupId: group.groupId,
      state: group.groupState as GroupDescription["state"],
      protocolType: group.protocolType,
      protocol: group.protocolData,
      members: group.members.map((member) => ({
        memberId: member.memberId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        memberMetadata: Buffer.from(member.memberMetadata),
        memberAssignment: Buffer.from(member.memberAssignment),
      })),
    }));
  });
}
