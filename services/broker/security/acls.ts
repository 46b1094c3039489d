// shell: DescribeAcls, CreateAcls and DeleteAcls.
import { deletedAclEntry } from "../../../cluster/controller/acls.ts";
import type { RequestContext } from "../../../proto/broker-api.ts";
import { BrokerError, ErrorCode } from "../../../proto/errors.ts";
import { apis, type RequestOf, type ResponseOf } from "../../../proto/kafka/apis.ts";
import { aclFinder, matchesFilter } from "../../../proto/security/acl-filter.ts";
import { aclToFields, filterFromFields } from "../../../proto/security/admin-codes.ts";
import type { BrokerDeps } from "../deps.ts";
import { commitChange } from "./commit-change.ts";

export function handleDescribeAcls(
  { metadata }: BrokerDeps,
  request: RequestOf<"DescribeAcls">,
): ResponseOf<"DescribeAcls"> {
  const filter = filterFromFields(request);
  if (typeof filter === "string")
    throw new BrokerError("INVALID_REQUEST", `a filter cannot have the ${filter}`);
  const resources = new Map<string, ResponseOf<"DescribeAcls">["resources"][number]>();
  for (const acl of metadata.image.acls.values()) {
    if (!matchesFilter(acl, filter)) continue;
    const { resourceType, resourceName, patternType, ...entry } = aclToFields(acl);
    const key = `${resourceType} ${patternType} ${resourceName}`;
    const resource = resources.get(key);
    if (resource === undefined)
      resources.set(key, { resourceType, resourceName, patternType, acls: [entry] });
    else resource.acls.push(entry);
  }
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    resources: [...resources.values()],
  };
}

export async function handleCreateAcls(
  deps: BrokerDeps,
  request: RequestOf<"CreateAcls">,
  context: RequestContext,
): Promise<ResponseOf<"CreateAcls">> {
  return (await commitChange(deps, apis.CreateAcls, request, context)).response;
}

export async function handleDeleteAcls(
  deps: BrokerDeps,
  request: RequestOf<"DeleteAcls">,
  context: RequestContext,
): Promise<ResponseOf<"DeleteAcls">> {
  const before = deps.metadata.image.acls;
  const { response, wasResent } = await commitChange(deps, apis.DeleteAcls, request, context);
  if (!wasResent) return response;
  // The last attempt does not list what an earlier one deleted: the ACLs that existed when the request
  // arrived, and are gone now.
  const { acls } = deps.metadata.image;
  const findGone = aclFinder([...before].filter(([key]) => !acls.has(key)).map(([, acl]) => acl));
  response.filterResults.forEach((result, index) => {
    const filter = filterFromFields(request.filters[index]!);
    if (result.errorCode !== ErrorCode.NONE || typeof filter === "string") return;
    const entries = [...result.matchingAcls, ...findGone(filter).map(deletedAclEntry)];
    result.matchingAcls = [...new Map(entries.map((entry) => [entryKey(entry), entry])).values()];
  });
  return response;
}

function entryKey(entry: ReturnType<typeof aclToFields>): string {
  const { resourceType, resourceName, patternType, principal, host, operation, permissionType } = entry;
  return JSON.stringify([
    resourceType,
    resourceName,
    patternType,
    principal,
    host,
    operation,
    permissionType,
  ]);
}
