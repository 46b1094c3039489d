// test: reads the pages of the manual and their code blocks. CONTRIBUTING.md lists the kinds of block.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../package/installed-project.ts";

const modes = ["background", "fragment", "context", "broker", "worker"] as const;

export interface Block {
  readonly language: string;
  /** The name of the file that the reader saves the block as. */
  readonly title: string | null;
  readonly mode: (typeof modes)[number] | null;
  /** Why a fragment is not run: the REASON of `fragment=REASON`. */
  readonly reason: string | null;
  /** The line of the opening fence, counted from 1. */
  readonly line: number;
  readonly text: string;
}

export interface Page {
  /** Relative to the repository's root. */
  readonly path: string;
  readonly text: string;
}

const fenced = /^```(.*)\n([\s\S]*?)^```$/gm;

export function readPages(glob: string): Page[] {
  return globSync(glob, { cwd: root, exclude: ["**/node_modules/**"] })
    .sort()
    .map((path) => ({ path, text: readFileSync(join(root, path), "utf8") }));
}

/** The pages for developers. */
export function guidePages(): Page[] {
  return readPages("{README.md,docs/tutorial.md,docs/guide/**/*.md}");
}

/** The pages for operators, and the reference. */
export function operatorPages(): Page[] {
  return readPages("docs/{operate,reference}/**/*.md");
}

export function isRun({ mode }: Block): boolean {
  return mode === null || mode === "background";
}

/** The latest `context` block of the same language before `block`, or nothing. */
export function contextOf(block: Block, blocks: readonly Block[]): string {
  const earlier = blocks.filter(({ line, language }) => line < block.line && language === block.language);
  return earlier.findLast(({ mode }) => mode === "context")?.text ?? "";
}

export function blocksOf({ path, text: page }: Page): Block[] {
  return [...page.matchAll(fenced)].map(({ 1: info = "", 2: text = "", index }) => {
    const line = page.slice(0, index).split("\n").length;
    const [, language, title = null, word, reason = null] =
      /^(\w+)(?: title="([^"]+)")?(?: (\w+)(?:(?<=fragment)=(\S+))?)?$/.exec(info) ?? [];
    const mode = word === undefined ? null : modes.find((one) => one === word);
    if (language === undefined || mode === undefined) {
      const expected = `a language, optionally followed by title="FILE" or one of ${modes.join(", ")}`;
      throw new Error(`${path}:${line}: the block starts with "${info}"; expected ${expected}`);
    }
    return { language, title, mode, reason, line, text };
  });
}

/** The page with its code blocks blanked out. Line numbers are unchanged. */
export function proseOf({ text }: Page): string {
  return text.replace(fenced, (block) => block.replace(/.+/g, ""));
}

/** The commands and comments of a `sh` block. A trailing backslash or pipe continues a command. */
export function commandsOf(text: string): string[] {
  return text
    .trimEnd()
    .split(/(?<![\\|])\n/)
    .filter((line) => line.trim() !== "");
}
