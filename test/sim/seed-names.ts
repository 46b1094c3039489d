// test: names for the seeds of simulated clusters: fixed ones for tests, and fresh ones for `npm run sim`.
import { testSeed } from "../parts/seed.ts";

/** The same in every run, unless OTTLA_SEED is set. `aim` is the subject that they concentrate on. */
export function fixedSeeds(count: number, aim = ""): string[] {
  return numberedSeeds(count, aim === "" ? `s${testSeed}` : `${aim}-s${testSeed}`);
}

/** Fixed seeds: `general` ones without a subject, and `perAim` for each of the main subjects. */
export function mixedSeeds(general: number, perAim: number): string[] {
  const aims = [
    "groups",
    "compaction",
    "moves",
    "transactions",
    "absences",
    "streams",
    "connect",
    "security",
    "machines",
    "outages",
    "slow",
    "operator",
    "recovery",
    "mirror",
    "queues",
    "tiered",
    "lifetime",
    "lifetime-backup",
    "lifetime-tiered",
  ];
  return [...fixedSeeds(general), ...aims.flatMap((aim) => fixedSeeds(perAim, aim))];
}

/** The seeds of `npm test`. */
export const everydaySeeds: string[] = [...fixedSeeds(1, "compaction"), ...fixedSeeds(1, "mirror")];

/** With those of `npm test`, CI has six general seeds, one of each main subject, and ten mirrors. */
export const ciSeeds: string[] = [...mixedSeeds(6, 1), ...fixedSeeds(10, "mirror")].filter(
  (seed) => !everydaySeeds.includes(seed),
);

/** The seeds PREFIX-0, PREFIX-1, ... */
export function numberedSeeds(count: number, prefix: string): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
}

/** A prefix that no earlier run had. */
export function freshName(): string {
  return `${Date.now().toString(36)}${Math.floor(Math.random() * 1_296).toString(36)}`;
}
