// test: generated ACLs, selections, targets and histories, judged by the brokers' authorizer.
import fc from "fast-check";
import { expect, it } from "vitest";
import type { Access, Acl } from "../../../proto/security/acl.ts";
import { aclKey } from "../../../proto/security/acl-filter.ts";
import { allow, coversName, patternOf, sortedAcls } from "../../../proto/security/acl-text.ts";
import { Authorizer } from "../../../proto/security/authorizer.ts";
import { isAllow, isDeny } from "./acl-patterns.ts";
import {
  type AclChanges,
  type AclFacts,
  claimsOf,
  decideAcls,
  narrowedAclsMax,
  noteStates,
} from "./acl-rule.ts";
import { type CopiedType, copiedTypes, type Names } from "./acl-scope.ts";
import { everything, matcher, NameSet, type Selection } from "./selection.ts";

const runs = { numRuns: 300 };
const existing = ["a", "ab", "abc", "b", "ba", "c"];
const names = [...existing, "ax", "abx", "bx", "cx", "x"];
const none: Names = { TOPIC: [], GROUP: [], TRANSACTIONAL_ID: [] };
const blank: AclFacts = {
  selection: everything,
  there: [],
  here: [],
  sourceNames: none,
  ownNames: none,
  copies: [],
  moved: [],
  notes: [],
  echoes: [],
  reverse: "never",
  otherGroups: [],
  listsAllGroups: true,
};

const patterns = (maxLength: number): fc.Arbitrary<string[]> =>
  fc.subarray(["a", "ab", "bx", "a.*", "ab.*", ".*", "[ab].*", "a|b.*", ".*c", "ab?", "a(?!b).*"], {
    maxLength,
  });
const selections = fc.tuple(patterns(2), patterns(1)).map(
  ([topics, excluded]): Selection => ({
    ...everything,
    topics,
    groups: topics,
    transactionalIds: topics,
    excludeTopics: excluded,
    excludeGroups: excluded,
  }),
);

function aclsOn(type: CopiedType, maxLength: number): fc.Arbitrary<Acl[]> {
  const rule = fc.record({
    principal: fc.constantFrom("User:p", "User:q", "User:*"),
    host: fc.constantFrom("*", "*", "::1", "0:0:0:0:0:0:0:1"),
    operation: fc.constantFrom("ALL", "WRITE", "DESCRIBE", "ALTER_CONFIGS", "DESCRIBE_CONFIGS"),
    permission: fc.constantFrom("ALLOW", "DENY"),
    name: fc.oneof(fc.constantFrom("*", "*", "a*", "ab*", "b*"), fc.constantFrom(...names)),
  });
  return fc
    .array(
      rule.map(({ name, ...rest }): Acl => ({ ...rest, ...patternOf(type, name) })),
      { maxLength },
    )
    .map(sortedAcls);
}

/** Types do not affect each other, and ACLs of one type meet more often. */
const worlds = fc.constantFrom(...copiedTypes).chain((type) =>
  fc
    .tuple(aclsOn(type, 10), aclsOn(type, 2), fc.subarray(existing, { maxLength: 2 }), selections)
    .chain(([there, here, own, selection]) => {
      const theirs = existing.filter((name) => !own.includes(name));
      const facts: AclFacts = {
        ...blank,
        there,
        here,
        selection,
        sourceNames: { ...none, [type]: existing },
        ownNames: { ...none, [type]: own },
        copies: type === "TOPIC" ? theirs : [],
      };
      const step = fc.record({ there: fc.subarray(there), selection: selections, crashAt: fc.nat(12) });
      const history = fc.array(step, { minLength: 1, maxLength: 4 });
      return history.map((steps) => ({ type, facts, steps }));
    }),
);

const accesses = Map.groupBy(
  copiedTypes
    .flatMap((resourceType) => names.map((resourceName) => ({ resourceType, resourceName })))
    .flatMap((one) => ["User:p", "User:q", "User:r"].map((principal) => ({ ...one, principal })))
    .flatMap((one) => ["::1", "10.0.0.1"].map((host) => ({ ...one, host })))
    .flatMap((one) =>
      (["WRITE", "DESCRIBE", "DESCRIBE_CONFIGS"] as const).map(
        (operation): Access => ({ ...one, operation }),
      ),
    ),
  ({ resourceType }) => resourceType,
);

function rights(type: CopiedType, acls: readonly Acl[]): Set<Access> {
  const authorizer = new Authorizer(acls);
  return new Set(accesses.get(type)!.filter((one) => authorizer.isAllowed(one)));
}

function gained(type: CopiedType, acls: readonly Acl[], ...others: (readonly Acl[])[]): Access[] {
  const known = others.map((one) => rights(type, one));
  return [...rights(type, acls)].filter((one) => !known.some((all) => all.has(one)));
}

function differing(type: CopiedType, one: readonly Acl[], other: readonly Acl[]): Access[] {
  return [...gained(type, one, other), ...gained(type, other, one)];
}

function isInScope({ selection, ownNames, moved }: AclFacts, type: CopiedType, name: string): boolean {
  if (ownNames[type].includes(name) || (type === "TOPIC" && moved.includes(name))) return false;
  if (type !== "TRANSACTIONAL_ID" && matcher(selection.excludeTopics)(name)) return false;
  return selection.topics.length === 0 || matcher(selection.topics)(name);
}

/** Makes the changes one at a time in the order of `syncAcls`, and stops after `crashAt` of them. */
function synced(facts: AclFacts, crashAt = Number.POSITIVE_INFINITY): AclFacts {
  const { add, remove, confirm, forget } = decideAcls(facts);
  const here = new Map(facts.here.map((acl) => [aclKey(acl), acl]));
  const notes = new Map(facts.notes.map((note) => [aclKey(note.acl), note]));
  for (const acl of add) notes.set(aclKey(acl), { acl, state: noteStates.pending });
  const steps = [
    ...[...add.filter(isDeny), ...add.filter(isAllow)].map((acl) => () => here.set(aclKey(acl), acl)),
    ...[isAllow, isDeny].flatMap((is) => [
      ...remove.filter(is).map((acl) => () => here.delete(aclKey(acl))),
      ...forget.filter(is).map((acl) => () => notes.delete(aclKey(acl))),
    ]),
    ...confirm.map((acl) => () => notes.set(aclKey(acl), { acl, state: noteStates.copied })),
  ];
  for (const step of steps.slice(0, crashAt)) step();
  return { ...facts, here: sortedAcls(here.values()), notes: [...notes.values()] };
}

function unreported(type: CopiedType, facts: AclFacts): Access[] {
  const reported = Object.values(decideAcls(facts).differences).flat();
  const named = rights(
    type,
    reported.map((acl) => ({ ...acl, permission: "ALLOW" })),
  );
  // A name that the target's own ACLs give to someone is the target's.
  const isReserved = (name: string): boolean =>
    !facts.copies.includes(name) &&
    facts.here.some(
      (acl) =>
        isAllow(acl) &&
        acl.resourceName !== "*" &&
        coversName(acl, name) &&
        !facts.notes.some((note) => aclKey(note.acl) === aclKey(acl)),
    );
  return differing(type, synced(facts).here, facts.there).filter(
    (one) => isInScope(facts, type, one.resourceName) && !named.has(one) && !isReserved(one.resourceName),
  );
}

const idle: Partial<AclChanges> = { add: [], remove: [], confirm: [], forget: [] };
type World = typeof worlds extends fc.Arbitrary<infer Value> ? Value : never;
const always = (check: (world: World) => void) => (): void => fc.assert(fc.property(worlds, check), runs);

it(
  "grants only what the source does, changes nothing outside the scope, and reports the rest",
  always(({ type, facts }) => {
    const after = synced(facts);
    expect(gained(type, after.here, facts.here, facts.there)).toEqual([]);
    const changed = differing(type, after.here, facts.here);
    expect(changed.filter(({ resourceName }) => !isInScope(facts, type, resourceName))).toEqual([]);
    expect(unreported(type, facts)).toEqual([]);
    expect(decideAcls(after)).toMatchObject(idle);
  }),
);

it(
  "gives equal rights on existing names, whatever happened before",
  always(({ type, facts, steps }) => {
    let now: AclFacts = { ...facts, here: [] };
    for (const { crashAt, ...step } of steps) now = synced({ ...now, ...step }, crashAt);
    const { here, there } = synced(now);
    expect(gained(type, here, there)).toEqual([]);
    const lost = gained(type, there, here).map(({ resourceName }) => resourceName);
    expect(lost.filter((name) => existing.includes(name) && isInScope(now, type, name))).toEqual([]);
  }),
);

it(
  "copies every ACL whole to a standby",
  always(({ facts: { there, sourceNames } }) => {
    for (const topics of [[], [".*", "connect-configs"]]) {
      const { add, differences } = decideAcls({
        ...blank,
        there,
        sourceNames,
        selection: { ...everything, topics },
      });
      expect(add).toEqual(there);
      expect(Object.values(differences).flat()).toEqual([]);
    }
  }),
);

it(
  "opens nothing when it is interrupted, also between the stages of a move",
  always(({ type, facts, steps }) => {
    let now = synced(facts);
    for (const [at, { crashAt, ...step }] of steps.entries()) {
      const before = { ...now, ...step, moved: at === 0 ? [] : ["ab"] };
      now = synced(before, crashAt);
      expect(gained(type, now.here, before.here, step.there, facts.here)).toEqual([]);
      expect(unreported(type, now)).toEqual([]);
      expect(now.here).toEqual(expect.arrayContaining([...facts.here]));
      const changed = differing("TOPIC", now.here, before.here);
      expect(changed.filter(({ resourceName }) => now.moved.includes(resourceName))).toEqual([]);
    }
  }),
);

it(
  "never parts an ALLOW from its denials when either cluster drops them after a move",
  always(({ type, facts }) => {
    const whole = { ...synced({ ...blank, there: facts.there }), moved: ["ab"] };
    expect(gained(type, synced({ ...whole, there: [] }).here, facts.there)).toEqual([]);
    const notes = whole.notes.filter(({ acl }) => isDeny(acl));
    expect(gained(type, synced({ ...whole, here: [], notes }).here, facts.there)).toEqual([]);
  }),
);

it(
  "lets processes with different selections agree",
  always(({ facts, steps }) => {
    const otherGroups = steps.flatMap(({ selection }) => new NameSet(selection.groups, []).stems);
    let now: AclFacts = { ...facts, otherGroups };
    for (const { selection } of steps) now = synced({ ...now, selection });
    for (const { selection } of steps) expect(decideAcls({ ...now, selection })).toMatchObject(idle);
  }),
);

it(
  "changes nothing on a round trip or a restore, whatever was revoked since the copy",
  always(({ facts, steps }) => {
    const { here: echoes } = synced({ ...facts, here: [] });
    const { there: here, selection } = steps[0]!;
    const back: AclFacts = { ...facts, selection, here, there: echoes, echoes, reverse: "ended" };
    expect(synced({ ...back, notes: claimsOf(echoes, here) }).here).toEqual(here);
    expect(synced({ ...back, ownNames: { ...none, TOPIC: ["live"] } }).here).toEqual(here);
  }),
);

it(
  "returns all ACLs to a cluster that was rebuilt under its old id",
  always(({ facts: { there } }) => {
    expect(synced({ ...blank, there, echoes: there, reverse: "ended" }).here).toEqual(there);
  }),
);

it(
  "repairs or reports what release 0.5 has copied",
  always(({ type, facts, steps }) => {
    const { there: here, crashAt } = steps[0]!;
    const notes = here.map((acl) => ({ acl, state: noteStates.unchecked }));
    const interrupted = synced({ ...facts, here, notes }, crashAt);
    expect(gained(type, interrupted.here, here, facts.there)).toEqual([]);
    const after = synced(interrupted).here;
    expect(gained(type, after, facts.there)).toEqual([]);
    const reported = decideAcls(synced(interrupted)).differences.tooWide.filter(isAllow);
    const opened = gained(type, after, reported).filter(({ resourceName }) =>
      facts.ownNames[type].includes(resourceName),
    );
    expect(opened).toEqual([]);
  }),
);

it("never misjudges which names with a prefix are selected", () => {
  const tokens = [
    "a",
    "b",
    ".",
    ".*",
    "a?",
    "b*",
    "\\.",
    "\\.*",
    "|",
    "(a|b)",
    "[a|(]",
    "(?!ab)",
    "$",
    "\\b",
    "a{0}",
    "\\w",
  ];
  const list = fc.array(fc.string({ unit: fc.constantFrom(...tokens), minLength: 1, maxLength: 4 }), {
    maxLength: 2,
  });
  const texts = ["", "a", "b", "."].flatMap((one) => ["", "a", "b", "."].map((other) => one + other));
  const check = (included: string[], excluded: string[]): boolean => {
    const set = new NameSet(included, excluded);
    return texts.every((prefix) =>
      texts.every((rest) => (set.has(prefix + rest) ? set.mayHaveSome(prefix) : !set.hasAll(prefix))),
    );
  };
  fc.assert(fc.property(list, list, check), { numRuns: 10 * runs.numRuns });
});

it.each(["shop\\..*", "orders|shop.*", "(shop|web)\\..*", "[n-z].*"])(
  "keeps a prefix whole within %s",
  (topic) => {
    const there = allow("User:p", ["ALL"], patternOf("TOPIC", "shop.*"));
    const selection = { ...everything, topics: [topic], excludeTopics: ["tmp-.*", "shop", "[a-m].*"] };
    expect(decideAcls({ ...blank, there, selection }).add).toEqual(there);
  },
);

it("bounds the ACLs that narrowing creates, and drops those of groups that are gone", () => {
  const there = allow("User:p", ["READ"], patternOf("GROUP", "*"));
  const shared = { ...blank, there, ownNames: { ...none, TOPIC: ["own"] } };
  const many = Array.from({ length: narrowedAclsMax + 1 }, (_, at) => `g${at}`);
  expect(decideAcls({ ...shared, sourceNames: { ...none, GROUP: many } })).toMatchObject({
    add: [],
    differences: { tooMany: there },
  });
  const few = synced({ ...shared, sourceNames: { ...none, GROUP: ["g", "*", "", "x".repeat(30_000)] } });
  expect(few.here).toMatchObject([{ resourceName: "g" }]);
  expect(decideAcls({ ...few, sourceNames: none, listsAllGroups: false })).toMatchObject(idle);
  expect(synced({ ...few, sourceNames: none })).toMatchObject({ here: [], notes: [] });
});
