// test: checks the structure of the tree: folders, imports, kinds of files, sizes and names.
// support/tidy/rules.ts has the rules.
import { describe, expect, it } from "vitest";
import { withFixtures } from "./parts/fixtures.ts";
import { connectTimeouts, opensConnections } from "./support/tidy/connections.ts";
import * as rules from "./support/tidy/rules.ts";
import { readTree, type SourceFile } from "./support/tidy/source-tree.ts";

const tree = readTree();
const byPath = new Map(tree.map((file) => [file.path, file]));

/** The findings without an exemption. */
function unexcused(rule: string, findings: { path: string; size: number; text: string }[]): string[] {
  return findings
    .filter((finding) => {
      const exemption = rules.exemptions.find((item) => item.path === finding.path && item.rule === rule);
      return exemption === undefined || finding.size > exemption.allows;
    })
    .map((finding) => finding.text);
}

function folderRule(path: string): string {
  const folders = Object.keys(rules.mayImport).filter((folder) => path.startsWith(`${folder}/`));
  return folders.sort((a, b) => b.length - a.length)[0] ?? "";
}

function mayImport(from: SourceFile, to: string): boolean {
  const folder = folderRule(from.path);
  if (to.startsWith(`${folder}/`) && folderRule(to) === folder) return true;
  const allowed = rules.mayImport[folder] ?? [];
  if (rules.addOns.includes(folderRule(to))) return allowed.includes(folderRule(to));
  return allowed.some((one) => to.startsWith(`${one}/`));
}

const isTestFile = (file: SourceFile): boolean =>
  file.path.endsWith(".test.ts") || file.path.startsWith("test/");
const isOutside = (file: SourceFile): boolean => ["adapter", "entry", "test", ""].includes(file.kind);

describe("the tree", () => {
  it("has source files", () => {
    expect(tree.length).toBeGreaterThan(50);
  });

  it("starts each file with a comment, which names its kind in tests and simulated folders", () => {
    const needsKind = (file: SourceFile): boolean =>
      isTestFile(file) || !rules.unsimulated.some((folder) => file.path.startsWith(folder));
    const wrong = tree.filter(
      (file) => !file.text.startsWith("// ") || needsKind(file) === (file.kind === ""),
    );
    expect(wrong.map((file) => file.path)).toEqual([]);
    expect(
      tree.filter((file) => isTestFile(file) !== (file.kind === "test")).map((file) => file.path),
    ).toEqual([]);
  });

  it("imports only what the rules allow", () => {
    const wrong = tree
      .filter((file) => !isTestFile(file))
      .flatMap((file) =>
        file.imports.filter((to) => !mayImport(file, to)).map((to) => `${file.path} -> ${to}`),
      );
    expect(wrong).toEqual([]);
  });

  it("lets no library import the tools", () => {
    const users = Object.entries(rules.mayImport)
      .filter(([, allowed]) => allowed.some((folder) => folder.startsWith("tools")))
      .map(([folder]) => folder.split("/")[0]);
    expect(new Set(users)).toEqual(new Set(["tools", "scripts", "test"]));
  });

  it("imports the client into Streams, Connect and the console only through its entry files", () => {
    const wrong = Object.entries(rules.clientEntries).flatMap(([folder, entries]) =>
      tree
        .filter((file) => file.path.startsWith(`${folder}/`) && !isTestFile(file))
        .flatMap((file) =>
          file.imports
            .filter((to) => to.startsWith("client/") && !entries.some((entry) => to.startsWith(entry)))
            .map((to) => `${file.path} -> ${to}`),
        ),
    );
    expect(wrong).toEqual([]);
  });

  it("imports only files that exist", () => {
    const wrong = tree.flatMap((file) =>
      file.imports
        .filter((to) => !byPath.has(to) && !to.includes("/generated/") && !/\.(m?js|css|svg)$/.test(to))
        .map((to) => `${file.path} -> ${to}`),
    );
    expect(wrong).toEqual([]);
  });

  it("has no import cycles, types included", () => {
    expect(findCycles()).toEqual([]);
  });

  it("uses Node, time, randomness and packages only in adapters and entries", () => {
    const inner = tree.filter((file) => !isTestFile(file) && !isOutside(file));
    const packages = inner.flatMap((file) =>
      file.packages
        .filter((name) => !rules.purePackages.includes(name))
        .map((name, index) => ({ path: file.path, size: index + 1, text: `${file.path} -> ${name}` })),
    );
    expect(unexcused("packages", packages)).toEqual([]);
    const ambient = inner.flatMap((file) =>
      file.lines
        .map((line, index) => ({ line: line.replace(/\/\/.*$|^\s*\*.*$/, ""), at: index + 1 }))
        .filter(({ line }) => rules.ambient.some((pattern) => pattern.test(line)))
        .map(({ at }) => `${file.path}:${at}`),
    );
    expect(ambient).toEqual([]);
  });

  it("uses the real environment only in the listed files", () => {
    const wrong = tree
      .filter((file) => !file.path.startsWith("base/real/") && !isTestFile(file))
      .filter((file) => file.imports.some((to) => to.startsWith("base/real/")))
      .filter((file) => !rules.bindsRealEnv.some((place) => file.path.startsWith(place)))
      .map((file) => file.path);
    expect(wrong).toEqual([]);
  });

  it("keeps cores pure and ports free of code", () => {
    const wrong = tree.flatMap((file) => {
      if (file.kind === "core" && file.isAsync) return [`${file.path}: a core is not async`];
      if (file.kind === "core") {
        const shells = file.imports.filter((to) =>
          ["shell", "adapter", ""].includes(byPath.get(to)?.kind ?? "core"),
        );
        return shells.map((to) => `${file.path}: a core imports ${to}`);
      }
      if (file.kind === "port" && file.functions.length > 0) return [`${file.path}: a port has no code`];
      return [];
    });
    expect(wrong).toEqual([]);
  });

  it("has a connect timeout in every file that opens connections", () => {
    const paths = tree.filter(opensConnections).map(({ path }) => path);
    expect(paths.sort()).toEqual(Object.keys(connectTimeouts).sort());
    expect(paths.filter((path) => !byPath.get(path)!.text.includes(connectTimeouts[path]!))).toEqual([]);
  });

  it("keeps files, functions and lines small", () => {
    const files = tree.map((file) => ({ path: file.path, size: file.lines.length }));
    const longFiles = files.filter((file) => file.size > rules.sizes.fileLines);
    const longFunctions = tree.flatMap((file) =>
      file.kind === "test"
        ? []
        : file.functions
            .filter((item) => item.lines > rules.sizes.functionLines)
            .map((item) => ({
              path: file.path,
              size: item.lines,
              text: `${file.path}:${item.line}: ${item.lines}`,
            })),
    );
    const longLines = tree.flatMap((file) =>
      file.lines
        .map((line, index) => ({ path: file.path, size: line.length, text: `${file.path}:${index + 1}` }))
        .filter((line) => line.size > rules.sizes.lineLength),
    );
    const fileTexts = longFiles.map((file) => ({ ...file, text: `${file.path}: ${file.size} lines` }));
    expect(unexcused("file", fileTexts)).toEqual([]);
    expect(unexcused("function", longFunctions)).toEqual([]);
    expect(unexcused("line", longLines)).toEqual([]);
  });

  it("has no vague file names, default exports and barrels", () => {
    const wrong = tree.flatMap((file) => {
      const name = file.path
        .split("/")
        .at(-1)!
        .replace(/(\.test)?\.tsx?$/, "");
      const found: string[] = [];
      if (name.split(/[-.]/).some((part) => rules.bannedNameParts.includes(part)))
        found.push(`${file.path}: name`);
      if (file.hasDefaultExport) found.push(`${file.path}: default export`);
      if (name === "index" && !rules.barrels.includes(file.path)) found.push(`${file.path}: barrel`);
      return found;
    });
    expect(wrong).toEqual([]);
  });

  it("does not use the global expect.poll in concurrent tests", () => {
    const wrong = tree
      .filter(({ path, text }) => path.endsWith(".test.ts") && /\.concurrent\b|concurrent: (true)/.test(text))
      .flatMap(({ path }) => withFixtures(path))
      .filter(({ text }) => /(?<![#`])\bexpect\s*\.poll\(/.test(text));
    expect(
      wrong.map(({ path }) => path),
      "it fails if another test has just ended; use until or untilEqual",
    ).toEqual([]);
  });

  it("has no exemption for a missing file", () => {
    const stale = rules.exemptions.filter((item) => !byPath.has(item.path)).map((item) => item.path);
    expect(stale).toEqual([]);
  });
});

function findCycles(): string[] {
  const state = new Map<string, "open" | "done">();
  const cycles: string[] = [];
  const visit = (path: string, trail: string[]): void => {
    if (state.get(path) === "done") return;
    if (state.get(path) === "open") {
      cycles.push([...trail.slice(trail.indexOf(path)), path].join(" -> "));
      return;
    }
    state.set(path, "open");
    for (const next of byPath.get(path)?.imports ?? []) visit(next, [...trail, path]);
    state.set(path, "done");
  };
  for (const file of tree) visit(file.path, []);
  return cycles;
}
