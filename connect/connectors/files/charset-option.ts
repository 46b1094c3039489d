// core: an option that names a character encoding.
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
