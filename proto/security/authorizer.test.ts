// test: the authorizer gives the answers of Kafka's StandardAuthorizer, and explains them.
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { Access, Acl } from "./acl.ts";
import { Authorizer, parseSuperUsers } from "./authorizer.ts";
import { canonicalAddress } from "./host-address.ts";

type Named<T> = Omit<T, "resourceName"> & { name: string };
interface Case {
  name: string;
  kind: string;
  settings?: Record<string, string>;
  acls: Named<Acl>[];
  checks: (Named<Access> & { expected: string | number })[];
}

const file = new URL("../../test/security/kafka-cases.json", import.meta.url);
const { cases } = JSON.parse(readFileSync(file, "utf8")) as { cases: Case[] };
const verdict = (isAllowed: boolean): string => (isAllowed ? "ALLOWED" : "DENIED");
const responses: Record<string, (authorizer: Authorizer, access: Access) => string | number> = {
  authorize: (authorizer, access) => {
    expect(authorizer.explain(access).isAllowed).toBe(authorizer.isAllowed(access));
    return verdict(authorizer.isAllowed(access));
  },
  "write-any-topic": (authorizer, access) => verdict(authorizer.mayWriteAnyTopic(access)),
  "authorized-operations": (authorizer, access) => authorizer.authorizedOperations(access),
};

describe("Kafka's answers", () => {
  test.each(cases.filter(({ kind }) => kind in responses))(
    "$kind: $name",
    ({ kind, settings, acls, checks }) => {
      const authorizer = new Authorizer(
        acls.map((acl) => ({ ...acl, resourceName: acl.name })),
        {
          superUsers: parseSuperUsers(settings?.["super.users"] ?? ""),
          allowIfNoAcl: settings?.["allow.everyone.if.no.acl.found"] === "true",
        },
      );
      const given = checks.map((check) =>
        responses[kind]!(authorizer, { ...check, resourceName: check.name }),
      );
      expect(given).toEqual(checks.map(({ expected }) => expected));
    },
  );
});

const access: Access = {
  principal: "User:bob",
  host: "10.0.0.1",
  operation: "WRITE",
  resourceType: "TOPIC",
  resourceName: "orders",
};
const acl = (fields: Partial<Acl> = {}): Acl => ({
  ...access,
  host: "*",
  permission: "ALLOW",
  patternType: "LITERAL",
  ...fields,
});

test("an explanation names the deciding ACL", () => {
  const deny = acl({ permission: "DENY", patternType: "PREFIXED", resourceName: "or" });
  expect(new Authorizer([acl()]).explain(access)).toEqual({
    isAllowed: true,
    reason: "allowAcl",
    acl: acl(),
  });
  expect(new Authorizer([acl(), deny]).explain(access)).toMatchObject({ reason: "denyAcl", acl: deny });
  expect(new Authorizer([deny], { superUsers: ["User:bob"] }).explain(access).reason).toBe("superUser");
  expect(new Authorizer([], { allowIfNoAcl: true }).explain(access).reason).toBe("noAclFound");
});

test("near misses differ from the access in exactly one field", () => {
  const nearMisses = [
    { differsIn: "host", acl: acl({ host: "10.0.0.2" }) },
    { differsIn: "operation", acl: acl({ operation: "READ" }) },
    { differsIn: "resource", acl: acl({ resourceName: "order" }) },
    { differsIn: "principal", acl: acl({ principal: "User:Bob" }) },
  ];
  const far = [acl({ operation: "READ", resourceName: "other" }), acl({ resourceType: "GROUP" })];
  const authorizer = new Authorizer([...far, ...nearMisses.map((miss) => miss.acl).reverse()]);
  expect(authorizer.explain(access)).toEqual({ isAllowed: false, reason: "noAllowAcl", nearMisses });
});

test("a DENY of some names under a prefix leaves topics to write", () => {
  const prefix = acl({ patternType: "PREFIXED" });
  const denies = [
    acl({ permission: "DENY" }),
    acl({ permission: "DENY", patternType: "PREFIXED", resourceName: "orders.eu" }),
  ];
  expect(new Authorizer([prefix, ...denies]).mayWriteAnyTopic(access)).toBe(true);
  expect(new Authorizer([acl({ resourceName: "*" }), ...denies]).mayWriteAnyTopic(access)).toBe(true);
});

test.each([
  ["10.0.0.1", "10.0.0.1"],
  ["::ffff:a00:1", "10.0.0.1"],
  ["::FFFF:10.0.0.1", "10.0.0.1"],
  ["[::1]", "0:0:0:0:0:0:0:1"],
  ["fe80::0A%eth0", "fe80:0:0:0:0:0:0:a"],
  ["::", "0:0:0:0:0:0:0:0"],
  ...["", "localhost", "10.0.0", "10.0.0.256", "10.0.0.1.", "10.0.0.0/8", "1::2::3", "1:2:3:4::5:6:7:8"].map(
    (text) => [text, null],
  ),
])("the address %j is %j", (text, canonical) => {
  expect(canonicalAddress(text!)).toBe(canonical);
});
