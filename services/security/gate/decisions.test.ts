// test: cached decisions are those of the authorizer, while the ACLs change and the cache overflows.
import { expect, test, vi } from "vitest";
import { emptyImage } from "../../../cluster/metadata/image.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { Authorizer } from "../../../proto/security/authorizer.ts";
import { TurnClock } from "../../../test/support/coordinator/group-fixture.ts";
import { resolveConfig } from "../../config/node-config.ts";
import { Decisions } from "./decisions.ts";

const bob = { principal: "User:bob", host: "10.0.0.1" };
const acl: Acl = {
  ...bob,
  operation: "READ",
  permission: "ALLOW",
  resourceType: "TOPIC",
  resourceName: "t",
  patternType: "LITERAL",
};

function fixture() {
  const metadata = { image: { ...emptyImage, acls: new Map([["key", acl]]) } };
  return {
    metadata,
    decisions: new Decisions(resolveConfig({ overrides: ["node.id=1"] }), metadata, new TurnClock()),
  };
}

test("a decision applies to one principal, host, operation and resource, until the ACLs change", () => {
  const { metadata, decisions } = fixture();
  const responses = (): boolean[] => [
    decisions.isAllowed(bob, "READ", "TOPIC", "t"),
    decisions.isAllowed({ ...bob, principal: "User:eve" }, "READ", "TOPIC", "t"),
    decisions.isAllowed({ ...bob, host: "10.0.0.2" }, "READ", "TOPIC", "t"),
    decisions.isAllowed(bob, "WRITE", "TOPIC", "t"),
    decisions.isAllowed(bob, "READ", "GROUP", "t"),
    decisions.isAllowed(bob, "READ", "TOPIC", "u"),
  ];
  for (let round = 0; round < 2; round++)
    expect(responses()).toEqual([true, false, false, false, false, false]);
  metadata.image = { ...metadata.image, acls: new Map([["key", { ...acl, operation: "WRITE" }]]) };
  expect(responses()).toEqual([false, false, false, true, false, false]);
});

test("the cache is used, and is bounded", () => {
  const { decisions } = fixture();
  const decidesAgain = (): boolean => {
    const isAllowed = vi.spyOn(Authorizer.prototype, "isAllowed");
    expect(decisions.isAllowed(bob, "READ", "TOPIC", "t")).toBe(true);
    const calls = isAllowed.mock.calls.length;
    isAllowed.mockRestore();
    return calls > 0;
  };
  expect([decidesAgain(), decidesAgain()]).toEqual([true, false]);
  for (let name = 0; name < 50_000; name++) decisions.isAllowed(bob, "READ", "TOPIC", String(name));
  expect(decidesAgain()).toBe(true);
});
