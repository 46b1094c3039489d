// test: which files a part exercises, and how directly. `covers` only says where to start: everything that
// those files and the tests load counts too, so a path that `covers` omits makes a part less urgent, but not
// untouched.
import { existsSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { root } from "../support/tidy/source-tree.ts";
import { projectFiles } from "./git.ts";
import type { Part } from "./part.ts";
import { filesOf } from "./parts.ts";

/** These affect every part, but none in particular. */
const common = /^(package(-lock)?\.json|tsconfig.*\.json|vitest\.config\.ts|test\/parts\/|deploy\/ci\/)/;
const commonDistance = 4;
/** These name paths without loading them. */
const listings = /^test\/(parts|support\/tidy)\//;

let files: ReadonlySet<string> | undefined;
const loaded = new Map<string, readonly string[]>();

function allFiles(): ReadonlySet<string> {
  files ??= new Set(projectFiles().filter((path) => existsSync(posix.join(root, path))));
  return files;
}

/**
 * The files that `path` names in strings. Unlike its imports, they include the threads and programs it
 * starts.
 */
function loadedBy(path: string): readonly string[] {
  if (!/\.(tsx?|[cm]?js)$/.test(path) || listings.test(path)) return [];
  const found =
    loaded.get(path) ??
    [...readFileSync(posix.join(root, path), "utf8").matchAll(/["`]([\w./-]+\.)(\w+(?=")|\$)/g)]
      .map(([, stem, extension]) => stem! + (extension === "$" ? "ts" : extension))
      .flatMap((name) => [posix.join(posix.dirname(path), name), name])
      .filter((name) => allFiles().has(name) && !common.test(name));
  loaded.set(path, found);
  return found;
}

/**
 * Returns a function that gives a path's distance from the part: 0 for its tests and for sources that are
 * named after its subject, 1 for what it covers, and one more for each import. It is infinite for unrelated
 * paths.
 */
export function distancesFrom(part: Part): (path: string) => number {
  const own = new Set([...filesOf([part]), ...(part.command ?? [])]);
  const built = part.needs.includes("package") ? ["scripts/build", "bin/"] : [];
  const declared = (path: string): number => {
    if (own.has(path)) return 0;
    // A unit test beside the code is not part of it.
    if (path.endsWith(".test.ts") && part.command === undefined) return Infinity;
    if (part.subject?.test(path) && /^(?!test\/).*\.tsx?$/.test(path)) return 0;
    if (part.covers.some((prefix) => path.startsWith(prefix))) return 1;
    return common.test(path) || built.some((prefix) => path.startsWith(prefix)) ? commonDistance : Infinity;
  };
  const starts = Map.groupBy(allFiles(), declared);
  const distances = new Map<string, number>();
  let reached: readonly string[] = [];
  for (let distance = 0; distance <= commonDistance || reached.length > 0; distance++) {
    const next = new Set([...(starts.get(distance) ?? []), ...reached.flatMap(loadedBy)]);
    reached = [...next].filter((path) => !distances.has(path));
    for (const path of reached) distances.set(path, distance);
  }
  // A deleted file has only its name.
  return (path) => distances.get(path) ?? declared(path);
}
