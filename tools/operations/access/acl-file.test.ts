// test: the text form of ACLs, files of ACLs, and plans.
import fc from "fast-check";
import { expect, it } from "vitest";
import { type Acl, aclOperationCodes, resourceTypeCodes } from "../../../proto/security/acl.ts";
import { aclLines, sortedAcls } from "../../../proto/security/acl-text.ts";
import { parseAclFile, planAcls } from "./acl-file.ts";

const linesOf = (text: string): string[] => aclLines(parseAclFile(text).acls);
const keysOf = <Table extends object>(table: Table) =>
  fc.constantFrom(...(Object.keys(table) as (keyof Table)[]));

it("reads back whatever it prints, one line for each rule", () => {
  const unit = fc.constantFrom(...'ab*:=#"\\ \t\n\r,é\u2028\u001b\u009b\u00a0');
  const name = fc.string({ unit, minLength: 1, maxLength: 6 });
  const acl: fc.Arbitrary<Acl> = fc.record({
    principal: name.map((text) => `User:${text}`),
    host: fc.constantFrom("*", "10.0.0.7", "0:0:0:0:0:0:0:1"),
    operation: keysOf(aclOperationCodes),
    permission: fc.constantFrom("ALLOW", "DENY"),
    resourceType: keysOf(resourceTypeCodes),
    resourceName: name,
    patternType: fc.constantFrom("LITERAL", "PREFIXED"),
  });
  const roundTrip = fc.property(fc.array(acl, { maxLength: 4 }), (acls) => {
    const lines = aclLines(acls);
    expect(lines.join("")).not.toMatch(/\p{Cc}/u);
    expect(parseAclFile(lines.join("\n")).acls).toEqual(sortedAcls(acls));
  });
  fc.assert(roundTrip, { seed: 1, numRuns: 1_000 });
});

it("reads comments, roles, short names, and the spellings of Kafka's tools", () => {
  const text = [
    "# Billing",
    "",
    "billing   role  consumer:orders   # its group is billing",
    "User:billing allow DescribeConfigs,READ Topic:orders",
    '"User:CN=Reports,O=Example Ltd" deny write TransactionalId:a#* from ::1',
  ].join("\r\n");
  expect(linesOf(text)).toEqual([
    '"User:CN=Reports,O=Example Ltd" deny write "transactional-id:a#*" from 0:0:0:0:0:0:0:1',
    "User:billing allow read group:billing",
    "User:billing allow read,describe-configs topic:orders",
  ]);
});

it.each([
  ["bob", "a line is PRINCIPAL role ROLE"],
  ["bob alow read topic:a", '"alow" is not a rule; did you mean allow?'],
  ["bob allow raed topic:a", '"raed" is not an operation; did you mean read?'],
  ["bob allow read topics:a", '"topics" is not a resource type; did you mean topic?'],
  ["bob allow read orders", '"orders" is not a resource'],
  ["bob allow read topic:", '"topic:" is not a resource'],
  ["bob allow read topic:a topic:b", "a line is"],
  ["bob allow read topic:a from 10.0.0.0/8", "must be one IP address or *"],
  ['"bob allow read topic:a', "double quotes must enclose a whole word"],
  ['"CN=a\\,b" allow read topic:a', "write a backslash as \\\\"],
  ["User: allow read topic:a", "has no name"],
  ["bob role consumer:a, group=b", "a role has no spaces"],
])("names the line and the mistake in: %s", (line, message) => {
  expect(() => parseAclFile(`# first\n${line}`)).toThrow(message);
  expect(() => parseAclFile(`# first\n${line}`)).toThrow(/^line 2: /);
});

it("plans the ACLs that are missing and those that are extra", () => {
  const wanted = parseAclFile("bob allow read,write topic:a\nbob allow read topic:a").acls;
  const existing = parseAclFile(
    "bob allow read topic:a\nbob allow write topic:a*\nann deny write topic:a",
  ).acls;
  const { missing, extra } = planAcls(wanted, existing);
  expect(aclLines(missing)).toEqual(["User:bob allow write topic:a"]);
  expect(aclLines(extra)).toEqual(["User:ann deny write topic:a", "User:bob allow write topic:a*"]);
});
