// Keeps new schemas from getting the ids that the source of an export has deleted permanently.
// The API cannot set the next id, so a placeholder is imported with the highest one, and deleted.
import { placeOf } from "../../../registry/core/state.ts";
import { contextOf, defaultContext, qualified } from "../../../registry/core/subject-names.ts";
import type { Snapshot, SnapshotVersion } from "./snapshot.ts";

/** Those that the registry lacks, or that an import has not removed. `nextId` applies to every context. */
export function placeholders(file: Snapshot, registry: Snapshot, nextId = 1): SnapshotVersion[] {
  const inFile = listedIds(file);
  const inRegistry = listedIds(registry);
  const places = new Set(registry.versions.map(placeOf));
  const contexts = new Set([defaultContext, ...inFile.keys(), ...Object.keys(file.highestIds ?? {})]);
  return [...contexts].flatMap((context) => {
    const id = Math.max(file.highestIds?.[context] ?? 0, nextId - 1);
    if (id <= (inFile.get(context) ?? 0)) return [];
    const place = { subject: qualified("ottla-reserved-ids", context), version: id };
    const reached = registry.highestIds?.[context] ?? inRegistry.get(context) ?? 0;
    if (id <= reached && !places.has(placeOf(place))) return [];
    // No record can be decoded with an enum that has no symbols.
    const text = JSON.stringify({ type: "enum", name: `Reserved${id}`, symbols: [] });
    return {
      ...place,
      id,
      type: "AVRO",
      text,
      references: [],
      metadata: null,
      ruleSet: null,
      isDeleted: true,
    };
  });
}

function listedIds({ versions }: Snapshot): Map<string, number> {
  const highest = new Map<string, number>();
  for (const { subject, id } of versions)
    highest.set(contextOf(subject), Math.max(id, highest.get(contextOf(subject)) ?? 0));
  return highest;
}
