// Admin calls about ACLs. kafkajs' enumerations are the protocol's numbers, so they pass through unchanged.
import type { AclFilter, Admin, DeleteAclResponse, DescribeAclResponse } from "kafkajs";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  ResourcePatternTypes,
} from "../constants.ts";
import { controllerRule, type StartCall, throwFirstError } from "./admin-call.ts";
import { checkArray, refuse } from "./arguments.ts";

/** Version 0 has no pattern types. */
const versions = { min: 1 };

const textFields = ["principal", "host", "resourceName"] as const;

const numberFields = [
  { field: "operation", label: "operation", values: AclOperationTypes },
  { field: "resourcePatternType", label: "resource pattern", values: ResourcePatternTypes },
  { field: "permissionType", label: "permission", values: AclPermissionTypes },
  { field: "resourceType", label: "resource", values: AclResourceTypes },
] as const;

export function aclCalls(start: StartCall): Pick<Admin, "createAcls" | "describeAcls" | "deleteAcls"> {
  return {
    async createAcls({ acl }) {
      checkEntries("ACL", acl, (text) => typeof text === "string");
      const creations = acl.map((entry) => ({
        resourceType: entry.resourceType,
        resourceName: entry.resourceName,
        resourcePatternType: entry.resourcePatternType,
        principal: entry.principal,
        host: entry.host,
        operation: entry.operation,
        permissionType: entry.permissionType,
      }));
      const call = await start();
      await call.retrying(controllerRule("Could not create ACL"), async () => {
        throwFirstError((await call.toController(apis.CreateAcls, { creations }, versions)).results);
      });
      return true;
    },

    async describeAcls(filter) {
      checkFilter(filter);
      const call = await start();
      return await call.retrying(
        { codes: [ErrorCode.NOT_CONTROLLER], warning: "Could not describe ACL" },
        async () => {
          const response = await call.toController(apis.DescribeAcls, toFilter(filter), versions);
          throwFirstError([response]);
          const resources = response.resources.map((row) => ({
            ...toResource(row),
            acls: row.acls.map(toRule),
          }));
          return { resources } as DescribeAclResponse;
        },
      );
    },

    async deleteAcls({ filters }) {
      checkEntries("ACL Filter", filters, isFilterText);
      const body = { filters: filters.map(toFilter) };
      const call = await start();
      return await call.retrying(controllerRule("Could not delete ACL"), async () => {
        const { filterResults } = await call.toController(apis.DeleteAcls, body, versions);
        throwFirstError([...filterResults, ...filterResults.flatMap(({ matchingAcls }) => matchingAcls)]);
        const filterResponses = filterResults.map(({ errorCode, errorMessage, matchingAcls }) => ({
          errorCode,
          errorMessage,
          matchingAcls: matchingAcls.map((row) => ({
            errorCode: row.errorCode,
            errorMessage: row.errorMessage,
            ...toResource(row),
            ...toRule(row),
          })),
        }));
        return { filterResponses } as DeleteAclResponse;
      });
    },
  };
}

function isFilterText(text: unknown): boolean {
  return text === undefined || typeof text === "string";
}

function checkEntries(name: string, entries: readonly AclFilter[], isText: (text: unknown) => boolean): void {
  checkArray(name, entries);
  if (entries.length === 0) refuse(`Empty ${name} array`);
  for (const field of textFields) {
    if (!entries.every((entry) => isText(entry[field])))
      refuse(`Invalid ${name} array, the ${field}s have to be a valid string`);
  }
  for (const { field, label, values } of numberFields) {
    const invalid = entries.find((entry) => !Object.values<number>(values).includes(entry[field]));
    if (invalid) refuse(`Invalid ${label} type ${invalid[field]}: ${JSON.stringify(invalid)}`);
  }
}

function checkFilter(filter: AclFilter): void {
  for (const field of textFields)
    if (!isFilterText(filter[field])) refuse(`Invalid ${field}, the ${field} have to be a valid string`);
  for (const { field, label, values } of numberFields) {
    if (Object.values<number>(values).includes(filter[field])) continue;
    refuse(`Invalid ${label}${field === "resourcePatternType" ? " filter" : ""} type ${filter[field]}`);
  }
}

function toFilter(filter: AclFilter) {
  return {
    resourceTypeFilter: filter.resourceType,
    resourceNameFilter: filter.resourceName ?? null,
    patternTypeFilter: filter.resourcePatternType,
    principalFilter: filter.principal ?? null,
    hostFilter: filter.host ?? null,
    operation: filter.operation,
    permissionType: filter.permissionType,
  };
}

function toResource(row: { resourceType: number; resourceName: string; patternType: number }) {
  const { resourceType, resourceName, patternType } = row;
  return { resourceType, resourceName, resourcePatternType: patternType };
}

function toRule(row: { principal: string; host: string; operation: number; permissionType: number }) {
  const { principal, host, operation, permissionType } = row;
  return { principal, host, operation, permissionType };
}
