// test: the slips that an exclusion is refused for, and remedies that hide all that it was meant for.
import { expect, it } from "vitest";
import { javaPattern } from "./java-pattern.ts";
import { branchesOf, correctionOf, nearlyMatches } from "./near-miss.ts";

const matcherOf = (pattern: string) => (name: string) => javaPattern(`(?i)${pattern}`, "test").test(name);
const isNear = (pattern: string, name: string): boolean =>
  nearlyMatches(pattern, matcherOf(pattern), name.split("."), () => []);

it.for([
  ["ssn", "public.users.ssn", "public.admins.ssn"],
  ["users.ssn", "north.users.ssn", "south.users.ssn"],
  ["audit_.*", "public.audit_log", "public.audit_users"],
  ["public.audit_*", "public.audit_log", "public.audit_users"],
  ["audit%", "public.audit_log", "public.audit_users"],
  ["internal_*", "internal_a", "internal_b"],
  ["public.users.pass*", "public.users.passwordHash", "public.users.passport"],
  [".*\\.pasword", "public.users.password", "public.admins.password"],
  ["public\\.(users|admins)\\.pasword", "public.users.password", "public.admins.password"],
  ["pubic.(users|admins).ssn", "public.users.ssn", "public.admins.ssn"],
  [".*.password", "public.users.passwordHash", "public.admins.passwordHash", "public.users.password_salt"],
  ["public[.]users[.]pasword", "public.users.password"],
  [".*[.]users.(password|tooken)", "public.users.token", "south.users.password"],
] as const)("the correction of %s hides %s and %s", ([pattern, ...names]) => {
  const branch = branchesOf(pattern).find((each) => isNear(each, names[0]))!;
  const advice = correctionOf(branch, names[0].split("."));
  const [, from = "", to = ""] = /change (\S+) to (\S+)/.exec(advice) ?? [];
  const corrected = (/start it with (\S+)/.exec(advice)?.[1] ?? "") + pattern.replace(from, to);
  expect(names.filter(matcherOf(corrected))).toEqual(names);
});

it.for([" ", ";", "\n"])("asks for commas instead of %j", (separator) => {
  const pattern = `public.users.ssn${separator}public.users.pin`;
  expect(isNear(pattern, "public.users.ssn")).toBe(true);
  expect(isNear(`.*\\.pin${separator}.*\\.ssn`, "public.users.ssn")).toBe(true);
  expect(correctionOf(pattern, ["public", "users", "ssn"])).toContain("commas");
});

it.for([
  ["public\\.tmp_.*", "public.orders"],
  ["public.log\\d*", "public.logins"],
  ["(public.audit_*)?", "public.audit_log"],
] as const)("does not take %s for %s", ([pattern, name]) => {
  expect(isNear(pattern, name)).toBe(false);
});

it.for([
  ["a.(b|c).(d|e)", ["a.b.(d|e)", "a.c.(d|e)", "a.(b|c).d", "a.(b|c).e"]],
  ["a.b|c.(?:d|e)", ["a.b", "c.d", "c.e"]],
  ...["(a|b)?", "a.(b|c)+", "a.[b|c]", "a.(b(c|d)|e)", "a.(?!b|c).*", "a\\|b"].map((one) => [one, [one]]),
] as [string, string[]][])("splits %s into %j", ([pattern, branches]) => {
  expect(branchesOf(pattern)).toEqual(branches);
});
