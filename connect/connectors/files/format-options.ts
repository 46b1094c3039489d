// The option that names a character encoding, and file format errors that name the option to change.

import { messageWith, type OptionSpelling } from "../../../base/formats/format-error.ts";
import { type Option, text } from "../../options.ts";

export function charset(help: string): Option<string | null> {
  const parse = (given: string): string => {
    try {
      return new TextDecoder(given).encoding;
    } catch {
      throw new Error("an encoding such as utf-8, utf-16le, windows-1252 or shift_jis");
    }
  };
  return { ...text(help, null), parse };
}

const asSetting: OptionSpelling = (option, value) => {
  if (option === "encoding") return `file.charset=${value}`;
  if (option === "delimiter") return `csv.separator.char=${value?.charCodeAt(0)}`;
  return option === "format" ? `format=${value}` : null;
};

export function formatProblem(error: unknown): string {
  return messageWith(asSetting, error);
}
