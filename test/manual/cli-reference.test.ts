// test: the command reference matches the code on any machine, and shows each command with exactly its flags.
import { basename } from "node:path";
import type { Command } from "commander";
import { expect, it, vi } from "vitest";
import { prose, table } from "../../scripts/docs/markdown.ts";
import { cliDoc } from "../../scripts/generate-cli-doc.ts";
import { commandTree } from "../../tools/cli/main.ts";
import { proseOf, readPages } from "./pages.ts";

const pages = readPages("docs/reference/cli/*.md");
const stored = Object.fromEntries(pages.map(({ path, text }) => [basename(path), text]));

function sectionOf(file: string, heading: string): string {
  const sections = proseOf({ path: file, text: stored[file] ?? "" }).split(/^#+ /m);
  const section = sections.find((one) => one.startsWith(`${heading}\n`));
  expect(section, `${file} has no heading ${heading}`).toBeDefined();
  return section!;
}

/** The flags that a reader finds in a section, and in the shared sets that it links to. */
function flagsIn(section: string): string[] {
  const rows = section.matchAll(/^\| `(?:-\w, )?(--[\w-]+)/gm);
  const links = section.matchAll(/\[([^\]]+)\]\(shared-flags\.md#[\w-]+\)(?: \(except ([^)]+)\))?/g);
  const shared = [...links].flatMap(([, heading, except = ""]) =>
    flagsIn(sectionOf("shared-flags.md", heading!)).filter((flag) => !except.includes(`\`${flag}\``)),
  );
  return [...[...rows].map(([, flag]) => flag!), ...shared];
}

function withSubcommands(command: Command, path: readonly string[]): [string[], Command][] {
  const visible = command.createHelp().visibleCommands(command);
  return command.commands
    .filter((one) => visible.includes(one))
    .flatMap((one): [string[], Command][] => {
      const own = [...path, one.name()];
      return [[own, one], ...withSubcommands(one, own)];
    });
}

it("the command reference matches the code", async () => {
  expect(stored, "run: node scripts/generate-cli-doc.ts").toEqual(await cliDoc());
});

it("the command reference does not depend on the environment", async () => {
  const before = await cliDoc();
  const changes = {
    TMPDIR: "/elsewhere",
    HOME: "/elsewhere",
    PATH: "",
    COLUMNS: "40",
    KAFKA_BOOTSTRAP: "a:1",
  };
  for (const [name, value] of Object.entries(changes)) vi.stubEnv(name, value);
  vi.stubEnv("npm_config_user_agent", process.env.npm_config_user_agent ? undefined : "npm");
  try {
    expect(await cliDoc()).toEqual(before);
  } finally {
    vi.unstubAllEnvs();
  }
});

it("the command reference shows each command with its visible flags, and no others", async () => {
  const commands = withSubcommands(await commandTree(), []);
  expect(commands.length).toBeGreaterThan(100);
  for (const [path, { options }] of commands) {
    const name = `ottla ${path.join(" ")}`;
    const visible = options.filter(({ hidden }) => !hidden).map(({ long }) => long);
    expect(new Set(flagsIn(sectionOf(`${path[0]}.md`, name))), name).toEqual(new Set(visible));
  }
});

it("help texts are not mistaken for Markdown or HTML", () => {
  expect(prose("<name>, [a](b), *, _schemas, A_B, `<c>` or --to-end")).toBe(
    "\\<name>, \\[a](b), \\*, \\_schemas, A_B, `<c>` or `--to-end`",
  );
  expect(table(["a"], [["`b|c`"]])).toBe("| a |\n|---|\n| `b\\|c` |");
});
