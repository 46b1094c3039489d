// test: creating and deleting ACLs, with Kafka's answers for filters and validation.
import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { errorName } from "../../proto/errors.ts";
import type { Acl, AclFilter } from "../../proto/security/acl.ts";
import { aclFinder, matchesFilter } from "../../proto/security/acl-filter.ts";
import { aclFromFields, filterFromFields, filterToFields } from "../../proto/security/admin-codes.ts";
import { DecisionHarness } from "../../test/support/controller/decision-harness.ts";
import { aclWith, creationOf, deletionOf } from "../../test/support/controller/security-requests.ts";
import { decideCreateAcls, decideDeleteAcls } from "./acls.ts";

type Row = Record<string, unknown>;
interface Case {
  name: string;
  kind: string;
  acls: Row[];
  checks: Row[];
}

const casesFile = new URL("../../test/security/kafka-cases.json", import.meta.url);
const { cases } = JSON.parse(readFileSync(casesFile, "utf8")) as { cases: Case[] };

function fromCase({ name, expected: _, ...rest }: Row): Acl {
  const fields = Object.entries({ ...rest, resourceName: name });
  return Object.fromEntries(
    fields.filter(([, value]) => value !== null && value !== "ANY"),
  ) as unknown as Acl;
}

function setUp() {
  const harness = DecisionHarness.withBrokers(1);
  const create = (acls: readonly Acl[]): string[] => {
    const { results } = harness.commit(decideCreateAcls(harness.image, creationOf(acls)));
    return results.map(({ errorCode }) => errorName(errorCode));
  };
  const remove = (filters: readonly AclFilter[]) =>
    harness.commit(decideDeleteAcls(harness.image, deletionOf(filters))).filterResults;
  return { harness, create, remove };
}

const manyAcls = (count: number, from = 0): Acl[] =>
  Array.from({ length: count }, (_, index) => aclWith({ resourceName: `topic-${from + index}` }));

describe("Kafka's answers", () => {
  it.each(cases.filter(({ kind }) => kind === "acl-filter"))("$name", ({ acls: rows, checks }) => {
    const acls = rows.map(fromCase);
    for (const check of checks) {
      const filter = fromCase(check);
      const expected = (check.expected as number[]).map((index) => acls[index]);
      expect(filterFromFields(filterToFields(filter))).toEqual(filter);
      expect(acls.filter((acl) => matchesFilter(acl, filter))).toEqual(expected);
      expect(aclFinder(acls)(filter)).toEqual(expected);
      const { harness, create, remove } = setUp();
      create(acls);
      expect(remove([filter])[0]!.matchingAcls.map(aclFromFields)).toEqual(expected);
      expect([...harness.image.acls.values()]).toEqual(acls.filter((acl) => !expected.includes(acl)));
    }
  });

  it.each(cases.filter(({ kind }) => kind === "acl-validation"))("$name", ({ checks }) => {
    const { harness } = setUp();
    const request = creationOf(checks.map(fromCase));
    // UNKNOWN has the code 0, which the tables lack.
    for (const creation of request.creations)
      for (const field of ["operation", "permissionType", "resourceType"] as const) creation[field] ??= 0;
    const { results } = harness.commit(decideCreateAcls(harness.image, request));
    expect(results.map(({ errorCode }) => errorName(errorCode))).toEqual(checks.map((one) => one.expected));
    expect(harness.image.acls.size).toBe(checks.filter((one) => one.expected === "NONE").length);
  });
});

describe("CreateAcls", () => {
  it("writes an ACL once, however often it is requested", () => {
    const { harness, create } = setUp();
    const { end } = harness.image;
    expect(create([aclWith(), aclWith()])).toEqual(["NONE", "NONE"]);
    expect(create([aclWith()])).toEqual(["NONE"]);
    expect(harness.image.end).toBe(end + 1);
  });

  it("creates the valid ACLs of a request, and says what is wrong with the others", () => {
    const { harness } = setUp();
    const request = creationOf([
      aclWith(),
      aclWith({ principal: "alice" }),
      aclWith({ resourceType: "CLUSTER", resourceName: "mine" }),
      aclWith({ resourceName: "x".repeat(limits.securityNameCharactersMax + 1) }),
      aclWith(),
    ]);
    request.creations[4]!.resourcePatternType = 2;
    const { results } = harness.commit(decideCreateAcls(harness.image, request));
    expect(results.map(({ errorMessage }) => errorMessage)).toEqual([
      null,
      'the principal "alice" has no type; write it as User:NAME',
      "the name of the cluster resource must be kafka-cluster",
      "the resource name has 8193 characters; at most 8192 are allowed",
      "an ACL cannot have the pattern type 2",
    ]);
    expect([...harness.image.acls.values()]).toEqual([aclWith()]);
  });

  it("refuses too many ACLs for a request, or for the cluster", () => {
    const { harness, create } = setUp();
    const tooMany = manyAcls(limits.securityChangesPerRequestMax + 1);
    expect(new Set(create(tooMany))).toEqual(new Set(["POLICY_VIOLATION"]));
    const acl = aclWith();
    const keys = Array.from({ length: limits.securityEntriesMax - 1 }, (_, index) => String(index));
    harness.image = { ...harness.image, acls: new Map(keys.map((key) => [key, acl])) };
    expect(create(manyAcls(2))).toEqual(["NONE", "POLICY_VIOLATION"]);
    expect(create(manyAcls(1))).toEqual(["NONE"]);
  });
});

describe("DeleteAcls", () => {
  it("lists an ACL for each filter that matches it, and removes it once", () => {
    const { harness, create, remove } = setUp();
    create([aclWith(), aclWith({ principal: "User:bob" })]);
    const results = remove([{ principal: "User:alice" }, aclWith(), { principal: "User:carol" }]);
    expect(results.map(({ matchingAcls }) => matchingAcls.length)).toEqual([1, 1, 0]);
    expect([...harness.image.acls.values()]).toEqual([aclWith({ principal: "User:bob" })]);
  });

  it("deletes nothing for a filter with an unknown code", () => {
    const { harness, create } = setUp();
    create([aclWith()]);
    const request = deletionOf([{}]);
    request.filters[0]!.operation = 0;
    const { filterResults } = harness.commit(decideDeleteAcls(harness.image, request));
    expect(filterResults).toMatchObject([{ errorMessage: "a filter cannot have the operation 0" }]);
    expect(harness.image.acls.size).toBe(1);
  });

  it("deletes 10,000 ACLs by exact filters, and nothing if more match", () => {
    const { harness, create, remove } = setUp();
    const acls = manyAcls(limits.securityChangesPerRequestMax);
    create(acls);
    create([aclWith()]);
    expect(errorName(remove([{}])[0]!.errorCode)).toBe("POLICY_VIOLATION");
    expect(harness.image.acls.size).toBe(acls.length + 1);
    remove(acls);
    expect([...harness.image.acls.values()]).toEqual([aclWith()]);
  });

  it("deletes nothing if many filters would each have to look at every ACL", () => {
    const { harness, create, remove } = setUp();
    create(manyAcls(1_000));
    const filters = Array.from({ length: 5_001 }, () => ({ host: "nowhere" }));
    expect(remove([...filters, {}])[0]!.errorMessage).toContain("send fewer, or name a principal in each");
    expect(harness.image.acls.size).toBe(1_000);
  });

  it("does not look at every ACL for every filter", () => {
    let reads = 0;
    const plain = manyAcls(1_000);
    const counted = plain.map((acl) => ({
      ...acl,
      get principal() {
        reads++;
        return acl.principal;
      },
    }));
    const find = aclFinder(counted);
    for (const filter of plain) expect(find(filter)).toHaveLength(1);
    expect(reads).toBeLessThan(5 * plain.length);
  });
});
