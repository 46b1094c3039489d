// shell: finds out whether a login has the rights that a guard depends on. Brokers leave out of their
// lists whatever ACLs hide, so an empty list alone proves nothing.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import type { AdminClient } from "../../../client/admin/admin.ts";
import type { AdminCalls } from "../../../client/admin/admin-calls.ts";
import { onCoordinators } from "../../../client/admin/coordinator-requests.ts";
import { brokerError, hasBrokerCode, hasClientCode } from "../../../client/errors.ts";
import type { ConnectionConfig } from "../../../client/options/connection-options.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { type AclOperation, aclOperationCodes } from "../../../proto/security/acl.ts";
import { aclsIfAny } from "./access-calls.ts";
import { typicalAccess } from "./acl-checks.ts";
import { describeOwnLogin } from "./own-login.ts";

/** The operations and resources of `ottla acl add`, such as ["describe", "group:*"]. */
export type Right = readonly string[];

const includes = (bits: number, operation: AclOperation): boolean =>
  (bits & (1 << aclOperationCodes[operation])) !== 0;

/** Null if the broker does not say. */
export async function mayDescribeCluster(calls: AdminCalls): Promise<boolean | null> {
  const request = { includeClusterAuthorizedOperations: true };
  try {
    const { clusterAuthorizedOperations: bits } = await calls.retry("describe the cluster", () =>
      calls.cluster.toAny(apis.DescribeCluster, request),
    );
    return bits < 0 ? null : includes(bits, "DESCRIBE");
  } catch (error) {
    if (hasClientCode(error, "UNSUPPORTED_BY_BROKER")) return null;
    throw error;
  }
}

/** The group need not exist. Null if it is hidden. */
async function operationsOn(calls: AdminCalls, groupId: string): Promise<number | null> {
  const query = { kind: "group", what: `describe group ${groupId}`, ids: [groupId] } as const;
  const found = await onCoordinators(calls, query, async ({ ids, send }) => {
    // Later versions report a missing group as an error, without its operations.
    const body = (version: number) => ({ groups: ids, includeAuthorizedOperations: version >= 3 });
    const [group] = (await send(apis.DescribeGroups, body, { versions: { max: 5 } })).groups;
    const { errorCode, authorizedOperations } = group!;
    const result = errorCode === ErrorCode.NONE ? authorizedOperations : brokerError(query.what, errorCode);
    return new Map([[groupId, result]]);
  });
  const result = found.get(groupId)!;
  if (hasBrokerCode(result, "GROUP_AUTHORIZATION_FAILED")) return null;
  if (result instanceof Error) throw result;
  return result;
}

/**
 * What the login lacks to list the groups with these names or prefixes (`name*`), or null. DESCRIBE on the
 * cluster lists every group. Without it, a DENY on single groups cannot be detected.
 */
export async function rightToListGroups(
  calls: AdminCalls,
  names: readonly string[] = ["*"],
): Promise<Right | null> {
  const listsAll = await mayDescribeCluster(calls);
  if (listsAll) return null;
  for (const name of names) {
    const bits = await operationsOn(calls, name);
    if (bits === null) return ["describe", `group:${name}`];
    // With allow.everyone.if.no.acl.found, a name without ACLs allows everything, and others stay hidden.
    if (name === "*" && listsAll === false && includes(bits, "DELETE")) return ["describe", "cluster"];
  }
  return null;
}

export function mayWrite(calls: AdminCalls, name: string): Promise<boolean> {
  return mayUseTopic(calls, name, "WRITE");
}

/** True also if the broker does not say. The topic must exist. */
export async function mayUseTopic(
  calls: AdminCalls,
  name: string,
  operation: AclOperation,
): Promise<boolean> {
  const body = (version: number) => ({
    topics: [{ name }],
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: version >= 8,
  });
  const { topics } = await calls.retry(`describe topic ${name}`, () =>
    calls.cluster.toAny(apis.Metadata, body),
  );
  const bits = topics[0]?.topicAuthorizedOperations ?? -1;
  return bits < 0 || includes(bits, operation);
}

/** An ACL can hide its ids while all others are visible: a DENY, or any ACL if the rest are open. */
export async function seesAllTransactions(admin: AdminClient): Promise<boolean> {
  const acls = await aclsIfAny(admin, { resourceType: "TRANSACTIONAL_ID" }).catch((error) => {
    if (hasBrokerCode(error, "CLUSTER_AUTHORIZATION_FAILED")) return null;
    throw error;
  });
  const ids = new Set(["*", ...(acls ?? []).map((acl) => typicalAccess(acl).resourceName)]);
  try {
    await admin.describeTransactions([...ids], { skipMissing: true });
    return true;
  } catch (error) {
    if (hasBrokerCode(error, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED")) return false;
    throw error;
  }
}

/** The command, in backticks, with which an administrator gives this login the right. */
export async function grantCommand(
  { env, connection }: { readonly env: ClientEnv; readonly connection: ConnectionConfig },
  right: Right,
): Promise<string> {
  const login = await describeOwnLogin(env, connection).catch(() => null);
  return `\`ottla acl add ${typedCommand([login?.principal ?? "USER", ...right])}\``;
}
