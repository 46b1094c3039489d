// test: planted bugs. Each is a patch to product files in test/sim/mutants. The simulation must find them;
// otherwise it would not find real bugs either.
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Outcome } from "./outcome.ts";
import { runSeeds } from "./runner.ts";
import { fixedSeeds } from "./seed-names.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const folder = fileURLToPath(new URL("mutants", import.meta.url));
/** The parts of the tree that the simulation needs. */
const copied = [
  "base",
  "proto",
  "cluster",
  "services",
  "client",
  "tools/operations",
  "streams",
  "connect",
  "registry",
  "test/sim",
  "test/support",
  "package.json",
];
/**
 * A bug counts as missed after this many times the seeds that it usually takes. By chance alone, that happens
 * once in 20,000 runs.
 */
const seedFactor = 10;
const leastSeeds = 40;

/** The head of a diff: lines of "# name: value" before the patch. */
export interface Mutant {
  readonly name: string;
  readonly path: string;
  readonly bug: string;
  /** The subject that the seeds concentrate on; empty: none. */
  readonly aim: string;
  /** About how many seeds it takes to find the bug. */
  readonly seeds: number;
}

/** "unsound": the seed also fails without the planted bug. "broken": the patch breaks the simulation. */
export type Hunt =
  | { readonly result: "broken"; readonly reason: string }
  | { readonly result: "caught" | "unsound"; readonly by: Outcome; readonly seeds: number }
  | { readonly result: "survived" | "out of time"; readonly seeds: number };

export function readMutants(from = folder): Mutant[] {
  const files = readdirSync(from).filter((name) => name.endsWith(".diff"));
  return files.sort().map((file) => {
    const path = join(from, file);
    const text = readFileSync(path, "utf8");
    const head = (name: string): string => new RegExp(`^# ${name}: (.*)$`, "m").exec(text)?.[1] ?? "";
    const seeds = Number(head("seeds"));
    return { name: file.replace(/\.diff$/, ""), path, bug: head("bug"), aim: head("aim"), seeds };
  });
}

/** Null if the patch applies to the tree, else git's error. */
export function applyError({ path }: Mutant, tree = root): string | null {
  const checked = spawnSync("git", ["apply", "--recount", "--check", path], { cwd: tree, encoding: "utf8" });
  return checked.status === 0 ? null : checked.stderr.trim();
}

/** A copy of the tree for one planted bug at a time. */
export class MutantTree implements Disposable {
  readonly #path = mkdtempSync(join(tmpdir(), "ottla-mutant-"));

  constructor() {
    for (const name of copied) {
      const filter = (from: string): boolean => !from.endsWith(".test.ts");
      cpSync(join(root, name), join(this.#path, name), { recursive: true, filter });
    }
    symlinkSync(join(root, "node_modules"), join(this.#path, "node_modules"));
  }

  async hunt(mutant: Mutant, options: { jobs: number; signal: AbortSignal }): Promise<Hunt> {
    this.#apply(mutant);
    const caught = new AbortController();
    let by: Outcome | null = null;
    let seeds = 0;
    try {
      const reason = this.#loadError();
      if (reason !== null) return { result: "broken", reason };
      const count = Math.max(leastSeeds, seedFactor * mutant.seeds);
      await runSeeds({
        seeds: fixedSeeds(count, mutant.aim),
        jobs: options.jobs,
        child: join(this.#path, "test/sim/child.ts"),
        signal: AbortSignal.any([options.signal, caught.signal]),
        onOutcome: (outcome) => {
          seeds++;
          if (outcome.failure === null) return;
          by ??= outcome;
          caught.abort();
        },
      });
    } finally {
      this.#apply(mutant, "--reverse");
    }
    if (by === null) return { result: options.signal.aborted ? "out of time" : "survived", seeds };
    const { message } = (by as Outcome).failure!;
    if (/ReferenceError|is not a function|exit code null/.test(message))
      return { result: "broken", reason: message };
    const [sound] = await runSeeds({ seeds: [(by as Outcome).seed], jobs: 1 });
    return { result: sound?.failure ? "unsound" : "caught", by, seeds };
  }

  [Symbol.dispose](): void {
    rmSync(this.#path, { recursive: true, force: true });
  }

  /** A tree that cannot be loaded would crash on the first seed, and the bug would count as found. */
  #loadError(): string | null {
    const loaded = spawnSync(process.execPath, ["test/sim/child.ts", "run"], {
      cwd: this.#path,
      encoding: "utf8",
    });
    return loaded.status === 0 ? null : loaded.stderr;
  }

  #apply(mutant: Mutant, ...more: string[]): void {
    const args = ["apply", "--recount", ...more, mutant.path];
    const applied = spawnSync("git", args, { cwd: this.#path, encoding: "utf8" });
    if (applied.status === 0) return;
    throw new Error(
      `${mutant.name}.diff does not apply: ${applied.stderr}\nplant the bug again by hand, ` +
        "and put the output of `git diff` below the head of the file",
    );
  }
}
