// core: how records flow between sub-topologies, and what therefore has to wait for what.
//
// Progress is the oldest timestamp that can still arrive somewhere, assuming that each source partition is in
// order. Stream time never passes it, so nothing that was in order is late. Two things hold it back:
//
// - an operator with pending results, such as a window that has not closed (task/holds.ts), and
// - the tasks that write a *link*, which is a topic that the application writes and reads itself
//   (runtime/watermarks.ts).
//
// A lookup has no stream time that could wait. Its records wait in their queue instead, until every update
// that is not newer has passed the links in front of its table. Whatever the table needs for that overtakes
// them (task/input-choice.ts), and the task remembers what this overwrites (task/overwritten-entries.ts).
import type { Operator, SourceSpec } from "./operator.ts";
import { upstreamOf } from "./topology.ts";

export interface FlowSettings {
  /** True if records can wait in or before the operator while other tasks continue. On a cluster, always. */
  canLag(operator: Operator): boolean;
  /** True if several tasks run the operator. */
  isPartitioned(operator: Operator): boolean;
  /** True if stream time advances with the clock, and so could overtake even a single upstream task. */
  readonly followsClock: boolean;
}

/**
 * Why the older records of one source come before those of another: they meet in an operator whose results
 * depend on their order, they update a table that it looks up, or it is merely preferable.
 */
export type Order = "merged" | "table" | "preferred";

export class Flow {
  /** The links whose progress limits stream time. */
  readonly capped = new Set<SourceSpec>();
  /** For the source of a lookup's stream, the sources of its table that it waits for. */
  readonly awaited = new Map<SourceSpec, SourceSpec[]>();
  /** The sources of tables that are looked up. They go first among records with the same timestamp. */
  readonly tables = new Set<SourceSpec>();
  /** The sources that lead to awaited links. They do not wait behind records that are waiting for those. */
  readonly overtaking = new Set<SourceSpec>();
  /** The sources whose records can be overtaken: they wait for a table, or behind records that do. */
  readonly delayed = new Set<SourceSpec>();
  /**
   * The links that a wait depends on, and what those wait for. They overtake anything that waits, because
   * older records can be behind their first one.
   */
  readonly urgent = new Set<SourceSpec>();
  /** The operators whose results lookups wait for. */
  readonly feeding = new Set<Operator>();
  /** The links that a single task writes in the order of a single partition. */
  readonly inOrder = new Set<SourceSpec>();
  /** The links behind a cache or a foreign-key join, where a newer update can have replaced an older one. */
  readonly collapsing = new Set<SourceSpec>();
  /** The operators that write a capped link or lead to one, each with the longest grace period behind it. */
  readonly watched = new Map<Operator, number>();
  /** The topics that would be links, and limit something, if they were read with their own timestamps. */
  readonly retimedLinks: string[] = [];
  readonly #operators: readonly Operator[];
  readonly #lookups: readonly Operator[];
  readonly #orders = new Map<SourceSpec, ReadonlyMap<SourceSpec, Order>>();
  readonly #sinks = new Map<SourceSpec, readonly Operator[]>();

  constructor(operators: readonly Operator[], settings: FlowSettings) {
    const sources = operators.flatMap(({ source }) => source ?? []);
    this.#operators = operators;
    this.#lookups = operators.filter(({ table }) => table !== null);
    for (const source of sources.toSorted((one, other) => Number(other.isInternal) - Number(one.isInternal)))
      this.#addIfLink(source, operators);
    // A source that waits can hold up a table too, so this repeats until nothing is added.
    while (this.#lookups.some((lookup) => lookup.waitsForTable === true && this.#addWait(lookup)));
    this.#followWaits(sources);
    for (const operator of operators) this.#capIfAtRisk(operator, settings);
    for (const source of sourcesOf(operators.flatMap(({ table }) => table ?? []))) this.tables.add(source);
    const isOrderly = (sinks: readonly Operator[]): boolean =>
      !hasSeveralInputs(sinks, settings) &&
      reorderingBefore(sinks).length === 0 &&
      ![...allUpstream(sinks)].some(({ kind }) => kind === "process");
    for (const link of this.#sinks.keys()) {
      const writers = [...this.before([link])].map((each) => this.sinksOf(each));
      if (writers.every(isOrderly)) this.inOrder.add(link);
      const upstream = [...allUpstream(writers.flat())];
      if (
        upstream.some((each) => each.kind === "subscriptions" || (isCaching(each) && settings.canLag(each)))
      )
        this.collapsing.add(link);
    }
  }

  #followWaits(sources: readonly SourceSpec[]): void {
    const awaited = [...this.awaited.values()].flat();
    const links = [...this.before(awaited)].filter((source) => this.#sinks.has(source));
    const sinks = links.flatMap((link) => this.sinksOf(link));
    for (const source of this.before(sourcesOf(sinks))) this.overtaking.add(source);
    const awaitedByLinks = links.flatMap((link) => this.awaited.get(link) ?? []);
    for (const source of [...links, ...this.before(awaitedByLinks, true)]) this.urgent.add(source);
    const tables = this.#lookups.flatMap(({ table, waitsForTable }) =>
      waitsForTable === true ? table! : [],
    );
    for (const operator of allUpstream([...tables, ...sinks])) this.feeding.add(operator);
    for (const source of this.awaited.keys()) this.delayed.add(source);
    for (const delayed of this.delayed)
      for (const source of sources)
        if ((this.orderOf(source).get(delayed) ?? "preferred") !== "preferred") this.delayed.add(source);
  }

  /** The sources whose older records come before those of this one. */
  orderOf(source: SourceSpec): ReadonlyMap<SourceSpec, Order> {
    const known = this.#orders.get(source);
    if (known !== undefined) return known;
    const found: Record<Order, SourceSpec[]> = { preferred: [], table: [], merged: [] };
    for (const operator of this.#operators) {
      const own = sourcesOf([operator]);
      if (operator.table !== null) {
        const tables = sourcesOf([operator.table]);
        if (own.includes(source)) found.table.push(...tables);
        if (tables.includes(source)) found.preferred.push(...own);
      } else if (own.includes(source)) {
        const partners = this.#partnersOf(operator).filter(({ table }) => table === null);
        found.preferred.push(...sourcesOf(partners));
        const inputs = mergedInputsOf(operator, partners).map((input) => sourcesOf([input]));
        for (const one of inputs.filter((each) => each.includes(source)))
          found.merged.push(...inputs.filter((other) => other !== one).flat());
      }
    }
    const orders = new Map<SourceSpec, Order>();
    for (const order of ["preferred", "merged", "table"] as const)
      for (const other of found[order]) if (other !== source) orders.set(other, order);
    this.#orders.set(source, orders);
    return orders;
  }

  /** The operator, and those that share its stream time or, if it has none, its stores. */
  #partnersOf(operator: Operator): Operator[] {
    const names = Object.keys(operator.times);
    const isPartner = (other: Operator): boolean =>
      names.length > 0
        ? names.some((name) => Object.hasOwn(other.times, name))
        : other.table === null && other.stores.some((store) => operator.stores.includes(store));
    return [operator, ...this.#operators.filter(isPartner)];
  }

  /**
   * What a lookup reads if updates have overtaken its record; null if none can. Where an update can replace
   * older ones, only the latest value is sure to include them all.
   */
  overtakenRead(lookup: Operator): "earlier" | "latest" | null {
    if (lookup.table === null || !sourcesOf([lookup]).some((each) => this.delayed.has(each))) return null;
    const isRead = ({ stores }: Operator): boolean => stores.every((store) => lookup.stores.includes(store));
    const isCollapsing = (each: Operator): boolean =>
      each.source === null ? isCaching(each) && !isRead(each) : this.collapsing.has(each.source);
    const hasWindows = lookup.stores.some(({ kind }) => kind === "windows" || kind === "sessions");
    return hasWindows || [...upstreamOf(lookup.table)].some(isCollapsing) ? "latest" : "earlier";
  }

  /**
   * A lookup of `stream` that can see updates of `source` that are newer than its record: a link or a wait
   * can put them ahead, and the table keeps no earlier versions.
   */
  racingLookup(stream: SourceSpec, source: SourceSpec): Operator | undefined {
    const isOvertaken = this.delayed.has(stream) && this.overtaking.has(source);
    if (stream === source || !(isOvertaken || this.#sinks.has(stream) || this.#sinks.has(source)))
      return undefined;
    const hasHistory = (table: Operator): boolean => {
      const stores = [...allUpstream([table])].flatMap((each) => each.stores);
      return stores.every(
        ({ kind, isVersioned, isAuxiliary }) => kind !== "table" || isVersioned || isAuxiliary,
      );
    };
    return this.#lookupsOf(stream).find(
      ({ table }) =>
        sourcesOf([table!]).includes(source) && (this.collapsing.has(source) || !hasHistory(table!)),
    );
  }

  #lookupsOf(stream: SourceSpec): Operator[] {
    return this.#lookups.filter((lookup) => sourcesOf([lookup]).includes(stream));
  }

  /** The lookups for which the stream waits. */
  waitingLookups(stream: SourceSpec): Operator[] {
    const awaited = this.awaited.get(stream) ?? [];
    return this.#lookupsOf(stream).filter(
      ({ table, waitsForTable }) =>
        waitsForTable === true && sourcesOf([table!]).some((each) => awaited.includes(each)),
    );
  }

  isAwaitedLink(source: SourceSpec): boolean {
    return this.#sinks.has(source) && [...this.awaited.values()].some((sources) => sources.includes(source));
  }

  /** The operators that write the source's topic; none unless it is a link. */
  sinksOf(source: SourceSpec): readonly Operator[] {
    return this.#sinks.get(source) ?? [];
  }

  /** These sources, and all whose records lead to them through links. */
  before(sources: Iterable<SourceSpec>, includesWaits = false): Set<SourceSpec> {
    const found = new Set(sources);
    for (const source of found) {
      for (const earlier of sourcesOf(this.sinksOf(source))) found.add(earlier);
      if (includesWaits) for (const earlier of this.awaited.get(source) ?? []) found.add(earlier);
    }
    return found;
  }

  /** True if stream time behind one of the sources waits for what the operators write. */
  waitsFor(sources: readonly SourceSpec[], operators: readonly Operator[]): boolean {
    const links = this.before(sources.filter((source) => this.capped.has(source)));
    return [...links].some((link) => this.sinksOf(link).some((sink) => operators.includes(sink)));
  }

  /**
   * Records the source as a link if the application writes its topic. One of the program's topics is no link
   * if it closes a cycle, or is read with other timestamps.
   */
  #addIfLink(source: SourceSpec, operators: readonly Operator[]): void {
    const { topics, isInternal, time } = source;
    if (topics.length !== 1) return;
    const sinks = operators.filter(
      ({ sink }) => sink?.name === topics[0] && (sink!.repartition !== null) === isInternal,
    );
    if (sinks.length === 0 || this.before(sourcesOf(sinks)).has(source)) return;
    const usesTime = (each: Operator): boolean =>
      sourcesOf(
        each.table !== null ? [each.table] : Object.keys(each.times).length > 0 ? [each] : [],
      ).includes(source);
    if (time === "record") this.#sinks.set(source, sinks);
    else if (time !== "clock" && operators.some(usesTime)) this.retimedLinks.push(topics[0]!);
  }

  #capIfAtRisk(operator: Operator, settings: FlowSettings): void {
    const names = Object.keys(operator.times);
    if (names.length === 0 && operator.kind !== "process") return;
    const sources = sourcesOf(this.#partnersOf(operator));
    const writers = [...this.before(sources)].map((source) => this.sinksOf(source));
    const isRacing = (sinks: readonly Operator[]): boolean =>
      sinks.length > 0 && (settings.followsClock || sources.length > 1 || hasSeveralInputs(sinks, settings));
    const isDelayed = writers.some((sinks) => reorderingBefore(sinks).length > 0);
    const canLag = [...allUpstream(writers.flat())].some(
      (each) => settings.canLag(each) || (each.source !== null && this.delayed.has(each.source)),
    );
    if (!isDelayed && !(canLag && writers.some(isRacing))) return;
    for (const source of sources) if (this.#sinks.has(source)) this.capped.add(source);
    const graceMs = Math.max(0, ...Object.values(operator.times).filter(Number.isFinite));
    for (const sink of writers.flat()) this.watched.set(sink, Math.max(graceMs, this.watched.get(sink) ?? 0));
  }

  /** Returns false if there is nothing to add. A stream never waits for what depends on its own records. */
  #addWait(operator: Operator): boolean {
    for (const stream of sourcesOf([operator])) {
      const known = this.awaited.get(stream) ?? [];
      const added = sourcesOf([operator.table!]).find(
        (source) =>
          (this.#sinks.has(source) || this.awaited.has(source)) &&
          !known.includes(source) &&
          !this.before([source], true).has(stream),
      );
      if (added === undefined) continue;
      this.awaited.set(stream, [...known, added]);
      return true;
    }
    return false;
  }

  /** The lookups that cannot wait for their table, because it depends on their own stream. */
  get circularLookups(): Operator[] {
    const isSkipped = (stream: SourceSpec, table: SourceSpec): boolean =>
      this.#sinks.has(table) && !this.awaited.get(stream)?.includes(table) && stream !== table;
    return this.#lookups.filter(
      (lookup) =>
        lookup.waitsForTable === true &&
        sourcesOf([lookup]).some((stream) =>
          sourcesOf([lookup.table!]).some((table) => isSkipped(stream, table)),
        ),
    );
  }
}

/**
 * The inputs whose order the operator's results depend on. The results of a join do not: those of two streams
 * depend on timestamps, and those of two tables converge.
 */
function mergedInputsOf(
  { kind, label, inputs }: Operator,
  partners: readonly Operator[],
): readonly Operator[] {
  const isJoin = (each: Operator): boolean => each.label === label && each.kind.endsWith(" join");
  if (kind === "merge") return inputs.some(isJoin) ? [] : inputs;
  if (kind !== "aggregate" && kind !== "process") return [];
  return [...new Set(partners)].filter((each) => each.kind === kind);
}

function hasSeveralInputs(sinks: readonly Operator[], settings: FlowSettings): boolean {
  const sources = sourcesOf(sinks);
  if (sources.length > 1 || sources.some(({ topics }) => topics.length !== 1)) return true;
  return sinks.some((sink) => settings.isPartitioned(sink));
}

/** The sources of their own sub-topologies from which the operators receive records. */
export function sourcesOf(operators: readonly Operator[]): SourceSpec[] {
  return [...allUpstream(operators)].flatMap(({ source }) => source ?? []);
}

export function allUpstream(operators: readonly Operator[]): Set<Operator> {
  const found = new Set<Operator>();
  for (const operator of operators) upstreamOf(operator, found);
  return found;
}

/** True if it caches its updates until the next commit. */
export function isCaching({ kind, stores, delays }: Operator): boolean {
  if (kind === "table") return stores.some(({ isVersioned }) => isVersioned !== true);
  return delays === null && (kind === "aggregate" || kind === "foreign key join");
}

/** The operators upstream of `targets` whose delay can make records arrive there out of order. */
export function reorderingBefore(targets: readonly Operator[]): Operator[] {
  return [...allUpstream(targets.flatMap(({ inputs }) => inputs))].filter((operator) => {
    if (operator.delays !== "inOrder" && !isCaching(operator)) return operator.delays === "reorders";
    return isBypassed(operator, targets) || reorderingBefore([operator]).length > 0;
  });
}

/** The sides of a join or cogroup share a label and their pending results, so they count as one. */
function isBypassed({ label, kind }: Operator, targets: readonly Operator[]): boolean {
  const found = new Set(targets.flatMap(({ inputs }) => inputs));
  for (const operator of found) {
    if (operator.label === label && operator.kind === kind) continue;
    if (operator.source !== null) return true;
    for (const input of operator.inputs) found.add(input);
  }
  return false;
}

function neverDeletes(operator: Operator): boolean {
  return operator.kind === "merge" ? operator.inputs.every(neverDeletes) : operator.neverDeletes === true;
}

/** True if the updates that it emits depend on when commits happen, or on the order of its inputs. */
function dependsOnTiming(operator: Operator): boolean {
  const isTableJoin = operator.kind.endsWith(" join") && operator.tableFunctions !== undefined;
  return isCaching(operator) || isTableJoin || operator.kind === "suppress";
}

/**
 * True if the operator receives, as a stream, the updates of a table for which reprocessing after a crash may
 * not produce the tombstone of an entry that was already emitted. See runtime/restore/replays.ts.
 */
export function canMissTombstones(operator: Operator): boolean {
  return [...allUpstream([operator])].some(
    ({ kind, inputs }) =>
      kind === "toStream" && !inputs.every(neverDeletes) && [...allUpstream(inputs)].some(dependsOnTiming),
  );
}
