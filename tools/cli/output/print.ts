// The output of commands: tables and JSON on standard output, progress on standard error, and report files.
import { closeSync, lstatSync, openSync, rmSync, writeFileSync } from "node:fs";
import Table from "cli-table3";
import { messageOf } from "../../../base/message-of.ts";
import { UsageError } from "../usage-error.ts";
import { noteIfAdvice } from "./advice-note.ts";
import { jsonText, visible, visibleText } from "./visible.ts";

const borderless = {
  top: "",
  "top-mid": "",
  "top-left": "",
  "top-right": "",
  bottom: "",
  "bottom-mid": "",
  "bottom-left": "",
  "bottom-right": "",
  left: "",
  "left-mid": "",
  mid: "",
  "mid-mid": "",
  right: "",
  "right-mid": "",
  middle: "  ",
};

export type Cell = string | number | boolean | null;

/** Columns of numbers are aligned to the right, all others to the left. */
export function table(head: readonly string[], rows: readonly (readonly Cell[])[]): string {
  const numeric = head.map((_, column) => {
    const cells = rows.map((row) => row[column]).filter((cell) => cell !== null);
    return cells.length > 0 && cells.every((cell) => typeof cell === "number");
  });
  const drawn = new Table({
    head: [...head],
    chars: borderless,
    style: { head: [], border: [], "padding-left": 0, "padding-right": 0 },
    colAligns: numeric.map((isNumber) => (isNumber ? "right" : "left")),
  });
  for (const row of rows) drawn.push(row.map((cell) => (cell === null ? "-" : visible(String(cell)))));
  return drawn
    .toString()
    .split("\n")
    .map((line) => line.trimEnd())
    .join("\n");
}

/** On a terminal control characters become visible text. Files and pipes get the original text. */
const shownOn = (stream: NodeJS.WriteStream, text: string): string =>
  stream.isTTY ? visibleText(text) : text;

export function print(text: string): void {
  process.stdout.write(`${shownOn(process.stdout, text)}\n`);
  noteIfAdvice(text);
}

/** Prints text that contains escape sequences of our own. */
export function printStyled(text: string): void {
  process.stdout.write(`${text}\n`);
}

/** A line of text, or bytes that are written unchanged. */
export type Output = string | Uint8Array;

const contentOf = (output: Output): Output =>
  typeof output === "string" ? `${shownOn(process.stdout, output)}\n` : output;

/** Resolves when the text is written; with false if the reader has closed the output, as `| head` does. */
export function printed(output: Output): Promise<boolean> {
  return new Promise((resolve) => process.stdout.write(contentOf(output), (error) => resolve(!error)));
}

/** For large outputs: returns a promise if the reader is slow. Await it before the next call. */
export function printNext(output: Output): Promise<void> | undefined {
  let onWritten = (): void => {};
  if (process.stdout.write(contentOf(output), () => onWritten())) return undefined;
  return new Promise((resolve) => (onWritten = resolve));
}

export function printJson(value: unknown): void {
  process.stdout.write(`${jsonText(value, 2)}\n`);
}

/** Prints to standard error, so that standard output stays clean for scripts. */
export function progress(text: string): void {
  process.stderr.write(`${shownOn(process.stderr, text)}\n`);
  noteIfAdvice(text);
}

/** Paths by the name of their option, without dashes. */
export type ReportFiles = Readonly<Record<string, string | undefined>>;

/** Throws if a file cannot be written. Commands call it before a long measurement. It leaves no new files. */
export function checkFiles(files: ReportFiles): void {
  for (const [option, file] of Object.entries(files)) {
    if (file === undefined) continue;
    const isNew = lstatSync(file, { throwIfNoEntry: false }) === undefined;
    try {
      closeSync(openSync(file, "a"));
    } catch (error) {
      throw new UsageError(`--${option} ${file} cannot be written (${messageOf(error)}); name another file`);
    }
    if (isNew) rmSync(file, { force: true });
  }
}

/** Writes all files, even if one of them fails. Then throws. */
export function writeFiles(files: ReportFiles, texts: Readonly<Record<string, () => string>>): void {
  const failed: string[] = [];
  for (const [option, text] of Object.entries(texts)) {
    const file = files[option];
    if (file === undefined) continue;
    try {
      writeFileSync(file, text());
    } catch (error) {
      failed.push(`--${option} ${file} was not written: ${messageOf(error)}`);
    }
  }
  if (failed.length > 0) throw new Error(failed.join("; "));
}
