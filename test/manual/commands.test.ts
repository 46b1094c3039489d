// test: every `ottla` command that a page shows exists, with the flags that the page gives it. This also
// covers the commands that samples.test.ts does not run.
import type { Command } from "commander";
import { expect, it } from "vitest";
import { commandTree } from "../../tools/cli/main.ts";
import { type Page, readPages } from "./pages.ts";

const program = await commandTree();

/** What follows `ottla` in inline code and on lines of code, up to a comment or the next shell command. */
function commandsIn({ text }: Page): string[] {
  const joined = text.replaceAll("\\\n", " ");
  const found = joined.matchAll(
    /`(?:npx )?ottla ([^`]+)`|(?:^ *(?:npx )?|\| npx )ottla (?=[a-z])([^`\n]+)$/gm,
  );
  return [...found].map(([, inline, line]) => (inline ?? line)!.split(/ # |;|&&| \| (?!-)/)[0]!.trim());
}

function problemsOf(text: string): string[] {
  let command: Command = program;
  for (const word of text.split(/\s+/)) {
    const next = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    if (next !== undefined) command = next;
    else if (word === "help") return [];
    else if (/^[a-z][a-z-]*$/.test(word) && command.commands.length > 0) {
      return [`${text}: ${command.name()} has no command ${word}`];
    } else break;
  }
  const known = ["--help", ...command.options.map(({ long }) => long)];
  // In `ottla bench ... --kafka`, the flag belongs to a subcommand.
  // `ottla bench all` passes its flags on to them.
  const { commands } = text.startsWith("bench all") ? command.parent! : command;
  known.push(...commands.flatMap(({ options }) => options.map(({ long }) => long)));
  const flags = text.match(/(?<![\w-])--[a-z][a-z\d-]*/g) ?? [];
  return flags.filter((flag) => !known.includes(flag)).map((flag) => `${text}: there is no flag ${flag}`);
}

it("the manual shows only commands and flags that exist", () => {
  const shown = readPages("{*.md,docs/**/*.md,examples/**/*.md}").flatMap((page) =>
    commandsIn(page).map((text) => ({ path: page.path, text })),
  );
  expect(shown.length).toBeGreaterThan(300);
  expect(shown.flatMap(({ path, text }) => problemsOf(text).map((one) => `${path}: ${one}`))).toEqual([]);
});

it("notices an unknown command or flag", () => {
  expect(problemsOf("topic alter t --replicas 2")).toEqual([expect.stringContaining("no flag --replicas")]);
  expect(problemsOf("cluster leave")).toEqual([expect.stringContaining("no command leave")]);
});
