// shell: admin calls about ACLs.
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import {
  type Acl,
  type AclFilter,
  aclOperationCodes,
  patternTypeCodes,
  permissionCodes,
  resourceTypeCodes,
} from "../../proto/security/acl.ts";
import { aclKey } from "../../proto/security/acl-filter.ts";
import {
  type AclFields,
  aclFromFields,
  aclToFields,
  filterToFields,
} from "../../proto/security/admin-codes.ts";
import { brokerError, ClientError } from "../errors.ts";
import { quote } from "../options/read-options.ts";
import type { AdminCalls } from "./admin-calls.ts";
import { checkFields, inRequests } from "./security-input.ts";

/** Version 0 has no pattern types. */
const options = { versions: { min: 1 } };

/** Null stands for any text. */
const aclValues = {
  principal: null,
  host: null,
  operation: Object.keys(aclOperationCodes),
  permission: Object.keys(permissionCodes),
  resourceType: Object.keys(resourceTypeCodes),
  resourceName: null,
  patternType: Object.keys(patternTypeCodes),
};
const filterValues = { ...aclValues, patternType: [...aclValues.patternType, "MATCH"] };

/** A misspelled field must be an error: in a filter it would match, and delete, too much. */
function check(what: string, given: AclFilter, kind: "ACL" | "filter"): void {
  const fields: Record<string, readonly string[] | null> = kind === "ACL" ? aclValues : filterValues;
  checkFields(`${what}: the ${kind}`, given, Object.keys(fields));
  for (const [name, allowed] of Object.entries(fields)) {
    const value: unknown = given[name as keyof AclFilter];
    if (value === undefined && kind === "filter") continue;
    if (typeof value === "string" && (allowed?.includes(value) ?? true)) continue;
    const expected = allowed === null ? "a string" : `one of ${allowed.join(", ")}`;
    throw new ClientError("INVALID_OPTION", `${what}: ${name} is ${quote(value)}; it should be ${expected}`);
  }
}

export async function createAcls(calls: AdminCalls, acls: readonly Acl[]): Promise<void> {
  for (const acl of acls) check("create ACLs", acl, "ACL");
  // If this takes several requests, no ALLOW is in force without the DENY that restricts it.
  const ordered = ["DENY", "ALLOW"].flatMap((first) => acls.filter(({ permission }) => permission === first));
  for (const some of inRequests(ordered)) {
    const creations = some.map(aclToFields).map(({ patternType, ...fields }) => {
      return { ...fields, resourcePatternType: patternType };
    });
    await calls.retry("create ACLs", async () => {
      const { results } = await calls.toController(apis.CreateAcls, { creations }, options);
      if (results.length !== some.length)
        throw new ClientError("MALFORMED_ANSWER", "create ACLs: the response does not list every ACL");
      const index = results.findIndex(({ errorCode }) => errorCode !== ErrorCode.NONE);
      if (index < 0) return;
      const { principal, resourceType, resourceName } = some[index]!;
      const what = `create an ACL for ${quote(principal)} on ${resourceType} ${quote(resourceName)}`;
      throw brokerError(what, results[index]!.errorCode, results[index]!.errorMessage);
    });
  }
}

export async function describeAcls(calls: AdminCalls, filter: AclFilter): Promise<Acl[]> {
  const what = "describe ACLs";
  check(what, filter, "filter");
  return await calls.retry(what, async () => {
    // The broker that makes this client's changes has applied them; another one may not have yet.
    const response = await calls.toController(apis.DescribeAcls, filterToFields(filter), options);
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError(what, response.errorCode, response.errorMessage);
    const rows = response.resources.flatMap(({ acls, ...resource }) =>
      acls.map((acl) => ({ ...resource, ...acl })),
    );
    return sortedAcls(what, rows);
  });
}

export async function deleteAcls(calls: AdminCalls, filters: readonly AclFilter[]): Promise<Acl[]> {
  const what = "delete ACLs";
  for (const filter of filters) check(what, filter, "filter");
  const deleted: AclFields[] = [];
  // If this takes several requests, a DENY outlasts the ALLOW that it restricts.
  const isDeny = ({ permission }: AclFilter): boolean => permission === "DENY";
  for (const some of inRequests([...filters.filter((one) => !isDeny(one)), ...filters.filter(isDeny)])) {
    const body = { filters: some.map(filterToFields) };
    await calls.retry(what, async () => {
      const { filterResults } = await calls.toController(apis.DeleteAcls, body, options);
      const matches = filterResults.flatMap(({ matchingAcls }) => matchingAcls);
      for (const match of matches) if (match.errorCode === ErrorCode.NONE) deleted.push(match);
      const refused = [...filterResults, ...matches].find(({ errorCode }) => errorCode !== ErrorCode.NONE);
      if (refused !== undefined) throw brokerError(what, refused.errorCode, refused.errorMessage);
    });
  }
  return sortedAcls(what, deleted);
}

/** Each ACL once. */
function sortedAcls(what: string, rows: readonly AclFields[]): Acl[] {
  const byKey = new Map<string, Acl>();
  for (const row of rows) {
    const acl = aclFromFields(row);
    if (typeof acl === "string")
      throw new ClientError(
        "MALFORMED_ANSWER",
        `${what}: an ACL has the ${acl}, which this client does not know`,
      );
    byKey.set(aclKey(acl), acl);
  }
  return [...byKey.keys()].sort().map((key) => byKey.get(key)!);
}
