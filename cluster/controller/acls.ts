// core: CreateAcls and DeleteAcls. Both can be repeated: an ACL that exists is not created again, and a
// filter may match nothing. All changes of one request are committed together.
//
// Sources: KIP-140, KIP-290; Kafka, AclControlManager
import { limits } from "../../base/limits.ts";
import { ErrorCode } from "../../proto/errors.ts";
import type { RequestOf, ResponseOf } from "../../proto/kafka/apis.ts";
import { type Acl, clusterResourceName } from "../../proto/security/acl.ts";
import { aclFinder, aclKey } from "../../proto/security/acl-filter.ts";
import { aclFromFields, aclToFields, filterFromFields } from "../../proto/security/admin-codes.ts";
import type { MetadataImage } from "../metadata/image.ts";
import type { NewRecord } from "../metadata/records.ts";
import { additionProblem, errorFields, invalid, lengthProblem, sizeProblem } from "./security-checks.ts";
import { type ApiError, type ControllerDecision, isApiError } from "./settings.ts";

export function decideCreateAcls(
  image: MetadataImage,
  { creations }: RequestOf<"CreateAcls">,
): ControllerDecision<ResponseOf<"CreateAcls">> {
  const tooMany = sizeProblem(creations.length, "ACLs");
  const created = new Set<string>();
  const records: NewRecord[] = [];
  const create = (creation: (typeof creations)[number]): ApiError | null => {
    const acl = validAcl(creation);
    if (isApiError(acl)) return acl;
    const key = aclKey(acl);
    if (image.acls.has(key) || created.has(key)) return null;
    const problem = additionProblem(image, "ACLs", image.acls.size + created.size);
    if (problem !== null) return problem;
    created.add(key);
    records.push({ type: "AccessControlEntry", ...aclToFields(acl) });
    return null;
  };
  const results = creations.map((creation) => errorFields(tooMany ?? create(creation)));
  return { records, reply: { throttleTimeMs: 0, results } };
}

/** Like Kafka, accepts ACLs that can never match, such as one whose host is a name. */
function validAcl(creation: RequestOf<"CreateAcls">["creations"][number]): Acl | ApiError {
  const acl = aclFromFields({ ...creation, patternType: creation.resourcePatternType });
  if (typeof acl === "string") return invalid(`an ACL cannot have the ${acl}`);
  const { resourceType, resourceName, principal, host } = acl;
  const tooLong =
    lengthProblem("resource name", resourceName) ??
    lengthProblem("principal", principal) ??
    lengthProblem("host", host);
  if (tooLong !== null) return tooLong;
  if (resourceName === "") return invalid('the resource name is empty; the literal name "*" matches all');
  if (resourceType === "CLUSTER" && resourceName !== clusterResourceName)
    return invalid(`the name of the cluster resource must be ${clusterResourceName}`);
  if (principal.includes(":")) return acl;
  return invalid(`the principal ${JSON.stringify(principal)} has no type; write it as User:NAME`);
}

/** A filter without an exact name or a principal is compared with every ACL. */
const scannedMax = 5_000_000;

export function decideDeleteAcls(
  image: MetadataImage,
  { filters }: RequestOf<"DeleteAcls">,
): ControllerDecision<ResponseOf<"DeleteAcls">> {
  const refuse = (problem: ApiError) => {
    const filterResults = filters.map(() => ({ ...errorFields(problem), matchingAcls: [] }));
    return { records: [], reply: { throttleTimeMs: 0, filterResults } };
  };
  const tooMany = sizeProblem(filters.length, "filters");
  if (tooMany !== null) return refuse(tooMany);
  let scanned = 0;
  const find = aclFinder([...image.acls.values()], (count) => {
    scanned += count;
  });
  const deleted = new Set<Acl>();
  const filterResults: ResponseOf<"DeleteAcls">["filterResults"] = [];
  let matchCount = 0;
  for (const fields of filters) {
    const filter = filterFromFields(fields);
    if (typeof filter === "string") {
      filterResults.push({ ...errorFields(invalid(`a filter cannot have the ${filter}`)), matchingAcls: [] });
      continue;
    }
    const matches = find(filter);
    if (scanned > scannedMax) {
      const text = `the filters take over ${scannedMax} comparisons; send fewer, or name a principal in each`;
      return refuse({ error: "POLICY_VIOLATION", text });
    }
    for (const acl of matches) deleted.add(acl);
    // Filters may overlap, and the response lists an ACL for each filter that matches it.
    matchCount += matches.length;
    if (deleted.size > limits.securityChangesPerRequestMax || matchCount > limits.securityEntriesMax) {
      const text = `one request can delete at most ${limits.securityChangesPerRequestMax} ACLs`;
      return refuse({ error: "POLICY_VIOLATION", text: `${text}; use fewer or narrower filters` });
    }
    filterResults.push({ ...errorFields(null), matchingAcls: matches.map(deletedAclEntry) });
  }
  const records = [...deleted].map(
    (acl): NewRecord => ({ type: "RemoveAccessControlEntry", ...aclToFields(acl) }),
  );
  return { records, reply: { throttleTimeMs: 0, filterResults } };
}

/** How a DeleteAcls response lists an ACL that was deleted. */
export function deletedAclEntry(acl: Acl) {
  return { errorCode: ErrorCode.NONE, errorMessage: null, ...aclToFields(acl) };
}
