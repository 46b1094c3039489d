// test: the ACLs that are proposed for the accesses in an audit log.
import fc from "fast-check";
import { expect, it } from "vitest";
import type { Access } from "../../../proto/security/acl.ts";
import { aclLines, parseOperation, parseResource } from "../../../proto/security/acl-text.ts";
import { Authorizer } from "../../../proto/security/authorizer.ts";
import { accessInLine, proposeAcls, usableAcls } from "./learn.ts";

function access(text: string, principal = "User:bob"): Access {
  const [operation, resource] = text.split(" ");
  const { resourceType, resourceName } = parseResource(resource!);
  return { principal, host: "10.0.0.7", operation: parseOperation(operation!), resourceType, resourceName };
}

const proposed = (texts: string[], isExact = false): string[] =>
  aclLines(
    proposeAcls(
      texts.map((text) => access(text)),
      { isExact },
    ).acls,
  ).map((line) => line.replace("User:bob allow ", ""));

const uuid = "3f2b8c1e-9a47-4d06-b5e3-7c1d2e4f6a80";

it("finds events in a node's log, and skips every other line", () => {
  const event = { kind: "wouldDeny", ...access("read topic:a") };
  expect(accessInLine(`broker-1  | ${JSON.stringify({ level: 30, ...event, count: 4 })}`)).toEqual(event);
  const others = [{ kind: "login", api: "denied" }, { operation: "constructor" }, { resourceName: 1 }];
  for (const other of others) expect(accessInLine(JSON.stringify({ ...event, ...other }))).toBeNull();
  for (const line of ["", '"denied"', JSON.stringify(event).slice(0, -9)])
    expect(accessInLine(line)).toBeNull();
});

it("leaves out what other ACLs imply", () => {
  const texts = ["describe topic:a", "write topic:a", "describe topic:b", "idempotent-write cluster"];
  expect(proposed(texts)).toEqual(["write topic:a", "describe topic:b"]);
});

it("asks for a shared schema's topic only if the principal gets none of its topics anyway", () => {
  const shared = { ...access("describe topic:a"), orTopics: ["b", "c"] };
  const alone = proposeAcls([shared]);
  expect(aclLines(alone.acls)).toEqual(["User:bob allow describe topic:a"]);
  expect(alone.warnings).toEqual([expect.stringContaining("any one of them")]);
  const reader = proposeAcls([shared, access("read topic:c")]);
  expect([aclLines(reader.acls), reader.warnings]).toEqual([["User:bob allow read topic:c"], []]);
});

it("keeps a name that no topic can have only if the registry asked about it", () => {
  const logged = ["SchemaRegistry", "Metadata"].map(
    (api) => accessInLine(JSON.stringify({ kind: "wouldDeny", ...access(`describe topic:$${api}`), api }))!,
  );
  expect(usableAcls(proposeAcls(logged).acls, logged)).toMatchObject([{ resourceName: "$SchemaRegistry" }]);
});

it("turns generated names into prefixes, but not the names of ordinary topics", () => {
  const texts = [
    `read group:reports-${uuid}`,
    "read group:shop",
    "read group:team-2",
    "write transactional-id:shop-I1ed9xIBSsu1v3hpCf5XpA",
    `write transactional-id:import-${uuid}-1`,
    "write transactional-id:etl-files-0",
    "write topic:shop-counts-changelog",
    "read topic:shop-by-key-repartition",
    "read topic:other-counts-changelog",
    "read topic:logs-20260101",
  ];
  expect(proposed(texts)).toEqual([
    "read group:reports-*",
    "read group:shop",
    "read group:team-2",
    "read topic:logs-20260101",
    "read topic:other-counts-changelog",
    "read,write topic:shop-*",
    "write transactional-id:etl-files-*",
    "write transactional-id:import-*",
    "write transactional-id:shop-*",
  ]);
  expect(proposed(texts, true).join()).not.toContain("*");
});

it("never proposes a wildcard, whatever names a client chose", () => {
  const accesses = [access("read group:*"), access("read topic:a", "User:*"), access(`read group:${uuid}`)];
  const { acls, warnings } = proposeAcls(accesses);
  expect(aclLines(acls)).toEqual([`User:bob allow read group:${uuid}`]);
  expect(warnings).toHaveLength(3);
  expect(proposed(["read group=a*"])).toEqual(["read group=a*"]);
});

it("points out a right that amounts to every right", () => {
  expect(proposeAcls([access("alter cluster")]).warnings).toEqual([
    expect.stringContaining("any user and ACL"),
  ]);
});

it("allows every access, with no ACL to spare", () => {
  const names = ["app", "app-", "app-1", "app-x-2", "app-a-changelog", `app-${uuid}`, `app-x-${uuid}`, uuid];
  const one = fc
    .tuple(
      fc.constantFrom("read", "write", "describe", "describe-configs", "alter-configs"),
      fc.constantFrom("topic", "group", "transactional-id"),
      fc.constantFrom(...names),
      fc.constantFrom("User:ann", "User:bob"),
    )
    .map(([operation, type, name, principal]) => access(`${operation} ${type}:${name}`, principal));
  const property = fc.property(fc.array(one, { maxLength: 30 }), (accesses) => {
    const { acls } = proposeAcls(accesses);
    const sufficeWithout = (left: unknown): boolean => {
      const authorizer = new Authorizer(acls.filter((acl) => acl !== left));
      return accesses.every((each) => authorizer.isAllowed(each));
    };
    expect(sufficeWithout(null)).toBe(true);
    expect(acls.filter(sufficeWithout)).toEqual([]);
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});
