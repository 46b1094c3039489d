// test: the commands that the Access page shows are accepted, and mean the same users, ACLs and quotas.
import fc from "fast-check";
import { expect, it } from "vitest";
import { parseCommand } from "../../../test/console/parse-command.ts";
import { takeEntity } from "../../operations/access/quota-text.ts";
import { changeAcl, changeQuotas, deleteUser, entityWords, explainAccess, setPassword } from "./access.ts";

it.each([true, false])("asks for a password instead of showing it (new user: %s)", async (isNew) => {
  const command = setPassword("-bob", isNew);
  expect(command.name).toEqual(["user", isNew ? "add" : "password"]);
  expect(await parseCommand(command)).toMatchObject({ operands: ["-bob"], flags: { askPassword: true } });
});

it("deletes a user whose name looks like a principal", async () => {
  const parsed = await parseCommand(deleteUser("User:bob", true));
  expect(parsed).toMatchObject({ operands: ["User:User:bob"], flags: { force: true } });
});

it("adds a role, removes a rule, and explains an access", async () => {
  const added = await parseCommand(changeAcl("add", { principal: "bob", role: "admin", host: "*" }, false));
  expect(added).toMatchObject({ operands: ["bob", undefined, []], flags: { role: ["admin"] } });
  const rule = { operations: "read", resource: "topic:a*", isDeny: true };
  expect(
    await parseCommand(changeAcl("remove", { principal: "bob", rule, host: "::1" }, true)),
  ).toMatchObject({
    operands: ["bob", "read", ["topic:a*"]],
    flags: { deny: true, host: "::1", force: true },
  });
  const why = await parseCommand(explainAccess("bob", "read", "cluster"));
  expect(why.operands).toEqual(["bob", "read", "cluster"]);
});

it("sets and removes only the named quotas", async () => {
  const commands = changeQuotas({ user: null }, { producer_byte_rate: 5 }, ["request_percentage"]);
  expect(await Promise.all(commands.map(parseCommand))).toMatchObject([
    { operands: [["default-user", "producer_byte_rate=5"]] },
    { operands: [["default-user", "request_percentage"]] },
  ]);
  expect(changeQuotas({ user: null }, {}, [])).toEqual([]);
});

it("spells an entity so that the command reads the same one", () => {
  const odd = fc.constantFrom("User:bob", "default-user", "client:a", "a=b");
  const name = fc.option(
    fc.oneof(
      odd,
      fc.string({ minLength: 1 }).filter((text) => text !== "*"),
    ),
  );
  const entities = fc.record({ user: name, clientId: name }, { requiredKeys: [] });
  fc.assert(
    fc.property(entities, (entity) => {
      expect(takeEntity(entityWords(entity))).toEqual({ entity: { ...entity }, rest: [] });
    }),
  );
});

it("keeps the ACLs of the console's own user", async () => {
  expect(await parseCommand(deleteUser("me", true, true))).toMatchObject({ flags: { keepAcls: true } });
});
