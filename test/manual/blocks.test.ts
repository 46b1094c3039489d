// test: no code block of the manual goes untested without a reason, and its settings are valid.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parseProperties } from "../../connect/config/properties.ts";
import { readWorkerSettings } from "../../connect/config/worker-settings.ts";
import { resolveConfig } from "../../services/config/node-config.ts";
import { root } from "../package/installed-project.ts";
import {
  type Block,
  blocksOf,
  contextOf,
  guidePages,
  isRun,
  operatorPages,
  type Page,
  proseOf,
} from "./pages.ts";

/** Each reason for not running a block, with what its language and text must show. */
const reasons = new Map([
  ["containers", /docker|kubectl|helm|Container|--http localhost:8081/],
  ["root", /systemctl|useradd|mount |\[Service\]/],
  ["internet", /npm (ci|install)|https:\/\/\w+\.example\.com|s3:\/\//],
  ["benchmark", /ottla bench|bench\/|soak|-speed\.ts/],
  ["terminal", /--ask-password/],
  ["synopsis", /^sh\n.*ottla .*\b(GROUP|ID)\b/s],
  ["output", /^(text|json)\n/],
  ["foreign", /^(sh|yaml|promql)\n(?!.*\bottla )/s],
]);

function problemOf({ path }: Page, { language, reason, text }: Block): string | null {
  // The tests of the command line parse these examples.
  if (reason === "help" && path.startsWith("docs/reference/cli/")) return null;
  if (reason?.endsWith(".test.ts")) {
    const test = join(root, reason);
    return existsSync(test) && readFileSync(test, "utf8").includes(path)
      ? null
      : "that test must name the page";
  }
  const evidence = reasons.get(reason ?? "");
  if (evidence === undefined)
    return `write fragment=REASON, with a test file or ${[...reasons.keys()].join(", ")}`;
  return evidence.test(`${language}\n${text}`)
    ? null
    : `the reason ${reason} does not fit; let the block run`;
}

function problemsOf(page: Page): string[] {
  return blocksOf(page).flatMap((block) => {
    const problem = block.mode === "fragment" ? problemOf(page, block) : null;
    return problem === null ? [] : [`${page.path}:${block.line}: ${problem}`];
  });
}

/** What the parser of a broker or a Connect worker warns about. It throws if a setting is wrong. */
function warningsOf(mode: "broker" | "worker", settings: string): readonly string[] {
  const text = settings.replace(/\$\{env:\w+\}/g, "secret");
  if (mode === "worker") return [...readWorkerSettings(parseProperties(text)).warnings.values()];
  const file = { name: "server.properties", text: `node.id=1\n${text}` };
  const { warnings } = resolveConfig({ file, environment: {}, overrides: [] });
  // A block about logins or ACLs leaves out the TLS between nodes.
  return warnings.filter((warning) => !warning.startsWith("the port for other nodes"));
}

describe.each([...guidePages(), ...operatorPages()].map((page) => [page.path, page] as const))(
  "%s",
  (_, page) => {
    const blocks = blocksOf(page);

    it("has no code that the tests would overlook", () => {
      expect(proseOf(page), "use a fenced block that starts in the first column").not.toMatch(
        /\n\n {4}\S.*|^ +```.*/m,
      );
      expect(problemsOf(page)).toEqual([]);
      const run = blocks.filter(isRun);
      const lastOutput = run.findLastIndex(({ language, title }) => language === "text" && title === null);
      const unobserved = run.slice(lastOutput + 1).filter(({ mode }) => mode === "background");
      expect(unobserved, "a background block needs a text block somewhere after it").toEqual([]);
    });

    for (const block of blocks) {
      const { mode, line, text } = block;
      if (mode !== "broker" && mode !== "worker") continue;
      it(`has valid settings in line ${line}`, () => {
        expect(warningsOf(mode, contextOf(block, blocks) + text)).toEqual([]);
      });
    }
  },
);

it.each([
  "",
  "=slow",
  "=containers",
  "=synopsis",
  "=output",
  "=foreign",
  "=help",
  "=test/manual/links.test.ts",
])("a command that could run cannot be marked as fragment%s", (reason) => {
  const text = `\`\`\`sh fragment${reason}\nnpx ottla connect preview orders.json\n\`\`\`\n`;
  expect(problemsOf({ path: "docs/guide/connect/schemas.md", text })).toHaveLength(1);
});

it.each(["broker", "worker"] as const)("notices a misspelled setting of a %s", (mode) => {
  expect(() => warningsOf(mode, "listenrs=x\n")).toThrow("listenrs");
});
