// core: principals, operations, resources and ACLs as people type them: `User:bob allow read topic:orders-*`.
// Whatever these functions print, they also parse. Parsers throw FormatError.
import { FormatError } from "../../base/formats/format-error.ts";
import { nearestName } from "../../base/nearest-name.ts";
import {
  type Acl,
  type AclOperation,
  aclOperationCodes,
  clusterResourceName,
  type ResourceType,
  resourceTypeCodes,
} from "./acl.ts";
import { canonicalAddress } from "./host-address.ts";

export type ResourcePattern = Pick<Acl, "resourceType" | "resourceName" | "patternType">;

/** DESCRIBE_CONFIGS becomes "describe-configs". */
export function wordOf(name: AclOperation | ResourceType): string {
  return name.toLowerCase().replaceAll("_", "-");
}

/** For a word that is not one of `known`. */
export function unknownWord(kind: string, word: string, known: readonly string[]): FormatError {
  const nearest = nearestName(word.toLowerCase(), known);
  const advice = nearest === null ? `use one of ${known.join(", ")}` : `did you mean ${nearest}?`;
  return new FormatError(`${JSON.stringify(word)} is not ${kind}; ${advice}`);
}

/** Also accepts the spellings of Kafka's tools, such as DescribeConfigs. */
function lookUp<Name extends AclOperation | ResourceType>(
  kind: string,
  word: string,
  codes: Readonly<Record<Name, number>>,
): Name {
  const letters = (text: string): string => text.toLowerCase().replace(/[-_]/g, "");
  const names = Object.keys(codes) as Name[];
  const found = names.find((name) => letters(name) === letters(word));
  if (found === undefined) throw unknownWord(kind, word, names.map(wordOf));
  return found;
}

export function parseOperation(word: string): AclOperation {
  return lookUp("an operation", word, aclOperationCodes);
}

/** "read,describe" */
export function parseOperations(text: string): AclOperation[] {
  return [...new Set(text.split(",").map((word) => parseOperation(word.trim())))];
}

/** A name without a type is a user: "bob" is "User:bob". */
export function parsePrincipal(text: string): string {
  const principal = /^[A-Za-z]+:/.test(text) ? text : `User:${text}`;
  if (principal.indexOf(":") === principal.length - 1) {
    throw new FormatError(`the principal ${JSON.stringify(text)} has no name; write it like User:bob`);
  }
  return principal;
}

/** Apache Kafka compares addresses as text, so an IPv6 address must have the form that it uses. */
export function parseHost(text: string): string {
  const host = text === "*" ? text : canonicalAddress(text);
  if (host !== null) return host;
  throw new FormatError(
    `the host ${JSON.stringify(text)} must be one IP address or *, not a name or a range`,
  );
}

/** "orders" is one resource, "orders-*" is a prefix, and "*" is every resource of the type. */
export function patternOf(resourceType: ResourceType, name: string): ResourcePattern {
  if (name.length > 1 && name.endsWith("*")) {
    return { resourceType, resourceName: name.slice(0, -1), patternType: "PREFIXED" };
  }
  return { resourceType, resourceName: name, patternType: "LITERAL" };
}

export const clusterPattern: ResourcePattern = patternOf("CLUSTER", clusterResourceName);

/** "cluster" or "TYPE:NAME". In "TYPE=NAME", a star at the end is part of the name. */
export function parseResource(text: string): ResourcePattern {
  if (text.toLowerCase() === "cluster") return clusterPattern;
  const [, type, separator, name] = /^([^:=]+)([:=])(.+)$/s.exec(text) ?? [];
  if (type === undefined || name === undefined) {
    const examples = "topic:orders, 'topic:orders-*', group:billing, transactional-id:import or cluster";
    throw new FormatError(`${JSON.stringify(text)} is not a resource; write it like ${examples}`);
  }
  const resourceType = lookUp("a resource type", type, resourceTypeCodes);
  if (separator === "=") return { resourceType, resourceName: name, patternType: "LITERAL" };
  return patternOf(resourceType, name);
}

export function resourceText({ resourceType, resourceName, patternType }: ResourcePattern): string {
  const type = wordOf(resourceType);
  if (patternType === "PREFIXED") return `${type}:${resourceName}*`;
  if (resourceType === "CLUSTER" && resourceName === clusterResourceName) return type;
  return `${type}${resourceName.length > 1 && resourceName.endsWith("*") ? "=" : ":"}${resourceName}`;
}

/** True if the pattern applies to the resource of its type with this name. */
export function coversName({ resourceName, patternType }: ResourcePattern, name: string): boolean {
  if (patternType === "PREFIXED") return name.startsWith(resourceName);
  return resourceName === "*" || resourceName === name;
}

/** One ACL for each operation, from any host. */
export function allow(
  principal: string,
  operations: readonly AclOperation[],
  pattern: ResourcePattern,
): Acl[] {
  return operations.map((operation) => ({
    principal,
    host: "*",
    operation,
    permission: "ALLOW",
    ...pattern,
  }));
}

/** Everything but the operation. */
function ruleKey(acl: Acl): string {
  const { principal, resourceType, resourceName, patternType, permission, host } = acl;
  return [principal, resourceType, resourceName, patternType, permission, host].join("\0");
}

/** Equal for equal ACLs. */
export function aclIdentity(acl: Acl): string {
  return `${ruleKey(acl)}\0${String(aclOperationCodes[acl.operation]).padStart(2, "0")}`;
}

/** Without duplicates, by principal and then by resource. */
export function sortedAcls(acls: Iterable<Acl>): Acl[] {
  const unique = new Map([...acls].map((acl) => [aclIdentity(acl), acl]));
  return [...unique.keys()].sort().map((key) => unique.get(key)!);
}

/** ACLs that differ only in their operation. */
export interface Rule extends Omit<Acl, "operation"> {
  readonly operations: readonly AclOperation[];
}

export function rulesOf(acls: Iterable<Acl>): Rule[] {
  return [...Map.groupBy(sortedAcls(acls), ruleKey).values()].map((same) => {
    const { operation: _operation, ...rule } = same[0]!;
    return { ...rule, operations: same.map(({ operation }) => operation) };
  });
}

/** Clients choose names, so a name must not be able to add words or lines to a file of ACLs. */
function quotedIfNeeded(word: string): string {
  if (/^[!$-~]+$/.test(word)) return word;
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(word).replace(/[\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g, escaped);
}

/** The lines of a file of ACLs. */
export function aclLines(acls: Iterable<Acl>): string[] {
  return rulesOf(acls).map((rule) => {
    const { principal, permission, operations, host } = rule;
    const words = [principal, permission.toLowerCase(), operations.map(wordOf).join(","), resourceText(rule)];
    return [...words, ...(host === "*" ? [] : ["from", host])].map(quotedIfNeeded).join(" ");
  });
}

export function aclLine(acl: Acl): string {
  return aclLines([acl])[0]!;
}
