// core: a mirror's scope, which is the names on which it may change rights: those that are selected, except
// for the target's own and the topics that have moved there.
import type { Acl } from "../../../proto/security/acl.ts";
import type { ResourcePattern } from "../../../proto/security/acl-text.ts";
import {
  isAllow,
  isWide,
  isWildcard,
  literal,
  outermost,
  PatternIndex,
  partOf,
  stemOf,
} from "./acl-patterns.ts";
import { NameSet, type Selection, schemasTopic, whyOnlyByName } from "./selection.ts";

export const copiedTypes = ["TOPIC", "GROUP", "TRANSACTIONAL_ID"] as const;
export type CopiedType = (typeof copiedTypes)[number];
export type Names = Readonly<Record<CopiedType, readonly string[]>>;

export interface ScopeFacts {
  readonly selection: Selection;
  /** The source's ACLs. */
  readonly there: readonly Acl[];
  /** The target's ACLs. */
  readonly here: readonly Acl[];
  /** What the source has, as far as the mirror's user can see. */
  readonly sourceNames: Names;
  /** What the target has that did not come from the source. */
  readonly ownNames: Names;
  /** Topics that any process copies from the source, or is about to. */
  readonly copies: readonly string[];
  /** Topics that were promoted or failed over. */
  readonly moved: readonly string[];
}

/** Clients choose the names of groups, and one that is too long for a note must not stop the mirror. */
const nameLengthMax = 1_000;
/** They show the groups and transactions of all teams. */
const stateTopics = ["__consumer_offsets", "__transaction_state", "__share_group_state"];

export function isCopiedType({ resourceType }: ResourcePattern): boolean {
  return copiedTypes.some((type) => type === resourceType);
}

/** True if the target has applications of its own. Tools leave topics on a mere standby too. */
export function isShared(ownTopics: readonly string[]): boolean {
  return ownTopics.some((name) => !name.startsWith("_") && whyOnlyByName(name) === null);
}

function patternsOf(names: Partial<Names>): ResourcePattern[] {
  const all = copiedTypes.flatMap((type) => (names[type] ?? []).map((name) => literal(type, name)));
  // A group may be called "*", but no ACL can single it out.
  return all.filter((one) => !isWildcard(one));
}

function administratorsIn(acls: readonly Acl[]): Set<string> {
  const altersCluster = (acl: Acl): boolean =>
    acl.resourceType === "CLUSTER" && isAllow(acl) && ["ALTER", "ALL"].includes(acl.operation);
  return new Set(acls.filter(altersCluster).map(({ principal }) => principal));
}

export class Scope {
  readonly isShared: boolean;
  /** The target's own ACLs that the source lacks, except for the rights of those who can grant any. */
  readonly localAcls: readonly Acl[];
  readonly #selected: ReadonlyMap<string, NameSet>;
  readonly #own: PatternIndex;
  readonly #moved: PatternIndex;
  readonly #known: PatternIndex;
  readonly #parts: PatternIndex;

  /** `native` are the target's ACLs that were not copied from this source. */
  constructor(facts: ScopeFacts, native: readonly Acl[]) {
    const { selection, there, ownNames, sourceNames, copies, moved } = facts;
    // Rights on Connect's configurations are needed even if the records stay behind, so not `topicFilter`.
    const topics = selection.topics.length === 0 ? [] : [...selection.topics, schemasTopic];
    this.#selected = new Map([
      ["TOPIC", new NameSet(topics, selection.excludeTopics)],
      ["GROUP", new NameSet(selection.groups, selection.excludeGroups)],
      ["TRANSACTIONAL_ID", new NameSet(selection.transactionalIds ?? [], [])],
    ]);
    const isAtSource = partOf(there);
    const administrators = administratorsIn(facts.here);
    this.localAcls = native.filter(
      (acl) => !isAtSource(acl) && !(isAllow(acl) && administrators.has(acl.principal)),
    );
    this.isShared = isShared(ownNames.TOPIC);
    this.#moved = new PatternIndex(patternsOf({ TOPIC: moved }));
    this.#own = new PatternIndex([
      ...patternsOf(ownNames),
      ...patternsOf({ TOPIC: this.isShared ? stateTopics : [] }),
      ...this.#reserved(facts),
    ]);
    const listed = copiedTypes.flatMap((type) =>
      this.#selected
        .get(type)!
        .stems.flatMap((stem): ResourcePattern[] => [
          literal(type, stem),
          { ...literal(type, stem), patternType: "PREFIXED" },
        ]),
    );
    const known = [
      ...patternsOf({ ...sourceNames, TOPIC: [...sourceNames.TOPIC, ...copies] }),
      ...listed.filter(({ resourceName }) => resourceName !== schemasTopic),
    ].filter(({ resourceName: { length } }) => length > 0 && length <= nameLengthMax);
    const candidates = [...known, ...there];
    this.#known = new PatternIndex(candidates.filter((one) => !isWide(one)));
    this.#parts = new PatternIndex(outermost(candidates.filter((one) => this.contains(one))));
  }

  /** The target's ACLs reveal names that do not exist yet, and ids that the mirror's user cannot list. */
  #reserved({ there, copies, moved }: ScopeFacts): Acl[] {
    const isUse = (acl: Acl): boolean =>
      isAllow(acl) && !isWildcard(acl) && !acl.operation.startsWith("DESCRIBE");
    const mirrored = new PatternIndex(patternsOf({ TOPIC: [...copies, ...moved] }));
    const uses = new PatternIndex(there.filter(isUse));
    const isOfSource = (acl: Acl): boolean =>
      mirrored.overlaps(acl) || uses.containing(acl).some(({ principal }) => principal === acl.principal);
    return this.localAcls.filter((acl) => isUse(acl) && !isOfSource(acl));
  }

  /** True if all the pattern's names are selected. */
  selects(pattern: ResourcePattern): boolean {
    const names = this.#selected.get(pattern.resourceType);
    return (isWide(pattern) ? names?.hasAll(stemOf(pattern)) : names?.has(pattern.resourceName)) ?? false;
  }

  /** False only if none of the pattern's names is selected, or it is a topic that has moved. */
  concerns(pattern: ResourcePattern): boolean {
    if (!isWide(pattern)) return this.selects(pattern) && !this.reachesMoved(pattern);
    return this.#selected.get(pattern.resourceType)?.mayHaveSome(stemOf(pattern)) ?? false;
  }

  isOwn(pattern: ResourcePattern): boolean {
    return this.#own.contains(pattern);
  }

  reachesOwn(pattern: ResourcePattern): boolean {
    return (this.isShared && isWildcard(pattern)) || this.#own.overlaps(pattern);
  }

  reachesMoved(pattern: ResourcePattern): boolean {
    return this.#moved.overlaps(pattern);
  }

  /** True if it covers a name that the source has, or that one of its ACLs or the selection spells out. */
  reachesKnown(pattern: ResourcePattern): boolean {
    return this.#known.overlaps(pattern);
  }

  contains(pattern: ResourcePattern): boolean {
    return this.selects(pattern) && !this.reachesOwn(pattern) && !this.reachesMoved(pattern);
  }

  /** The pattern itself if it lies within the scope, and otherwise the known prefixes and names that do. */
  partsOf(pattern: ResourcePattern): ResourcePattern[] {
    return this.contains(pattern) ? [pattern] : [...this.#parts.overlapping(pattern)];
  }
}
