// test: the seed from which tests draw their random choices. It is fixed, so that every run of a tree gives
// the same answer. OTTLA_SEED=fresh picks a new one, and OTTLA_SEED=N repeats that run.

export const seedVariable = "OTTLA_SEED";

const fixedSeed = 1;
const largestSeed = 2 ** 31 - 1;

export function readSeed(text: string | undefined): number {
  if (text === undefined || text === "") return fixedSeed;
  if (text === "fresh") return 2 + Math.floor(Math.random() * (largestSeed - 1));
  if (/^\d+$/.test(text) && Number(text) <= largestSeed) return Number(text);
  throw new Error(
    `${seedVariable}=${JSON.stringify(text)}: it must be "fresh" or a whole number from 0 to ${largestSeed}`,
  );
}

export const testSeed: number = readSeed(process.env[seedVariable]);

// The first process picks the fresh seed, and its children inherit it.
if (process.env[seedVariable] === "fresh") {
  process.env[seedVariable] = String(testSeed);
  console.log(`Repeat this run with ${seedVariable}=${testSeed}`);
}
