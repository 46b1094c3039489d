// core: the space of producer ids. No other file computes with them.
//
// A log takes two producers with the same id for one, and drops the batches of one as repeats of the other's.
// Producers outlive their cluster's memory of them: they follow a failover, or keep running through a
// recovery or a restore. So a cluster never trusts its own count to show which ids are free.
//
//   below 2^36     counted from 0, by Apache Kafka and by Ottla up to 0.5
//   2^36 to 2^40   the ring, from which this release issues its ids
//   from 2^40      copied by a mirror, which adds 2^40 at every hop
//
// The controller counts positions, and brokers turn them into ids on the ring, starting at a point that the
// cluster id decides. Every controller process first skips a random distance, because it cannot tell a
// restart from a restore, or from a second cluster with the same id. One cluster thus repeats no id within a
// lap, which takes about 2,000 skips.
//
// Release 0.5 also takes all ids below 2^40 for local ones, so none of this needs a metadata level. But after
// a recovery, it issued ids that look copied: see `isSurelyCopied`.
import type { Uuid } from "../base/uuid.ts";

const ringStart = 2 ** 36;
const hop = 2 ** 40;
const ringSize = hop - ringStart;
const skipMax = 2 ** 30;

// ---- Issuing ----

/** Where a new controller process continues. `chance` is uniform in [0, 1). */
export function positionAfterStart(position: number, chance: number): number {
  return position + Math.floor(chance * skipMax);
}

/** Beyond any position of the lost majority. On the ring, each generation is 64 of the longest skips. */
export function positionAfterRecovery(position: number, generations: number): number {
  return position + generations * hop;
}

export function producerIdAt(clusterId: Uuid, position: number): number {
  const origin = [...clusterId].reduce((sum, letter) => (sum * 257 + letter.charCodeAt(0)) % ringSize, 0);
  return ringStart + ((origin + (position % ringSize)) % ringSize);
}

/** True if the id belongs to one of the positions from `start` to before `end`. */
export function isIssuedBetween(clusterId: Uuid, id: number, start: number, end: number): boolean {
  return isUnique(id) && (id - producerIdAt(clusterId, start) + ringSize) % ringSize < end - start;
}

/** False for an id that a producer of another cluster, or a copied batch, may well have too. */
export function isUnique(id: number): boolean {
  return id >= ringStart && id < hop;
}

// ---- Copying ----

/** The id that this producer's batches have in a mirror. The result may exceed the safe integers. */
export function copiedId(id: number): number {
  return id + hop;
}

/** The same for a producer and all its copies. */
export function originalId(id: number): number {
  return id % hop;
}

export function looksCopied(id: number): boolean {
  return id >= hop;
}

/** In generation G of a cluster, release 0.5 counted its own producers from G * 2^40. */
export function isSurelyCopied(id: number, generation: number): boolean {
  return looksCopied(id) && (isUnique(originalId(id)) || id >= (generation + 1) * hop);
}
