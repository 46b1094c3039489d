// core: the generations of a cluster. It begins in generation 0, and `ottla cluster recover` starts a later
// one from a single node. Nobody knows which numbers the lost majority had given out, so each generation has
// ranges of its own. A metadata offset therefore shows its generation, and none is stored.

/** How many numbers of each kind a generation may use before the next one would repeat them. */
export const perGeneration = {
  /** Metadata offsets, which are also broker epochs. */
  offsets: 2 ** 40,
  /** Raft terms, leader epochs and partition epochs. */
  epochs: 1_000_000,
  schemaIds: 1_000_000,
} as const;

/** The generation of a metadata offset or a broker epoch. */
export function generationOf(offset: number): number {
  return Math.floor(Math.max(0, offset) / perGeneration.offsets);
}

/** The first metadata offset of a generation. */
export function startOf(generation: number): number {
  return generation * perGeneration.offsets;
}
