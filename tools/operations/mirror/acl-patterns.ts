// core: resource patterns as sets of names. Two patterns are either disjoint, or one contains the other.
import { compareText } from "../../../base/text.ts";
import type { Acl, ResourceType } from "../../../proto/security/acl.ts";
import type { ResourcePattern } from "../../../proto/security/acl-text.ts";
import { allowCovers } from "../../../proto/security/authorizer.ts";
import { canonicalAddress } from "../../../proto/security/host-address.ts";

export function literal(resourceType: ResourceType, resourceName: string): ResourcePattern {
  return { resourceType, resourceName, patternType: "LITERAL" };
}

export function isWildcard({ patternType, resourceName }: ResourcePattern): boolean {
  return patternType === "LITERAL" && resourceName === "*";
}

export function isWide(pattern: ResourcePattern): boolean {
  return pattern.patternType === "PREFIXED" || isWildcard(pattern);
}

/** What all the pattern's names start with. */
export function stemOf(pattern: ResourcePattern): string {
  return isWildcard(pattern) ? "" : pattern.resourceName;
}

const pathOf = (pattern: ResourcePattern): string => `${pattern.resourceType} ${stemOf(pattern)}`;

export function contains(outer: ResourcePattern, inner: ResourcePattern): boolean {
  if (isWide(outer)) return pathOf(inner).startsWith(pathOf(outer));
  return !isWide(inner) && pathOf(inner) === pathOf(outer);
}

/** The part of an ACL that applies to a pattern which overlaps it. */
export function narrowed(acl: Acl, to: ResourcePattern): Acl {
  return contains(to, acl) ? acl : { ...acl, resourceName: to.resourceName, patternType: to.patternType };
}

/** Without the patterns that another one contains. */
export function outermost(patterns: readonly ResourcePattern[]): ResourcePattern[] {
  const sorted = patterns.toSorted(
    (one, other) => compareText(pathOf(one), pathOf(other)) || Number(isWide(other)) - Number(isWide(one)),
  );
  const found: ResourcePattern[] = [];
  for (const one of sorted) if (found.length === 0 || !contains(found.at(-1)!, one)) found.push(one);
  return found;
}

/** A cluster may have 100,000 ACLs, which are too many to compare in pairs. */
export class PatternIndex<Item extends ResourcePattern = ResourcePattern> {
  readonly #byPath: Map<string, Item[]>;
  readonly #paths: string[];
  readonly #wideLengths: number[];

  constructor(items: readonly Item[]) {
    this.#byPath = Map.groupBy(items, pathOf);
    this.#paths = [...this.#byPath.keys()].sort();
    this.#wideLengths = [...new Set(items.filter(isWide).map((one) => pathOf(one).length))];
  }

  *containing(pattern: ResourcePattern): Generator<Item> {
    const path = pathOf(pattern);
    for (const length of [...this.#wideLengths.filter((one) => one < path.length), path.length])
      for (const item of this.#byPath.get(path.slice(0, length)) ?? [])
        if (contains(item, pattern)) yield item;
  }

  *overlapping(pattern: ResourcePattern): Generator<Item> {
    yield* this.containing(pattern);
    if (!isWide(pattern)) return;
    const path = pathOf(pattern);
    let at = 0;
    for (let end = this.#paths.length; at < end; ) {
      const middle = (at + end) >>> 1;
      if (this.#paths[middle]! < path) at = middle + 1;
      else end = middle;
    }
    for (; this.#paths[at]?.startsWith(path); at++)
      for (const item of this.#byPath.get(this.#paths[at]!)!) if (!contains(item, pattern)) yield item;
  }

  contains(pattern: ResourcePattern): boolean {
    return !this.containing(pattern).next().done;
  }

  overlaps(pattern: ResourcePattern): boolean {
    return !this.overlapping(pattern).next().done;
  }
}

export const isAllow = ({ permission }: Acl): boolean => permission === "ALLOW";
export const isDeny = ({ permission }: Acl): boolean => permission === "DENY";

/** Returns a test for whether an ACL is one of `acls`, or a narrowed form of one. */
export function partOf(acls: readonly Acl[]): (acl: Acl) => boolean {
  const ruleOf = ({ principal, host, operation, permission }: Acl): string =>
    JSON.stringify([principal, host, operation, permission]);
  const byRule = new Map([...Map.groupBy(acls, ruleOf)].map(([rule, all]) => [rule, new PatternIndex(all)]));
  return (acl) => byRule.get(ruleOf(acl))?.contains(acl) ?? false;
}

/** Returns a function that finds the denials that limit an ALLOW, or the ALLOWs that a denial limits. */
export function opponentsIn(acls: readonly Acl[]): (acl: Acl) => Acl[] {
  const allows = new PatternIndex(acls.filter(isAllow));
  const denials = new PatternIndex(acls.filter(isDeny));
  return (acl) =>
    isAllow(acl)
      ? [...denials.overlapping(acl).filter((denial) => limits(denial, acl))]
      : [...allows.overlapping(acl).filter((allow) => limits(acl, allow))];
}

function limits(denial: Acl, allow: Acl): boolean {
  const meet = (one: string, other: string, all: string): boolean =>
    one === other || one === all || other === all;
  const hostOf = ({ host }: Acl): string => canonicalAddress(host) ?? host;
  return (
    meet(denial.principal, allow.principal, "User:*") &&
    (denial.operation === "ALL" || allowCovers(allow.operation, denial.operation)) &&
    meet(hostOf(denial), hostOf(allow), "*")
  );
}
