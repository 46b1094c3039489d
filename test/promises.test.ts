// test: promises.md names one existing test per promise.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseSync, Visitor } from "oxc-parser";
import { describe, expect, it } from "vitest";
import { invariants } from "./sim/invariants.ts";
import { root } from "./support/tidy/source-tree.ts";

interface PromiseRow {
  readonly area: string;
  readonly promise: string;
  readonly test: string;
}

function readRows(text: string): PromiseRow[] {
  const rows: PromiseRow[] = [];
  let area = "";
  for (const line of text.split("\n")) {
    area = /^## (.*)$/.exec(line)?.[1] ?? area;
    if (!line.startsWith("|") || /^\| promise \||^\|---/.test(line)) continue;
    const cells = line
      .split("|")
      .slice(1, -1)
      .map((cell) => cell.trim());
    expect(cells, line).toHaveLength(3);
    rows.push({ area, promise: cells[0]!, test: cells[2]! });
  }
  return rows;
}

// biome-ignore lint/suspicious/noExplicitAny: nodes of a syntax tree.
type Node = any;

/** The names in a call like it.skipIf(...).each(...), starting with "it". */
function namesIn(callee: Node): string[] {
  if (callee.type === "Identifier") return [callee.name];
  if (callee.type === "CallExpression" || callee.type === "TaggedTemplateExpression")
    return namesIn(callee.callee ?? callee.tag);
  if (callee.type === "MemberExpression") return [...namesIn(callee.object), callee.property.name];
  return [];
}

/** The titles of the tests in a file, with "…" for expressions. Tests that never run are left out. */
function titlesIn(path: string): Set<string> {
  const titles = new Set<string>();
  new Visitor({
    CallExpression(call: Node) {
      const names = namesIn(call.callee);
      const isTest = names[0] === "it" || names[0] === "test";
      if (!isTest || names.some((name) => ["skip", "todo", "fails"].includes(name))) return;
      const [title] = call.arguments;
      if (title?.type === "Literal" && typeof title.value === "string") titles.add(title.value);
      if (title?.type === "TemplateLiteral")
        titles.add(title.quasis.map(({ value }: Node) => value.cooked).join("…"));
    },
  }).visit(parseSync(path, readFileSync(join(root, path), "utf8")).program);
  return titles;
}

const titles = new Map<string, Set<string>>();

/** Returns null if `item` names exactly one existing test, or else what is wrong with it. */
function errorIn(item: string): string | null {
  if (/["`]; (`|sim |scenario )/.test(item)) return `names more than one test: ${item}`;
  const test = /^`([^`]+\.test\.ts)` "(.+)"$/.exec(item);
  if (test !== null) {
    const [, path, title] = test as unknown as [string, string, string];
    if (!existsSync(join(root, path))) return `there is no file ${path}`;
    const known = titles.get(path) ?? titlesIn(path);
    titles.set(path, known);
    return known.has(title) ? null : `${path} has no test "${title}"`;
  }
  const [, kind, name] = /^(sim|scenario) ["`](.+)["`]$/.exec(item) ?? [];
  if (kind === "sim") {
    return (invariants as readonly string[]).includes(name!) ? null : `no invariant is called "${name}"`;
  }
  if (kind === undefined) return `cannot be read: ${item}`;
  const path = `test/scenarios/raft/${name}.txt`;
  return existsSync(join(root, path)) ? null : `there is no ${path}`;
}

describe("the index of promises", () => {
  const page = readFileSync(join(root, "test/promises.md"), "utf8");
  const rows = readRows(page);

  it("has promises in every area, each with a test", () => {
    const areas = new Set(rows.map(({ area }) => area));
    expect([...areas]).toEqual([
      ...["Records", "Replicas", "Metadata", "Disks", "Retention and compaction", "Groups"],
      "Transactions",
      "Streams",
      "Connect",
      "Schema registry",
      "Security",
      "Scaling and upgrades",
      "Limits and recovery",
      "Operations and the command line",
      "The console",
    ]);
    expect(rows.length).toBeGreaterThan(50);
    expect(rows.filter(({ promise, test }) => promise === "" || test === "")).toEqual([]);
  });

  it("has no line of more than 300 characters", () => {
    expect(page.split("\n").filter((line) => line.length > 300)).toEqual([]);
  });

  it("names exactly one existing test per promise", () => {
    const wrong = rows.flatMap(({ promise, test }) => {
      const found = errorIn(test);
      return found === null ? [] : [`${promise}: ${found}`];
    });
    expect(wrong).toEqual([]);
  });

  it("finds deleted, renamed and skipped tests", () => {
    const path = "test/process/full-disk.test.ts";
    expect(errorIn(`\`${path}\` "makes the broker"`)).toContain("has no test");
    expect(errorIn('`test/process/no.test.ts` "refuses"')).toContain("there is no file");
    expect(errorIn('sim "raft: two leaders per term"')).toContain("no invariant");
    expect(errorIn("scenario `none`")).toContain("there is no test/scenarios/raft/none.txt");
    expect(errorIn("scenario `stickiness`; scenario `check-quorum`")).toContain("more than one");
    expect(errorIn("it is so")).toContain("cannot be read");
  });
});
