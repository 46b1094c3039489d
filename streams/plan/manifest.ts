// core: an application's manifest: which internal topics it owns, and the layout of the stores in them. It is
// kept in a small compacted topic, so that `plan` and `reset` can read it while no instance is running.
//
//     key: name of a topic    value: a ManifestEntry as JSON
//     key: "reset"            value: {}, while a reset is in progress
import type { Windows } from "../operators/windows.ts";
import type { StoreSpec } from "../state/store-spec.ts";
import type { Lineage } from "./lineage.ts";

/** Everything that determines what the entries of a store mean and which task has them. */
export interface StoreLayout extends Pick<Lineage, "isRepartitioned" | "tableTopics"> {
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
}

export interface Manifest {
  readonly topics: ReadonlyMap<string, ManifestEntry>;
  readonly isResetting: boolean;
}

export const resetKey = "reset";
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
  for (const [key, text] of records) {
    try {
      const entry = JSON.parse(text) as ManifestEntry;
      if (typeof entry.topicId === "string") topics.set(key, { ...entry, layout: entry.layout ?? null });
    } catch {
      // Another program wrote this value.
    }
  }
  return { topics, isResetting: records.has(resetKey) };
}

export function layoutOf(
  store: StoreSpec,
  windows: Windows | undefined,
  partitions: readonly number[],
  { isRepartitioned, tableTopics }: Lineage,
): StoreLayout {
  // `nullable` does not change how a value is encoded.
  const nameOf = ({ name }: StoreSpec["key"]): string => name.replaceAll(" or null", "");
  const { kind, key, value } = store;
  const codecs = { key: nameOf(key), value: nameOf(value) };
  return { kind, ...codecs, windows: boundariesOf(windows), partitions, isRepartitioned, tableTopics };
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
  const pairs = [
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
