// core: which ACLs a mirror adds and removes.
//
// Each ACL of the source is cut down to the mirror's scope (acl-scope.ts), and an ALLOW never arrives without
// the denials that limit it. A copy stays until the source revokes it. That does not depend on the selection,
// so processes with different selections agree. Whatever then differs is returned, to be reported.
import { limits } from "../../../base/limits.ts";
import type { Acl } from "../../../proto/security/acl.ts";
import { aclKey } from "../../../proto/security/acl-filter.ts";
import { sortedAcls } from "../../../proto/security/acl-text.ts";
import {
  isAllow,
  isDeny,
  isWide,
  isWildcard,
  literal,
  narrowed,
  opponentsIn,
  PatternIndex,
  partOf,
} from "./acl-patterns.ts";
import { isCopiedType, Scope, type ScopeFacts } from "./acl-scope.ts";

/** The values of the notes, which mark the ACLs that the source may revoke. */
export const noteStates = {
  /** About to be created. If the ACL is missing, the mirror was interrupted, and nobody has revoked it. */
  pending: "pending",
  copied: "copied",
  /** Handed over at a switch, or copied by release 0.5, which had no scope for groups and ids. */
  unchecked: "",
  /** The source's ACL is a copy of one that was revoked here before a failover. */
  revoked: "revoked",
} as const;

export interface AclNote {
  readonly acl: Acl;
  readonly state: string;
}

export interface AclFacts extends ScopeFacts {
  /** The target's notes about this source. */
  readonly notes: readonly AclNote[];
  /** What the source has copied from the target. */
  readonly echoes: readonly Acl[];
  /** Whether the source is, or was, a mirror of the target. */
  readonly reverse: "never" | "running" | "ended";
  /** True if the source has copied topics from the target, which has none of them any more. */
  readonly hasLostOriginals?: boolean;
  /** The source's copies of the target's topics that have failed over. */
  readonly failedOver?: readonly string[];
  /** Groups that the target has, or that the selection of another process spells out. */
  readonly otherGroups: readonly string[];
  /** False while some of the source's groups have no coordinator. */
  readonly listsAllGroups: boolean;
}

/** acl-notes.ts explains each. */
export type Difference =
  | "narrowed"
  | "withheld"
  | "tooMany"
  | "revokedHere"
  | "unselected"
  | "kept"
  | "tooWide"
  | "missingDenial"
  | "local";

export interface AclChanges {
  /** What the target has afterwards of the source's ACLs for the selection. */
  readonly wanted: readonly Acl[];
  readonly add: readonly Acl[];
  readonly remove: readonly Acl[];
  /** ACLs whose notes become `copied`. */
  readonly confirm: readonly Acl[];
  /** ACLs whose notes are removed. */
  readonly forget: readonly Acl[];
  readonly differences: Readonly<Record<Difference, readonly Acl[]>>;
}

type Test = (acl: Acl) => boolean;

/** Narrowing multiplies ACLs by names, and must leave room for the target's own ACLs. */
export const narrowedAclsMax = limits.securityEntriesMax / 2;

function oneOf(acls: readonly Acl[]): Test {
  const keys = new Set(acls.map(aclKey));
  return (acl) => keys.has(aclKey(acl));
}

export function decideAcls(facts: AclFacts): AclChanges {
  return new Comparison(facts).changes();
}

/** After a failover, what the standby had copied from here becomes the standby's to revoke. */
export function claimsOf(echoes: readonly Acl[], here: readonly Acl[]): AclNote[] {
  const isHere = partOf(here);
  return echoes.map((acl) => ({ acl, state: isHere(acl) ? noteStates.copied : noteStates.revoked }));
}

class Comparison {
  readonly #facts: AclFacts;
  readonly #scope: Scope;
  readonly #states: ReadonlyMap<string, string>;
  readonly #copied: Acl[];
  readonly #native: Acl[];
  readonly #isAtSource: Test;
  readonly #opponentsAtSource: (acl: Acl) => Acl[];
  readonly #hasMoved: boolean;
  /** Topics that have moved here are writable at the source too, so that may be an outdated backup. */
  readonly #mayBeBackup: boolean;
  /** After a switch in either direction, the target's applications may depend on ACLs with notes. */
  readonly #hasSwitched: boolean;

  constructor(facts: AclFacts) {
    this.#facts = facts;
    this.#states = new Map(facts.notes.map(({ acl, state }) => [aclKey(acl), state]));
    this.#copied = facts.here.filter((acl) => this.#stateOf(acl) !== undefined);
    this.#native = facts.here.filter((acl) => isCopiedType(acl) && this.#stateOf(acl) === undefined);
    this.#scope = new Scope(facts, this.#native);
    this.#isAtSource = partOf(facts.there);
    this.#opponentsAtSource = opponentsIn(facts.there);
    this.#hasMoved = facts.moved.length > 0;
    this.#mayBeBackup = !new Set(facts.failedOver).isDisjointFrom(new Set(facts.moved));
    this.#hasSwitched = this.#hasMoved || facts.reverse !== "never";
  }

  changes(): AclChanges {
    const { there, here, notes } = this.#facts;
    const scope = this.#scope;
    const remove = this.#removals();
    const isRemoved = oneOf(remove);
    const staying = here.filter((acl) => !isRemoved(acl));
    const copies = this.#copied.filter((acl) => !isRemoved(acl));
    const isPresent = partOf(staying);
    const isRevokedHere = this.#revokedHere();
    const isDue: Test = (acl) => !isPresent(acl) && !isRevokedHere(acl);
    const selected = there.filter((acl) => scope.concerns(acl));
    const { parts, tooMany } = this.#cut(selected.filter(isDue), isPresent);
    const add = this.#withDenials(parts.filter(isDue), copies, isPresent, isDue);

    const after = [...staying, ...add];
    const isAfter = oneOf(after);
    const isCovered = partOf(after);
    const isTooMany = oneOf(tooMany);
    const lacking = selected.filter((acl) => !isCovered(acl) && !isRevokedHere(acl) && !isTooMany(acl));
    const isWithheld: Test = (acl) => scope.contains(acl) || scope.isOwn(acl);
    const wanted = after.filter((acl) => scope.concerns(acl) && this.#isAtSource(acl));
    const outlived = copies.filter((acl) => !this.#isAtSource(acl));
    const isObsolete: Test = (acl) => isRemoved(acl) || !this.#isAtSource(acl);
    return {
      wanted,
      add,
      remove: remove.filter((acl) => !isAfter(acl)),
      confirm: [...add, ...copies.filter((acl) => this.#stateOf(acl) !== noteStates.copied)],
      forget: notes.map(({ acl }) => acl).filter((acl) => !isAfter(acl) && isObsolete(acl)),
      differences: {
        missingDenial: this.#denialsFor(copies).filter((acl) => !isCovered(acl) && !isRevokedHere(acl)),
        // On the way back, the ACLs with notes are the target's originals.
        tooWide: (this.#facts.reverse === "never" ? copies : []).filter(
          (acl) => scope.reachesOwn(acl) || (scope.concerns(acl) && !scope.selects(acl)),
        ),
        kept: this.#mayBeBackup ? [] : outlived,
        local: [...scope.localAcls, ...(this.#mayBeBackup ? outlived : [])].filter(
          (acl) => scope.concerns(acl) && !scope.isOwn(acl),
        ),
        narrowed: lacking.filter((acl) => !isWithheld(acl)),
        withheld: lacking.filter(isWithheld),
        tooMany,
        revokedHere: [...selected, ...parts, ...this.#denialsFor(copies)].filter(
          (acl) => !isCovered(acl) && isRevokedHere(acl),
        ),
        unselected: this.#withoutTopic(wanted).filter((acl) => !isCovered(acl)),
      },
    };
  }

  #stateOf(acl: Acl): string | undefined {
    return this.#states.get(aclKey(acl));
  }

  /** Once applications have moved here, the old cluster neither takes their rights nor brings any back. */
  #mayBeInUse(acl: Acl): boolean {
    if (!this.#hasMoved) return false;
    return acl.resourceType !== "TOPIC" || this.#scope.reachesMoved(acl) || this.#scope.reachesOwn(acl);
  }

  #removals(): Acl[] {
    const scope = this.#scope;
    const others = new Set(this.#facts.otherGroups);
    const isRevoked: Test = (acl) =>
      !this.#isAtSource(acl) &&
      !this.#mayBeBackup &&
      !this.#mayBeInUse(acl) &&
      !(this.#hasSwitched && isDeny(acl) && scope.reachesOwn(acl));
    // An ACL was narrowed to a group that is gone. What release 0.5 copied too widely is only reported.
    const isSurplus: Test = (acl) => {
      if (this.#hasSwitched || scope.reachesOwn(acl)) return false;
      if (acl.resourceType !== "GROUP" || !this.#facts.listsAllGroups) return false;
      return !isWide(acl) && !scope.reachesKnown(acl) && !others.has(acl.resourceName);
    };
    const due = this.#copied.filter((acl) => isRevoked(acl) || isSurplus(acl));
    const isDue = oneOf(due);
    // An ALLOW that outlives its original keeps its denials.
    const limitedBy = opponentsIn(this.#copied.filter((acl) => !isDue(acl) && !this.#isAtSource(acl)));
    return due.filter((acl) => isAllow(acl) || limitedBy(acl).length === 0);
  }

  /** Tells whether an ACL that the target lacks was removed there on purpose. */
  #revokedHere(): Test {
    const { echoes, reverse, notes, here } = this.#facts;
    const isEcho = oneOf(echoes);
    const isHere = partOf(here);
    const removed = notes.filter(
      ({ acl, state }) =>
        !isHere(acl) &&
        (state === noteStates.revoked || (state !== noteStates.pending && this.#mayBeInUse(acl))),
    );
    const wasRemoved = oneOf(removed.map(({ acl }) => acl));
    // A cluster that was rebuilt under its old id has revoked nothing, and needs all its ACLs back.
    const isRebuilt = this.#facts.hasLostOriginals && this.#facts.selection.topics.length === 0;
    const isLive =
      (this.#scope.isShared && !isRebuilt) || this.#native.some((acl) => !isWildcard(acl) && isEcho(acl));
    const decidesOn: Test = (acl) =>
      reverse === "running" || this.#hasMoved || (isLive && this.#stateOf(acl) === undefined);
    return (acl) => wasRemoved(acl) || (isEcho(acl) && decidesOn(acl));
  }

  #cut(acls: readonly Acl[], isPresent: Test): Record<"parts" | "tooMany", Acl[]> {
    const parts: Acl[][] = [];
    const tooMany: Acl[] = [];
    let room = narrowedAclsMax - this.#facts.here.length;
    for (const acl of [...acls.filter(isDeny), ...acls.filter(isAllow)]) {
      const all = this.#scope.partsOf(acl).map((part) => narrowed(acl, part));
      const missing = all.filter((part) => !isPresent(part));
      if (all.length > 1 && missing.length > Math.max(0, room)) tooMany.push(acl);
      else {
        parts.push(missing);
        room -= missing.length;
      }
    }
    return { parts: parts.flat(), tooMany };
  }

  /** The source's denials, as far as they limit the ALLOWs among `acls`. */
  #denialsFor(acls: readonly Acl[]): Acl[] {
    return acls
      .filter(isAllow)
      .flatMap((allow) => this.#opponentsAtSource(allow).map((denial) => narrowed(denial, allow)));
  }

  /** Adds the denials that earlier copies need, selected or not, and drops ALLOWs that would lack theirs. */
  #withDenials(parts: readonly Acl[], copies: readonly Acl[], isPresent: Test, isDue: Test): Acl[] {
    const scope = this.#scope;
    const nativeLimitedBy = opponentsIn(this.#native);
    const locksOut: Test = (acl) =>
      scope.reachesMoved(acl) ||
      (scope.reachesOwn(acl) && (this.#hasSwitched || nativeLimitedBy(acl).length > 0));
    const isPart = partOf(parts);
    const isOfDue = partOf(this.#facts.there.filter(isDeny).filter(isDue));
    const denials = [
      ...parts.filter(isDeny),
      ...this.#denialsFor(copies).filter(
        (acl) => isOfDue(acl) && isDue(acl) && !isPart(acl) && !locksOut(acl),
      ),
    ];
    const isAdded = partOf(denials);
    const isSafe: Test = (allow) => this.#denialsFor([allow]).every((acl) => isPresent(acl) || isAdded(acl));
    return sortedAcls([...denials, ...parts.filter(isAllow).filter(isSafe)]);
  }

  /** Rights of the selected topics' users on names that are no topics, so that no later stage copies them. */
  #withoutTopic(wanted: readonly Acl[]): Acl[] {
    const { there, sourceNames } = this.#facts;
    const isOnTopic: Test = (acl) => acl.resourceType === "TOPIC" && isAllow(acl);
    const users = new Set(wanted.filter(isOnTopic).map(({ principal }) => principal));
    const topics = new PatternIndex(sourceNames.TOPIC.map((name) => literal("TOPIC", name)));
    return there.filter(
      (acl) =>
        isOnTopic(acl) && users.has(acl.principal) && !this.#scope.concerns(acl) && !topics.overlaps(acl),
    );
  }
}
