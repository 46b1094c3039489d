// core: the records of tiered storage: how they change an image, and those that rebuild it.
import { assert } from "../../base/assert.ts";
import type { Uuid } from "../../base/uuid.ts";
import type { MetadataRecord, NewRecord } from "./records.ts";
import { type StoreMarker, type TierPointer, type TiersImage, type TopicTier, tierFolder } from "./tiers.ts";

type TierRecord = Extract<
  MetadataRecord,
  { type: "TopicTier" | "TierPointer" | "RetiredTier" | "StoreMarker" }
>;

/** The tiers of an image under construction. It copies each map at its first change. */
export class TiersDraft {
  readonly #base: TiersImage;
  #tiers: Map<Uuid, TopicTier> | null = null;
  #retired: Set<string> | null = null;
  #marker: StoreMarker;
  readonly #copiedPointers = new Map<Uuid, Map<number, TierPointer>>();

  constructor(base: TiersImage) {
    this.#base = base;
    this.#marker = base.storeMarker;
  }

  apply(record: TierRecord): void {
    if (record.type === "StoreMarker") this.#marker = { name: record.name, foundBy: record.foundBy };
    else if (record.type === "RetiredTier") this.#setRetired(record.folder, !record.isEmptied);
    else if (record.type === "TierPointer")
      this.#pointersOf(record.topicId).set(record.partition, record.pointer);
    else {
      this.retire(record.topicId);
      if (record.tierId >= 0)
        this.#writable().set(record.topicId, { id: record.tierId, pointers: new Map() });
    }
  }

  retire(topicId: Uuid): void {
    const tier = (this.#tiers ?? this.#base.tiers).get(topicId);
    if (tier === undefined) return;
    this.#writable().delete(topicId);
    this.#copiedPointers.delete(topicId);
    this.#setRetired(tierFolder(topicId, tier.id), true);
  }

  finish(): TiersImage {
    const { tiers, retiredTiers } = this.#base;
    return {
      tiers: this.#tiers ?? tiers,
      retiredTiers: this.#retired ?? retiredTiers,
      storeMarker: this.#marker,
    };
  }

  #writable(): Map<Uuid, TopicTier> {
    this.#tiers ??= new Map(this.#base.tiers);
    return this.#tiers;
  }

  #pointersOf(topicId: Uuid): Map<number, TierPointer> {
    const known = this.#copiedPointers.get(topicId);
    if (known !== undefined) return known;
    const tier = this.#writable().get(topicId);
    assert(tier !== undefined, `a record changes the tier of topic ${topicId}, which has none`);
    const pointers = new Map(tier.pointers);
    this.#copiedPointers.set(topicId, pointers);
    this.#writable().set(topicId, { id: tier.id, pointers });
    return pointers;
  }

  #setRetired(folder: string, isRetired: boolean): void {
    this.#retired ??= new Set(this.#base.retiredTiers);
    if (isRetired) this.#retired.add(folder);
    else this.#retired.delete(folder);
  }
}

/** The records of a snapshot, in a fixed order. */
export function* tierRecords({ tiers, retiredTiers, storeMarker }: TiersImage): Generator<NewRecord> {
  if (storeMarker.name !== "") yield { type: "StoreMarker", ...storeMarker };
  for (const folder of [...retiredTiers]) yield { type: "RetiredTier", folder, isEmptied: false };
  for (const topicId of [...tiers.keys()].sort()) {
    const { id: tierId, pointers } = tiers.get(topicId)!;
    yield { type: "TopicTier", topicId, tierId };
    for (const [partition, pointer] of [...pointers].sort(([one], [other]) => one - other))
      yield { type: "TierPointer", topicId, partition, pointer };
  }
}
