// core: errors about the content of a file. If a reader option can fix the problem, the error names that
// option as data, so that each caller can spell it in its own way: as a flag, or as a connector setting.

import { messageOf } from "../message-of.ts";

export type ReaderOption = "encoding" | "delimiter" | "format" | "short-rows";

/** An option that may fix the problem. */
export interface OptionHint {
  /** The words that introduce the option, such as "to read it as UTF-16". */
  readonly purpose: string;
  readonly option: ReaderOption;
  /** A suggested value; null for a switch. */
  readonly value: string | null;
}

/** How the user sets an option, or null if the caller does not offer it. */
export type OptionSpelling = (option: ReaderOption, value: string | null) => string | null;

const asFlag: OptionSpelling = (option, value) =>
  value === null ? `--${option}` : `--${option} ${/^[\w-]+$/.test(value) ? value : JSON.stringify(value)}`;

function withHint(problem: string, hint: OptionHint | null, spell: OptionSpelling): string {
  const setting = hint === null ? null : spell(hint.option, hint.value);
  return hint === null || setting === null ? problem : `${problem}; ${hint.purpose}, use ${setting}`;
}

/** A file cannot be read in the expected format. The message spells the hint as a flag. */
export class FormatError extends Error {
  /** The message without the hint. */
  readonly problem: string;
  readonly hint: OptionHint | null;

  constructor(problem: string, hint: OptionHint | null = null, options?: ErrorOptions) {
    super(withHint(problem, hint, asFlag), options);
    this.name = "FormatError";
    this.problem = problem;
    this.hint = hint;
  }
}

/** A FormatError at a known line. */
export class InputError extends FormatError {
  /** Counted from 1. */
  readonly line: number;
  /** The problem without the line number. */
  readonly reason: string;

  constructor(line: number, reason: string, hint: OptionHint | null = null) {
    super(`line ${line}: ${reason}`, hint);
    this.line = line;
    this.reason = reason;
  }
}

/** The message of any error, with the hint of a FormatError in the caller's spelling. */
export function messageWith(spell: OptionSpelling, error: unknown): string {
  if (error instanceof FormatError) return withHint(error.problem, error.hint, spell);
  return messageOf(error);
}

/** Puts the file's name before the message of any error, and keeps its hint. */
export function errorInFile(name: string, error: unknown): FormatError {
  const problem = messageWith(() => null, error);
  const hint = error instanceof FormatError ? error.hint : null;
  return new FormatError(`${name}${error instanceof InputError ? "," : ":"} ${problem}`, hint, {
    cause: error,
  });
}
