// test: a simulated next release: the sources of this one with next-release.diff, in a temporary folder.
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));
const diff = fileURLToPath(new URL("next-release.diff", import.meta.url));
/** The parts of the tree that a broker needs. */
const copied = [
  "base",
  "proto",
  "cluster",
  "services",
  "registry",
  "client",
  "tools/operations",
  "tools/cli",
  "bin",
  "package.json",
];

export interface OtherRelease extends Disposable {
  /** Its bin/ottla.mjs. */
  readonly launcher: string;
}

/** Throws if the diff does not apply. */
export function nextRelease(): OtherRelease {
  const tree = mkdtempSync(join(tmpdir(), "ottla-next-"));
  const dispose = (): void => rmSync(tree, { recursive: true, force: true });
  try {
    for (const name of copied) {
      const filter = (from: string): boolean => !from.endsWith(".test.ts");
      cpSync(join(root, name), join(tree, name), { recursive: true, filter });
    }
    symlinkSync(join(root, "node_modules"), join(tree, "node_modules"));
    const applied = spawnSync("git", ["apply", "--recount", diff], { cwd: tree, encoding: "utf8" });
    if (applied.status !== 0) throw new Error(`next-release.diff does not apply: ${applied.stderr}`);
    return { launcher: join(tree, "bin/ottla.mjs"), [Symbol.dispose]: dispose };
  } catch (error) {
    dispose();
    throw error;
  }
}
