// Finds the built pages. A package ships them. A clone runs unbuilt, so there they are built at
// first use and again after their sources have changed.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const here = fileURLToPath(new URL(".", import.meta.url));
const root = join(here, "../..");

/** Everything that the browser's code may import. */
const sources = [
  "tools/console/{pages,commands}/**/*.*",
  "base/*.ts",
  "base/formats/*.ts",
  "scripts/build-console.ts",
  "package-lock.json",
];

/** Returns the folder. Calls `onBuild` before a build, which takes a few seconds. */
export async function builtPages(onBuild: () => void = () => {}): Promise<string> {
  if (!existsSync(join(here, "pages/index.html"))) return join(here, "static");
  const hash = createHash("sha256");
  for (const file of globSync(sources, { cwd: root }).sort())
    hash.update(file).update(readFileSync(join(root, file)));
  const cache = join(root, "node_modules/.cache/ottla-console");
  const folder = join(cache, hash.digest("hex").slice(0, 16));
  if (existsSync(folder)) return folder;
  onBuild();
  mkdirSync(cache, { recursive: true });
  const unfinished = mkdtempSync(`${folder}-`);
  try {
    // In a process of its own, so that the bundler's memory is returned.
    await promisify(execFile)(process.execPath, [join(root, "scripts/build-console.ts"), unfinished]);
    renameSync(unfinished, folder);
  } catch (error) {
    // Another console may have finished the same build first.
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}
