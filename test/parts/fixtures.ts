// test: the files under test/ that a test file imports, directly or through others.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readSourceFile, root, type SourceFile } from "../support/tidy/source-tree.ts";

const parsed = new Map<string, SourceFile>();

/** Includes `file` itself. Files for which `isLeftOut` is true are not followed either. */
export function withFixtures(file: string, isLeftOut = (_path: string): boolean => false): SourceFile[] {
  const found: SourceFile[] = [];
  const reached = new Set([file]);
  for (const path of reached) {
    if (isLeftOut(path) || !path.endsWith(".ts") || !existsSync(join(root, path))) continue;
    const source = parsed.get(path) ?? readSourceFile(path);
    parsed.set(path, source);
    found.push(source);
    for (const fixture of source.imports.filter((name) => name.startsWith("test/"))) reached.add(fixture);
  }
  return found;
}
