// core: an application's manifest: which internal topics it owns, and the layout of the stores in them. It is
// kept in a small compacted topic, so that `plan` and `reset` can read it while no instance is running.
//
//     key: name of a topic    value: a ManifestEntry as JSON
//     key: "reset"            value: {}, while a reset is in progress
//     key: "adopt"            value: {}, while the ids of copied topics are being replaced
//     key: "start"            value: a ResetStart, from a reset until all inputs have offsets; its time stays
//     key: "feedback"         value: a Feedback, if the version that started last has any
import type { Windows } from "../operators/windows.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Lineage } from "./lineage.ts";

/**
 * Everything that determines what the entries of a store mean and which task has them. Older manifests lack
 * parts of the lineage.
 */
export interface StoreLayout extends Partial<Omit<Lineage, "aggregated">> {
  readonly kind: StoreSpec["kind"];
  /** The names of the codecs. */
  readonly key: string;
  readonly value: string;
  /** Only for a schema codec, whose id is part of each key. Null if its schema is not registered yet. */
  readonly keySchemaId?: number | null;
  /** The options that determine the window boundaries; empty without windows. */
  readonly windows: Readonly<Record<string, number>>;
  /** The distinct partition counts of the topics that feed it. Normally there is one. */
  readonly partitions: readonly number[];
}

export interface ManifestEntry {
  /** The entry does not apply to another topic of the same name. */
  readonly topicId: string;
  /** Null for a repartition topic, or if unknown. */
  readonly layout: StoreLayout | null;
  /** A reset could not tell who owns the topic and left it. It may hold state from before that reset. */
  readonly isLeftover?: true;
  /** The version that started last does not use the topic. */
  readonly isUnused?: true;
  /** The store was new when its input was rewound, so it does not start at the stream time of its task. */
  readonly isBackfilled?: true;
}

/** The topics that an application both writes and reads as a stream. */
export interface Feedback {
  /** What the application has written to them comes from other topics. */
  readonly intermediate: readonly string[];
  /** Their records lead back to them, so they may hold input that is not produced again. */
  readonly cyclic: readonly string[];
}

/** The end of an intermediate topic at the time of a reset. */
export interface TopicEnd {
  readonly topic: string;
  readonly topicId: string;
  /** By partition. */
  readonly offsets: readonly number[];
  /** The user has named the topic, so it is skipped even if the topology does not show that it is written. */
  readonly isNamed: boolean;
}

/** Where partitions without an offset start after a reset. */
export interface ResetStart {
  /** Streams start at this time, and tables at their beginning. */
  readonly fromMs: number | null;
  /** The partition counts of the topics that the time applies to. The first start records them. */
  readonly sources?: readonly (readonly [topic: string, partitions: number])[];
  /** The stores of that start. Only their windows drop earlier records. */
  readonly stores?: readonly string[];
  readonly ends?: readonly TopicEnd[];
}

export interface Manifest {
  readonly topics: ReadonlyMap<string, ManifestEntry>;
  readonly isResetting: boolean;
  readonly isAdopting: boolean;
  readonly start: ResetStart | null;
  readonly feedback: Feedback;
}

export const resetKey = "reset";
export const adoptKey = "adopt";
export const startKey = "start";
export const feedbackKey = "feedback";
const suffix = "-ottla-manifest";

export function manifestName(applicationId: string): string {
  return `${applicationId}${suffix}`;
}

export function isManifestName(topic: string): boolean {
  return topic.endsWith(suffix);
}

/** `records` has the latest value of each key. Values in an unknown format are ignored. */
export function decodeManifest(records: ReadonlyMap<string, string>): Manifest {
  const topics = new Map<string, ManifestEntry>();
  let start: ResetStart | null = null;
  let feedback: Feedback = { intermediate: [], cyclic: [] };
  for (const [key, text] of records) {
    try {
      const entry = JSON.parse(text) as ManifestEntry & ResetStart & Feedback;
      if (key === startKey && (typeof entry.fromMs === "number" || Array.isArray(entry.ends))) start = entry;
      if (key === feedbackKey && Array.isArray(entry.intermediate) && Array.isArray(entry.cyclic))
        feedback = entry;
      if (typeof entry.topicId === "string") topics.set(key, { ...entry, layout: entry.layout ?? null });
    } catch {
      // Another program wrote this value.
    }
  }
  return { topics, isResetting: records.has(resetKey), isAdopting: records.has(adoptKey), start, feedback };
}

export function layoutOf(
  store: StoreSpec,
  windows: Windows | undefined,
  partitions: readonly number[],
  { aggregated: _, ...lineage }: Lineage,
): StoreLayout {
  // `nullable` does not change how a value is encoded.
  const nameOf = ({ name }: StoreSpec["key"]): string => name.replaceAll(" or null", "");
  const { kind, key, value } = store;
  const codecs = { key: nameOf(key), value: nameOf(value) };
  return { kind, ...codecs, windows: boundariesOf(windows), partitions, ...lineage };
}

function boundariesOf(windows: Windows | undefined): Record<string, number> {
  if (windows === undefined) return {};
  if (windows.kind === "time") return { sizeMs: windows.sizeMs, advanceMs: windows.advanceMs };
  return windows.kind === "sliding" ? { differenceMs: windows.differenceMs } : { gapMs: windows.gapMs };
}

const kindNames: Readonly<Record<StoreSpec["kind"], string>> = {
  table: "key-value store",
  windows: "window store",
  sessions: "session store",
  records: "store of timestamped records",
};

/** Describes each change that makes existing entries unusable. The partition count is not compared. */
export function layoutChanges(before: StoreLayout, now: StoreLayout): string[] {
  if (before.kind !== now.kind)
    return [`it was a ${kindNames[before.kind]} and is now a ${kindNames[now.kind]}`];
  const options = [...new Set([...Object.keys(before.windows), ...Object.keys(now.windows)])];
  const topics = [before, now].map(({ tableTopics = [] }) => tableTopics.join(" and "));
  const gone = missing(before.tableStores, now.tableStores);
  const added = missing(now.tableStores, before.tableStores);
  const pairs = [
    // The renamed table would start empty, and add its entries a second time.
    ...(gone.length > 0 && added.length > 0 ? [["its table", gone.join(" and "), added.join(" and ")]] : []),
    ...(topics.includes("") ? [] : [["its source topic", ...topics]]),
    ["its key codec", JSON.stringify(before.key), JSON.stringify(now.key)],
    ...(typeof before.keySchemaId === "number" && now.keySchemaId !== undefined
      ? [
          [
            "the id of its key schema, which is part of each key,",
            before.keySchemaId,
            now.keySchemaId ?? "a new one",
          ],
        ]
      : []),
    ["its value codec", JSON.stringify(before.value), JSON.stringify(now.value)],
    ...options.map((name) => [name, before.windows[name] ?? "not set", now.windows[name] ?? "not set"]),
  ];
  return pairs.flatMap(([what, old, current]) =>
    old === current ? [] : [`${what} was ${old} and is now ${current}`],
  );
}

/** Describes each change with which existing entries can be used, but may give wrong results. */
export function layoutRisks(store: string, before: StoreLayout, now: StoreLayout): string[] {
  const risks = missing(now.joins, before.joins).map((tables) => {
    const text = `the join of ${tables} is new`;
    return `${text}: it emits an existing key only when that changes, unless you reset the application`;
  });
  if (before.isRepartitioned === !now.isRepartitioned) {
    const text = `a repartition was ${now.isRepartitioned ? "added" : "removed"} before the store ${store}`;
    risks.push(`${text}: any key that now reaches another partition is separated from its state`);
  }
  if (before.time && now.time && before.time !== now.time)
    risks.push(`the time option of the table ${store} has changed: existing entries keep their timestamps`);
  if (before.functions && now.functions && before.functions !== now.functions) {
    const text = `the table functions that lead to the store ${store} have changed`;
    risks.push(`${text}: if they now treat an existing entry differently, reset the application`);
  }
  return risks;
}

/** The names that `others` lacks. None if a manifest does not record them. */
function missing(names: readonly string[] | undefined, others: readonly string[] | undefined): string[] {
  return others === undefined ? [] : (names ?? []).filter((name) => !others.includes(name));
}
